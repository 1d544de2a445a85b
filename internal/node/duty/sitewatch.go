package duty

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/cluster/arbiter"
	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/disaster"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
)

// This file collects the facts for package disaster, and carries out what that decides.

const (
	// siteRound is the time between two rounds of reports, and how long one waits for them.
	siteRound = time.Second
	// hurriedRound is the least time between two rounds while this host may take no lease.
	hurriedRound = 200 * time.Millisecond
	// idleRound is the time between two rounds of a host that only shows the voters to operators.
	idleRound = 10 * time.Second
	// maxStandIns is how many hosts of each site are asked only because they could vote.
	maxStandIns = 5
)

// siteWatch is what this run of the daemon knows about promotions in other sites.
type siteWatch struct {
	mu      sync.Mutex // guards all below
	watch   disaster.Watch
	awaited []netip.Addr // of the latest round
	hosts   map[netip.Addr]state.RecoveryHost
	view    *catalog.View // from which hosts are
}

type siteReport struct {
	disaster.Report
	Seating arbiter.Seating                   `json:"seating,omitzero"`
	Hosts   map[netip.Addr]state.RecoveryHost `json:"hosts,omitempty"`
	// Starts reports that the host may not know the newest arbiter that it has voted for. The report counts as none.
	Starts bool `json:"starts,omitempty"`
}

// recoveryHosts returns the hosts of the databases with disaster recovery, also those of which no table has
// records now. The key in the file of one host counts for all. Callers hold the mutex, and must not change the result.
func (s *shared) recoveryHosts() map[netip.Addr]state.RecoveryHost {
	view := s.Catalog.View()
	if view == s.sites.view {
		return s.sites.hosts
	}
	hosts, recovers := map[netip.Addr]state.RecoveryHost{}, map[string]bool{}
	for host, h := range s.State.RecoveryHosts() {
		if s.isOnlyRemembered(view, host) {
			hosts[host] = h
			for _, name := range h.Databases {
				recovers[name] = true
			}
		}
	}
	leased := map[netip.Addr][]string{}
	for m := range view.Members() {
		if m.Set == nil || m.Set.Site() == "" || m.Status == catalog.Removed {
			continue
		}
		for r := range m.Set.Records() {
			if c := r.Candidate(); c.Recovers || c.Lease != 0 {
				leased[m.Owner], recovers[r.Name] = append(leased[m.Owner], r.Name), recovers[r.Name] || c.Recovers
			}
		}
	}
	for host, names := range leased {
		names = slices.DeleteFunc(names, func(name string) bool { return !recovers[name] })
		if m, _ := view.Member(host); len(names) > 0 {
			hosts[host] = state.RecoveryHost{Site: m.Set.Site(), Databases: slices.Compact(slices.Sorted(slices.Values(names)))}
		}
	}
	s.State.NoteRecoveryHosts(hosts)
	s.sites.hosts, s.sites.view = hosts, view
	return hosts
}

// isOnlyRemembered reports whether a host still belongs to the cluster, although the table has no records of it.
func (s *shared) isOnlyRemembered(view *catalog.View, host netip.Addr) bool {
	m, isMember := view.Member(host)
	return m.Set == nil && m.Status != catalog.Removed && (isMember || !s.isForgotten(host))
}

// learnRecoveryHosts adds the data hosts that only another host knows.
func (s *shared) learnRecoveryHosts(told map[netip.Addr]state.RecoveryHost) {
	s.sites.mu.Lock()
	defer s.sites.mu.Unlock()
	for host, h := range told {
		if _, isKnown := s.recoveryHosts()[host]; !isKnown && catalog.ValidSite(h.Site) == nil && s.isOnlyRemembered(s.sites.view, host) {
			hosts := maps.Clone(s.sites.hosts)
			hosts[host] = h
			s.State.NoteRecoveryHosts(hosts)
			s.sites.view = nil
		}
	}
}

// Recovers reports whether this host has a database with disaster recovery, by its own file or that of another host.
func (s *shared) Recovers(alias string) bool {
	s.sites.mu.Lock()
	defer s.sites.mu.Unlock()
	return slices.Contains(s.recoveryHosts()[s.Self].Databases, alias)
}

// isForgotten reports whether an operator has cleared a host away. Until a primary runs, a short list may be due to a power cut.
func (s *shared) isForgotten(host netip.Addr) bool {
	_, isKnown := s.Gossip.Hosts()[host]
	return !isKnown && s.sites.watch.SawPrimary()
}

// SiteLayout returns where the hosts are. It needs an arbiter.
func (s *shared) SiteLayout() disaster.Layout {
	s.sites.mu.Lock()
	defer s.sites.mu.Unlock()
	hosts, view := s.recoveryHosts(), s.sites.view
	return disaster.Layout{
		Self: s.Self, DataHosts: slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare),
		Voters: s.Leases.Arbiter.Voters, Seated: s.Leases.Arbiter.Seated(),
		SiteOf: func(host netip.Addr) string { return cmp.Or(hosts[host].Site, view.SiteOf(host)) },
	}
}

// WatchSites exchanges reports with other hosts until ctx is done. Without disaster recovery, it sends nothing.
func (d *Duties) WatchSites(ctx context.Context) error {
	var asked time.Time
	for ctx.Err() == nil {
		view, layout := d.Catalog.View(), d.SiteLayout()
		var changed <-chan struct{}
		var due <-chan time.Time
		switch {
		case len(layout.DataHosts) == 0 && !d.Leases.Arbiter.IsAway():
			d.Leases.Arbiter.Seat(nil)
			changed = view.Superseded()
		case d.isBystander(layout):
			due = time.After(siteRound)
			if time.Since(asked) >= idleRound {
				asked = time.Now()
				d.askSites(ctx, layout.DataHosts)
			}
		case len(d.waitingForSites()) > 0:
			due = time.After(hurriedRound)
			d.hearSites(ctx, layout)
		default:
			due = time.After(siteRound)
			d.hearSites(ctx, layout)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-due:
		}
	}
	return nil
}

// isBystander reports whether this host neither takes nor stores a lease.
func (d *Duties) isBystander(layout disaster.Layout) bool {
	return len(d.Leases.Names()) == 0 && !slices.Contains(layout.Voters, d.Self) && !slices.Contains(layout.Seated, d.Self)
}

// askSites returns the reports of some hosts, after this one has learnt their arbiters and their data hosts.
func (d *Duties) askSites(ctx context.Context, hosts []netip.Addr) map[netip.Addr]disaster.Report {
	ctx, cancel := context.WithTimeout(ctx, siteRound)
	defer cancel()
	reports := map[netip.Addr]disaster.Report{}
	for host, r := range siteRequest.AskAll(ctx, d.Peers, hosts, call.Nothing{}) {
		if r != nil && !r.Starts {
			d.Leases.Arbiter.Learn(r.Seating)
			d.learnRecoveryHosts(r.Hosts)
			reports[host] = r.Report
		}
	}
	return reports
}

// hearSites makes one round.
func (d *Duties) hearSites(ctx context.Context, before disaster.Layout) {
	voters, began := d.Leases.Arbiter, d.Leases.Now().Boot
	reports := d.askSites(ctx, d.hostsToHear(before))
	layout := d.SiteLayout()
	d.sites.mu.Lock()
	d.sites.awaited = d.sites.watch.Hear(began, layout, reports)
	d.sites.mu.Unlock()
	if len(layout.DataHosts) == 0 { // the key is gone
		voters.Seat(layout.Voters)
	} else {
		voters.Seat(disaster.Seats(layout, voters.IsAway(), reports))
	}
	d.wakeForSites()
}

// hostsToHear returns this host, the data hosts, the voters, the candidates for leases, and some hosts that could vote.
func (d *Duties) hostsToHear(layout disaster.Layout) []netip.Addr {
	view := d.Catalog.View()
	hosts := slices.Concat(layout.DataHosts, layout.Voters, layout.Seated, []netip.Addr{d.Self})
	for e := range view.Entries() {
		if e.Candidate().Lease != 0 {
			hosts = append(hosts, e.Owner)
		}
	}
	bySite := map[string][]netip.Addr{}
	for m := range view.Members() {
		if site := view.SiteOf(m.Owner); site != "" && m.Status == catalog.Alive {
			bySite[site] = append(bySite[site], m.Owner)
		}
	}
	for _, all := range bySite {
		slices.SortFunc(all, netip.Addr.Compare)
		hosts = append(hosts, all[:min(len(all), maxStandIns)]...)
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts)
}

// handleSite returns the report of this host.
func (d *Duties) handleSite(context.Context, netip.Addr, call.Nothing) *siteReport {
	if d.Leases.Arbiter == nil {
		return &siteReport{Starts: true}
	}
	var serving []string
	hasPrimary := false
	for name, x := range d.single.List() {
		if subject := x.siteSubject(); subject != disaster.OtherServices && x.db.RunsPrimary() {
			serving, hasPrimary = append(serving, name), true
		} else if d.Leases.Token(name) != 0 && subject == disaster.OtherServices {
			serving = append(serving, disaster.OtherServices)
		}
	}
	d.sites.mu.Lock()
	defer d.sites.mu.Unlock()
	now := d.Leases.Now().Boot
	for _, subject := range serving {
		d.sites.watch.RuleOut(subject, now)
	}
	r := d.sites.watch.Report(now, hasPrimary)
	seating, isComplete := d.Leases.Arbiter.Seating() // after the ages, so that it is at least as new
	return &siteReport{Report: r, Seating: seating, Hosts: d.recoveryHosts(), Starts: !isComplete && !r.SawPrimary}
}

// siteSubject returns what this duty is for a [disaster.Watch].
func (x *Duty) siteSubject() string {
	if x.db != nil && (x.cfg.Load().Database.Sites == catalog.DisasterRecovery || x.Recovers(x.name)) {
		return x.name
	}
	return disaster.OtherServices
}

// waitsForSites reports whether another site may have an active host of which the arbiter of this host knows nothing.
func (x *Duty) waitsForSites() bool {
	if !x.cfg.Load().Exclusive || x.Leases.Arbiter == nil {
		return false
	}
	subject := x.siteSubject()
	x.sites.mu.Lock()
	defer x.sites.mu.Unlock()
	return len(x.recoveryHosts()) > 0 && !x.sites.watch.MayTake(subject, x.Leases.Now().Boot)
}

// siteObstacle returns why this host takes no lease because of other sites, or "".
func (x *Duty) siteObstacle() string {
	waits := x.waitsForSites()
	if x.isHeldBySites.Store(waits); waits {
		return "another site may have been promoted, and this host has not heard it"
	}
	return ""
}

func (d *Duties) waitingForSites() []*Duty {
	return slices.DeleteFunc(slices.Collect(maps.Values(d.single.List())), func(x *Duty) bool { return !x.waitsForSites() })
}

// wakeForSites wakes the drivers whose obstacle has begun or ended.
func (d *Duties) wakeForSites() {
	for _, x := range d.single.List() {
		if x.waitsForSites() != x.isHeldBySites.Load() {
			x.driver.Wake()
			d.Look.Set()
		}
	}
}

// RecoveryHostsOf returns the other hosts of a database with disaster recovery. It needs neither table nor arbiter.
func (d *Duties) RecoveryHostsOf(alias string) (all []netip.Addr) {
	d.sites.mu.Lock()
	defer d.sites.mu.Unlock()
	for host, h := range d.recoveryHosts() {
		if host != d.Self && slices.Contains(h.Databases, alias) {
			all = append(all, host)
		}
	}
	return all
}

// AwaitedHosts returns the silent hosts of which one may have been promoted, if an alias waits for them.
func (d *Duties) AwaitedHosts(alias string) []netip.Addr {
	if x := d.single.Get(alias); x != nil {
		return x.awaitedHosts()
	}
	return nil
}

func (x *Duty) awaitedHosts() []netip.Addr {
	if !x.waitsForSites() {
		return nil
	}
	x.sites.mu.Lock()
	defer x.sites.mu.Unlock()
	return x.sites.awaited
}

// RuleOutPromotion records the word of an operator that no other site has a primary of a database.
func (d *Duties) RuleOutPromotion(alias string) {
	d.sites.mu.Lock()
	d.sites.watch.RuleOut(alias, d.Leases.Now().Boot)
	d.sites.mu.Unlock()
	d.wakeForSites()
}

// HasLatelyServed reports whether a database with disaster recovery has had a primary, see [disaster.Watch.HasLatelyServed].
func (d *Duties) HasLatelyServed() bool {
	d.sites.mu.Lock()
	defer d.sites.mu.Unlock()
	return d.sites.watch.HasLatelyServed(d.Leases.Now().Boot)
}

// LostWords returns hosts as promote takes them: the name of a site stands for its data hosts, if these are all among them.
func (s *shared) LostWords(hosts []netip.Addr) (words []string) {
	layout := s.SiteLayout()
	for _, host := range hosts {
		word := layout.SiteOf(host)
		isLeft := func(h netip.Addr) bool { return layout.SiteOf(h) == word && !slices.Contains(hosts, h) }
		if word == "" || word == layout.SiteOf(s.Self) || slices.ContainsFunc(layout.DataHosts, isLeft) {
			word = host.String()
		}
		if !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return words
}

// siteProblems returns that this duty waits for another site, with the command that ends the wait.
func (x *Duty) siteProblems() []problem.Problem {
	hosts := x.awaitedHosts()
	if len(hosts) == 0 || x.Leases.Token(x.name) != 0 {
		return nil
	}
	x.sites.mu.Lock()
	databases := x.recoveryHosts()[hosts[0]].Databases
	x.sites.mu.Unlock()
	if len(databases) == 0 {
		return nil // that host was just removed
	}
	database, words := cmp.Or(x.siteSubject(), databases[0]), x.LostWords(hosts)
	return []problem.Problem{problem.SiteUnheard.With(problem.UnheardSite{
		Alias: x.name, Awaited: strings.Join(words, " and "), Database: shell.Word(database), Lost: shell.Word(strings.Join(words, ",")),
	})}
}
