package reach

import "time"

const (
	// confirmAfter is how long a difference has to last. The peers probe several times meanwhile, so
	// findings from before a restart of the server, or a pause of this machine, prove nothing.
	confirmAfter = 3 * time.Second
	// outlasts is how long a fault holds without evidence. The host that was compared can be the
	// active one, and the fault has to count during the failover that follows its death.
	outlasts = 30 * time.Second
)

// Fault is a difference between this host and its rivals over time. The zero value: there is none.
type Fault struct {
	// Latest is the latest judgement.
	Latest Judgement
	// Since is when the difference began; zero: it has paused before it was confirmed.
	Since time.Time
	// Seen is when a judgement last showed it.
	Seen time.Time
	// IsRefused is what that judgement had.
	IsRefused bool
	// IsConfirmed reports that the fault counts.
	IsConfirmed bool
	// OnStandby reports that it has counted while this host was not active. So the service does not cause it.
	OnStandby bool
}

// Step returns the fault after a judgement.
func (f Fault) Step(j Judgement, isActive bool, now time.Time) Fault {
	f.Latest = j
	switch {
	case j.Verdict == Reached, j.Verdict == Undecided && now.Sub(f.Seen) >= outlasts:
		return Fault{}
	case j.Verdict == Unreached:
		if f.Since.IsZero() {
			f.Since = now
		}
		f.Seen = now
		f.IsRefused = j.IsRefused
		f.IsConfirmed = f.IsConfirmed || now.Sub(f.Since) >= confirmAfter
		f.OnStandby = f.OnStandby || f.IsConfirmed && !isActive
	case !f.IsConfirmed:
		f.Since = time.Time{}
	}
	return f
}

// Exists reports whether the fault is more than the zero value.
func (f Fault) Exists() bool { return !f.Seen.IsZero() }

// IsSuspected reports whether the next judgements can confirm the fault.
func (f Fault) IsSuspected() bool { return !f.IsConfirmed && !f.Since.IsZero() }

// IsProven reports whether the fault counts, and the latest judgement has shown it, too.
func (f Fault) IsProven() bool { return f.IsConfirmed && f.Latest.Verdict == Unreached }
