package health

import (
	"net"
	"testing"
	"time"
)

// The machine is searched once for all checks, and again for a service that has worked since then.
func TestChecksShareTheUsersOfPorts(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr).AddrPort()
	var u portUsers
	if _, found := u.of(at, time.Time{}); !found {
		t.Error("the listener was not found")
	}
	l.Close()
	u.read = time.Now().Add(time.Hour) // however slow the test is
	if _, found := u.of(at, time.Now()); !found {
		t.Error("the machine was searched again")
	}
	if p, found := u.of(at, u.read.Add(time.Second)); found {
		t.Errorf("an old result: %+v", p)
	}
}
