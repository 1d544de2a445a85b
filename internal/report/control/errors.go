package control

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// Kind classifies a failure. The handler turns it into an HTTP status, and the client
// turns the status back into a Kind.
type Kind int

// The kinds of failures and their HTTP statuses.
const (
	Internal    Kind = iota // 500: a fault of the daemon, or an unclassified error
	Invalid                 // 400: the request is wrong, whatever the state of the node
	NotFound                // 404: the request names something that does not exist
	Conflict                // 409: the request contradicts the current state
	Unavailable             // 504: something did not respond in time, or too many requests run at once
)

// ErrNoArbiter is returned by commands for the arbiter.
var ErrNoArbiter = Errorf(Conflict, "no arbiter is configured: add voters in the section arbiter on all hosts")

// Error is a failure with its kind. Its text is a sentence for the operator.
type Error struct {
	Kind Kind
	Err  error
}

// Errorf returns an error of kind k. The format may wrap with %w.
func Errorf(k Kind, format string, args ...any) error {
	return &Error{Kind: k, Err: fmt.Errorf(format, args...)}
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the wrapped error.
func (e *Error) Unwrap() error { return e.Err }

// KindOf returns the kind of the first Error in err's chain. Without one, a passed
// deadline is Unavailable and everything else Internal.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return Unavailable
	}
	return Internal
}

func (k Kind) status() int {
	switch k {
	case Invalid:
		return http.StatusBadRequest
	case NotFound:
		return http.StatusNotFound
	case Conflict:
		return http.StatusConflict
	case Unavailable:
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}

// kindOfStatus is the inverse of status.
func kindOfStatus(status int) Kind {
	switch status {
	case http.StatusNotFound:
		return NotFound
	case http.StatusConflict:
		return Conflict
	case http.StatusGatewayTimeout, http.StatusServiceUnavailable:
		return Unavailable
	}
	if status >= 400 && status < 500 {
		return Invalid
	}
	return Internal
}
