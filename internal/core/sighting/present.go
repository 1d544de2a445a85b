package sighting

import (
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file finds since when a subject has the state that it has now.

// Prolonged returns a log that arrived at a time as if its host had gone on seeing the same until now.
// The end of its watch is that time by its own clock, which is corrected if it differs by more than a moment.
func (l Log) Prolonged(arrived, now time.Time) Log {
	if len(l.Watch) == 0 {
		return l
	}
	p := prolonging{end: l.Watch[len(l.Watch)-1].To, now: now}
	if behind := arrived.Sub(p.end); behind.Abs() > moment {
		p.shift = behind
	}
	l.Watch, l.Subjects = prolonged(l.Watch, p), slices.Clone(l.Subjects)
	for i, s := range l.Subjects {
		l.Subjects[i] = Sights{s.Subject, prolonged(s.Views, p), prolonged(s.Tests, p)}
	}
	return l
}

type prolonging struct {
	end, now time.Time
	shift    time.Duration
}

func prolonged[T comparable](t Track[T], p prolonging) (all Track[T]) {
	for _, s := range t {
		to := s.To.Add(p.shift)
		if s.To.Equal(p.end) {
			to = p.now
		}
		all.Note(s.Saw, s.From.Add(p.shift), to)
	}
	return all
}

// Since returns when the state began with which a lane ends, across the pause of a handover and the unseen time
// of a restart; zero: it ends otherwise. orEarlier reports that nobody saw the subject up until then.
func Since(lane Lane, state availability.State) (since time.Time, orEarlier bool) {
	var pause, unseen time.Duration
	for _, s := range slices.Backward(lane) {
		switch s.Saw {
		case state:
			since, pause, unseen = s.From, 0, 0
		case availability.Unknown:
			unseen += s.Length()
		default:
			pause += s.Length()
		}
		if pause > availability.HandOver || unseen > availability.Takeover {
			return since, s.Saw != availability.Up || since.Sub(s.To) > moment
		}
	}
	return since, true
}
