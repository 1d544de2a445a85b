package mysql

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/go-sql-driver/mysql"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

func TestWhichErrorsAreRefusals(t *testing.T) {
	for err, want := range map[error]bool{
		&mysql.MySQLError{Number: 1135, Message: "Can't create a new thread"}: true,
		&mysql.MySQLError{Number: tooManyConnections}:                         false,
		&mysql.MySQLError{Number: accessDenied}:                               false,
		&mysql.MySQLError{Number: 1130, Message: "Host is not allowed"}:       false,
		context.DeadlineExceeded:                                              false,
	} {
		if _, got := errors.AsType[database.Refusal](asRefusal(err)); got != want {
			t.Errorf("%v: a refusal: %v, want %v", err, got, want)
		}
	}
}

// TestLogins: a working server passes the test. MySQL in offline_mode admits the daemon, and no client.
func TestLogins(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	await := func(want string) {
		t.Helper()
		if err := needs.Poll(func() error {
			_, _ = s.Poll(t.Context())
			isLogged, err := s.TestLogin(t.Context())
			if got := fmt.Sprint(err); got != want || isLogged {
				return fmt.Errorf("got %s (logged: %v), want %s", got, isLogged, want)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	await("<nil>")
	if !s.install.maria {
		s.must(t, "SET GLOBAL offline_mode = ON")
		await("offline_mode is ON, so only administrators get in")
	}
}
