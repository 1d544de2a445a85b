package orders

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/node/duty"
	"murakumo/internal/node/naming"
	"murakumo/internal/node/publish"
	"murakumo/internal/node/unitduty"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// Holds keeps hosts from taking or changing a service. It sends holds to hosts, and stores and
// publishes the holds of this host.
type Holds struct {
	Log            *slog.Logger
	View           func() *catalog.View
	Config         func() *config.Config
	State          *state.File
	Journal        *journal.Journal
	Records        *publish.Records
	Gossip         *gossip.Gossip
	Peers          *call.Peers
	Duties         *duty.Duties
	LocalDatabases *dbduty.Databases
	Units          *unitduty.Host
	Names          *naming.Names
	Survey         Survey
	Local          Local
	Nonces         *Nonces
	// Excluded is set when this node leaves the cluster or returns, and when its holds change.
	Excluded wake.Signal
}

// How long an order waits for the disk. A request has to fail before its sender gives up.
const (
	drainPatience   = 5 * time.Second
	requestPatience = call.Timeout * 3 / 4
)

// HoldArgs make a node hold an alias, or end that.
type HoldArgs struct {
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

// Nonces are those that other nodes may use once, each with the end of its validity.
type Nonces struct{ ends sync.Map }

func (n *Nonces) issue() string {
	for nonce, end := range n.ends.Range {
		if time.Now().After(end.(time.Time)) {
			n.ends.Delete(nonce)
		}
	}
	nonce := rand.Text()
	n.ends.Store(nonce, time.Now().Add(call.Timeout))
	return nonce
}

// Use reports whether a nonce is valid. It does so once.
func (n *Nonces) Use(nonce string) bool {
	end, issued := n.ends.LoadAndDelete(nonce)
	return issued && time.Now().Before(end.(time.Time))
}

// handleHold carries out a holdRequest. It returns "", or why it has failed.
func (c *Holds) handleHold(ctx context.Context, from netip.Addr, r HoldArgs) string {
	if !c.Nonces.Use(r.Nonce) {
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
func (c *Holds) storeHold(r HoldArgs) error {
	if r.End {
		return c.State.StoreEnd(r.Hold.Kind, r.Alias, requestPatience)
	}
	return c.State.StoreHold(r.Alias, r.Hold, requestPatience)
}

// holdForMove begins or ends the hold of a move. It waits for no disk: a move is how a service leaves a broken one.
func (c *Holds) holdForMove(ctx context.Context, r HoldArgs) {
	switch {
	case r.End && r.Target.IsValid():
		awaitView(ctx, c.View, call.Timeout, func(v *catalog.View) bool { return versionOf(v, r.Target) >= r.Version })
		c.State.EndMove(r.Alias, r.Target) // another move may have begun meanwhile
	case r.End:
		c.State.EndHold(cause.MoveOrder, r.Alias)
	default:
		c.State.SetHold(r.Alias, r.Hold)
	}
}

// holdEntry returns the entry of the journal for a holdRequest.
func (c *Holds) holdEntry(from netip.Addr, r HoldArgs) journal.Entry {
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
func (c *Holds) send(ctx context.Context, to catalog.Owner, r HoldArgs) error {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	nonce, err := NonceRequest.Ask(ctx, c.Peers, to, call.Nothing{})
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

// SendAll sends to several nodes at once. The error names those that failed.
func (c *Holds) SendAll(ctx context.Context, nodes []roster.Host, r HoldArgs) error {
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

// holdsChanged makes the holds of this node take effect.
func (c *Holds) holdsChanged() {
	c.withdraw()
	c.Duties.WakeAll()
	c.Excluded.Set()
}

// withdraw publishes the orders of operators. If this node takes no part in the cluster, the aliases with activity-check
// are withdrawn, too, so that other nodes take them over, and its own name if another node has it. It
// returns when to call it again, zero if that is not known.
func (c *Holds) withdraw() (until time.Time) {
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
func (c *Holds) FollowHolds(ctx context.Context) error {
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
