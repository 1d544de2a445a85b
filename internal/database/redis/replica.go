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
			err = conn.run(command{"REPLICAOF", primary.String(), strconv.Itoa(int(s.port))})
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
