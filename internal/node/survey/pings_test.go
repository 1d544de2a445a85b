package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/doctor"
)

// measured returns the problems of a link. arrives decides about the nth ping, which is sent at a time since the first.
func measured(arrives func(n, size int, at time.Duration) bool) string {
	n, start := 0, time.Now()
	link := pinger(func(size int) bool {
		if n++; arrives(n, size, time.Since(start)) {
			time.Sleep(time.Millisecond)
			return true
		}
		time.Sleep(pingTimeout)
		return false
	}).measure()
	return codesOf(link)
}

func codesOf(link doctor.Link) string {
	var codes []string
	for _, p := range (doctor.Report{Links: []doctor.Link{link}}).Measured(0, "") {
		codes = append(codes, string(p.Code))
	}
	return fmt.Sprint(codes)
}

// TestRestartIsNoLoss: the other daemon is away for a while, from any ping on.
func TestRestartIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for from := time.Duration(0); from <= pings*time.Millisecond; from += time.Millisecond {
			for away := pingTimeout / 2; away <= 2400*time.Millisecond || from > 0 && away < 5*time.Second; away += pingTimeout / 2 {
				if got := measured(func(_, _ int, at time.Duration) bool { return at < from || at >= from+away }); got != "[]" {
					t.Errorf("away for %v from %v: %s", away, from, got)
				}
			}
		}
	})
}

func TestFaultsOfALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			what    string
			arrives func(n, size int, _ time.Duration) bool
			want    problem.Code
		}{
			{"each fifth is lost", func(n, _ int, _ time.Duration) bool { return n%5 != 0 }, problem.Loss.Code},
			{"they are lost in bursts", func(n, _ int, _ time.Duration) bool { return n%8 < 4 }, problem.Loss.Code},
			{"large ones are lost", func(_, size int, _ time.Duration) bool { return size == 1 }, problem.MTU.Code},
			{"all are lost", func(int, int, time.Duration) bool { return false }, problem.Unheard.Code},
		} {
			if got := measured(c.arrives); got != fmt.Sprintf("[%s]", c.want) {
				t.Errorf("%s: %s, want %s", c.what, got, c.want)
			}
		}
	})
}

func TestLateIsNotLost(t *testing.T) {
	const quick, slow, never = time.Millisecond, 500 * time.Millisecond, time.Hour
	for name, c := range map[string]struct {
		small []time.Duration // the times to their responses, in turn
		large time.Duration
		want  string
	}{
		"all are late":            {[]time.Duration{slow}, slow, "[slow-path]"},
		"all are very late":       {[]time.Duration{2 * time.Second}, never, "[slow-path]"},
		"half are late":           {[]time.Duration{quick, slow}, quick, "[slow-path]"},
		"large ones are late":     {[]time.Duration{quick}, slow, "[]"},
		"large ones are lost":     {[]time.Duration{quick}, never, "[mtu]"},
		"more lost than late":     {[]time.Duration{quick, never, quick, never, slow}, quick, "[slow-path packet-loss]"},
		"only the first is quick": {append([]time.Duration{slow, quick}, slices.Repeat([]time.Duration{slow}, 40)...), slow, "[slow-path]"},
		"the daemon stands still": {append([]time.Duration{quick, quick, slow + pingTimeout, slow, slow - pingTimeout}, slices.Repeat([]time.Duration{quick}, 40)...), quick, "[]"},
		"all are lost":            {[]time.Duration{never}, never, "[one-way]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int64
			link := measurePath(t.Context(), func(ctx context.Context, size int) bool {
				delay := c.large
				if size != fullPacket {
					delay = c.small[int(sent.Add(1))%len(c.small)]
				}
				select {
				case <-time.After(delay):
					return true
				case <-ctx.Done():
					return false
				}
			})
			if got := codesOf(link); got != c.want {
				t.Errorf("%s: %s, want %s: %+v", name, got, c.want, link)
			}
		})
	}
}
