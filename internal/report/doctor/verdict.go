package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/shell"
)

// Verdict is the state of a cluster in one line. The terminal and the page begin with it.
type Verdict struct {
	Level Level  `json:"level"`
	Text  string `json:"text"`
	// Next is the command that says what to do; "": nobody has to do anything.
	Next string `json:"next,omitempty"`
	// State is set while the text is about subjects that are down or degraded. They have been so
	// since Since, if that is known, and because of Causes. A critical verdict about an unknown state has only Causes.
	State  availability.State `json:"state,omitzero"`
	Since  time.Time          `json:"since,omitzero"`
	Causes []Finding          `json:"causes,omitempty"`
	// Also has what may be behind the causes, and proves nothing: see [Assessment.possibleCauses].
	Also []Finding `json:"also,omitempty"`
	// OrEarlier reports that the state may have begun before Since.
	OrEarlier bool `json:"or_earlier,omitempty"`
	// OrLater reports that Since is only the last good check, poll or heartbeat, and that the state may have begun much later.
	OrLater bool `json:"or_later,omitempty"`
	// First is since when the first of several subjects has had the state, if that is much earlier.
	First time.Time `json:"first,omitzero"`
	// FirstOrLater is OrLater for First.
	FirstOrLater bool `json:"first_or_later,omitempty"`
}

// Level is "ok", or the severity of the worst finding.
type Level string

// The levels.
const (
	LevelOK       Level = "ok"
	LevelUnknown  Level = "unknown" // no problem is known, but a host could not be asked
	LevelInfo     Level = "info"
	LevelWarning  Level = "warning"
	LevelCritical Level = "critical"
)

// Verdict returns what clients notice, else the worst problem, or what is not known. It says that
// the services work only if all is known, and no problem is urgent.
func (a Assessment) Verdict() Verdict {
	if news := a.ClusterNews(); news != nil {
		return *news
	}
	isPresent := func(f Finding) bool { return f.Code != problem.FailedLately.Code }
	if !slices.ContainsFunc(a.findings, isPresent) {
		if v := a.verdictWithoutProblems(); len(a.findings) == 0 || v.Level != LevelOK {
			return v
		}
	}
	worst := a.listed[0]
	if doubt, found := a.doubtAboutService(); found && worst.Severity() == problem.Info {
		return Verdict{Level: LevelUnknown, Text: doubt.Title + "; " + worst.Title + others(a.listed), Next: "mrkmctl why"}
	}
	v := Verdict{Level: Level(worst.Severity().String()), Text: worst.Title + others(a.listed), Next: "mrkmctl why"}
	if v.Level == LevelInfo && len(a.Services) > 0 && !slices.ContainsFunc(a.findings, func(f Finding) bool { return f.Unknown }) &&
		a.Services[0].State == availability.Up {
		v.Text = allWork(a.Services) + ", but " + v.Text
	}
	if v.Level == LevelCritical && worst.Cause != "" { // a state that is unknown is as urgent as an outage
		v.Causes = []Finding{worst}
	}
	if _, published := a.Service(worst.Alias); published {
		v.Next += " " + string(shell.Word(worst.Alias))
	}
	return v
}

// doubtAboutService returns what is not known, if the state of a service is unknown. No information may hide that.
func (a Assessment) doubtAboutService() (doubt Finding, found bool) {
	i := slices.IndexFunc(a.listed, func(f Finding) bool { return f.Unknown })
	if i <= 0 || !slices.ContainsFunc(a.Services, func(s Service) bool { return s.State == availability.Unknown }) {
		return doubt, false
	}
	return a.listed[i], true
}

// verdictWithoutProblems is ok, unless only the primary of a database has its newest commits, or a
// replica follows no primary. That usually ends in a moment, so it is no problem yet.
func (a Assessment) verdictWithoutProblems() Verdict {
	for _, f := range a.quiet {
		if f.Code == problem.CatchingUp.Code {
			text := allWork(a.Services) + ", but " + f.Title
			return Verdict{Level: LevelInfo, Text: text, Next: "mrkmctl why " + string(shell.Word(f.Alias))}
		}
	}
	for _, s := range a.Services {
		for _, c := range s.Select(func(c roster.Candidate) bool { return c.IsAlive() && !c.Paused }) {
			if a.Member(c.Address).Facts.Standings[s.Name].Role == dbreport.RoleHalted {
				text := fmt.Sprintf("%s, but the replica of %s on %s follows no primary yet", allWork(a.Services), s.Name, c.Label())
				return Verdict{Level: LevelInfo, Text: text, Next: "mrkmctl why " + string(shell.Word(s.Name))}
			}
		}
	}
	isListener := func(s Standing) bool { return s.Kind == availability.Listener }
	if len(a.Services) == 0 && slices.ContainsFunc(a.Subjects, isListener) {
		return Verdict{Level: LevelOK, Text: "All listeners work"}
	}
	isStatic := func(s Standing) bool { return s.Kind == availability.Service }
	if len(a.Services) == 0 && slices.ContainsFunc(a.Subjects, isStatic) {
		return Verdict{Level: LevelOK, Text: "All checked names work"}
	}
	return Verdict{Level: LevelOK, Text: allWork(a.Services)}
}

func allWork(services []Service) string {
	switch len(services) {
	case 0:
		return "No services"
	case 1:
		return services[0].Name + " works"
	}
	return fmt.Sprintf("All %d services work", len(services))
}

// others returns the end of a sentence about the first finding: how many more problems are known.
func others(all []Finding) string {
	switch n := len(slices.DeleteFunc(slices.Clone(all[1:]), func(f Finding) bool { return f.Unknown })); n {
	case 0:
		return ""
	case 1:
		return "; and 1 more problem"
	default:
		return fmt.Sprintf("; and %d more problems", n)
	}
}

// Compare returns a positive number if a level is worse than another one, and 0 if they are equal.
func (l Level) Compare(other Level) int {
	order := []Level{LevelOK, LevelUnknown, LevelInfo, LevelWarning, LevelCritical}
	return slices.Index(order, l) - slices.Index(order, other)
}

// Level returns the level of the worst finding that is about something.
func (a Assessment) Level(isAbout func(Finding) bool) Level { return worstLevel(a.findings, isAbout) }

func worstLevel(worstFirst []Finding, isAbout func(Finding) bool) Level {
	if i := slices.IndexFunc(worstFirst, isAbout); i >= 0 {
		return Level(worstFirst[i].Severity().String())
	}
	return LevelOK
}

// ServiceLevel returns how a service is doing. It is ok only if all its living hosts have told their problems.
func (a Assessment) ServiceLevel(s Service) Level {
	level := worstLevel(a.indexed.about(s.Name), func(f Finding) bool {
		return f.Alias == s.Name || f.Unknown && slices.ContainsFunc(s.Candidates, func(c roster.Candidate) bool { return c.IsAlive() && f.IsOn(c.Address) })
	})
	return slices.MaxFunc([]Level{level, s.level()}, Level.Compare)
}

// level returns the level that a service has at least.
func (s Service) level() Level {
	switch {
	case s.State == availability.Down, s.Vacant, s.OutOfTouch:
		return LevelCritical
	case s.State == availability.Degraded, s.Exposed && !s.Planned:
		return LevelWarning
	case s.Exposed:
		return LevelInfo
	case s.State != availability.Up:
		return LevelUnknown
	}
	return LevelOK
}

// IsOn reports whether a host has the problem, or is at its other end.
func (f Finding) IsOn(host netip.Addr) bool { return slices.Contains(f.hosts, host) }

// IsOfListener reports whether the finding is about a listener of the load balancer.
func (f Finding) IsOfListener(name string) bool { return f.Arguments["listener"] == name }
