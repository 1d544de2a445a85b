package operate

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/lib/wake"
	"murakumo/internal/report/journal"
)

// This file notes in the journal whether clients get the services, listeners and resolver of this host.

const (
	// stateInterval is the shortest time between two looks. Changes that come meanwhile share an entry.
	stateInterval = 400 * time.Millisecond
	// closelyWatched is for how long a problem that can harm clients is looked at that often. Few parts
	// tell when one ends.
	closelyWatched = 10 * time.Minute
	// justSilent is for how long a last heartbeat is the beginning of an outage that is found now.
	justSilent = 30 * time.Second
)

// WatchStates notes each change of a state, until ctx is done. It has no timer while all is well:
// parts set Options.Look, and so does WatchProblems for what no part has signalled.
func (c *Commands) WatchStates(ctx context.Context) error {
	complete := c.Gossip.Complete()
	c.firstLook.Store(new(time.Now()))
	for {
		select {
		case <-time.After(stateInterval):
		case <-ctx.Done():
			return nil
		}
		starts := c.unseenStarts()
		look := c.look(starts)
		ended, lasting := c.noteStates(look)
		c.statics.Store(&look.Statics)
		c.ended.Store(&ended)
		c.lasting.Store(&lasting)
		for name, seen := range starts {
			c.starts.CompareAndDelete(name, seen)
		}
		if c.raised.MayHarm(closelyWatched) {
			continue
		}
		select {
		case <-c.Look:
		case <-complete:
			complete = nil
		case <-ctx.Done():
			return nil
		}
	}
}

// WatchLinks asks for a look when a link changes, until ctx is done. No other part tells that on a host which is active for nothing.
func (c *Commands) WatchLinks(ctx context.Context) error {
	if !c.Simulated {
		machine.WatchLinks(ctx, c.Look.Set)
	}
	<-ctx.Done()
	return nil
}

// start is the beginning of a host's service.
type start struct{ isOwn bool }

// NoteStart tells the next look that a host has begun to serve a service of this host. That can be over by then.
func (c *Commands) NoteStart(name string, isOwn bool) { c.starts.Store(name, &start{isOwn}) }

// unseenStarts returns those since the latest look, by their services.
func (c *Commands) unseenStarts() map[string]*start {
	all := map[string]*start{}
	for name, s := range c.starts.Range {
		all[name.(string)] = s.(*start)
	}
	return all
}

// stillLasting returns what was not up at the latest look, without the services that have got a host since then.
func (c *Commands) stillLasting() []availability.Period {
	starts, lasting := c.unseenStarts(), c.lasting.Load()
	if lasting == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*lasting), func(p availability.Period) bool {
		return p.Kind == availability.Service && starts[p.Name] != nil
	})
}

// ListenerDown reports whether a listener of this host was down at the latest look, and since when.
func (c *Commands) ListenerDown(name string) (since time.Time, isDown bool) {
	if lasting := c.lasting.Load(); lasting != nil {
		for _, p := range *lasting {
			if p.Kind == availability.Listener && p.Name == name && p.State == availability.Down {
				return p.From, true
			}
		}
	}
	return since, false
}

// withListenersNow replaces the periods of listeners by those of a look that is not stored. Between two looks, a new state would
// otherwise date from the first failure of a backend, without the doubts that [journal.States] has about that.
func (c *Commands) withListenersNow(lasting []availability.Period) []availability.Period {
	c.noted.mu.Lock()
	states := c.noted.states.Clone()
	c.noted.mu.Unlock()
	states.Update(c.look(c.unseenStarts()))
	isListener := func(p availability.Period) bool { return p.Kind == availability.Listener }
	now := slices.DeleteFunc(states.Lasting(), func(p availability.Period) bool { return !isListener(p) })
	all := append(slices.DeleteFunc(lasting, isListener), now...)
	slices.SortStableFunc(all, func(a, b availability.Period) int { return b.State.Compare(a.State) })
	return all
}

// needsLook reports whether a state can be other than up, given the problems of this host.
func (c *Commands) needsLook(own []problem.Problem) bool {
	lasting := c.lasting.Load()
	wasAllUp := lasting == nil || len(*lasting) == 0
	if before := c.statics.Load(); before != nil && !slices.Equal(*before, c.checkedStatics()) {
		return true
	}
	return !wasAllUp || c.raised.MayHarm(closelyWatched) || slices.ContainsFunc(own, harmsClients) || slices.ContainsFunc(own, isOutbound)
}

// isOutbound reports whether a problem says that packets of its host do not reach another one.
func isOutbound(p problem.Problem) bool {
	return p.Code == problem.NoRoute.Code || p.Code == problem.Deaf.Code
}

func harmsClients(p problem.Problem) bool { return p.Clients != problem.Harmless }

func harmsListener(p problem.Problem) bool {
	return harmsClients(p) && availability.Harmed(p).Kind == availability.Listener
}

// look judges what this host has, by the table and by its own problems. It asks no other host.
func (c *Commands) look(starts map[string]*start) journal.Look {
	self := c.View().Self()
	statics := c.checkedStatics()
	sight := availability.Sight{Services: c.ownServices(), Local: c.localSubjects(statics)}
	sight.ResolverOf = map[netip.Addr][]string{self: c.dnsAliases()}
	sight.Occupied, sight.Outside, sight.InFlux = c.occupied(), c.Gossip.Excluded() != "", c.Gossip.IsInFlux()
	for _, p := range c.ownProblems() {
		if !p.Host.IsValid() || p.Host == self {
			sight.Problems = append(sight.Problems, p.At(self))
		}
	}
	hasSilentHost := func(s roster.Service) bool { return slices.ContainsFunc(s.Candidates, roster.Candidate.IsSilent) }
	if len(sight.Occupied) > 0 || slices.ContainsFunc(sight.Services, hasSilentHost) || slices.ContainsFunc(sight.Problems, isOutbound) {
		sight.Hosts = roster.Hosts(c.View(), nil)
	}
	sight.Silent = c.lastHeartbeats(sight)
	look := journal.Look{Time: time.Now(), Standings: availability.Judge(sight), Problems: sight.Problems, Words: c.ownWords}
	look.Statics, look.Silent = statics, sight.Silent
	if slices.ContainsFunc(sight.Problems, harmsListener) {
		look.TestedBy = c.TestedBy()
	}
	look.Started, look.ServedHere, look.OnDuty = map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, s := range sight.Services {
		own, _ := s.Candidate(self)
		start := starts[s.Name]
		look.Started[s.Name], look.ServedHere[s.Name] = start != nil, own.Serves() || start != nil && start.isOwn
		look.OnDuty[s.Name] = own.HasDuty()
	}
	for _, s := range look.Standings {
		if s.Unfinished { // a look has only the problems of this host
			look.ServedHere[s.Name] = true
		}
	}
	return look
}

// occupied returns [availability.Sight.Occupied].
func (c *Commands) occupied() map[string]bool {
	all := c.Duties.Occupied()
	for _, alias := range c.ServedInSilence() {
		all[alias] = true
	}
	return all
}

// lastHeartbeats returns those of the hosts that have just fallen silent. A service knows that of a
// host that it has replaced, some seconds before the table does.
func (c *Commands) lastHeartbeats(sight availability.Sight) map[netip.Addr]time.Time {
	all := map[netip.Addr]time.Time{}
	note := func(h roster.Host) {
		if !h.IsSilent() {
			return
		}
		if silence := c.Gossip.Silence(h.Address); silence > 0 && silence < justSilent {
			all[h.Address] = time.Now().Add(-silence)
		}
	}
	for _, h := range sight.Hosts {
		note(h)
	}
	for _, s := range sight.Services {
		for _, candidate := range s.Candidates {
			note(candidate.Host)
		}
	}
	return all
}

// ownWords returns the texts of a problem of this host, for the journal.
func (c *Commands) ownWords(p problem.Problem) problem.Words {
	return p.Words(c.label(c.View().Self()), c.labels(p.Peers))
}

// ownServices returns the aliases that this host publishes by its file; none while the table lacks other hosts.
func (c *Commands) ownServices() (all []roster.Service) {
	if !wake.IsClosed(c.Gossip.Complete()) {
		return nil
	}
	view, listed := c.View(), map[string]bool{}
	for _, alias := range c.Config().Published() {
		s := c.withReplacedSilent(roster.ServiceOf(view, alias.Name, nil))
		_, publishes := s.Candidate(view.Self())
		isTaken := len(s.Candidates) == 0 && len(s.Ignored) > 0 && c.names.wasServed(s.Name)
		if (publishes || isTaken) && !listed[s.Name] {
			all, listed[s.Name] = append(all, s), true
		}
	}
	return all
}

// withReplacedSilent marks the hosts that were replaced because their heartbeats have ended. If the next host
// goes, too, the table calls such a host active again, until gossip finds it dead.
func (c *Commands) withReplacedSilent(s roster.Service) roster.Service {
	for i, host := range s.Candidates {
		if !host.Own && host.Serves() && !s.IsLastActive(host) && c.missesHeartbeats(host.Address) {
			s.Candidates[i].Contact = roster.Silent
		}
	}
	return s
}

// localSubjects returns the listeners, the checked static names and the resolver of this host.
func (c *Commands) localSubjects(statics []string) (all []availability.Subject) {
	cfg, self := c.Config(), c.View().Self()
	for _, p := range cfg.Proxies {
		all = append(all, availability.OfListener(p.Name, self))
	}
	for _, name := range statics {
		all = append(all, availability.OfService(name))
	}
	if c.servesDNS() {
		all = append(all, availability.OfResolver(self))
	}
	return all
}

// servesDNS reports whether this host is meant to. A node without the parts that serve clients has no Listeners.
func (c *Commands) servesDNS() bool { return c.Listeners != nil && c.Config().DNS.Port != 0 }

// dnsAliases returns the aliases at whose virtual IPs clients use the resolver of this host.
func (c *Commands) dnsAliases() []string {
	if c.HasDNSPort == nil {
		return nil
	}
	all := c.Config().DNSAliases(c.HasDNSPort())
	return all[:min(len(all), maxProblems)]
}
