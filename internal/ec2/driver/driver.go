// Package driver is what murakumo-cloud needs from a cloud. The daemon does not use it: it runs
// that program. docs/reference/cloud-program.md has the protocol between them.
package driver

import (
	"context"
	"fmt"
	"net/netip"
	"time"
)

// A Driver makes a cloud deliver the packets for an address to this machine. The address tells
// what has to be moved.
type Driver interface {
	// Where returns the place of the address. An error means: not known.
	Where(ctx context.Context, addr netip.Addr) (Location, error)
	// Take brings the address here and waits for that. It may run twice, and it reads before it
	// writes. An error means: perhaps done.
	Take(ctx context.Context, addr netip.Addr) error
	// Ready returns nil if Take would succeed, and an [Unready] if it would not. Any other error
	// means: not known. It changes nothing.
	Ready(ctx context.Context, addr netip.Addr) error
}

// A Place is the first word that `where` prints.
type Place string

// The places.
const (
	Here      Place = "here"
	Elsewhere Place = "elsewhere"
	Free      Place = "free" // no machine has the address, or a stopped one
)

// A Location is a place, with details for people.
type Location struct {
	Place  Place
	Detail string
}

// At returns a location with a formatted detail.
func At(place Place, format string, args ...any) Location {
	return Location{place, fmt.Sprintf(format, args...)}
}

// Unready is an error that lasts until an operator acts. Its text has the remedy.
type Unready struct{ Err error }

func (u Unready) Error() string { return u.Err.Error() }
func (u Unready) Unwrap() error { return u.Err }

// Unreadyf returns an [Unready] with a formatted text.
func Unreadyf(format string, args ...any) error { return Unready{fmt.Errorf(format, args...)} }

// Throttled is an error after which the cloud should get no request for a while.
type Throttled struct {
	Err   error
	Pause time.Duration
}

func (t Throttled) Error() string { return t.Err.Error() }
func (t Throttled) Unwrap() error { return t.Err }
