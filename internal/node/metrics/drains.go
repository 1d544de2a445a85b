package metrics

import "murakumo/internal/report/doctor"

var drainExplains = metric("drain_explains",
	"1 for what a drain explains while clients are served: unhealthy, no-standby, or a host that is away. Alerts leave it out.",
	"what", "alias", "host", "address", "status")

// excuses sends what drains explain. Each host sends only its own failed checks, as in murakumo_alias_healthy.
func (s sender) excuses(a doctor.Assessment) {
	sent := map[doctor.Excuse]bool{} // a host can have two drains of one service
	for _, e := range a.Excuses {
		h := a.Member(e.Host)
		isOfOther := e.What == doctor.ExcusedCheck && !h.Own
		if !isOfOther && !sent[e] && len(sent) < 2*maxLabels {
			sent[e] = true
			s.gauge(drainExplains, 1, string(e.What), e.Alias, h.Label(), e.Host.String(), h.Status.String())
		}
	}
}
