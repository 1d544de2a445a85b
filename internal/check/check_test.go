package check

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/check/expr"
	"murakumo/internal/testkit/needs"
)

const (
	// patience is how long a test waits for something that must happen. Only a
	// failing test waits that long.
	patience = 20 * time.Second
	// short is the timeout of a probe that is expected to time out.
	short = 150 * time.Millisecond
)

func compile(t testing.TB, src string) Probe {
	t.Helper()
	s, err := expr.Parse(src)
	if err != nil {
		t.Fatal(err)
	}
	return Compile(s)
}

// runProbe runs a probe and fails the test if it does not return, even if the probe
// ignores its context.
func runProbe(ctx context.Context, t testing.TB, p Probe) error {
	t.Helper()
	got := make(chan error, 1)
	go func() { got <- p(ctx) }()
	select {
	case err := <-got:
		return err
	case <-time.After(patience):
		t.Fatal("the probe does not return")
		return nil
	}
}

func succeeds(t testing.TB, p Probe) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := runProbe(ctx, t, p); err != nil {
		t.Errorf("the probe failed: %v", err)
	}
}

// fails expects an error that contains all the parts, as `mrkmctl check` shows it.
func fails(t testing.TB, p Probe, parts ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(WithAnswers(t.Context()), patience)
	defer cancel()
	err := runProbe(ctx, t, p)
	if err == nil {
		t.Error("the probe succeeded")
		return
	}
	if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the probe timed out: %v", err)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error is %q, without %q", err, part)
		}
	}
}

// cannotSay expects an error with ErrUnknown that contains all the parts.
func cannotSay(t testing.TB, p Probe, parts ...string) {
	t.Helper()
	fails(t, p, parts...)
	if err := p(t.Context()); !errors.Is(err, ErrUnknown) {
		t.Errorf("this counts as a failure of the service: %v", err)
	}
}

// findsFull expects the refusal of a full server: a health check cannot tell, and a client has failed.
func findsFull(t testing.TB, p Probe, parts ...string) {
	t.Helper()
	cannotSay(t, p, parts...)
	if err := p(AsTester(t.Context())); errors.Is(err, ErrUnknown) || !IsAnswered(err) {
		t.Errorf("for a client, this is no refusal: %v", err)
	}
}

// timesOut expects a probe to return at its deadline, whatever it waits for.
func timesOut(t testing.TB, p Probe) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), short)
	defer cancel()
	err := runProbe(ctx, t, p)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	} else if strings.Contains(err.Error(), "context") {
		t.Errorf("the error has the text of a Go error: %v", err)
	}
}

// stopsOnCancel cancels the context as soon as reached has an element, and expects the
// probe to return.
func stopsOnCancel(t testing.TB, p Probe, reached <-chan struct{}) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		select {
		case <-reached:
			cancel()
		case <-t.Context().Done():
		}
	}()
	if err := runProbe(ctx, t, p); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancelled context", err)
	}
}

// serve listens on a free port of 127.0.0.1 and calls f for each connection. At the end
// of the test it closes the connections and waits for f.
func serve(t testing.TB, f func(net.Conn)) (port int) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	var mu sync.Mutex
	open := map[net.Conn]bool{}
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			open[c] = true
			mu.Unlock()
			all.Go(func() {
				f(c)
				c.Close()
				mu.Lock()
				delete(open, c)
				mu.Unlock()
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		mu.Lock()
		for c := range open {
			c.Close()
		}
		mu.Unlock()
		all.Wait()
	})
	return l.Addr().(*net.TCPAddr).Port
}

// stallingServer sends a text and keeps the connection open until the client closes it.
// reached gets an element for each connection after the text was sent.
func stallingServer(t testing.TB, send string) (port int, reached chan struct{}) {
	t.Helper()
	reached = make(chan struct{}, 100)
	port = serve(t, func(c net.Conn) {
		if _, err := io.WriteString(c, send); err != nil {
			return
		}
		reached <- struct{}{}
		_, _ = io.Copy(io.Discard, c)
	})
	return port, reached
}

// unansweringPort returns a port to which connecting times out: the queue of the listening
// socket is full, so the kernel drops new connections.
func unansweringPort(t testing.TB) int {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	port := name.(*unix.SockaddrInet4).Port
	for range 10 {
		c, err := net.DialTimeout("tcp", hostPort("127.0.0.1", port), short)
		if err != nil {
			return port
		}
		t.Cleanup(func() { c.Close() })
	}
	t.Fatal("the queue does not fill")
	return 0
}

// readRequest reads the headers of a request.
func readRequest(c net.Conn) error {
	r := bufio.NewReader(c)
	for {
		line, err := r.ReadString('\n')
		if err != nil || line == "\r\n" {
			return err
		}
	}
}

// A check has a row in expr, and a file here with its probe and a test.
func TestEveryCheckIsComplete(t *testing.T) {
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var tests strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests.Write(text)
	}
	rows := map[string]bool{}
	for _, s := range expr.Signatures() {
		rows[s.Name] = true
		if newProbe[s.Name] == nil {
			t.Errorf("%s has no probe: set newProbe[%q] in the file of the check", s.Name, s.Name)
		}
		if !strings.Contains(tests.String(), s.Name) {
			t.Errorf("%s has no test: write one beside its file", s.Name)
		}
	}
	for name := range newProbe {
		if !rows[name] {
			t.Errorf("%s has no parameters: add its row to signatures in expr/signatures.go", name)
		}
	}
}

func TestCompile(t *testing.T) {
	up, _ := stallingServer(t, "")
	down := needs.ClosedPort(t, "tcp")
	needs.NoLeaks(t)
	src := strings.NewReplacer("UP", itoa(up), "DOWN", itoa(down))
	for _, c := range []struct{ src, want string }{
		{"tcp_check UP", ""},
		{"tcp_check UP and tcp_check UP, 'localhost'", ""},
		{"tcp_check DOWN or tcp_check UP", ""},
		{"not tcp_check DOWN", ""},
		{"!tcp_check(DOWN) && tcp_check(UP)", ""},
		{"tcp_check UP\nnot tcp_check DOWN", ""},
		{"tcp_check DOWN", "tcp_check DOWN: dial tcp 127.0.0.1:DOWN: connect: connection refused"},
		{"tcp_check UP and tcp_check DOWN", "tcp_check DOWN: dial"},
		{"tcp_check DOWN or tcp_check DOWN", "refused; tcp_check DOWN: dial"},
		{"not tcp_check UP", "not tcp_check UP: it succeeded"},
		{"tcp_check UP\ntcp_check DOWN", "tcp_check DOWN: dial"},
	} {
		if p := compile(t, src.Replace(c.src)); c.want == "" {
			succeeds(t, p)
		} else {
			fails(t, p, src.Replace(c.want))
		}
	}
}

// A timeout is a failure, with and without `not`.
func TestTimeoutFailsUnderNot(t *testing.T) {
	silent, _ := stallingServer(t, "")
	full := unansweringPort(t)
	needs.NoLeaks(t)
	timesOut(t, compile(t, "not tcp_check "+itoa(full)))
	timesOut(t, compile(t, "not http_get '/', [200], "+itoa(silent)))
	timesOut(t, compile(t, "not mysql_check 'root', nil, "+itoa(silent)))
	timesOut(t, compile(t, "tcp_check "+itoa(full)+" or tcp_check "+itoa(silent)))
}
