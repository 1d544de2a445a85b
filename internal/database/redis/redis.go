// Package redis controls a Redis or Valkey server. It carries out the calls of a [program.Controller], and decides nothing.
//
// Each call reads the configuration of the server and connects anew, so no password is kept. That file and all responses are
// input from strangers: only numbers, addresses and words of a known form leave this package, and no text of theirs.
package redis

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/program"
)

// Keys in database 0. Hosts with other releases use the same ones.
const (
	timelineKey = "murakumo:timeline"
	placeKey    = "murakumo:place" // Redis does not find its place in an append-only file
	timeKey     = "murakumo:time"
)

// patience is how long a server may take to respond before it counts as one that hangs.
const patience = 2 * time.Second

// controller controls the server of this host.
type controller struct {
	config string // the path of its configuration
	self   netip.Addr
	vips   func() []netip.Addr // nil: there are none
	waits  bool                // the daemon sets min-replicas-to-write
	disk   chan struct{}       // has an element while the configuration is read or written

	due       atomic.Pointer[chores] // by the last look; nil: nothing
	unwritten atomic.Pointer[error]  // of the last attempt of Tend to write the configuration
}

// New returns the server with the configuration that the options name.
func New(o database.ServerOptions) *program.Server { return program.Over(o, newController(o)) }

func newController(o database.ServerOptions) *controller {
	return &controller{config: o.ConfigFile, self: o.Self, vips: o.VIPs, waits: o.Synchronous > 0, disk: make(chan struct{}, 1)}
}

// with connects to the server of this host for the time of a function.
func (c *controller) with(ctx context.Context, s settings, do func(*session) error) error {
	x, err := connect(ctx, s, c.here(s)...)
	if err != nil {
		return err
	}
	defer x.close()
	return do(x)
}

// here returns the addresses at which the server of this host can listen. 127.0.0.1 goes first, because it works without a network.
// If the server leaves it free, each local user can listen there, and it goes last.
func (c *controller) here(s settings) []netip.Addr {
	all := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	if c.self.IsValid() {
		all = append(all, c.self)
	}
	if s.leavesLoopback {
		slices.Reverse(all)
	}
	return all
}

func (c *controller) Halt(ctx context.Context) (a program.Answer, err error) {
	s, err := c.startAsReplica(ctx)
	if err != nil {
		return a, err
	}
	err = c.followNobody(ctx, s)
	if is(err, tooManyClients) { // the clients are ended, and not the server: its memory can have the newest data
		if why := c.endClients(s); why != nil {
			return a, fmt.Errorf("%w, and they cannot be ended: %w", err, why)
		}
		err = c.followNobody(ctx, s)
	}
	if err != nil {
		return a, err
	}
	var v view
	err = c.with(ctx, s, func(x *session) (err error) {
		_ = x.all(ownSettings(requirements)...) // the look fails if it needs them
		v, err = x.look()
		return err
	})
	return program.Answer{Timeline: v.Timeline, Bare: v.Bare, Place: v.Place, Facts: program.Facts{Run: v.Run, Data: v.Data}}, err
}

var errKilled = errors.New("the Redis server did not respond, and was killed")

// followNobody halts the server. One that hangs is killed, and starts again as a replica.
func (c *controller) followNobody(ctx context.Context, s settings) error {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := c.with(limited, s, func(x *session) error { return x.all(append(command{"REPLICAOF"}, nobody...)) })
	if err == nil || limited.Err() == nil || ctx.Err() != nil {
		return err
	}
	if err := c.kill(s); err != nil {
		return err
	}
	return errKilled
}

func (c *controller) Follow(ctx context.Context, primary netip.Addr) error {
	s, err := c.settings(ctx)
	if err != nil {
		return err
	}
	if err := ping(ctx, s, primary); err != nil {
		return fmt.Errorf("the Redis server on %v does not respond to this host: look at bind, protected-mode and requirepass there: %w", primary, err)
	}
	return c.with(ctx, s, func(x *session) error {
		// Valkey knows these names, too.
		prepare := append(ownSettings(requirements), set("masterauth", s.replicaPassword()), set("replica-announce-ip", c.self.String()))
		if s.user != "" {
			prepare = append(prepare, set("masteruser", s.user))
		}
		err := x.all(prepare...)
		if err == nil {
			err = x.all(command{"REPLICAOF", primary.String(), strconv.Itoa(int(s.port))})
		}
		if is(err, loading) { // perhaps the copy that an earlier call has begun
			if v, err := x.look(); err == nil && v.Source == primary {
				return nil
			}
		}
		return err
	})
}

func ping(ctx context.Context, s settings, host netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	x, err := connect(ctx, s, host)
	if err != nil {
		return err
	}
	defer x.close()
	return x.all(command{"PING"})
}

func set(name, value string) command { return command{"CONFIG", "SET", name, value} }

// waitFor returns the commands that make a primary refuse writes while it has fewer replicas.
func waitFor(replicas int) []command {
	return append(ownSettings(requirements), set("min-replicas-to-write", strconv.Itoa(replicas)))
}

// storeWhenFull stores a timeline although the memory is full: a script that has written something may go on.
const storeWhenFull = "redis.call('DEL', KEYS[1]) return redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], 0)"

// Promote stores the timeline before writes wait for replicas, of which there are none yet.
func (c *controller) Promote(ctx context.Context, t program.Timeline, w *program.Waits) error {
	s, err := c.startAsReplica(ctx)
	if err != nil {
		return err
	}
	return c.with(ctx, s, func(x *session) error {
		v, err := x.look()
		if err != nil {
			return err
		}
		need := 0
		if w != nil {
			need = w.Need
		} else if v.Waits != nil {
			need = v.Waits.Need
		}
		if err := x.all(waitFor(0)...); err != nil {
			return err
		}
		if err := x.all(command{"REPLICAOF", "NO", "ONE"}); err != nil {
			return err
		}
		err = x.all(command{"MSET", timelineKey, t.String(), placeKey, "0"})
		if is(err, outOfMemory) {
			err = x.all(command{"EVAL", storeWhenFull, "2", timelineKey, placeKey, t.String()})
		}
		return errors.Join(err, x.all(waitFor(need)...))
	})
}

func (c *controller) Confirm(ctx context.Context, w program.Waits) error {
	s, err := c.settings(ctx)
	if err != nil {
		return err
	}
	return c.with(ctx, s, func(x *session) error { return x.all(waitFor(w.Need)...) })
}

// Demote kills a server that does not obey. It ends writing also if the configuration cannot be written.
func (c *controller) Demote(ctx context.Context, planned bool) error {
	s, unwritten := c.startAsReplica(ctx)
	if s.port == 0 {
		return unwritten
	}
	if planned {
		_ = c.with(ctx, s, (*session).drain) // the takeover compares what the hosts have
	}
	err := c.followNobody(ctx, s)
	switch {
	case err == nil, err == errKilled, errors.Is(err, errNotListening), is(err, loading):
		return unwritten
	case ctx.Err() != nil:
		return err
	}
	return errors.Join(unwritten, c.kill(s))
}

// drain makes a last write, refuses all further ones, and waits until the replicas have it.
func (x *session) drain() error {
	v, err := x.look()
	if err != nil {
		return err
	}
	refuse := set("min-replicas-to-write", "1000")
	err = x.all(command{"MULTI"}, command{"SET", placeKey, fmt.Sprint(v.Place)}, refuse, command{"EXEC"}, command{"WAIT", strconv.Itoa(len(v.Replicas)), "5000"})
	if err != nil { // it refuses each write already
		return x.all(refuse)
	}
	return nil
}
