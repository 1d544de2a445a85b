package orders

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/hindrance"
	"murakumo/internal/core/roster"
)

// This file lets a move lead to a host that goes last, or that is in another site; see [hindrance.Waiver].

// waiveArgs waive hindrances of the target of a move for some seconds; 0 ends the whole waiver.
// Without Demoted and Remote, the move is forced. Hosts of 0.12 waive only one of the three for a request.
type waiveArgs struct {
	Nonce   string  `json:"nonce"` // see HoldArgs
	Alias   string  `json:"alias"`
	Seconds float64 `json:"seconds,omitempty"`
	User    string  `json:"user,omitempty"`
	// Demoted is what the target has published of that.
	Demoted catalog.Demotion `json:"demoted,omitempty"`
	// Remote lets a host take over although the primary is in another site.
	Remote bool `json:"remote,omitempty"`
}

func (c *Moves) handleWaive(_ context.Context, from netip.Addr, args waiveArgs) call.Nothing {
	lasts := time.Duration(args.Seconds * float64(time.Second))
	switch db := c.LocalDatabases.Get(args.Alias); {
	case !c.Nonces.Use(args.Nonce):
	case args.Demoted != 0:
		c.Duties.Waive(args.Alias, hindrance.Chosen, lasts)
	case !args.Remote:
		if lasts > 0 {
			c.Log.Info("a forced move leads to this host, which is not ready", "alias", args.Alias, "user", args.User, "peer", from)
		}
		c.Duties.Waive(args.Alias, hindrance.Forced, lasts)
	case db != nil:
		db.Orders().AdmitMove(lasts)
	}
	return call.Nothing{}
}

// waiver is what one move has waived on its target. The move has to call end.
type waiver struct {
	moves  *Moves
	alias  string
	user   string
	target netip.Addr
	lasts  time.Duration
	sent   []waiveArgs
}

// admitRemote lets the target take over if it is in another site. Its readiness shows only after that.
func (w *waiver) admitRemote(ctx context.Context) {
	if w.candidate(w.moves.View()).Remote {
		w.extend(ctx, waiveArgs{Remote: true}, func(n roster.Candidate) bool { return !n.Remote && n.Healthy })
	}
}

// waiveDoubts lets the target count as ready, because the active host yields to no other one. Without force,
// only a demotion passes. The table shows afterwards whether that was enough.
func (w *waiver) waiveDoubts(ctx context.Context, isForced bool) {
	if n := w.candidate(w.moves.View()); n.Demoted != 0 {
		w.extend(ctx, waiveArgs{Demoted: n.Demoted}, func(n roster.Candidate) bool { return n.Demoted == 0 })
	}
	if isForced && w.candidate(w.moves.View()).Unready {
		w.extend(ctx, waiveArgs{User: w.user}, func(n roster.Candidate) bool { return !n.Unready })
	}
}

// extend sends one request, and waits for a moment until the table shows its result.
func (w *waiver) extend(ctx context.Context, args waiveArgs, hasWorked func(roster.Candidate) bool) {
	w.sent = append(w.sent, args)
	w.send(ctx, args, w.lasts)
	awaitView(ctx, w.moves.View, call.Timeout, func(v *catalog.View) bool { return hasWorked(w.candidate(v)) })
}

// end ends the waiver, also if the operator has given up.
func (w *waiver) end(ctx context.Context) {
	for _, args := range w.sent {
		w.send(context.WithoutCancel(ctx), args, 0)
	}
}

func (w *waiver) candidate(v *catalog.View) roster.Candidate {
	n, _ := roster.InAllSites(v, w.alias, nil).Candidate(w.target)
	return n
}

func (w *waiver) send(ctx context.Context, args waiveArgs, lasts time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	nonce, err := NonceRequest.Ask(ctx, w.moves.Peers, w.target, call.Nothing{})
	if err != nil {
		return
	}
	args.Nonce = nonce
	args.Alias = w.alias
	args.Seconds = lasts.Seconds()
	_, _ = waiveRequest.Ask(ctx, w.moves.Peers, w.target, args) // the table shows whether it has worked
}
