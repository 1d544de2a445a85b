package program

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/database"
)

// failsToFollow is a server whose status is an error after it was told to follow.
type failsToFollow struct {
	Controller
	err error
}

func (failsToFollow) Follow(context.Context, netip.Addr) error { return nil }
func (c failsToFollow) Status(context.Context) (Answer, error) { return Answer{}, c.err }

// No poll counts during the call, so the host stays healthy for as long as it waits.
func TestServerEndsWhileItFollows(t *testing.T) {
	for ended, want := range map[bool]time.Duration{true: 0, false: followTimeout + pollInterval} {
		synctest.Test(t, func(t *testing.T) {
			s := Over(Options{}, failsToFollow{err: Down{Err: errors.New("it is down"), Ended: ended}})
			began := time.Now()
			_, err := s.Copy(t.Context(), database.Source{Host: second})
			fails(t, err, "it is down")
			if waited := time.Since(began); waited != want {
				t.Errorf("ended %v: it has waited for %v, want %v", ended, waited, want)
			}
		})
	}
}
