package duty

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/runner"
	"murakumo/internal/database/worker"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// Database is the database of an alias on this host. It connects its driver with the duty, the lease, and the daemons of
// the other data hosts.
type Database struct {
	*shared
	name   string
	duty   *Duty
	cfg    *config.Database
	runner *runner.Runner
	server product.Server
	meter  meter
	beside beside

	adopted, acceptLoss atomic.Bool                     // orders of an operator
	over                atomic.Bool                     // the driver has ended
	examined            atomic.Pointer[examination]     // the last one
	failed              atomic.Pointer[examination]     // the last one if it has failed, otherwise nil
	refusal             atomic.Value                    // a string: see refused
	due                 atomic.Pointer[due]             // see findDue
	severed             atomic.Pointer[dbreport.Closed] // the primary, if this replica cannot connect to it

	// Only the driver uses these: what this host has published, and the token of the lease with which this host took over again.
	published, primary bool
	partial            bool // others know that the data lack rows
	lateness           uint8
	retaken            uint64
	kept               uint64 // the timeline of the primary that people were told lacks transactions of this host
	system             string // and marked: what the state file has, since markedAt
	marked             rules.Watermark
	markedAt           time.Time

	mu   sync.Mutex           // guards what follows
	hook *failover.DutyEffect // the hook that the driver is in place of, nil if none runs
	left func()               // ends that a stop of this daemon waits until the server accepts no writes, nil if it does not
	lost time.Time            // when this replica received data last; zero: it does now
	// followed reports that lost is no guess: this daemon has seen the host receive data, or be the primary.
	followed bool
	down     time.Time // when this primary ended by itself; zero: it did not, or a hook has run since
	downBy   string    // why
	fail     bool      // the last takeover failed, because of the data
	promoted promotion
}

// othersFirst is how long other hosts have to take over after the primary has ended by itself. Then it is started again.
const othersFirst = 2 * time.Second

// turn is how long hosts with newer data have to take over, before one that lacks some tries it, too.
const turn = 20 * time.Second

// databaseTimeout limits what another host asks of the database.
const databaseTimeout = 3 * time.Second

// newDatabase returns the database of an alias.
func (x *Duty) newDatabase(cfg *config.Database) *Database {
	r := &Database{shared: x.shared, name: x.name, duty: x, cfg: cfg}
	r.server = r.newServer()
	system, mark := r.storedMark()
	r.runner = runner.NewRunner(runner.RunnerOptions{
		Name: x.name, Config: rules.Config{Self: x.Self, Synchronous: cfg.Synchronous, Asynchronous: !cfg.Confirms, Strict: cfg.Strict},
		Server: r.server, Topologies: r, Peers: r, Situation: r.situation, OnOutcome: r.ended, OnStep: r.changed, OnDiscard: r.discarded,
		OnWarning: r.warn, SystemID: system, Watermark: mark, Log: x.Log,
	})
	return r
}

// run runs the driver until ctx is done. The server goes on.
func (r *Database) run(ctx context.Context) error {
	defer r.server.Close()
	var examining sync.WaitGroup
	defer examining.Wait()
	examining.Go(func() { r.examineOften(ctx) })
	examining.Go(func() { r.watchDue(ctx) })
	examining.Go(func() { r.measureCatchUp(ctx) })
	examining.Go(func() { r.checkBeside(ctx) })
	defer r.leave(nil)
	defer r.over.Store(true)
	if r.duty.driver.Last == catalog.DutyActive { // the server did not notice the restart of the daemon
		r.take()
	}
	return r.runner.Run(ctx)
}

// Read is part of [database.TopologyStore], as is Write.
func (r *Database) Read(ctx context.Context) (n rules.Topology, token, version uint64, err error) {
	v, number, err := r.Leases.Arbiter.ReadNewest(ctx, r.name)
	if err == nil {
		n, err = noteOf(v.Data)
	}
	return n, v.Token, uint64(number), err
}

func (r *Database) Write(ctx context.Context, n rules.Topology) error {
	k := r.Leases.Get(r.name)
	if k == nil {
		return errors.New("this host does not hold the lease")
	}
	if v, _ := k.Value(); v.Token != n.Token { // this process stood still, and has the lease again
		return errors.New("the note belongs to an earlier lease")
	}
	b, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return k.Write(ctx, b)
}

// situation returns what the driver has to know.
func (r *Database) situation() rules.Situation {
	view := r.Catalog.View()
	at := rules.Situation{Adopted: r.adopted.Load(), AcceptLoss: r.acceptLoss.Load()}
	if k := r.Leases.Get(r.name); k != nil {
		_, version := k.Value()
		at.LeaseVersion = uint64(version)
		at.ArbiterDown = k.Grant().Token != 0 && !r.Leases.Arbiter.Works()
	}
	at.Lost = r.promotion().lost
	_, at.Paused = r.State.Pause(r.name)
	for _, o := range exclusive.Others(view, r.name) {
		m, _ := view.Member(o)
		at.Hosts = append(at.Hosts, rules.Peer{Host: o, Alive: m.Status == catalog.Alive})
		if isSilent(r.Gossip.Life(o), time.Now(), r.Config().Gossip.NodeLifetime) {
			at.Silent = append(at.Silent, o)
		}
	}
	for _, e := range exclusive.Candidates(view, r.name) {
		if e.Candidate().Asynchronous {
			at.Asynchronous = append(at.Asynchronous, e.Owner)
		}
		if e.Candidate().LagRank > 0 {
			at.Lagging = append(at.Lagging, e.Owner)
		}
	}
	return at
}

// isSilent reports whether several heartbeats of a host are missing in a row. After twice the lifetime of a node, the table knows whether it is dead: if not, a
// firewall drops its heartbeats only.
func isSilent(l gossip.Life, now time.Time, lifetime time.Duration) bool {
	late := now.Sub(l.Last)
	return !l.Far && l.Every > 0 && late >= 4*l.Every && late < 2*lifetime
}

// runHook does what the database needs before the hook of the duty. It returns false if that is nothing. The hook runs when
// the server accepts writes, or when it no longer does.
func (r *Database) runHook(e failover.DutyEffect) bool {
	if e.Status != "active" && r.runner.State().Lease.Token == 0 {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.down = time.Time{}
		return false
	}
	r.mu.Lock()
	r.hook, r.down = &e, time.Time{}
	r.mu.Unlock()
	if e.Status == "active" {
		r.take()
	} else {
		r.leave(r.Hooks.Expect())
		_, _, removed := r.Records.Service(r.name)
		planned := e.Reason != failover.ReasonFailover && e.Reason != failover.ReasonConflict || e.Why.Is(cause.Undelivered)
		r.runner.Leave(rules.Leave{Planned: planned, Final: removed || e.Reason == failover.ReasonShutdown})
	}
	return true
}

// leave notes that this host ceases to be the primary, and with nil that it has done so or has given up.
func (r *Database) leave(over func()) {
	r.mu.Lock()
	before := r.left
	r.left = over
	r.mu.Unlock()
	if before != nil {
		before()
	}
	if over != nil && r.over.Load() { // the driver has ended, and tells no end
		r.leave(nil)
	}
}

// take lets the driver take over with the lease and the note of this host.
func (r *Database) take() {
	k := r.Leases.Get(r.name)
	if k == nil || k.Grant().Token == 0 {
		r.ended(rules.Outcome{Err: errors.New("this host does not hold the lease")})
		return
	}
	v, _ := k.Value()
	note, err := noteOf(v.Data)
	if err != nil {
		r.ended(rules.Outcome{Err: err, Yield: true})
		return
	}
	r.runner.Take(rules.Take{Token: k.Grant().Token, Topology: note, Doubtful: v.Doubtful})
}

// noteOf returns the note that the arbiter stores with a lease.
func noteOf(data []byte) (n rules.Topology, err error) {
	if len(data) > 0 {
		if err = json.Unmarshal(data, &n); err != nil {
			err = fmt.Errorf("the arbiter has a note that this release cannot read: %w", err)
		}
	}
	return n, err
}

// ended reports the end of what runHook began.
func (r *Database) ended(outcome rules.Outcome) {
	err := outcome.Err
	defer r.leave(nil) // after the hook that follows
	r.mu.Lock()
	e := r.hook
	r.hook = nil
	r.mu.Unlock()
	switch {
	case e == nil:
		if err != nil {
			r.Log.Warn("database: this host is no longer the primary", "alias", r.name, "error", err)
			r.mu.Lock()
			r.down, r.downBy = time.Now(), err.Error()
			r.mu.Unlock()
		}
	case err != nil:
		r.mu.Lock()
		r.fail = e.Status == "active"
		r.mu.Unlock()
		r.duty.driver.Failed(e.Number, err, outcome.Yield)
	default:
		r.acceptLoss.Store(false)
		r.promote(promotion{})
		r.duty.enqueue(e.Transition)
	}
}

// obstacle returns why this host may not take over, "" if it may.
func (r *Database) obstacle() string {
	if s := r.runner.State(); s.Data.SystemID == "" && !r.adopted.Load() {
		return unchosen(r.name, s)
	}
	if old := r.Leases.Arbiter.DropData(); len(old) > 0 {
		return fmt.Sprintf("the voter %v has an earlier release, which does not store what a database needs: upgrade it", old[0])
	}
	if r.isReserved() {
		return neverTakesOver
	}
	if w := r.waited(); w > 0 && w < turn && !r.isPromoted() && r.runner.State().IsBehind(r.Self, rivals(r.Catalog.View(), r.name)) {
		return "other hosts have newer data and go first"
	}
	return ""
}

// unchosen returns why a host knows of no data that an operator has chosen, and what to do.
func unchosen(alias string, s rules.State) string {
	if !s.Data.NotAdopted {
		return fmt.Sprintf("the arbiter has not told this host which data of %s count: mrkmctl arbiter shows what it waits for", alias)
	}
	return fmt.Sprintf("nobody has chosen the data of %[1]s yet: run mrkmctl adopt %[1]s on the host that has them", alias)
}

// whilePaused returns why a host may not take the duty during a pause, and why it has to release it at once; "": it may, or need not.
// Only a server that is still the primary gets clients. No other one becomes that, so an active host does not wait for a successor.
func whilePaused(s rules.State, n rules.Topology, self netip.Addr, why string) (obstacle, excluded string) {
	switch {
	case s.Phase == rules.Primary, s.IsPrimaryOf(n, self):
		return "", ""
	case !s.Polls.HasStatus: // a daemon that restarts keeps the address until its first look
		return why, ""
	}
	return why, "its server is no primary, and the database is " + why
}

// rivals returns the other hosts that take over a database by themselves.
func rivals(v *catalog.View, name string) (hosts []rules.Peer) {
	for _, e := range exclusive.Candidates(v, name) {
		if m, _ := v.Member(e.Owner); e.Owner != v.Self() && !e.Candidate().Reserved {
			hosts = append(hosts, rules.Peer{Host: e.Owner, Alive: m.Status == catalog.Alive})
		}
	}
	return hosts
}

// waited returns for how long this replica has received nothing.
func (r *Database) waited() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lost.IsZero() {
		return 0
	}
	return time.Since(r.lost)
}

// storable returns why the voters cannot store the note of a new database, nil if all of them can. Later, one may be lost.
func (r *Database) storable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, exclusive.Patience)
	defer cancel()
	answers := r.Leases.Arbiter.BriefStatus(ctx)
	for _, v := range r.Leases.Arbiter.Voters {
		switch s, answered := answers[v]; {
		case !answered:
			return control.Errorf(control.Conflict, "the voter %v does not answer, and all have to work when the data are chosen: start its daemon, or replace the voter with mrkmctl replace-voter", v)
		case !s.Data:
			return control.Errorf(control.Conflict, "the voter %v has an earlier release, which does not store what a database needs: upgrade it first", v)
		}
	}
	return nil
}

// changed publishes what the state of the database means for others.
func (r *Database) changed(s rules.State) {
	r.mu.Lock()
	if !r.down.IsZero() && time.Since(r.down) >= othersFirst { // no other host has taken over
		r.down = time.Time{}
		r.duty.driver.Reassert()
	}
	if r.fail && s.Phase == rules.Replica && s.Server.Streaming && !r.lost.IsZero() { // it gets what it lacked
		r.fail = false
		r.duty.driver.Forgive()
	}
	if s.Server.Streaming { // nothing has to be lost any more
		r.acceptLoss.Store(false)
		if len(r.promoted.lost) > 0 && !r.lost.IsZero() { // after a loss of power, the connection to the last primary stays open for a minute
			r.promoted = promotion{}
		}
	}
	if s.Server.Streaming || s.Phase == rules.Primary {
		r.lost, r.followed = time.Time{}, true
	} else if r.lost.IsZero() {
		r.lost = time.Now()
	}
	r.mu.Unlock()
	// This process stood still, lost the lease, and got another one before the duty noticed that.
	if k := r.Leases.Get(r.name); k != nil && s.Lease.Token != 0 && k.Grant().Token > max(s.Lease.Token, r.retaken) {
		r.retaken = k.Grant().Token
		r.take()
	}
	r.storeMark(s)
	if s.Data.HasOrphanedCommits && s.AsReplica.Topology.Timeline != r.kept {
		r.kept = s.AsReplica.Topology.Timeline
		r.Log.Error("database: the primary lacks confirmed transactions of this host", "alias", r.name, "why", s.Wait.Why, "problem", dbreport.OrphanedCommits.Code)
		r.alarm(s.Wait.Why)
	}
	if r.cfg.Read != "" {
		_, duty, _ := r.Records.Service(r.name) // after a restart, the duty is known before the phase
		if primary := s.Phase == rules.Primary || duty == catalog.DutyActive; !r.published || primary != r.primary {
			r.published, r.primary = true, primary
			r.Records.SetReads(r.cfg.Read, primary)
		}
	}
	if s.LagRank() != r.lateness {
		r.lateness = s.LagRank()
		r.duty.driver.Wake()
	}
	if s.Server.Filtered != r.partial {
		r.partial = s.Server.Filtered
		r.Records.SetPartial(r.name, r.partial)
	}
	if s.Data.SystemID != "" {
		r.adopted.Store(false)
	}
}

// discarded reports that confirmed or unconfirmed transactions of this host are gone.
func (r *Database) discarded(what string) {
	r.Log.Warn("database: transactions were discarded", "alias", r.name, "what", what)
	r.alarm(what + " were discarded, because the primary lacks them")
}

// warn reports that confirmed transactions may be gone.
func (r *Database) warn(why string) {
	r.Log.Warn("database: confirmed writes may be lost", "alias", r.name, "why", why)
	r.alarm(why)
}

// alarm tells people about data.
func (r *Database) alarm(why string) {
	r.Journal.Add(journal.Entry{Event: journal.Attention, Alias: r.name, Why: why})
	r.Notices.NotifyFailure(failover.Transition{Name: r.name, Addr: r.Self, Kind: failover.KindActivity, Status: "inactive"}, why)
}

// healthy returns why the service of the alias does not work here, nil if it does. The lag of a replica does not count:
// otherwise all replicas would be unhealthy together with their primary.
func (r *Database) healthy() error {
	r.mu.Lock()
	down := ""
	if !r.down.IsZero() {
		down = r.downBy
	}
	r.mu.Unlock()
	return healthOf(r.runner.State(), down)
}

// healthOf returns the same for a state. With down, this host was the primary, and could not use its server any more for that reason.
func healthOf(s rules.State, down string) error {
	switch {
	case down != "" && s.Polls.Failures > 0 && !s.Server.Unready.Any(): // it hung, and the daemon ended it
		return errors.New("the server did not answer")
	case down != "": // it may run, and refuse the daemon
		return cmp.Or(s.Server.Unready.Err(), errors.New(down))
	case !s.Polls.HasStatus:
		return errors.New(cmp.Or(s.Wait.Why, "the database was not looked at yet"))
	case s.Server.RepairIncomplete && s.Server.Unready.Any():
		return s.Server.NoCopy()
	case s.Phase == rules.Out, s.Server.RepairIncomplete:
		return errors.New(cmp.Or(s.Wait.Why, "a repair of the data was not completed"))
	case s.Server.Empty, s.Recovery.RebuildOrdered, s.Data.SystemID != "" && s.Server.SystemID != s.Data.SystemID:
		return s.Server.NoCopy()
	case !s.Server.Up && s.Wait.ServerFailed && s.Wait.Why != "":
		return errors.New(s.Wait.Why)
	case !s.Server.Up && s.Polls.Failures > 0:
		return errors.New("the server did not answer")
	case !s.Server.Up:
		return errors.New("the server does not run")
	case s.Phase == rules.Primary && s.AsPrimary.Disk.WantsTakeover:
		return errors.New(s.Wait.Why)
	case s.Polls.Failures > 0: // it may only be busy. If it hangs, it has not worked since the last answer
		return fmt.Errorf("the server does not answer: %w", check.ErrUnknown)
	}
	return nil
}

// readable returns why clients of the alias for replicas do not read here, nil if they do.
func (r *Database) readable() error {
	if err := r.healthy(); err != nil {
		return err
	}
	if lag := r.lag(); lag > r.cfg.MaxLag {
		return fmt.Errorf("it is %v behind", lag.Round(time.Second))
	}
	return nil
}

// awaitLook waits for the first look at the server. Until then, the health of an earlier run counts.
func (r *Database) awaitLook(ctx context.Context) {
	select {
	case <-r.runner.ServerKnown():
	case <-ctx.Done():
	}
}

// WithDatabases returns probes that also check databases: that of an alias, and whether clients can read there.
func (d *Duties) WithDatabases() func(config.HealthCheck) check.Probe {
	return func(h config.HealthCheck) check.Probe {
		if h.Script != nil || len(h.Command) > 0 || h.TTL > 0 {
			return d.Probe(h)
		}
		return func(ctx context.Context) error {
			if r := d.Database(h.Name); r != nil {
				r.awaitLook(ctx)
				return r.healthy()
			}
			for _, r := range d.databases() {
				if r.cfg.Read == h.Name {
					r.awaitLook(ctx)
					return r.readable()
				}
			}
			return errors.New("the database is being removed")
		}
	}
}

// Database returns the database of an alias, nil if it has none.
func (d *Duties) Database(alias string) *Database {
	if x := d.single.Get(alias); x != nil {
		return x.db
	}
	return nil
}

// newServer returns the server of the product that the configuration names.
func (r *Database) newServer() product.Server {
	x, cfg := r.duty, r.cfg
	o := database.ServerOptions{
		Alias: x.name, DataDir: cfg.Data, ConfigFile: cfg.Config, Self: x.Self, Unit: cfg.Unit, Command: cfg.Program, Synchronous: cfg.Synchronous,
		Keys: func() []string { return x.Config().AuthKeys }, OtherHosts: func() []netip.Addr { return exclusive.Others(x.Catalog.View(), x.name) },
		VIPs: func() (all []netip.Addr) {
			for _, v := range x.cfg.Load().VIPs {
				all = append(all, v.Prefix.Addr())
			}
			return all
		},
		IsOnlyCandidate: func() bool {
			return !slices.ContainsFunc(exclusive.Candidates(x.Catalog.View(), x.name), func(e catalog.Entry) bool {
				return e.Owner != x.Self && !e.Drained && !e.Candidate().Reserved
			})
		},
		StateDir: filepath.Dir(x.State.Path), Log: x.Log,
		OnCopyStart: func(folder string) {
			x.Journal.Add(journal.Entry{Event: journal.Copying, Alias: x.name, Why: "copies the data of the primary, and keeps the earlier ones in " + folder})
		},
		OnProgress: func(done, total uint64) { r.meter.note(r.runner.State(), dbreport.Bytes, done, total) },
	}
	if x.NewServer != nil {
		return x.NewServer(o)
	}
	o.Workers = worker.Workers{Kind: cfg.Kind, ServerOptions: o, IsRestarting: x.restarts.Load}
	return product.Of(cfg.Kind).New(o)
}
