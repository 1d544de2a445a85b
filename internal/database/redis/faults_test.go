package redis

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/servertest"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/needs"
)

// A replica is not ready for two causes in turn. The code of its problem stays, and the fault and
// the remedy differ.
func TestFaultsOfUnreadyReplica(t *testing.T) {
	t.Parallel()
	all := newRedis(t, 2)
	all[0].choose()
	c := servertest.New(t, 2, 1, func(p servertest.Location) servertest.Server { return all[p.Self.As4()[3]-1] })
	c.Take(0)
	c.AwaitSettled(0)
	replica, runner := all[1], c.Hosts[1].Runner
	for _, x := range []struct {
		setting, wrong, right string
		fault                 problem.Code
		remedy                string
	}{
		{"replica-ignore-maxmemory", "no", "yes", "wrong-setting", "redis-cli CONFIG SET replica-ignore-maxmemory yes"},
		{"maxmemory", "1000", "0", "redis-memory-full", "the buffer of each client as omem"},
	} {
		replica.want("OK", "CONFIG", "SET", x.setting, x.wrong)
		var found doctor.Finding
		ok(t, needs.Poll(func() error {
			o := runner.State().Observe("cache", runner.Config)
			for _, p := range o.Problems() {
				found = doctor.NewFinding(p, "db-2")
				if found.Code == "database-unready" && slices.Equal(found.Faults.Codes(), []problem.Code{x.fault}) {
					return nil
				}
			}
			return fmt.Errorf("no fault %s: %+v", x.fault, o.Summary)
		}))
		t.Logf("%s, %s: %s. %s", found.Code, x.fault, found.Text, found.Remedy)
		if !strings.Contains(found.Remedy, x.remedy) || strings.Contains(found.Text, x.remedy) {
			t.Errorf("people read %q, and the remedy %q", found.Text, found.Remedy)
		}
		if sentence := found.Arguments["detail"]; !strings.HasPrefix(sentence, found.Reason) || !strings.HasSuffix(sentence, x.remedy) {
			t.Errorf("earlier releases show %q", sentence)
		}
		replica.want("OK", "CONFIG", "SET", x.setting, x.right)
	}
}
