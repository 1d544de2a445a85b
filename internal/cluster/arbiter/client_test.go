package arbiter

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestReplaceSaysHowFarItCame: an operator has to know whether the request can still take effect.
func TestReplaceSaysHowFarItCame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all []netip.Addr
		for i := range 4 {
			all = append(all, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}))
		}
		old, next := all[0], all[3]
		hosts := map[netip.Addr]*Arbiter{}
		var allAreCut, nextIsCut atomic.Bool
		for _, self := range all {
			voters := all[:3]
			if self == next {
				voters = all[1:]
			}
			hosts[self] = New(Options{
				Self: self, Voters: voters, Folder: t.TempDir(), Log: slog.New(slog.DiscardHandler),
				Hosts: func() []netip.Addr { return all },
				Send: func(to netip.Addr, b []byte) {
					if !allAreCut.Load() && (to != next || !nextIsCut.Load()) {
						hosts[to].Receive(self, b)
					}
				},
			})
		}
		oldRuns, stopOld := context.WithCancel(t.Context())
		go hosts[old].Run(oldRuns)
		go hosts[all[1]].Run(t.Context())
		go hosts[all[2]].Run(t.Context())
		replace := func() error {
			time.Sleep(5 * time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			return hosts[all[1]].Replace(ctx, old, next)
		}

		allAreCut.Store(true)
		if err := replace(); !errors.Is(err, errNoLeader) {
			t.Errorf("without a leader: %v", err)
		}
		allAreCut.Store(false)
		time.Sleep(5 * time.Second)
		stopOld()
		if err := replace(); err == nil || !strings.Contains(err.Error(), "does not ask to become a voter") {
			t.Errorf("before the new host runs: %v", err)
		}
		nextIsCut.Store(true)
		go hosts[next].Run(t.Context())
		if err := replace(); !errors.Is(err, errUnfinished) {
			t.Errorf("while the new host receives nothing: %v", err)
		}
		nextIsCut.Store(false)
		if err := replace(); err != nil {
			t.Errorf("with all hosts: %v", err)
		}
	})
}
