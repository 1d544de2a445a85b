package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file says what "ready" means: the other hosts can count on a host. For a service that is
// [roster.Ready], for a listener [Backend.isReady]. [Assessment.Lacks] asks that about one host,
// and [Assessment.Needing] about all the others.

// Lack is one reason why a host is not ready.
type Lack struct {
	Service string `json:"service,omitempty"` // "": it is about the host, or a listener
	Text    string `json:"text"`
	// NeedsOperator reports that waiting cannot end it. Text then has the remedy.
	NeedsOperator bool `json:"-"`
}

// String returns the lack with its service.
func (l Lack) String() string {
	if l.Service == "" {
		return l.Text
	}
	return l.Service + ": " + l.Text
}

// Self is what only the host that looks knows of its readiness.
type Self struct {
	// Unproven has the services that count as healthy, although their present checks have not passed, each with the reason.
	Unproven map[string]string
	// InOtherRole are the names that are meant for a replica while this host has the primary, or the reverse.
	InOtherRole []string
	// DrainedAt is when its latest drain began, or zero.
	DrainedAt time.Time
	Reloading bool
}

// Lacks returns why the host that looks is not ready. It leaves out what an operator has ordered,
// and what only another host can mend.
func (a Assessment) Lacks(self Self) (all []Lack) {
	own := a.Member(a.Own())
	switch {
	case a.justStarted:
		return []Lack{{Text: "this host has not heard from the other hosts yet"}}
	case self.Reloading:
		return []Lack{{Text: "the daemon is reloading its configuration"}}
	}
	ofWholeHost := []problem.Code{problem.Outside.Code, problem.KeyRefused.Code, problem.FileRefused.Code}
	for _, f := range a.findings {
		if slices.Contains(ofWholeHost, f.Code) && f.Host == own.Label() {
			return []Lack{{Text: f.Text}}
		}
	}
	for _, h := range a.answering() {
		if hears, expects := h.Facts.Hearing[own.Address]; expects && !hears {
			all = append(all, Lack{Text: h.Label() + " does not hear this host"})
		}
	}
	if slices.ContainsFunc(a.Services, func(s Service) bool { return s.Quorum.Awaits(own.Address) }) {
		all = append(all, Lack{Text: "the voter of this host does not vote yet: mrkmctl arbiter"})
	}
	if own.AllDrained {
		return all
	}
	for _, s := range a.Services {
		why := a.serviceLack(s, self)
		if why == "" {
			continue
		}
		lack := Lack{Service: s.Name, Text: why}
		if f, found := a.leftUnreached(s); found {
			lack.Text, lack.NeedsOperator = f.Text+". "+f.Remedy, true
		}
		all = append(all, lack)
	}
	return append(all, a.listenerLacks(self)...)
}

// leftUnreached returns the finding that the host that looks is a standby which clients have not reached.
func (a Assessment) leftUnreached(s Service) (Finding, bool) {
	own, _ := s.Candidate(a.Own())
	for _, f := range slices.Concat(a.findings, a.quiet) {
		if f.Code == problem.LeftUnreached.Code && f.Alias == s.Name && f.IsOn(own.Address) && !own.HasDuty() {
			return f, true
		}
	}
	return Finding{}, false
}

// serviceLack returns why the host that looks neither serves a service nor could take it over, or "".
func (a Assessment) serviceLack(s Service, self Self) string {
	c, publishes := s.Candidate(a.Own())
	// No host is ready without a lease, and an order keeps this one from taking over.
	isHeld := c.Reserved || c.Frozen || !s.Quorum.Holds()
	switch {
	case !publishes, c.Drained, c.Paused:
		return ""
	case c.Form == roster.Each && slices.Contains(self.InOtherRole, s.Name):
		return ""
	case self.Unproven[s.Name] != "":
		return self.Unproven[s.Name]
	case c.Role == roster.Starting:
		return "this host is still taking it over"
	case c.Role == roster.Stopping:
		return "this host is still releasing it"
	case c.Serves() && !c.Broken:
		return a.harmOn(s, c)
	case isHeld && !c.Broken:
		return ""
	case c.Readiness != roster.Ready && !a.onlyDiffers(s, c):
		return a.whyUnready(s, c)
	case s.AwaitsReplica(c):
		return "the primary does not count on the replica of this host yet"
	}
	return ""
}

// onlyDiffers reports whether a standby goes last only because its file differs from the active host's.
// That is so during each change that goes host by host, and ends with the change of that other host.
func (a Assessment) onlyDiffers(s Service, c roster.Candidate) bool {
	hinders := func(e effect) bool { return e.Effect != 0 && e.host == c.Address && cmp.Or(e.alias, s.Name) == s.Name }
	isOtherFault := func(f Finding) bool { return f.Kind != problem.KindSettings && slices.ContainsFunc(f.effects, hinders) }
	goesLast := c.Demoted == catalog.Differs && c.Readiness == roster.Doubtful && c.Unready
	isLate := a.Member(c.Address).Facts.Standings[s.Name].LateBy > 0
	return goesLast && !isLate && !slices.ContainsFunc(slices.Concat(a.findings, a.quiet), isOtherFault)
}

// harmOn returns the fault of a host because of which it serves nobody, or "".
func (a Assessment) harmOn(s Service, c roster.Candidate) string {
	for _, f := range a.Standing(availability.OfService(s.Name)).Causes {
		if c.ServesNobody && f.IsOn(c.Address) {
			return f.Text
		}
	}
	return ""
}

// whyUnready returns what keeps a host from being ready for a service.
func (a Assessment) whyUnready(s Service, c roster.Candidate) string {
	if f, found := a.Hindrance(s.Name, c.Address); found {
		return f.Text
	}
	return fmt.Sprintf("it is %s on %s", c.Word(), c.Label())
}

// answering returns the living hosts whose facts are up to date.
func (a Assessment) answering() (all []Host) {
	for _, h := range a.Hosts {
		if m := a.Member(h.Address); h.IsAlive() && m.Untold == nil && !m.Unanswered {
			all = append(all, m)
		}
	}
	return all
}

// HaveAllAnswered reports whether each living host has sent its facts. Any of them can have a listener.
func (a Assessment) HaveAllAnswered() bool {
	return !slices.ContainsFunc(a.Hosts, func(h roster.Host) bool { return h.IsAlive() && a.Member(h.Address).Unanswered })
}
