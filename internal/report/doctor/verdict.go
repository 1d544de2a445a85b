package doctor

import (
	"fmt"
	"slices"
)

// Verdict is the state of a cluster in one line. The terminal and the page begin with it.
type Verdict struct {
	Level Level  `json:"level"`
	Text  string `json:"text"`
	// Next is the command that says what to do; "": nobody has to do anything.
	Next string `json:"next,omitempty"`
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

// Verdict returns the worst problem, or what is not known. Only without either, it says that the services work.
func (a Assessment) Verdict() Verdict {
	if len(a.findings) == 0 {
		return Verdict{Level: LevelOK, Text: allWork(a.Services)}
	}
	worst := a.findings[0]
	v := Verdict{Level: Level(worst.Severity().String()), Text: worst.Title + others(a.findings), Next: "mrkmctl why"}
	if _, published := a.Service(worst.Alias); published {
		v.Next += " " + worst.Alias
	}
	return v
}

func allWork(services []Service) string {
	switch len(services) {
	case 0:
		return "No services yet"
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
