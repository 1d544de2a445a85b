package redis

import (
	"context"
	"fmt"
	"time"
)

// This file keeps up what is the daemon's own: its line in the configuration, its settings, and its keys.

// chores are what a look has found to be due.
type chores struct {
	line     bool // somebody has written another configuration, perhaps with CONFIG REWRITE
	commands []command
}

// keepAfter is how many bytes clients write before the place is stored again. Storing it takes fewer, so an idle server stays idle.
const keepAfter = 200

// choresOf returns what is due. Nothing is while nobody has chosen the data. A primary gets its place and the time into the data
// from time to time: a server finds them there after a start.
func choresOf(s settings, v view, now time.Time) *chores {
	if v.Bare != "" {
		return nil
	}
	due := chores{!s.startsAsReplica, ownSettings(v.unmet)}
	pause := 10 * time.Second
	if v.appendOnly {
		pause = time.Second
	}
	isOld := v.Place >= v.saved+keepAfter && now.Sub(v.Newest).Abs() >= pause
	if v.Primary && (isOld || v.saved > v.Place) { // a higher place is a client's
		due.commands = append(due.commands, command{"MSET", placeKey, fmt.Sprint(v.Place), timeKey, fmt.Sprint(now.Unix())})
	}
	if !due.line && due.commands == nil {
		return nil
	}
	return &due
}

// Tend is part of [program.Builtin]. If the server refuses a command, it lacks replicas, memory or a right, which a look shows.
func (c *controller) Tend(ctx context.Context) (wasDue bool) {
	due := c.due.Swap(nil)
	if due == nil {
		return false
	}
	if due.line {
		_, err := c.startAsReplica(ctx)
		c.unwritten.Store(&err)
	}
	if s, err := c.settings(ctx); err == nil && due.commands != nil {
		_ = c.with(ctx, s, func(x *session) error { return x.all(due.commands...) })
	}
	return true
}
