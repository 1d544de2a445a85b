package duty

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/fault"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/doctor"
)

// This file finds out while everything works what would show after a takeover only.

const (
	// examineEvery is the time between two examinations of a database. Operators who ask do not wait for the next one.
	examineEvery = 20 * time.Second
	// examineTimeout is how long an examination may take, and reachTimeout an attempt to log in on another host.
	examineTimeout, reachTimeout = 4 * time.Second, time.Second
	// severedAfter is how long a replica has received nothing when it tries to log in on the primary. Often the server only starts.
	severedAfter = 5 * time.Second
)

// examination is what was found in one run of the server. After a copy or a restart, it says nothing.
type examination struct {
	dbreport.Examination
	run string
}

// reacher is a server that other hosts follow over the network.
type reacher interface {
	// Reach returns why this host could not follow another server if that became the primary, nil if it could.
	Reach(ctx context.Context, there database.Source) error
}

// stopper is a server that ends with a planned move, and starts again as a replica.
type stopper interface {
	// ExpectStart returns why it would not start again, nil if it would.
	ExpectStart(ctx context.Context) error
}

// ExpectStart returns why the server would not start again after a planned move, nil if it would, or if nobody knows.
func (r *Database) ExpectStart(ctx context.Context) error {
	if server, ok := r.server.(stopper); ok && r.runner.State().Phase == rules.Primary {
		return server.ExpectStart(ctx)
	}
	return nil
}

// examineOften examines the database until ctx is done. During a takeover, and while the server starts or gets its data, it does not.
func (r *Database) examineOften(ctx context.Context) {
	for works := true; ; {
		select {
		case <-time.After(examineEvery):
			r.severed.Store(r.findSevered(ctx))
			// While commits wait, MariaDB answers some questions later, and each of them would keep a connection until then.
			s := r.runner.State()
			if s.Server.Streaming || s.Phase == rules.Primary && !s.Summary(r.runner.Config).Blocked() {
				works = r.examine(ctx, !works) // the server may have been busy once
			}
		case <-ctx.Done():
			return
		}
	}
}

// examine finds out what can be wrong with the server of this host, and which others it could not follow.
// It reports whether that worked. With tell, a failure is a problem until an examination works.
func (r *Database) examine(ctx context.Context, tell bool) bool {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	run := r.runner.State().Server.RunID
	var closed []dbreport.Closed
	var reaching sync.WaitGroup
	reaching.Go(func() { closed = r.closed(ctx) })
	x, err := r.server.Examine(ctx)
	reaching.Wait()
	if err != nil {
		if tell {
			r.failed.Store(&examination{dbreport.Examination{Error: err.Error(), ErrorFaults: fault.Of(err)}, run})
		}
		return false
	}
	x.Alias, x.Closed = r.name, closed
	r.examined.Store(&examination{x, run})
	r.failed.Store(nil)
	r.refusal.Store(r.refused(ctx, x))
	return true
}

// refused returns what the examinations of the other hosts show against a takeover by this one; "": nothing, or nobody knows.
func (r *Database) refused(ctx context.Context, own dbreport.Examination) string {
	var all []doctor.Facts
	var others []dbreport.Examination
	for _, h := range rivals(r.Catalog.View(), r.name) {
		if !h.Alive {
			continue
		}
		facts, err := FactsRequest.Ask(ctx, r.Peers, h.Host, call.Nothing{})
		if err != nil {
			return ""
		}
		all, others = append(all, facts), append(others, facts.Databases.Of(r.name))
	}
	if lacks := own.Lacks(others); lacks != "" {
		return "it lacks " + lacks
	}
	return refusedByAll(r.Self, r.name, all)
}

func refusedByAll(self netip.Addr, alias string, others []doctor.Facts) (reason string) {
	for _, f := range others {
		why := f.Databases.Of(alias).RefusedBy(self)
		if why == "" {
			return ""
		}
		reason = "no other host could follow it: " + why
	}
	return reason
}

// unready returns why this host would probably fail to take over, "" if nothing speaks against it.
func (r *Database) unready() string {
	s := r.runner.State()
	refusal, _ := r.refusal.Load().(string)
	if s.Phase != rules.Replica {
		refusal = ""
	}
	return cmp.Or(s.Unready(r.runner.Config), refusal)
}

// closed returns the hosts that could take over, and that this one could not follow then. That it follows the primary, it shows all the time.
func (r *Database) closed(ctx context.Context) (all []dbreport.Closed) {
	s := r.runner.State()
	if s.Phase != rules.Primary && !s.Server.Streaming {
		return nil
	}
	hosts := slices.DeleteFunc(rivals(r.Catalog.View(), r.name), func(h rules.Peer) bool { return !h.Alive || h.Host == s.Server.Source })
	results := make([]error, len(hosts))
	var asking sync.WaitGroup
	for i, h := range hosts {
		asking.Go(func() { results[i] = r.CanFollow(ctx, h.Host) })
	}
	asking.Wait()
	for i, err := range results {
		if err != nil {
			all = append(all, dbreport.Closed{Host: hosts[i].Host, Error: err.Error(), Faults: problem.FaultsIn(err)})
		}
	}
	return all
}

// findSevered returns the primary if this replica receives nothing because it cannot connect there, otherwise nil.
func (r *Database) findSevered(ctx context.Context) *dbreport.Closed {
	s := r.runner.State()
	primary := s.AsReplica.Topology.Primary
	if s.Phase != rules.Replica || s.Server.Streaming || r.waited() < severedAfter || !slices.Contains(rivals(r.Catalog.View(), r.name), rules.Peer{Host: primary, Alive: true}) {
		return nil
	}
	if err := r.CanFollow(ctx, primary); err != nil {
		return &dbreport.Closed{Host: primary, Error: err.Error(), Faults: problem.FaultsIn(err), Primary: true}
	}
	return nil
}

// CanFollow returns why this host could not follow another one if that became the primary, nil if it could, or if nobody knows.
func (r *Database) CanFollow(ctx context.Context, h netip.Addr) (err error) {
	server, ok := r.server.(reacher)
	if !ok {
		return nil
	}
	for range 2 { // its server may have ended since it was described, or a packet was lost
		there, unknown := r.QueryServer(ctx, h)
		if unknown != nil { // perhaps its host has just died, or is only slow
			return nil
		} else if there.ConnInfo == "" || there.Empty || there.SystemID != r.runner.State().Data.SystemID { // it has no account for other hosts before it gets the data
			return nil
		}
		if err = r.reach(ctx, server, there); err == nil {
			return nil
		}
	}
	return err
}

func (r *Database) reach(ctx context.Context, server reacher, there database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	err := server.Reach(ctx, there)
	if late, ok := errors.AsType[net.Error](err); err != nil && (ctx.Err() != nil || ok && late.Timeout()) {
		return errors.New("no response from the port of its server")
	}
	return err
}

// isExamined reports whether a server runs and belongs to the database. One with other data accepts writes, too, and would look like the primary.
func isExamined(s rules.State) bool {
	return s.Polls.HasStatus && s.Server.Up && !s.Server.Empty && s.Phase != rules.Out
}

// known returns what this host knows of its database without asking the server.
func (r *Database) known() dbreport.Examination {
	s, found := r.runner.State(), dbreport.Examination{Alias: r.name}
	counts := func(x *examination) bool { return x != nil && isExamined(s) && x.run == s.Server.RunID }
	if x := r.examined.Load(); counts(x) && x.Primary == s.Server.Writable {
		found = x.Examination
		found.MistakeText = found.Mistake.String()
	}
	if x := r.failed.Load(); counts(x) {
		found.Error, found.ErrorFaults = x.Error, x.ErrorFaults
	}
	switch d := s.Summary(r.runner.Config); {
	case !s.Polls.HasStatus:
		found.Error = s.Wait.Why
	case s.Data.HasOrphanedCommits:
		found.OrphanedCommits = s.Wait.Why
	case s.Server.Up && !s.Server.Empty: // otherwise, the check of the alias has the reason
		found.Unready, found.Waits, found.Blocked = d.Unready, d.Waits(), d.Blocked()
	}
	if severed := r.severed.Load(); severed != nil && s.Phase == rules.Replica && !s.Server.Streaming {
		found.Closed = []dbreport.Closed{*severed}
	}
	return found
}

// Examine examines the databases of this host, and returns what it knows of them then.
func (d *Duties) Examine(ctx context.Context) (all dbreport.Examinations) {
	var examining sync.WaitGroup
	for _, r := range d.databases() {
		examining.Go(func() {
			if isExamined(r.runner.State()) { // otherwise, the check of the alias has the reason
				r.examine(ctx, true)
			}
			r.severed.Store(r.findSevered(ctx))
		})
	}
	examining.Wait()
	for _, r := range d.databases() {
		// Of a server without any finding, hosts with an earlier release would say that it is not durable.
		if x := r.known(); !reflect.DeepEqual(x, dbreport.Examination{Alias: r.name}) {
			all = append(all, x)
		}
	}
	return all
}
