package redis

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"murakumo/internal/database"
	"murakumo/internal/database/program"
)

// This file has the calls for a primary.

// Promote is part of [program.Controller]. It stores the timeline before it requires replicas for
// writes, because a new primary has none yet.
func (c *controller) Promote(ctx context.Context, t program.Timeline, replicas *program.SyncReplicas) error {
	s, err := c.config.ensureReplicaOf(ctx)
	if err != nil {
		return err
	}
	return c.server.withSession(ctx, s, func(conn *session) error {
		state, err := conn.poll()
		if err != nil {
			return err
		}
		acks := 0
		if replicas != nil {
			acks = replicas.Acks
		} else if state.Sync != nil {
			acks = state.Sync.Acks
		}
		if err := conn.run(setMinReplicas(0)...); err != nil {
			return err
		}
		if err := conn.run(command{"REPLICAOF", "NO", "ONE"}); err != nil {
			return err
		}
		err = conn.storeTimeline(t)
		return errors.Join(err, conn.run(setMinReplicas(acks)...))
	})
}

// storeWhenFull is a script that stores a timeline although the memory is full: Redis lets a script
// go on once it has written something.
const storeWhenFull = "redis.call('DEL', KEYS[1]) return redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], 0)"

// storeTimeline writes the timeline into the data, and resets the stored offset.
func (conn *session) storeTimeline(t program.Timeline) error {
	err := conn.run(command{"MSET", timelineKey, t.String(), offsetKey, "0"})
	if isRefusal(err, outOfMemory) {
		err = conn.run(command{"EVAL", storeWhenFull, "2", timelineKey, offsetKey, t.String()})
	}
	return err
}

// SetSyncReplicas is part of [program.Controller]. Redis counts replicas, and cannot name them.
func (c *controller) SetSyncReplicas(ctx context.Context, replicas program.SyncReplicas) error {
	s, err := c.config.read(ctx)
	if err != nil {
		return err
	}
	return c.server.send(ctx, s, setMinReplicas(replicas.Acks)...)
}

// setMinReplicas returns the commands that make a primary refuse writes while it has fewer replicas.
func setMinReplicas(replicas int) []command {
	return append(setManaged(requirements), configSet("min-replicas-to-write", strconv.Itoa(replicas)))
}

// RequestAcks is part of [program.Builtin]. By themselves, replicas report once a second, and a
// takeover would wait for that. A primary asks them when a WAIT blocks, as this one always does. Its
// reply would only come with the next timer of the server.
func (c *controller) RequestAcks(ctx context.Context) {
	s, err := c.config.read(ctx)
	if err != nil {
		return
	}
	_ = c.server.withSession(ctx, s, func(conn *session) error { // after an error, the replicas report later
		_, err := conn.socket.Write(command{"WAIT", "1000", "1"}.encode())
		return err
	})
}

// Demote is part of [program.Controller]. It cuts a server that does not obey off from its clients.
func (c *controller) Demote(ctx context.Context, mode program.DemoteMode) error {
	return c.demote(ctx, mode, func(s settings, err error) error {
		if isRefusal(err, tooManyClients) {
			err = c.server.followNobodyWhenFull(ctx, s, err)
		}
		switch {
		case err == nil, ctx.Err() != nil:
			return err
		case errors.Is(err, database.ErrHung):
			// It accepts no writes now, and the first poll that it answers leads to another demotion.
			return errors.Join(err, c.server.disconnectClients(s))
		}
		return fmt.Errorf("%w: %w", database.ErrDisobeys, err)
	})
}

// demote ends writes, even if it cannot write the configuration. It calls enforce with the error of
// a server that is still a primary.
func (c *controller) demote(ctx context.Context, mode program.DemoteMode, enforce func(settings, error) error) error {
	s, configErr := c.config.ensureReplicaOf(ctx)
	if s.port == 0 { // the configuration could not be read
		return configErr
	}
	if mode == program.Planned {
		_ = c.server.withSession(ctx, s, (*session).drain) // the takeover compares the positions anyway
	}
	err := c.server.followNobody(ctx, s)
	switch {
	case err == nil, errors.Is(err, errNotListening), isRefusal(err, loading):
		return configErr
	case ctx.Err() != nil:
		return err
	}
	return errors.Join(configErr, enforce(s, err))
}

// Kill is part of [program.Builtin]. It ends the server even if it cannot write the configuration.
func (c *controller) Kill(ctx context.Context) (wasRunning bool, _ error) {
	s, configErr := c.config.ensureReplicaOf(ctx)
	if s.port == 0 { // the configuration could not be read
		return false, configErr
	}
	err := c.server.kill(s)
	if err != nil && errors.Is(c.server.send(ctx, s), errNotListening) { // it has ended by itself
		return false, configErr
	}
	return err == nil, errors.Join(configErr, err)
}

// drain makes a last write, refuses all further writes, and waits until the replicas have it.
func (conn *session) drain() error {
	state, err := conn.poll()
	if err != nil {
		return err
	}
	refuseWrites := configSet("min-replicas-to-write", "1000")
	err = conn.run(
		command{"MULTI"},
		command{"SET", offsetKey, fmt.Sprint(state.Offset)},
		refuseWrites,
		command{"EXEC"},
		command{"WAIT", strconv.Itoa(len(state.Replicas)), "5000"},
	)
	if err != nil { // the server already refuses each write
		return conn.run(refuseWrites)
	}
	return nil
}
