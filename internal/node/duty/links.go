package duty

import "time"

// unreachable returns why the network keeps this node from serving clients, and since when; "" if it does not.
func (x *Duty) unreachable() (why string, since time.Time) {
	cfg := x.cfg.Load()
	why, since = x.VIPs.Unreachable(cfg.VIPs)
	if other, otherSince := x.VIPs.Unlinked(cfg.Links); other != "" && (why == "" || otherSince.Before(since)) {
		return other, otherSince
	}
	return why, since
}
