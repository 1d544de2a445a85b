package check

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

// This file tells a server that answers with an error from one that cannot be reached, for all protocols alike.

// answeredError is the failure of a check to which a server has sent something.
type answeredError struct{ error }

func (e answeredError) Unwrap() error { return e.error }

// Answered marks the error of a check whose server has sent something.
func Answered(err error) error { return answeredError{err} }

// IsAnswered reports whether an error has that mark. Those of programs never have it.
func IsAnswered(err error) bool { return errors.As(err, new(answeredError)) }

type (
	isTester   struct{}
	answerFlag struct{}
)

// AsTester returns a context in which probes stand for a client: whatever refuses them is a failure, and only
// a fault of this host has [ErrUnknown]. They mark their errors for [IsAnswered].
func AsTester(ctx context.Context) context.Context {
	return context.WithValue(ctx, isTester{}, true)
}

func standsForClient(ctx context.Context) bool { return ctx.Value(isTester{}) != nil }

// runOne runs the probe of one check, as a tester if ctx asks for that.
func runOne(ctx context.Context, probe Probe) error {
	if !standsForClient(ctx) {
		return probe(ctx)
	}
	var answered atomic.Bool
	err := probe(context.WithValue(ctx, answerFlag{}, &answered))
	if errors.Is(err, ErrFull) {
		return Answered(errors.New(err.Error()))
	}
	if err != nil && answered.Load() {
		return Answered(err)
	}
	return err
}

// withAnswerFlag returns a connection that sets the flag in ctx, if there is one.
func withAnswerFlag(ctx context.Context, conn net.Conn) net.Conn {
	answered, has := ctx.Value(answerFlag{}).(*atomic.Bool)
	if !has {
		return conn
	}
	if udp, isUDP := conn.(*net.UDPConn); isUDP {
		return flaggingUDP{udp, answered}
	}
	return flaggingConn{conn, answered}
}

// flaggingUDP stays a [net.PacketConn]. By that, the library for DNS knows how to frame a message.
type flaggingUDP struct {
	*net.UDPConn
	answered *atomic.Bool
}

func (c flaggingUDP) Read(p []byte) (int, error) { return flaggingConn{c.UDPConn, c.answered}.Read(p) }

type flaggingConn struct {
	net.Conn
	answered *atomic.Bool
}

func (c flaggingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.answered.Store(true)
	}
	return n, err
}
