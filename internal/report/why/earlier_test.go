package why

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/compat"
)

// TestEarlierSentences: journals of the first release are explained as if they had codes.
func TestEarlierSentences(t *testing.T) {
	other := netip.MustParseAddr("10.0.0.2")
	for sentence, want := range map[string]cause.Cause{
		"no other node is active":                                             cause.Free,
		"10.0.0.2 has released the duty":                                      cause.Released.By(other),
		"10.0.0.2 was active and is silent":                                   cause.Silent.By(other),
		"taking over fails here, 10.0.0.2 can do so":                          cause.Failing.By(other),
		"unhealthy, 10.0.0.2 can take over":                                   cause.Unhealthy.By(other),
		"its network link is down, 10.0.0.2 can take over":                    cause.Superseded.With("its network link is down"),
		"its network link is down, and another host asks for the virtual IPs": cause.Superseded.With("its network link is down"),
		"an operator takes this node out, 10.0.0.2 can take over":             cause.Drained.By(other),
		"10.0.0.2 is active, too, and comes first":                            cause.Second.By(other),
		"10.0.0.2 took over, because it cannot reach this node":               cause.Second.By(other),
		"on-activate failed: exit status 2":                                   cause.ActivateFailed.With("exit status 2"),
		"add the virtual IP 10.0.0.9/24 to eth0: no":                          cause.VIPFailed.With("add the virtual IP 10.0.0.9/24 to eth0: no"),
		"the lease could not be renewed, so another node may take over":       cause.LeaseLost,
		"unhealthy, but no other node can take over: this one stays active":   {},
		"10.0.0.2 has a better priority and has been healthy for 1m0s":        {},
	} {
		e := journal.Entry{Event: journal.Attention, Why: sentence}
		if addCause(&e); e.Cause != want {
			t.Errorf("%q: %+v, want %+v", sentence, e.Cause, want)
		}
	}
}

// TestEarlierJournals: what each release has written shows its takeovers, and each has a cause.
func TestEarlierJournals(t *testing.T) {
	for _, r := range compat.Releases {
		release := r.Name
		entries, err := journal.Read("../../testkit/compat/testdata/" + release + "/journal.jsonl")
		if err != nil {
			t.Fatal(err)
		}
		n := Node{Name: "server-1", Report: Report{Journal: entries}}
		for _, e := range translated(&n) {
			if duty := e.Event == journal.Taking || e.Event == journal.Active || e.Event == journal.Inactive; duty && e.Cause.Code == "" {
				t.Errorf("%s: %q is not understood", release, e.Why)
			}
		}
		h := Review(Past{Now: entries[len(entries)-1].Time.Add(time.Second), Nodes: []Node{n}})
		if len(h.Incidents) == 0 || len(h.Incidents[0].Events) == 0 || len(h.Incidents[0].Reasons) == 0 {
			t.Errorf("%s:\n%s", release, h.Text())
		}
	}
}
