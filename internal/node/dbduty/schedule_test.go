package dbduty

import (
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

// TestExamSchedule counts the examinations of one minute after another.
func TestExamSchedule(t *testing.T) {
	now := time.Unix(0, 0)
	s := examSchedule{last: now, seen: map[problem.Code]span{}}
	for _, step := range []struct {
		what     string
		warnings []problem.Code
		fails    bool
		minutes  int
		want     int // in the last minute
	}{
		{"all is well", nil, false, 1, 3},
		{"a new warning", []problem.Code{"a"}, false, 1, 30},
		{"nobody repairs it", []problem.Code{"a"}, false, 11, 3},
		{"another warning", []problem.Code{"a", "b"}, false, 1, 30},
		{"the server no longer answers", []problem.Code{"a", "b"}, true, 1, 3},
		{"repaired", nil, false, 1, 3},
		{"an old warning returns", []problem.Code{"a"}, false, 1, 3},
	} {
		got := 0
		s.hasFailed = step.fails
		for range step.minutes {
			got = 0
			for range time.Minute / reexamineEvery {
				if now = now.Add(reexamineEvery); s.isDue(step.warnings, now) {
					got, s.last = got+1, now
				}
			}
		}
		if got != step.want {
			t.Errorf("%s: %d examinations in a minute, want %d", step.what, got, step.want)
		}
	}
}
