package check

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"murakumo/internal/check/expr"
	"murakumo/internal/testkit/needs"
)

// Programs in a script.
func TestProgramInScript(t *testing.T) {
	needs.NoLeaks(t)
	noChildren(t)
	succeeds(t, compile(t, "/bin/true and /bin/sh -c 'exit 0'\nnot /bin/false"))
	fails(t, compile(t, "/bin/true\n/bin/sh -c 'echo no process; exit 1' hunter2"), "/bin/sh …: exit status 1: no process")
	fails(t, compile(t, "/nonexistent"), `/nonexistent: refuse to run it: "/nonexistent": no such file or directory`)
	timesOut(t, compile(t, "/bin/sleep 60"))
}

func script(t *testing.T, src string) *expr.Script {
	t.Helper()
	s, err := expr.Parse(src)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A check of a backend uses its port, unless it names another one.
func TestPortOfBackend(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	succeeds(t, CompileAt(script(t, "http_get '/health', [404]"), at))
	succeeds(t, CompileAt(script(t, "http_get '/health', [404], "+itoa(int(at.Port()))), netip.AddrPortFrom(at.Addr(), 1)))
	fails(t, CompileAt(script(t, "http_get '/health', [404], 1"), at), "connection refused")
}

// A program that checks a backend knows its address.
func TestProgramAtBackend(t *testing.T) {
	s := script(t, `/bin/sh -c 'echo "$0|$MURAKUMO_BACKEND_ADDRESS|$MURAKUMO_BACKEND_PORT"; exit 1' 127.0.0.1`)
	fails(t, CompileAt(s, netip.MustParseAddrPort("[fd00::9]:8080")), "fd00::9|fd00::9|8080")
	fails(t, Compile(s), "127.0.0.1||")
}
