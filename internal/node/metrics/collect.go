package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/histogram"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

func (s sender) findings(all []doctor.Finding, outages doctor.Outages) {
	type series struct {
		*prometheus.Desc
		labels [6]string
	}
	sent := map[series]bool{} // a host can have the same problem twice, such as two full disks
	send := func(d *prometheus.Desc, labels ...string) {
		one := series{Desc: d}
		if copy(one.labels[:], labels); !sent[one] {
			sent[one] = true
			s.gauge(d, 1, labels...)
		}
	}
	for _, f := range all[:min(len(all), maxLabels)] {
		send(findings, string(f.Kind), f.Severity().String(), f.Host, f.Alias, string(f.Code), alertOf(f, outages))
		for _, fault := range f.Faults.Codes() {
			send(faults, f.Severity().String(), f.Host, f.Alias, string(f.Code), string(fault))
		}
		if !f.Unknown {
			send(problems, string(f.Kind), f.Severity().String(), f.Host, f.Alias)
		}
	}
}

// states sends the worst ones. Each host sends its own listeners and resolver.
func (s sender) states(a doctor.Assessment, outages doctor.Outages) {
	own, sent := a.Own(), 0
	for _, standing := range a.Subjects {
		if sent < maxLabels && (standing.Kind == availability.Service || standing.Host == own) {
			s.gauge(states, 1, string(standing.Kind), standing.Name, standing.State.String())
			if _, isOut := outages[standing.Subject]; isOut {
				s.gauge(outage, weightOf(standing, outages), string(standing.Kind), standing.Name)
			}
			sent++
		}
	}
}

// weightOf returns the value of murakumo_outage.
func weightOf(s doctor.Standing, outages doctor.Outages) float64 {
	switch {
	case outages.IsPartOfService(s):
		return 0
	case s.State == availability.Down:
		return 2
	}
	return 1
}

// alertOf returns the alert to which MurakumoProblem leaves a finding, "" for none. The alert of a
// row does not cover the harm to a service, by which the severity of a finding rises.
// MurakumoProblem has a cause of MurakumoOutage all the same, as a warning.
func alertOf(f doctor.Finding, outages doctor.Outages) string {
	switch row, known := problem.Lookup(f.Code); {
	case outages.HasCause(f) && f.Severity() == problem.Critical:
		return "MurakumoOutage"
	case !known: // of a later release
	case f.Severity() <= row.Severity:
		return row.Alert
	case f.Severity() == problem.Warning:
		return problem.NoStandby.Alert
	}
	return ""
}

func (c collector) collectMembers(s sender) {
	status := map[catalog.Status]int{catalog.Alive: 0, catalog.Dead: 0}
	missing, size := 0, 0
	for m := range c.View().Members() {
		switch status[m.Status]++; {
		case m.Status != catalog.Alive:
		case m.Set == nil || m.Set.Len() == 0:
			missing++
		default:
			size += m.Set.Len()
		}
	}
	for of, n := range status {
		s.gauge(members, float64(n), of.String())
	}
	s.gauge(withoutRecords, float64(missing))
	s.gauge(records, float64(size))
	s.gauge(lag, c.Lag().Seconds())
	s.gauge(ignored, float64(c.Ignored()))
}

// collectAliases sends the aliases of this node that have a check or a duty.
func (c collector) collectAliases(s sender, a doctor.Assessment) {
	services := map[string]roster.Service{}
	for _, of := range a.Services {
		services[of.Name] = of.Service
	}
	health := map[string]control.Health{}
	for _, check := range c.Checks() {
		health[check.Name] = check.Health
	}
	sent := map[string]bool{}
	for r := range c.View().Own().Records() {
		single := r.Candidate().Single
		if r.Priority == catalog.Origin || sent[r.Name] || !single && r.Duty == catalog.DutyUndefined && health[r.Name] == "" {
			continue
		}
		if len(sent) == maxLabels {
			break
		}
		sent[r.Name] = true
		if h := health[r.Name]; h == control.Healthy || h == control.Unhealthy {
			isReplica := r.Candidate().Follows && len(services[r.Name].Select(roster.Candidate.IsChosen)) > 0
			s.flag(healthy, h == control.Healthy || isReplica, r.Name)
		}
		if !single && r.Duty == catalog.DutyUndefined {
			continue
		}
		s.flag(active, r.Duty == catalog.DutyActive, r.Name)
		if site := r.ActiveIn(); site != "" {
			s.flag(forSite, r.Duty == catalog.DutyActive, r.Name, site)
		}
		s.flag(hookBad, r.Candidate().HookFailed(), r.Name)
		on, ready := nodesOf(services[r.Name])
		for _, part := range services[r.Name].Parts() {
			if _, inSite := nodesOf(part); slices.ContainsFunc(part.Candidates, roster.Candidate.IsAlive) {
				ready = min(ready, inSite)
			}
		}
		s.gauge(actives, float64(on), r.Name)
		s.gauge(standby, float64(ready), r.Name)
	}
}

// nodesOf returns how many nodes are active for an alias, and how many others could take over.
func nodesOf(s roster.Service) (active, standby int) {
	for _, c := range s.Candidates {
		switch {
		case !c.IsAlive() || c.Form == roster.Each:
		case c.Role == roster.Active, c.Role == roster.Replaced:
			active++
		case c.Role == roster.Standby && c.Readiness == roster.Ready:
			standby++
		}
	}
	if !s.HasStandby() {
		return active, 0
	}
	return active, max(standby, 1) // with activity-check, it can be active, too
}

func (c collector) collectDatabases(s sender) {
	for alias, d := range c.OwnDatabases() { // a host has few
		role := d.Role
		s.flag(primary, role == dbreport.RolePrimary, alias)
		s.flag(paused, d.Paused != "", alias)
		s.count(discarded, d.Discarded, alias)
		switch role {
		case dbreport.RolePrimary:
			if d.Synchronous > 0 {
				s.gauge(confirming, float64(len(d.Confirming)), alias)
			}
		case dbreport.RoleReplica:
			s.gauge(dataLag, d.Lag, alias)
		}
	}
}

func (c collector) collectDNS(s sender) {
	d := c.DNS()
	for _, r := range d.Responses {
		s.count(responses, r.Count, r.Protocol, r.Type, r.Result)
	}
	s.histogram(duration, d.Durations, "local")
	s.gauge(connections, float64(d.Connections))
	f := d.Forwarder
	if len(f.Upstreams) == 0 {
		return
	}
	s.histogram(duration, f.Durations, "upstream")
	s.gauge(waiting, float64(f.Waiting))
	for _, u := range f.Upstreams[:min(maxLabels, len(f.Upstreams))] {
		s.flag(upstreamUp, u.Up, u.Upstream)
		s.count(upstreamSent, u.Queries, u.Upstream)
		s.count(upstreamBad, u.Failures, u.Upstream)
		if u.Mean > 0 {
			s.gauge(upstreamMean, u.Mean.Seconds(), u.Upstream)
		}
	}
	s.count(cacheLookups, f.Hits, "hit")
	s.count(cacheLookups, f.Misses, "miss")
	s.gauge(cacheEntries, float64(f.Entries))
	s.gauge(cacheBytes, float64(f.Bytes))
}

func (s sender) histogram(d *prometheus.Desc, t histogram.Totals, labels ...string) {
	s <- prometheus.MustNewConstHistogram(d, t.Count, t.Seconds, t.UpTo, labels...)
}

func (c collector) collectProxies(s sender) {
	n := 0
	for _, p := range c.Proxies() {
		if n += 1 + len(p.Backends); n > maxLabels {
			return
		}
		s.flag(listenerUp, p.Error == "", p.Name)
		s.gauge(listenerOpen, float64(p.Open), p.Name)
		s.count(listenerTotal, uint64(p.Total), p.Name)
		s.count(listenerRefused, uint64(p.Rejected), p.Name)
		usable := 0
		for _, b := range p.Backends {
			if b.IsUp() && b.Weight > 0 {
				usable++
			}
			labels := []string{p.Name, b.Address.String()}
			s.flag(backendUp, b.IsUp(), labels...)
			s.gauge(backendOpen, float64(b.Open), labels...)
			s.count(backendTotal, uint64(b.Total), labels...)
			s.count(backendFailed, uint64(b.Failures), labels...)
			s.count(backendSent, uint64(b.Sent), labels...)
			s.count(backendReceived, uint64(b.Received), labels...)
		}
		s.gauge(listenerUsable, float64(usable), p.Name)
	}
}
