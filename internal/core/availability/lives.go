package availability

import (
	"time"

	"murakumo/internal/core/problem"
)

// This file decides when units that have died count as working again. A start that has succeeded is no
// proof: for most units, systemd reports that as soon as the process exists. Only reports depend on it.

const (
	// UnitLookEvery is how often the active host asks systemd for its units.
	UnitLookEvery = time.Second
	// shortLife is how soon after its start a unit dies in a crash loop.
	shortLife = 30 * time.Second
	// proofDue ends the wait for a look. A systemd that is slow to answer is no outage.
	proofDue = 3 * UnitLookEvery
	// loopDeaths is how many short lives in a row are such a loop.
	loopDeaths = 2
)

// Lives is what a host has seen of its units since it became active.
type Lives struct {
	began time.Time     // when they were started; zero: one has died since, or they have not been seen yet
	age   time.Duration // that they had when they were last seen running

	death    problem.Unit  // the latest one, with the beginning of its outage; zero: there was none
	trigger  string        // how that unit ended when the outage began
	lastLife time.Duration // that it has ended
	short    int           // lives in a row

	afterFailure bool // the service has failed on the host before
}

// Death returns the latest death. If the outage began with another reason, such as a signal before a failed start, it has both.
func (l *Lives) Death() problem.Unit {
	death := l.death
	if l.trigger != death.Detail {
		death.Detail = "at first: " + l.trigger + "; later: " + death.Detail
	}
	return death
}

// Started notes that the units were started. If none has died since the last start, their life goes on.
// afterFailure reports that the service has failed on the host before.
func (l *Lives) Started(now time.Time, afterFailure bool) {
	if l.began.IsZero() {
		l.began, l.afterFailure = now, afterFailure
	}
}

// Running takes a look that has found all units running.
func (l *Lives) Running(at time.Time) {
	if l.began.IsZero() {
		l.began = at
	}
	l.age = at.Sub(l.began)
}

// OutSince returns since when a unit has served nobody that a look finds not running. If no look has
// seen it last, that is since its start.
func (l *Lives) OutSince(found time.Time) time.Time {
	switch {
	case l.IsDown():
		return l.death.Since
	case !l.began.IsZero() && l.age < UnitLookEvery:
		return l.began
	}
	return found
}

// Died takes a look that has found a dead unit.
func (l *Lives) Died(death problem.Unit, at time.Time) {
	if !l.IsDown() || l.death.Unit != death.Unit {
		l.trigger = death.Detail
	}
	death.Since = l.OutSince(death.Since)
	if !l.began.IsZero() {
		l.lastLife, l.short = at.Sub(l.began), l.short+1
	}
	if l.lastLife >= shortLife {
		l.short = 0
	}
	l.death, l.began, l.age = death, time.Time{}, 0
}

// IsDown reports whether a unit has died, and has not lasted from one look to the next since.
func (l *Lives) IsDown() bool { return l.death.Unit != "" && l.age < UnitLookEvery }

// HasDiedYoung reports whether the units are down after a short life. Then the next one proves little.
func (l *Lives) HasDiedYoung() bool { return l.IsDown() && l.short > 0 }

// IsUnproven reports whether the units have not lasted from one look to the next since the service failed
// on another host. Most causes, such as a bad release, are on all hosts.
func (l *Lives) IsUnproven(now time.Time) bool {
	return l.afterFailure && l.age < UnitLookEvery && now.Sub(l.began) < proofDue
}

// IsLooping reports whether the units keep dying, and have not clearly outlived their last life.
func (l *Lives) IsLooping() bool { return l.short >= loopDeaths && l.age < l.lastLife*3/2 }
