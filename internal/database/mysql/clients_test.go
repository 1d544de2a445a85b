package mysql

import (
	"net"
	"net/netip"
	"testing"
)

// TestCrowded: people hear why new clients are refused. The daemon itself still gets in.
func TestCrowded(t *testing.T) {
	s, _ := newAlone(t, func() []netip.Addr { return nil })
	for _, x := range []string{"SET GLOBAL max_connections = 12", "CREATE USER app IDENTIFIED BY 'Secret-1'"} {
		if _, err := s.SQL(t.Context(), x); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Poll(t.Context()); err != nil { // has a connection, too
		t.Fatal(err)
	}
	connect := func() error {
		app, err := s.connector.dial(t.Context(), "unix", s.install.socket, "app", "Secret-1", (&net.Dialer{}).DialContext)
		if err == nil {
			t.Cleanup(app.close)
		}
		return err
	}
	for range 10 {
		if err := connect(); err != nil {
			t.Fatal(err)
		}
	}
	if st, err := s.Poll(t.Context()); err != nil || st.Clients.Full != "" {
		t.Errorf("there is room for another client, and got %q, %v", st.Clients.Full, err)
	}
	if err := connect(); err != nil {
		t.Fatal(err)
	}
	if err := connect(); !isError(err, tooManyConnections) {
		t.Fatalf("a client too many: %v", err)
	}
	if st, err := s.Poll(t.Context()); err != nil || st.Clients.Full != "12 of 12 connections are in use, 11 of them from the host itself" {
		t.Errorf("got %q, %v", st.Clients.Full, err)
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
