package doctor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// Finding is a problem in words, with what follows from it.
type Finding struct {
	Severe bool   `json:"severe"` // it can cause an outage, or prevent a failover
	Title  string `json:"title"`  // the text without its reason
	Reason string `json:"reason,omitempty"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Cause is the text without what follows for services. Only a finding that harms clients has it.
	Cause string `json:"cause,omitempty"`
	// Down reports that clients notice it now, and Unknown that it only says what nobody could find out.
	Down    bool `json:"down,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
	// Code is the row of the problem, and Kind its group. Host and Alias are where it is, "" if several have it.
	Code      problem.Code      `json:"code,omitempty"`
	Kind      problem.Kind      `json:"problem,omitempty"`
	Host      string            `json:"host,omitempty"`
	Alias     string            `json:"alias,omitempty"`
	Arguments map[string]string `json:"arguments,omitempty"`
	// Faults are its precise causes, if they are known, and those of the problems that it explains.
	Faults problem.Faults `json:"faults,omitempty"`
	// Since is when it began; zero: nobody knows.
	Since time.Time `json:"since,omitzero"`
	// OrEarlier reports that Since is only when it was noticed.
	OrEarlier bool `json:"or_earlier,omitempty"`
	// Aliases are the services that have the same fault, if there are several. Alias is the first one.
	Aliases []string `json:"aliases,omitempty"`
	// SameOn are further hosts with the same fault. In the API, only the causes of a verdict have them.
	SameOn []string `json:"same_on,omitempty"`
	// EndsOutage reports that its remedy ends an outage at once.
	EndsOutage bool `json:"ends_outage,omitempty"`
	// Later reports, of a cause in a verdict, that the remedy of an earlier one is the next step.
	Later bool `json:"later,omitempty"`
	// NamesUnitLog reports that its remedy refers to the log of the unit in its arguments. Only the
	// host of that unit knows this.
	NamesUnitLog bool `json:"-"`

	deniesMove  bool // its remedy says that the fault began on another host
	isSecondary bool // it has not begun an outage, and only keeps a host from ending it
	effects     []effect
	hosts       []netip.Addr  // that have it, or are at the other end
	anyHost     problem.Words // its texts without the name of its host
}

// NewFinding returns the problem of a host that is asked without a cluster.
func NewFinding(p problem.Problem, host string) Finding {
	return newFinding(p, p.Words(host, ""), p.Severity)
}

func newFinding(p problem.Problem, w problem.Words, severity problem.Severity) Finding {
	return Finding{
		Title: w.Title, Reason: w.Reason, Text: w.Text(), Remedy: w.Remedy,
		Down: severity == problem.Critical, Severe: severity >= problem.Warning, Unknown: severity == problem.Unknown,
		Code: p.Code, Kind: p.Kind, Alias: p.Alias, Arguments: p.Arguments, Faults: p.Faults, Since: p.Since,
		NamesUnitLog: p.NamesUnitLog && !p.Faults.HasRemedy(),
	}
}

// MarshalJSON adds the severity as a word.
func (f Finding) MarshalJSON() ([]byte, error) {
	type fields Finding
	return json.Marshal(struct {
		Severity string `json:"severity"`
		fields
	}{f.Severity().String(), fields(f)})
}

// Severity returns how urgent the finding is.
func (f Finding) Severity() problem.Severity {
	switch {
	case f.Down:
		return problem.Critical
	case f.Severe:
		return problem.Warning
	case f.Unknown:
		return problem.Unknown
	}
	return problem.Info
}

// findings returns faults in words, the most urgent first, and apart from them those that harm nothing.
func (x *search) findings(faults []*fault) (all, quiet []Finding) {
	for _, f := range faults {
		if found, severity := x.finding(f); severity == problem.Quiet {
			quiet = append(quiet, found)
		} else {
			all = append(all, found)
		}
	}
	slices.SortStableFunc(all, compareUrgency)
	return all, quiet
}

// finding returns a fault in words, and its severity with what follows from it.
func (x *search) finding(f *fault) (Finding, problem.Severity) {
	before, after, severity := f.consequence()
	severity = max(severity, x.severity(f))
	found := newFinding(f.Problem, x.words(f), severity)
	found.deniesMove = f.deniesMove
	found.Title, found.Text = before+found.Title, before+found.Text
	if f.unheard {
		found.Title, found.Text = found.Title+"; "+after, found.Text+"; "+after
	} else if after != "" && found.Reason != "" { // it is no part of the reason
		found.Title, found.Text = found.Title+", "+after, found.Text+"; "+after
	} else if after != "" {
		found.Title, found.Text = found.Title+", "+after, found.Text+", "+after
	}
	found.effects, found.hosts = f.effects, slices.Concat(f.hosts, f.Peers)
	found.Faults = f.causes()
	found.OrEarlier = f.Kind == problem.KindDead && slices.ContainsFunc(found.hosts, func(a netip.Addr) bool {
		return x.hosts[a] != nil && x.hosts[a].IsDatedLate()
	})
	if found.Harms() != nil {
		found.Cause = causeOf(f, x.words(f), x.names(f.hosts))
		found.anyHost = f.wordsOfAll("", x.names(f.Peers))
	}
	found.EndsOutage = f.endsOutage
	found.isSecondary = len(f.prolonged) > 0 && len(f.down) == 0
	if len(f.aliases) > 1 {
		found.Aliases = f.aliases
	}
	if len(f.hosts) == 1 {
		found.Host = f.Host.String()
		if h := x.hosts[f.Host]; h != nil {
			found.Host = h.Label()
		}
	}
	return found, severity
}

// consequence returns what a fault does to services, and how severe that is. An outage comes before
// the text of the fault, and a risk after it.
func (f *fault) consequence() (before, after string, severity problem.Severity) {
	switch {
	case f.outvoted:
		return "", "the state of " + some(f.down) + " is unknown, and there is no quorum on this side", problem.Critical
	case f.unheard:
		return "", "the state of " + some(f.down) + " is unknown", problem.Critical
	case len(f.down) == 1:
		return f.down[0] + " is DOWN: ", "", problem.Critical
	case len(f.down) > 1:
		return some(f.down) + " are DOWN: ", "", problem.Critical
	case len(f.prolonged) == 1:
		return f.prolonged[0] + " stays down: ", "", problem.Critical
	case len(f.prolonged) > 1:
		return some(f.prolonged) + " stay down: ", "", problem.Critical
	case len(f.exposed) > 0:
		return "", "so " + f.exposure(), f.severityOfExposure()
	case len(f.quorumless) > 0:
		return "", "so " + some(f.quorumless) + " would have no quorum without the active host", problem.Warning
	case f.endsName:
		return "", "so clients get no address", problem.Warning
	case len(f.held) > 0:
		return "", "so no other host takes over", problem.Warning
	}
	return "", "", 0
}

// exposure returns what the exposed services of a fault lack.
func (f *fault) exposure() string {
	if len(f.exposed) == 1 {
		return f.exposed[0] + " has no standby"
	}
	return some(f.exposed) + " have no standby"
}

// words returns the texts of a fault. A lost quorum names the state of each missing voter.
func (x *search) words(f *fault) problem.Words {
	w := f.wordsOfAll(x.names(f.hosts), x.names(f.Peers))
	if f.Code != problem.NoVoters.Code {
		return w
	}
	var voters []string
	for _, v := range f.Peers {
		state := "not voting"
		if h := x.hosts[v]; h != nil && !h.IsAlive() {
			state = roster.Voter{Host: h.Host}.Word()
		}
		voters = append(voters, x.name(v)+" "+state)
	}
	w.Title, w.Reason = w.Title+" ("+strings.Join(voters, ", ")+")", ""
	w.Remedy = cmp.Or(x.remedyOfLostSite(), w.Remedy)
	return w
}

// some names a few services, and counts many.
func some(names []string) string {
	if len(names) > 2 {
		return fmt.Sprintf("%d services", len(names))
	}
	return strings.Join(names, " and ")
}

// maxNames is how many hosts a finding names.
const maxNames = 6

func (x *search) names(hosts []netip.Addr) string {
	var names []string
	for _, h := range hosts {
		names = append(names, x.name(h))
	}
	return listHosts(names)
}

// listHosts names the first hosts, and counts the rest.
func listHosts(names []string) string {
	if more := len(names) - maxNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), more)
	}
	return strings.Join(names, ", ")
}

// maxFindings is how many findings a list has at most.
const maxFindings = 50

// Findings returns what is wrong with the cluster, the most urgent first; nothing if nobody has to do
// anything. Equal faults of several services are one finding.
func (a Assessment) Findings() []Finding { return bounded(a.listed) }

// All returns the findings without a bound, and one for each service.
func (a Assessment) All() []Finding { return a.findings }

// Select returns the findings that are about something.
func (a Assessment) Select(isAbout func(Finding) bool) []Finding {
	return bounded(slices.DeleteFunc(slices.Clone(a.listed), func(f Finding) bool { return !isAbout(f) }))
}

// About returns the findings that concern a service: its own, those of its hosts, and those of the
// whole cluster. For an exclusive alias, voters are among its hosts.
func (a Assessment) About(s Service, voters []netip.Addr) []Finding {
	hosts := addresses(s.Candidates)
	if s.IsExclusive() {
		hosts = append(hosts, voters...)
	}
	return bounded(slices.DeleteFunc(slices.Clone(a.findings), func(f Finding) bool {
		// A listener concerns the alias to which it leads, and those at whose addresses it listens.
		listens, _ := netip.ParseAddr(f.Arguments["address"])
		isListener := f.Kind == problem.KindListener && listens.IsValid()
		if isListener && f.Arguments["to"] == s.Name {
			return false
		}
		if f.Alias != "" || isListener && !listens.IsUnspecified() {
			return f.Alias != s.Name
		}
		if len(f.effects) > 0 && !slices.ContainsFunc(f.effects, func(e effect) bool { return e.alias == "" || e.alias == s.Name }) {
			return true // it names the aliases that it is about
		}
		return len(f.hosts) > 0 && !slices.ContainsFunc(f.hosts, func(h netip.Addr) bool { return slices.Contains(hosts, h) })
	}))
}

// Service returns a service by its name, and whether there is one.
func (a Assessment) Service(name string) (Service, bool) {
	if i := slices.IndexFunc(a.Services, func(s Service) bool { return s.Name == name }); i >= 0 {
		return a.Services[i], true
	}
	return Service{}, false
}

// Hindrance returns the worst problem because of which a host would not take over an alias, or
// would probably fail to, and whether there is one. It may be one that no list shows.
func (a Assessment) Hindrance(alias string, host netip.Addr) (Finding, bool) {
	s, _ := a.Service(alias)
	hinders := func(e effect) bool {
		switch {
		case e.Effect == problem.StopsLeases:
			return s.IsExclusive()
		case e.Effect == 0, e.alias != "" && e.alias != alias:
			return false
		}
		return e.host == host || e.Effect == problem.Blocks
	}
	for _, f := range slices.Concat(a.findings, a.quiet) {
		if slices.ContainsFunc(f.effects, hinders) {
			return f, true
		}
	}
	return Finding{}, false
}

func bounded(all []Finding) []Finding {
	if len(all) <= maxFindings {
		return append([]Finding{}, all...)
	}
	rest := all[maxFindings-1:]
	more := problem.More.With(problem.Count{Count: len(rest)})
	more.Severity = rest[0].Severity()
	return append(slices.Clone(all[:maxFindings-1]), NewFinding(more, ""))
}

// with returns a text of the finding with its time.
func (f Finding) with(text string) string {
	if f.Since.IsZero() {
		return text
	}
	at := f.Since.Local().Format(time.DateTime)
	switch row, _ := problem.Lookup(f.Code); {
	case f.OrEarlier:
		return text + " (since " + at + " or earlier)"
	case row.FromLastGood:
		return text + " (counted from " + at + ")"
	case f.Code == problem.Alone.Code:
		return text + " (since " + at + ")"
	case f.Kind == problem.KindDead: // this host may have been cut off first
		return text + " (not heard here since " + at + ")"
	}
	return text + " (noticed " + at + ")"
}

// Summary returns the line of mrkmctl list: the worst problem and the number of others. Without a
// problem, it has what is not known. It is "" without findings.
func Summary(all []Finding) string {
	if len(all) == 0 {
		return ""
	}
	worst, label := all[0], "problem: "
	if worst.Unknown {
		label = "not known: "
	}
	return label + worst.with(worst.Title) + others(all) + "; mrkmctl doctor has what to do"
}
