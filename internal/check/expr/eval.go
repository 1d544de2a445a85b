package expr

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// ErrUnknown is in the error of a check that cannot tell whether the service works. A server that is full, for example, lives.
var ErrUnknown = errors.New("nobody knows whether the service works")

// ErrUnverified is in the error of a check that cannot verify a certificate. It is in that of a script only if the script has
// no other reason for ErrUnknown, and has ended in time.
var ErrUnverified = fmt.Errorf("the certificate is not verified: %w", ErrUnknown)

// ErrTakenOut is in the error of a script whose last line is `not file_check`, if that is the only false one of several.
// The service works then, and a file takes its host out.
var ErrTakenOut = errors.New("a file takes the host out")

// takenOutError adds [ErrTakenOut] to an error, and keeps its text.
type takenOutError struct{ error }

func (e takenOutError) Unwrap() []error { return []error{e.error, ErrTakenOut} }

// Eval evaluates the script from left to right and from line to line. It calls run for
// each check whose result matters. run returns nil for success.
//
// Eval returns nil if the script is true. Otherwise the error names each check that made
// it false, and wraps the error of run. A check with ErrUnknown is neither true nor false: the script is false if another check
// makes it so, and otherwise its error wraps ErrUnknown, too. After ctx has ended, the script cannot become true:
// the late result of a check is unknown, and `not` must not turn it into a success. The
// error then also wraps that of ctx.
func (s *Script) Eval(ctx context.Context, run func(ctx context.Context, c Call) error) error {
	if len(s.lines) == 0 {
		return errors.New("the script is empty")
	}
	e := &evaluation{ctx: ctx, run: run}
	result := func(line int) (failure, timeout error) { return s.lines[line].eval(e) }
	if s.Keepalived {
		result = s.evalTogether(ctx, run)
	}
	var unknown error
	for i := range s.lines {
		failure, timeout := result(i)
		if timeout != nil {
			return timeout
		}
		if failure != nil && !errors.Is(failure, ErrUnknown) {
			if i == len(s.lines)-1 && unknown == nil && s.endsWithMarker() {
				return takenOutError{failure}
			}
			return failure
		}
		if unknown == nil || errors.Is(unknown, ErrUnverified) && isOtherUnknown(failure) {
			unknown = failure
		}
	}
	return unknown
}

// evalTogether runs all lines at the same time, and returns a function that has their results. A
// script that repairs a service must also run while another one fails.
func (s *Script) evalTogether(ctx context.Context, run func(context.Context, Call) error) func(line int) (failure, timeout error) {
	failures, timeouts := make([]error, len(s.lines)), make([]error, len(s.lines))
	var all sync.WaitGroup
	for i, n := range s.lines {
		all.Go(func() { failures[i], timeouts[i] = n.eval(&evaluation{ctx: ctx, run: run}) })
	}
	all.Wait()
	return func(line int) (failure, timeout error) { return failures[line], timeouts[line] }
}

// Equal reports whether two scripts test the same in the same way. They may be nil.
func (s *Script) Equal(other *Script) bool {
	if s == nil || other == nil {
		return s == other
	}
	return s.Keepalived == other.Keepalived && s.String() == other.String()
}

func isOtherUnknown(err error) bool {
	return errors.Is(err, ErrUnknown) && !errors.Is(err, ErrUnverified)
}

// withoutUnverified returns only the text of an error that has ErrUnverified, and any other error as it is.
func withoutUnverified(err error) error {
	if errors.Is(err, ErrUnverified) {
		return errors.New(err.Error())
	}
	return err
}

// both returns the failure of two checks.
func both(a, b error) error {
	if isOtherUnknown(a) || isOtherUnknown(b) {
		a, b = withoutUnverified(a), withoutUnverified(b)
	}
	return fmt.Errorf("%w; %w", a, b)
}

// IsConstant reports whether the script has neither a check nor a program, so that its result never changes.
func (s *Script) IsConstant() bool {
	isConstant := true
	s.each(func(Call) { isConstant = false })
	return isConstant
}

// endsWithMarker reports whether the last line is `not file_check`, and an earlier one tests something else.
func (s *Script) endsWithMarker() bool {
	isTest := func(n node) bool {
		_, isLiteral := n.(literal)
		return !isLiteral && !isMarker(n)
	}
	return isMarker(s.lines[len(s.lines)-1]) && slices.ContainsFunc(s.lines, isTest)
}

func isMarker(n node) bool {
	not, isNegation := n.(*negation)
	if !isNegation {
		return false
	}
	c, isCall := not.of.(Call)
	return isCall && c.Name == "file_check"
}

// evaluation is one run of a script. Each node returns two errors: failure is the reason why it is
// false, timeout means that ctx ended before its value was known.
type evaluation struct {
	ctx context.Context
	run func(context.Context, Call) error
}

// ctxErr returns the error of ctx. It also compares the deadline, because a socket with the
// same deadline can report its timeout a moment before ctx does.
func (e *evaluation) ctxErr() error {
	if err := e.ctx.Err(); err != nil {
		return err
	}
	if at, ok := e.ctx.Deadline(); ok && time.Until(at) <= 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func (b literal) eval(*evaluation) (failure, timeout error) {
	if !b {
		return errors.New("`false` always fails"), nil
	}
	return nil, nil
}

func (n *negation) eval(e *evaluation) (failure, timeout error) {
	failure, timeout = n.of.eval(e)
	switch {
	case timeout != nil:
		return nil, timeout
	case errors.Is(failure, ErrUnknown):
		return failure, nil
	case failure != nil:
		return nil, nil
	}
	w := writer{hideSecrets: true}
	n.write(&w)
	return fmt.Errorf("%s: it succeeded", w.String()), nil
}

func (c *chain) eval(e *evaluation) (failure, timeout error) {
	failure, timeout = c.first.eval(e)
	for _, l := range c.rest {
		if timeout != nil {
			break
		}
		unknown := errors.Is(failure, ErrUnknown)
		if l.or != (failure != nil) && !unknown {
			continue // the value is known: true or …, false and …
		}
		var next error
		next, timeout = l.term.eval(e)
		switch {
		case timeout != nil && failure != nil:
			timeout = fmt.Errorf("%w; %w", withoutUnverified(failure), timeout)
		case unknown && !l.or && next == nil: // unknown and true
		case next != nil && failure != nil && (l.or || errors.Is(next, ErrUnknown)):
			failure = both(failure, next)
		default:
			failure = next
		}
	}
	return failure, timeout
}

func (c Call) eval(e *evaluation) (failure, timeout error) {
	if err := e.ctxErr(); err != nil {
		return nil, fmt.Errorf("%s: not run: %w", c, err)
	}
	err := e.run(e.ctx, c)
	if err == nil {
		return nil, nil
	}
	ended := e.ctxErr()
	switch {
	case ended == nil:
		return fmt.Errorf("%s: %w", c, err), nil
	case errors.Is(err, ended):
		return nil, fmt.Errorf("%s: %w", c, err)
	}
	return nil, fmt.Errorf("%s: %w: %w", c, ended, err)
}
