package redis

import (
	"context"
	"net/netip"
	"strconv"

	"murakumo/internal/database/program"
)

// This file has the calls for a replica.

// Halt is part of [program.Controller].
func (c *controller) Halt(ctx context.Context) (program.Answer, error) {
	if err := c.port.err(); err != nil {
		return program.Answer{}, err
	}
	s, err := c.config.ensureReplicaOf(ctx)
	if err != nil {
		return program.Answer{}, err
	}
	err = c.server.followNobody(ctx, s)
	if isRefusal(err, tooManyClients) {
		err = c.server.followNobodyWhenFull(ctx, s, err)
	}
	if err != nil {
		return program.Answer{}, err
	}
	return c.haltedPosition(ctx, s)
}

// haltedPosition returns the answer to Halt.
func (c *controller) haltedPosition(ctx context.Context, s settings) (program.Answer, error) {
	var state serverState
	err := c.server.withSession(ctx, s, func(conn *session) (err error) {
		_ = conn.run(setManaged(requirements)...) // the poll fails if it needs these settings
		state, err = conn.poll()
		return err
	})
	return program.Answer{
		Timeline: state.Timeline,
		Missing:  state.Missing,
		Offset:   state.Offset,
		Facts:    program.Facts{RunID: state.RunID, HistoryID: state.HistoryID},
	}, err
}

// Follow is part of [program.Controller].
func (c *controller) Follow(ctx context.Context, primary netip.Addr) error {
	return c.follow(ctx, primary, func(conn *session, replicaOf command) error { return conn.run(replicaOf) })
}

// FollowAnew is part of [program.Builtin]. A primary sends all its data to a replica whose history it does not
// know, and a replica begins a new history when it becomes a primary. It is one only within a
// transaction, so no client can write to it.
func (c *controller) FollowAnew(ctx context.Context, primary netip.Addr) (oldHistory string, err error) {
	err = c.follow(ctx, primary, func(conn *session, replicaOf command) error {
		if state, err := conn.poll(); err == nil && (state.Primary || state.Missing == program.NoData && state.Offset == 0) { // neither can resume
			return conn.run(replicaOf)
		}
		if err := conn.run(command{"MULTI"}); err != nil { // alone: after a refusal, the other commands would run one by one
			return err
		}
		replies, err := conn.query(command{"REPLICAOF", "NO", "ONE"}, replicaOf, command{"INFO", "replication"}, command{"EXEC"})
		if err != nil {
			return err
		}
		oldHistory = lastField(replies[len(replies)-1].text, "master_replid")
		return firstRefusal(replies)
	})
	return oldHistory, err
}

// follow prepares the server to follow a primary that responds, and lets send deliver the command for that.
func (c *controller) follow(ctx context.Context, primary netip.Addr, send func(conn *session, replicaOf command) error) error {
	if err := c.port.err(); err != nil {
		return err
	}
	s, err := c.config.read(ctx)
	if err != nil {
		return err
	}
	if err := ping(ctx, s, primary); err != nil {
		faults := primarySilent.With(hostError{Primary: primary, Error: err})
		if isRefusal(err, noLogin) {
			faults = append(faults, c.missingPassword(s)...)
		}
		return faults.Wrap(err)
	}
	return c.server.withSession(ctx, s, func(conn *session) error {
		err := conn.run(setReplication(s, c.server.self)...)
		if err == nil {
			err = send(conn, command{"REPLICAOF", primary.String(), strconv.Itoa(int(s.port))})
		}
		if isRefusal(err, loading) { // perhaps it loads the copy that an earlier call has begun
			if state, err := conn.poll(); err == nil && state.Source == primary {
				return nil
			}
		}
		return err
	})
}

// setReplication returns the commands that prepare a replica to log in at its primary. Valkey knows
// these names, too.
func setReplication(s settings, self netip.Addr) []command {
	commands := append(setManaged(requirements),
		configSet("masterauth", s.replicaPassword()),
		configSet("replica-announce-ip", self.String()))
	if s.user != "" {
		commands = append(commands, configSet("masteruser", s.user))
	}
	return commands
}

// ping returns an error unless the server on another host responds.
func ping(ctx context.Context, s settings, host netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	conn, err := connect(ctx, s, host)
	if err != nil {
		return err
	}
	defer conn.close()
	return conn.run(command{"PING"})
}
