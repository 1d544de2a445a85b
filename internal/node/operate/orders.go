package operate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// idleTime is how long nothing may happen to a duty that has to move. Usually the next step comes after milliseconds, and for
// an exclusive alias after a lease at most.
const idleTime = 4 * time.Second

// moveTime bounds a planned move, apart from the time of its units. Afterwards every node may take over again.
const moveTime = 30 * time.Second

// How long an order waits for the disk. A request has to fail before its sender gives up.
const (
	drainPatience   = 5 * time.Second
	requestPatience = callTimeout * 3 / 4
)

// holdArgs make a node hold an alias, or end that.
type holdArgs struct {
	// Nonce was chosen by that node and counts once, so a recorded request has no effect.
	Nonce   string     `json:"nonce"`
	Alias   string     `json:"alias"`
	End     bool       `json:"end,omitempty"`
	Seconds float64    `json:"seconds,omitempty"`
	Hold    state.Hold `json:"hold"` // without Until, because clocks differ, and without Target
	User    string     `json:"user,omitempty"`
	Note    string     `json:"note,omitempty"` // for the journal
	// Target is the host to which a move leads, or with End has led.
	Target netip.Addr `json:"target,omitzero"`
	// Version is that of its records that show this.
	Version uint64 `json:"version,omitempty"`
}

// nonces are those that other nodes may use once, each with the end of its validity.
type nonces struct{ ends sync.Map }

func (n *nonces) issue() string {
	for nonce, end := range n.ends.Range {
		if time.Now().After(end.(time.Time)) {
			n.ends.Delete(nonce)
		}
	}
	nonce := rand.Text()
	n.ends.Store(nonce, time.Now().Add(callTimeout))
	return nonce
}

func (n *nonces) use(nonce string) bool {
	end, issued := n.ends.LoadAndDelete(nonce)
	return issued && time.Now().Before(end.(time.Time))
}

// handleHold carries out a holdRequest. It returns "", or why it has failed.
func (c *Commands) handleHold(ctx context.Context, from netip.Addr, r holdArgs) string {
	if !c.nonces.use(r.Nonce) {
		return "the request came too late; try again"
	}
	r.Hold.Until, r.Hold.Target = endAfter(r.Seconds), r.Target
	r.Hold.Withdrawn = nil // only a drain on this host names other aliases
	isMove := r.Hold.Kind == cause.MoveOrder
	var unstored error
	if !isMove {
		if unstored = c.storeHold(r); unstored != nil && !r.End { // an end has its effect all the same
			return unstored.Error()
		}
	}
	if r.Note != "" {
		c.Journal.Add(c.holdEntry(from, r))
	}
	if isMove {
		c.holdForMove(ctx, r)
	}
	c.holdsChanged()
	if unstored != nil {
		return unstored.Error()
	}
	return ""
}

// storeHold carries out an order that has to outlast a restart.
func (c *Commands) storeHold(r holdArgs) error {
	if r.End {
		return c.State.StoreEnd(r.Hold.Kind, r.Alias, requestPatience)
	}
	return c.State.StoreHold(r.Alias, r.Hold, requestPatience)
}

// holdForMove begins or ends the hold of a move. It waits for no disk: a move is how a service leaves a broken one.
func (c *Commands) holdForMove(ctx context.Context, r holdArgs) {
	switch {
	case r.End && r.Target.IsValid():
		c.awaitView(ctx, callTimeout, func(v *catalog.View) bool { return versionOf(v, r.Target) >= r.Version })
		c.State.EndMove(r.Alias, r.Target) // another move may have begun meanwhile
	case r.End:
		c.State.EndHold(cause.MoveOrder, r.Alias)
	default:
		c.State.SetHold(r.Alias, r.Hold)
	}
}

// holdEntry returns the entry of the journal for a holdRequest.
func (c *Commands) holdEntry(from netip.Addr, r holdArgs) journal.Entry {
	e := journal.Entry{
		Event: journal.Commanded, Alias: r.Alias, User: r.User, Why: r.Note,
		Reason: string(r.Hold.Kind), Seconds: r.Seconds, Target: r.Target,
	}
	if r.End {
		e.Reason = r.Hold.Kind.End()
	}
	return e.GivenOn(from, c.View().Self())
}

// endAfter returns the end of a hold that lasts for some seconds, zero if it lasts until an operator ends it.
func endAfter(seconds float64) (end time.Time) {
	if seconds > 0 {
		end = time.Now().Add(time.Duration(seconds * float64(time.Second)))
	}
	return end
}

// send makes a node, perhaps this one, hold an alias.
func (c *Commands) send(ctx context.Context, to catalog.Owner, r holdArgs) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	nonce, err := nonceRequest.Ask(ctx, c.Peers, to, call.Nothing{})
	if err != nil {
		return err
	}
	r.Nonce = nonce
	refused, err := holdRequest.Ask(ctx, c.Peers, to, r)
	if err != nil {
		return err
	}
	if refused != "" {
		return errors.New(refused)
	}
	return nil
}

// sendAll sends to several nodes at once. The error names those that failed.
func (c *Commands) sendAll(ctx context.Context, nodes []roster.Host, r holdArgs) error {
	errs := make([]error, len(nodes))
	var sending sync.WaitGroup
	for i, n := range nodes {
		sending.Go(func() {
			if err := c.send(ctx, n.Address, r); err != nil {
				errs[i] = control.Errorf(control.Unavailable, "%s: %w", n.Label(), err)
			}
		})
	}
	sending.Wait()
	return errors.Join(errs...)
}

// Order is `mrkmctl drain`, `freeze`, `pause`, `move`, `restart` and their ends.
func (c *Commands) Order(ctx context.Context, o control.Order) ([]control.Step, error) {
	o.Alias = c.bare(o.Alias)
	if err := c.refuseOrder(o); err != nil {
		return nil, err
	}
	user := control.User(ctx)
	if user == "" {
		user = "an operator"
	}
	details := "" // such as " until 11:00: kernel update"
	if o.Seconds > 0 {
		details = " until " + endInWords(o.Seconds)
	}
	if o.Reason != "" {
		details += ": " + o.Reason
	}
	switch o.Action {
	case control.Drain:
		return c.drain(ctx, o, user, details)
	case control.TestFence:
		return c.testFence(ctx, o, user)
	case control.Undrain:
		if !o.DryRun {
			if err := c.undrain(ctx, o); err != nil {
				return nil, err
			}
		}
		return []control.Step{{Alias: o.Alias, Text: "this host may become active again"}}, nil
	case control.Ready:
		return c.awaitOwnReadiness(ctx, o)
	case control.ReadyToStop:
		return c.awaitSpare(ctx, o), nil
	case control.Move:
		if err := c.refuseDiffering(o); err != nil {
			return nil, err
		}
		return c.move(ctx, o, user, time.Now(), c.unfitFinder(ctx)(o.Alias))
	case control.Restart:
		return c.restart(ctx, o, user)
	case control.Pause:
		return c.pause(ctx, o, user, details)
	case control.Replace:
		return c.replace(ctx, o, user)
	case control.Resume:
		return c.resume(ctx, o, user)
	}
	return c.freeze(ctx, o, user, details)
}

// drain drains this host. If that is for all services, a step fails for each one that needs it.
func (c *Commands) drain(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	movesServer := !o.DryRun && c.hasStartedServer()
	steps, err := c.drainNode(ctx, o, user, details)
	if err == nil && o.Alias == "" {
		if movesServer && !hasFailed(steps) {
			c.awaitListeners(ctx)
		}
		steps = c.refuseStop(ctx, append(steps, c.refuseByClients(ctx)...))
	}
	return steps, err
}

func (c *Commands) undrain(ctx context.Context, o control.Order) error {
	err := c.State.StoreEnd(cause.DrainOrder, o.Alias, drainPatience)
	c.drained(ctx, o, cause.DrainOrder.End(), "ended the drain of "+drainedPart(o), nil)
	c.holdsChanged()
	if err != nil {
		return control.Errorf(control.Unavailable, "%w. Repair the disk", err)
	}
	return nil
}

// drainedPart returns what a drain, or its end, is about.
func drainedPart(o control.Order) string {
	if o.Alias == "" {
		return "this host"
	}
	return o.Alias + " on this host"
}

// drained records a drain of this node, or its end, so that mrkmctl why can tell what it led to.
// withdrawn are the names that this host leaves.
func (c *Commands) drained(ctx context.Context, o control.Order, reason, text string, withdrawn []string) {
	e := control.Commanded(ctx, o.Alias, "%s", text)
	e.Reason, e.Seconds, e.Note = reason, o.Seconds, o.Reason
	e.Names = withdrawn
	c.Journal.Add(e)
}

// drainNode makes this node give up its duties, and take none.
func (c *Commands) drainNode(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	begin := time.Now()
	names, err := c.ownAliases(o.Alias)
	if err != nil {
		return nil, err
	}
	h := state.Hold{Kind: cause.DrainOrder, Until: endAfter(o.Seconds), Why: "drained by " + user + details, ForTest: o.Action == control.TestFence}
	var steps []control.Step
	moving := map[int]string{} // the steps that have to be confirmed
	findUnfit := c.unfitFinder(ctx)
	for _, name := range names {
		if err := c.refusePaused(name); err != nil {
			return nil, err
		}
		say := func(format string, args ...any) {
			steps = append(steps, control.Step{Alias: name, Text: fmt.Sprintf(format, args...)})
		}
		var found comparisons
		var unfit unfitHosts
		if me, _ := c.service(name).Candidate(c.View().Self()); me.HasDuty() {
			found, unfit = c.recheck(ctx, name), findUnfit(name)
		}
		s := c.service(name)
		me, _ := s.Candidate(c.View().Self())
		served := slices.ContainsFunc(s.Candidates, func(n roster.Candidate) bool { return !n.Own && isActive(n) })
		next, skips := unfit.standby(s)
		hasNext := next.Address.IsValid()
		switch single := me.Form == roster.Single; {
		case !single && !served && (!hasNext || next.Own):
			say("stays as it is: no other host serves it")
		case !single:
			h.Withdrawn = append(h.Withdrawn, name)
			say("this host gets no more clients; those that have cached its address can come for %.0f s more", me.TTL.Seconds())
		case me.Follows && me.HasDuty():
			steps = append(steps, control.Step{Alias: name, Text: "STAYS HERE: it follows the primary of another tool. Switch over with that tool, and run this command again", Failed: true})
		case me.Follows:
			say("follows the primary of another tool, also to this host: keep that tool from choosing it")
		case !me.HasDuty():
			say("this host does not take it over")
		case !hasNext:
			steps = append(steps, staysHere(name))
			if failing := c.failing(name, found); failing != "" {
				say("%s. Correct that, or run: mrkmctl move %s HOST --force", failing, shell.Word(name))
			}
		case unfit[next.Address] != "" && o.Alias != "": // a host can always be drained as a whole
			return nil, refuseUnfit(name, next.Label(), unfit[next.Address])
		case o.DryRun:
			to, waits := c.preview(ctx, s, me.Address, next.Address, skips)
			say("moves to %s%s", c.label(to), waits)
			steps = append(steps, unfit.warning(name, to)...)
		default:
			moving[len(steps)] = name
			say("moves to %s", next.Label())
			steps = append(steps, unfit.warning(name, next.Address)...)
		}
	}
	if o.DryRun {
		return steps, nil
	}
	for _, name := range moving {
		if loss := c.ownLoss(ctx, name); loss != "" {
			return nil, control.Errorf(control.Conflict, "%s would not come back as a replica of %s, so nothing was drained: %s. To take it out all the same, run systemctl stop murakumo", c.label(c.View().Self()), name, loss)
		}
	}
	for _, name := range moving {
		s, self, unfit := c.service(name), c.View().Self(), findUnfit(name)
		next, skips := unfit.standby(s)
		to, err := c.prepare(ctx, s, self, next.Address, preparation{only: skips, limit: prepareTime})
		if err != nil {
			return nil, fmt.Errorf("nothing was drained: %w", err)
		}
		if skips || to != next.Address { // an unfit host or a later replica would go first
			others := bystanders(s, self, to)
			if skips { // the fit ones stay free, in case that takeover fails
				others = slices.DeleteFunc(others, func(h roster.Host) bool { return unfit[h.Address] == "" })
			}
			defer c.endMove(ctx, s, to, others)
			_ = c.sendAll(ctx, others, heldForMove(name, user, to)) // one that does not respond takes nothing over
		}
	}
	if err := c.State.StoreHold(o.Alias, h, drainPatience); err != nil {
		return nil, control.Errorf(control.Unavailable, "nothing was drained: %w. Repair the disk. mrkmctl move and systemctl stop murakumo work without it", err)
	}
	c.drained(ctx, o, string(cause.DrainOrder), "drained "+drainedPart(o)+details, h.Withdrawn)
	c.holdsChanged()
	for _, name := range h.Withdrawn {
		if err := c.Duties.Release(ctx, name, failover.ReasonManual); err != nil {
			return steps, err
		}
	}
	for i, name := range moving {
		steps[i] = c.confirm(ctx, name, catalog.Owner{}, begin)
		steps = append(steps, c.unstopped(ctx, name)...)
	}
	return steps, nil
}

func staysHere(alias string) control.Step {
	return control.Step{Alias: alias, Text: "STAYS HERE: no other host can take over now. It moves as soon as one can", Failed: true}
}

// ownAliases returns one alias of this node, or all.
func (c *Commands) ownAliases(name string) ([]string, error) {
	var names []string
	for r := range c.View().Own().Records() {
		if r.Priority != catalog.Origin && !r.Static && (name == "" || r.Name == name) && !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	if len(names) == 0 && name != "" {
		if _, isHost := c.host(name, netip.Addr{}); isHost {
			return nil, control.Errorf(control.NotFound, "%s is a host, not a service: run this command on %[1]s, without a name", name)
		}
		return nil, control.Errorf(control.NotFound, "no service %s on this host", name)
	}
	slices.Sort(names)
	return names, nil
}

// confirm waits until a wanted node is active for an alias, and returns which one is. Without one, it waits for any other
// than this. If the wanted node is lost, or on-activate fails there, it returns at once, so that the others may act again.
func (c *Commands) confirm(ctx context.Context, name string, wanted catalog.Owner, begin time.Time) control.Step {
	changing := time.Now() // when a node was taking over or releasing the duty last
	watch := &targetWatch{alias: name, target: wanted}
	for {
		view := c.View()
		idle := !wanted.IsValid() && time.Since(changing) >= idleTime // the others may not respond
		for _, n := range c.serviceAt(name, wanted).Candidates {
			switch {
			case !n.IsAlive():
			case idle && n.Role == roster.Active && n.Own:
				return staysHere(name)
			case n.Refused && n.Address == wanted:
				return control.Step{Alias: name, Text: "NOT MOVED, because the arbiter does not let " + n.Label() + " become active: mrkmctl arbiter", Failed: true}
			case n.Role == roster.Failed && n.Address == wanted:
				return control.Step{Alias: name, Text: "NOT MOVED, because " + c.takeoverFailure(ctx, name, n.Address) + " on " + n.Label() + ". Another host takes over again: mrkmctl why " + string(shell.Word(name)), Failed: true}
			case n.Role == roster.Active && (n.Address == wanted || !wanted.IsValid() && !n.Own):
				return control.Step{Alias: name, Text: fmt.Sprintf("%s is active, %.1f s after the command", n.Label(), time.Since(begin).Seconds())}
			case n.Role == roster.Starting, n.Role == roster.Stopping:
				changing, idle = time.Now(), false
			}
		}
		if idle {
			return c.notMovedYet(name)
		}
		interval := idleTime
		if wanted.IsValid() {
			if why := c.whyLost(ctx, watch); why != "" {
				_ = c.failed(ctx, name, "move it to "+c.label(wanted), errors.New("that host "+why))
				return control.Step{Alias: name, Text: "NOT MOVED, because " + c.label(wanted) + " " + why + ". The other hosts may serve again: mrkmctl why " + string(shell.Word(name)), Failed: true}
			}
			interval = targetInterval
		}
		select {
		case <-view.Superseded():
		case <-time.After(interval):
		case <-ctx.Done():
			return c.notMovedYet(name)
		}
	}
}

// notMovedYet is the result of a move that no host has completed. It must not sound as if the service had stayed.
func (c *Commands) notMovedYet(name string) control.Step {
	text := "NOT MOVED yet"
	if !slices.ContainsFunc(c.service(name).Candidates, isActive) {
		text += ", and NO HOST IS KNOWN TO SERVE IT"
	}
	return control.Step{Alias: name, Text: text + ": mrkmctl why " + string(shell.Word(name)), Failed: true}
}

// freeze keeps a duty where it is, or ends that, on all living nodes that have the alias.
func (c *Commands) freeze(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	nodes := roster.Hosts(c.View(), nil)
	if o.Alias != "" {
		nodes = hostsOf(c.inAllSites(o.Alias).Candidates)
	}
	notReached := c.notReached(o, nodes)
	nodes = slices.DeleteFunc(nodes, func(h roster.Host) bool { return !h.IsAlive() })
	if len(nodes) == 0 {
		return nil, c.unknownAlias(o.Alias)
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Label())
	}
	r, text := holdArgs{Alias: o.Alias, User: user, Hold: state.Hold{Kind: cause.FreezeOrder}}, "no automatic changes on "
	if o.Action == control.Unfreeze {
		r.End, r.Note, text = true, "allowed automatic changes again", "automatic changes again on "
	} else {
		r.Seconds, r.Note, r.Hold.Why = o.Seconds, "froze "+cmp.Or(o.Alias, "all services")+details, "frozen by "+user+details
	}
	text += strings.Join(names, ", ")
	step := append([]control.Step{{Alias: o.Alias, Text: text}}, notReached...)
	if !r.End {
		step = slices.Concat(step, c.keptDown(o.Alias), c.stillTended(ctx, o.Alias))
	}
	if o.DryRun {
		return step, nil
	}
	var err error
	if !r.End {
		err = c.sendAll(ctx, nodes, r)
	} else {
		for i := range nodes { // in their order, so that the best one takes over what waits
			err = errors.Join(err, c.sendAll(ctx, nodes[i:i+1], r))
		}
	}
	if err != nil {
		err = errors.Join(err, errors.New("the command has succeeded on the other hosts only; run it again when all respond and can write"))
	}
	return step, err
}

// keptDown returns a step for each service that a freeze would leave without a working host. An empty alias stands for all.
func (c *Commands) keptDown(alias string) (steps []control.Step) {
	takesOver := func(c roster.Candidate) bool { return c.IsAlive() && c.Role == roster.Starting }
	until := "no standby takes over until you run: mrkmctl unfreeze " + string(shell.Word(cmp.Or(alias, "all")))
	for _, s := range roster.Services(c.View(), nil) {
		switch {
		case alias != "" && alias != s.Name, !s.HasDuty():
		case slices.ContainsFunc(s.Candidates, takesOver): // the table can still have a dead host as active
			steps = append(steps, control.Step{Alias: s.Name, Text: "a host is taking over. If that fails, " + until})
		case !slices.ContainsFunc(s.Candidates, roster.Candidate.Serves):
			steps = append(steps, control.Step{Alias: s.Name, Text: "NO HOST SERVES IT NOW, and " + until})
		}
	}
	return steps
}

// notReached returns a step that names the dead and stopped hosts, if there are any. Each host stores
// its own freeze, so these miss the order. The step is no failure: scripts run while a host is down.
func (c *Commands) notReached(o control.Order, hosts []roster.Host) []control.Step {
	var absent []string
	for _, h := range hosts {
		if !h.IsAlive() && h.Status != catalog.Removed {
			absent = append(absent, fmt.Sprintf("%s (%s)", c.label(h.Address), h.Word()))
		}
	}
	if len(absent) == 0 {
		return nil
	}
	effect := "A host that misses the freeze can take over"
	if o.Action == control.Unfreeze {
		effect = "A frozen host returns frozen, and takes over nothing"
	}
	text := fmt.Sprintf("not reached: %s. %s: run this command again when it is back", strings.Join(absent, ", "), effect)
	return []control.Step{{Alias: o.Alias, Text: text}}
}

// holdsChanged makes the holds of this node take effect.
func (c *Commands) holdsChanged() {
	c.withdraw()
	c.Duties.WakeAll()
	c.Excluded.Set()
}

// withdraw publishes the orders of operators. If this node takes no part in the cluster, the aliases with activity-check
// are withdrawn, too, so that other nodes take them over, and its own name if another node has it. It
// returns when to call it again, zero if that is not known.
func (c *Commands) withdraw() (until time.Time) {
	o, until := c.State.Orders()
	if c.Gossip.Excluded() != "" {
		for _, a := range c.Config().ActivityChecks {
			o.Withdrawn[a.Name] = true
		}
		// Clients of a machine that was replaced must not reach the old one when it returns.
		if host := c.Config().Host.Name; hasNamesake(c.View(), host) {
			o.Withdrawn[host] = true
		}
	}
	c.Records.SetOrders(o)
	return until
}

// hasNamesake reports whether another living node has this host name.
func hasNamesake(v *catalog.View, host string) bool {
	return slices.ContainsFunc(v.Name(host).Entries(), func(e catalog.Entry) bool {
		return e.Priority == catalog.Origin && e.Owner != v.Self()
	})
}

// FollowHolds withdraws aliases, publishes them again afterwards, and watches the targets of moves, until ctx is done.
func (c *Commands) FollowHolds(ctx context.Context) error {
	var watches map[string]*targetWatch
	for {
		until := c.withdraw()
		if watches = c.endLostMoves(ctx, watches); len(watches) > 0 {
			until = time.Now().Add(targetInterval)
		}
		var over <-chan time.Time
		if !until.IsZero() {
			over = time.After(time.Until(until))
		}
		select {
		case <-c.Excluded:
		case <-over:
		case <-ctx.Done():
			return nil
		}
	}
}

// endInWords returns the end of an order. A short one needs its second, and a long one its day.
func endInWords(seconds float64) string {
	layout := "15:04"
	switch lasts := time.Duration(seconds * float64(time.Second)); {
	case lasts < 10*time.Minute:
		layout = time.TimeOnly
	case lasts >= 24*time.Hour:
		layout = "2006-01-02 15:04"
	}
	return endAfter(seconds).Format(layout)
}
