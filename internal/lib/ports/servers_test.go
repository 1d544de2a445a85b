package ports

import (
	"context"
	"net"
	"os"
	"slices"
	"testing"
)

func TestProcessOfServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	at := l.Addr().(*net.TCPAddr).AddrPort()
	own := slices.DeleteFunc(Servers(), func(s Server) bool { return s.At != at })
	if len(own) == 0 {
		t.Fatalf("no server at %v", at)
	}
	ctx, cancel := context.WithCancel(t.Context())
	if pid := Processes(ctx, own)[own[0]]; pid != os.Getpid() {
		t.Errorf("process %d, want %d", pid, os.Getpid())
	}
	cancel()
	if found := Processes(ctx, own); len(found) > 0 {
		t.Errorf("it has searched on: %v", found)
	}
}
