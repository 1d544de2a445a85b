package operate

import "murakumo/internal/core/problem"

// lostRoutes returns the services of this host whose virtual IPs have lost their default route. Nothing moves because
// of that: all hosts can have lost it, and the clients can all be in the subnet.
func (c *Commands) lostRoutes() (all []problem.Problem) {
	isCut := c.defaultRoutes.Look()
	if isCut == nil {
		return nil
	}
	for _, d := range c.Config().Duties {
		if own, _ := c.service(d.Name).Candidate(c.View().Self()); !own.Serves() {
			continue
		}
		for _, v := range d.VIPs {
			lost := problem.LostRoute{Alias: d.Name, Family: "IPv6"}
			if v.Prefix.Addr().Is4() {
				lost.Family = "IPv4"
			}
			if isCut(v.Prefix.Addr()) {
				all = append(all, problem.DefaultRouteLost.With(lost))
			}
		}
	}
	return all
}
