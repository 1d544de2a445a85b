package e2e

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestRepairedPath: a fault that the doctor has measured ends with its repair, and not with the next measurement.
func TestRepairedPath(t *testing.T) {
	needs.OnlySoak(t) // only there is the time a limit
	const beforeNextMeasurement = 20 * time.Second
	for name, fault := range map[string]struct{ packets, report string }{
		"tcp": {"tcp dport 10870", "TCP connections between"},
		"mtu": {"udp dport 10870 meta length > 1200", "large packets between"},
	} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			_, all := vipLab(t, 2, "web", "", "")
			for _, h := range all {
				h.startDaemon(t)
			}
			all[0].tableShows(t, "Active")
			firewall := func(rules string) { run(t, "ip", "netns", "exec", all[1].ns, "nft", rules) }

			firewall("table ip wall { chain input { type filter hook input priority 0; " + fault.packets + " drop; }; }")
			all[0].says(t, fault.report, "doctor")
			all[0].says(t, fault.report, "status")

			firewall("flush ruleset")
			until(t, "status forgets the fault", beforeNextMeasurement, func() string {
				if status := all[0].mrkmctl(t, "status"); !strings.HasPrefix(status, "OK") {
					return status
				}
				return ""
			})
		})
	}
}
