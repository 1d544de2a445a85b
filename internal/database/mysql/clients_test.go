package mysql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestCrowded: people hear why new clients are refused. The daemon itself still gets in.
func TestCrowded(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	for _, x := range []string{"SET GLOBAL max_connections = 12", "CREATE USER app IDENTIFIED BY 'Secret-1'"} {
		if _, err := s.SQL(t.Context(), x); err != nil {
			t.Fatal(err)
		}
	}
	connect := func() error {
		app, err := s.connector.dial(t.Context(), "unix", s.install.socket, "app", "Secret-1", (&net.Dialer{}).DialContext)
		if err == nil {
			t.Cleanup(app.close)
		}
		return err
	}
	await := func(connected int, full string) {
		t.Helper()
		if err := needs.Poll(func() error {
			st, err := s.Poll(t.Context())
			if c := st.Clients; err != nil || c.Connected != connected || !regexp.MustCompile(full).MatchString(c.Full) {
				return fmt.Errorf("got %+v, %v", c, err)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	for range 9 { // the poll and the count have a connection, too
		if err := connect(); err != nil {
			t.Fatal(err)
		}
	}
	await(9, "^$")
	if err := connect(); err != nil {
		t.Fatal(err)
	}
	if err := connect(); !isError(err, tooManyConnections) {
		t.Fatalf("a client too many: %v", err)
	}
	await(10, `^12 of 12 connections are in use, \d+ of them from the host itself$`)

	late := &countingSession{connector: s.connector} // as after a restart of the daemon
	defer late.close()
	if clients, err := late.count(t.Context(), ""); err != nil || clients.Full == "" {
		t.Errorf("a count that comes too late for a connection: got %+v, %v", clients, err)
	}
	if _, err := s.SQL(t.Context(), "SELECT 1"); err != nil {
		t.Errorf("the daemon no longer gets in: %v", err)
	}
}

func TestBusiestHost(t *testing.T) {
	for want, hosts := range map[string][]string{
		"2 of them from 10.0.0.9":        {"localhost", "10.0.0.9:4000", "10.0.0.8:4000", "10.0.0.9:4001"},
		"2 of them from fd00::9":         {"fd00::9:4000", "fd00::8:4000", "fd00::9:4001"},
		"1 of them from app.example.com": {"app.example.com:4000"},
		"1 of them from the host itself": {"localhost"},
	} {
		if got := busiestHost(hosts); got != want {
			t.Errorf("%v: got %q, want %q", hosts, got, want)
		}
	}
}

// TestDisconnectSparesLogins: a planned stop disconnects the clients while it opens sessions of its own. If it
// hit one of these, the stop would fail, and the server would be killed.
func TestDisconnectSparesLogins(t *testing.T) {
	s, _ := newAlone(t, nil)
	ctx, stop := context.WithCancel(t.Context())
	var disconnecting sync.WaitGroup
	defer disconnecting.Wait()
	defer stop()
	disconnecting.Go(func() {
		for ctx.Err() == nil {
			s.clients.disconnect(ctx, anyThread)
		}
	})
	for range 200 {
		c, err := s.connector.connect(ctx)
		if err == nil {
			_, err = c.row(ctx, "SELECT 1")
			c.close()
		}
		if err != nil && !errors.Is(err, context.DeadlineExceeded) { // a busy machine can delay a login
			t.Fatal(err)
		}
	}
}
