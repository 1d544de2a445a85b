package expr

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var errDown = errors.New("down")

// fakeServer runs checks: those of odd ports succeed, those of even ports fail. It records the
// ports.
type fakeServer struct{ ports []int }

func (s *fakeServer) run(_ context.Context, c Call) error {
	p := c.Int("port")
	s.ports = append(s.ports, p)
	if p%2 == 0 {
		return errDown
	}
	return nil
}

// The values and the order of the calls are those of Ruby 3.1.
func TestEvalLikeRuby(t *testing.T) {
	for _, c := range []struct {
		src   string
		want  bool
		ports string
	}{
		{"tcp_check 1", true, "1"},
		{"tcp_check 2", false, "2"},
		{"tcp_check 1 or tcp_check 3 and tcp_check 2", false, "1 2"},
		{"tcp_check 1 or (tcp_check 3 and tcp_check 2)", true, "1"},
		{"tcp_check(1) || tcp_check(3) && tcp_check(2)", true, "1"},
		{"tcp_check 2 and tcp_check 1 or tcp_check 3", true, "2 3"},
		{"tcp_check 2 and tcp_check 1 or tcp_check 4", false, "2 4"},
		{"tcp_check 2 or tcp_check 1", true, "2 1"},
		{"tcp_check 1 and tcp_check 3", true, "1 3"},
		{"tcp_check(1) and tcp_check(2) || tcp_check(3)", true, "1 2 3"},
		{"not tcp_check 1", false, "1"},
		{"not tcp_check 2", true, "2"},
		{"not not tcp_check 1", true, "1"},
		{"not tcp_check 2 and tcp_check 1", true, "2 1"},
		{"not tcp_check(2) && tcp_check(4)", true, "2"},
		{"!tcp_check(2) && tcp_check(4)", false, "2 4"},
		{"!tcp_check 2 and tcp_check 1", true, "2 1"},
		{"not(tcp_check 1) && tcp_check(2)", false, "1"},
		{"not (tcp_check 1) && tcp_check(2)", true, "1 2"},
		{"not(tcp_check(2)) && tcp_check(4)", false, "2 4"},
		{"not (tcp_check 2) && tcp_check(4)", true, "2"},
		{"tcp_check(1) && not(tcp_check(2))", true, "1 2"},
		{"tcp_check(1) && !not(tcp_check(3))", true, "1 3"},
		{"not !(tcp_check 1) && tcp_check(2)", true, "1"},
		{"not not(tcp_check 1) && tcp_check(2)", true, "1"},
		{"not(tcp_check(1)) || tcp_check(3)", true, "1 3"},
		{"tcp_check(1) or not tcp_check(2)", true, "1"},
		{"tcp_check 1 and\n tcp_check 2", false, "1 2"},
		{"true and tcp_check 1", true, "1"},
		{"!true", false, ""},
		{"tcp_check 1; ; tcp_check 2", false, "1 2"},
		// In Ruby the last line is the result. Here all lines must be true.
		{"tcp_check 1\ntcp_check 2\ntcp_check 3", false, "1 2"},
	} {
		server := &fakeServer{}
		err := mustParse(t, c.src).Eval(t.Context(), server.run)
		ports := strings.Trim(fmt.Sprint(server.ports), "[]")
		if (err == nil) != c.want || ports != c.ports {
			t.Errorf("%q: %v, checked %s, want %v, %s", c.src, err, ports, c.want, c.ports)
		}
	}
}

func TestEvalErrors(t *testing.T) {
	for _, c := range []struct{ src, want string }{
		{"tcp_check 2", "tcp_check 2: down"},
		{"tcp_check 1 and tcp_check 2", "tcp_check 2: down"},
		{"tcp_check 2 or tcp_check 4, '10.0.0.1'", "tcp_check 2: down; tcp_check 4, '10.0.0.1': down"},
		{"tcp_check 2 and tcp_check 1 or tcp_check 4", "tcp_check 2: down; tcp_check 4: down"},
		{"tcp_check 2 or tcp_check 1 and tcp_check 4", "tcp_check 4: down"},
		{"tcp_check 3\ntcp_check 2\ntcp_check 4", "tcp_check 2: down"},
		{"not tcp_check 1", "not tcp_check 1: it succeeded"},
		{"not (tcp_check 1 or tcp_check 2)", "not (tcp_check 1 or tcp_check 2): it succeeded"},
		{"false or tcp_check 2", "`false` always fails; tcp_check 2: down"},
	} {
		err := mustParse(t, c.src).Eval(t.Context(), (&fakeServer{}).run)
		if err == nil || err.Error() != c.want {
			t.Errorf("%q: %v, want %s", c.src, err, c.want)
		}
		if strings.Contains(c.want, "down") && !errors.Is(err, errDown) {
			t.Errorf("%q: the error does not wrap that of the check", c.src)
		}
	}
}

// Only a marker on the last line, after lines that have found the service working, takes a host out.
func TestEvalTakenOut(t *testing.T) {
	run := func(_ context.Context, c Call) error { // each file exists; port 1 works, 2 does not, 3 is full
		if c.Name == "file_check" {
			return nil
		}
		return []error{nil, errDown, ErrUnknown}[c.Int("port")-1]
	}
	for src, want := range map[string]bool{
		"tcp_check 1\nnot file_check '/a'":                      true,
		"true\nnot file_check '/a'":                             false,
		"not file_check '/a'":                                   false,
		"not file_check '/a'\ntcp_check 1":                      false,
		"tcp_check 2\nnot file_check '/a'":                      false,
		"tcp_check 3\nnot file_check '/a'":                      false,
		"tcp_check 1\nnot tcp_check 1":                          false,
		"tcp_check 1\nnot file_check '/a'\nnot file_check '/b'": false,
	} {
		if err := mustParse(t, src).Eval(t.Context(), run); err == nil || errors.Is(err, ErrTakenOut) != want {
			t.Errorf("%q: %v, want taken out: %t", src, err, want)
		}
	}
}

func TestEvalHidesSecrets(t *testing.T) {
	for _, src := range []string{"mysql_check 'root', 'hunter2'", "not mysql_check 'root', 'hunter2'"} {
		for _, result := range []error{nil, errDown} {
			err := mustParse(t, src).Eval(t.Context(), func(context.Context, Call) error { return result })
			if err != nil && (strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "mysql_check 'root', '***'")) {
				t.Errorf("%v", err)
			}
		}
	}
}

func TestZeroScriptIsNeverTrue(t *testing.T) {
	if new(Script).Eval(t.Context(), nil) == nil {
		t.Error("the zero value is true")
	}
}

// After the context has ended, no script is true and no further check runs.
func TestEvalStopsWithTheContext(t *testing.T) {
	for _, src := range []string{
		"tcp_check 2", "not tcp_check 2", "not not tcp_check 2",
		"tcp_check 2 or tcp_check 1", "tcp_check(2) || tcp_check(1)",
		"not tcp_check 2 and tcp_check 1", "not (tcp_check 2 and tcp_check 1)",
		"not tcp_check 2\ntcp_check 1",
		"tcp_check 4 or tcp_check 2 or tcp_check 1",
	} {
		ctx, cancel := context.WithCancel(t.Context())
		server := &fakeServer{}
		err := mustParse(t, src).Eval(ctx, func(ctx context.Context, c Call) error {
			if c.Int("port") == 2 {
				cancel()
			}
			return server.run(ctx, c)
		})
		if !errors.Is(err, context.Canceled) || !errors.Is(err, errDown) || !strings.Contains(err.Error(), "tcp_check 2: context canceled: down") {
			t.Errorf("%q: %v", src, err)
		}
		if server.ports[len(server.ports)-1] != 2 {
			t.Errorf("%q: checked %v", src, server.ports)
		}
	}

	// A success before the end counts, but the next check does not run.
	ctx, cancel := context.WithCancel(t.Context())
	last := func(_ context.Context, c Call) error { cancel(); return nil }
	if err := mustParse(t, "tcp_check 1").Eval(ctx, last); err != nil {
		t.Error(err)
	}
	err := mustParse(t, "not tcp_check 1 or true and tcp_check 1").Eval(ctx, last)
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "not run") {
		t.Errorf("%v", err)
	}
}

// lateContext has reached its deadline, but its timer has not run yet. The socket of a probe
// can time out in this moment.
type lateContext struct{ context.Context }

func (lateContext) Err() error { return nil }

func TestEvalComparesTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s := mustParse(t, "not tcp_check 2")
		for _, c := range []struct {
			wait time.Duration
			in   bool
		}{{999 * time.Millisecond, true}, {time.Millisecond, false}} {
			err := s.Eval(lateContext{ctx}, func(context.Context, Call) error { time.Sleep(c.wait); return errDown })
			if c.in && err != nil || !c.in && !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%v", err)
			}
		}
	})
}

func Example() {
	script, err := Parse("tcp_check 80 and http_get '/', [200, 301]")
	if err != nil {
		fmt.Println(err)
		return
	}
	err = script.Eval(context.Background(), func(_ context.Context, c Call) error {
		fmt.Println(c.Name, c.Text("host"), c.Int("port"))
		if c.Name == "http_get" {
			return errors.New("status 503 Service Unavailable, expected 200, 301")
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// tcp_check 127.0.0.1 80
	// http_get 127.0.0.1 80
	// http_get '/', [200, 301]: status 503 Service Unavailable, expected 200, 301
}

func ExampleParse() {
	_, err := Parse("tcp_chek 80\ntcp_check 80 && tcp_check 81\nhttp_get '/', 200")
	fmt.Println(err)
	// Output:
	// line 1, column 1: unknown check tcp_chek; did you mean tcp_check?
	// line 2, column 14: `&&` would belong to the argument of tcp_check; write tcp_check(…) && …, or use `and`
	// line 3, column 15: http_get: statuses: expected an array of integers 200…599 such as [200, 301] or [200..299]; got an integer
}

// A check that cannot tell whether its server works is like NULL in SQL: it decides only what another check leaves open.
func TestEvalUnknown(t *testing.T) {
	run := func(_ context.Context, c Call) error { // 1 works, 2 does not, 3 is full
		return []error{nil, errDown, fmt.Errorf("full: %w", ErrUnknown)}[c.Int("port")-1]
	}
	for src, want := range map[string]string{
		"tcp_check 3":                                  "unknown",
		"not tcp_check 3":                              "unknown",
		"tcp_check 3 and tcp_check 1":                  "unknown",
		"tcp_check 3 and tcp_check 2":                  "false",
		"tcp_check 2 and tcp_check 3":                  "false",
		"tcp_check 3 and tcp_check 3":                  "unknown",
		"tcp_check 3 or tcp_check 1":                   "true",
		"tcp_check 3 or tcp_check 2":                   "unknown",
		"tcp_check 2 or tcp_check 3":                   "unknown",
		"tcp_check 3\ntcp_check 1":                     "unknown",
		"tcp_check 3\ntcp_check 2":                     "false",
		"tcp_check 3 and tcp_check 1 or tcp_check 1":   "true",
		"not (tcp_check 3 and tcp_check 2)":            "true",
		"tcp_check 3 and tcp_check 2 or tcp_check 3":   "unknown",
		"tcp_check 3 or tcp_check 3 and tcp_check 2":   "false", // from left to right
		"(tcp_check 2 or tcp_check 3) and tcp_check 1": "unknown",
	} {
		err, got := mustParse(t, src).Eval(t.Context(), run), "false"
		switch {
		case err == nil:
			got = "true"
		case errors.Is(err, ErrUnknown):
			got = "unknown"
		}
		if got != want {
			t.Errorf("%q: %s, want %s (%v)", src, got, want, err)
		}
	}
}

// An unverified certificate has no time limit, so it must not hide a server beside it that is full or hangs.
func TestEvalUnverified(t *testing.T) {
	checks := strings.NewReplacer("unverified", "tcp_check(1)", "full", "tcp_check(2)", "good", "tcp_check(3)", "down", "tcp_check(4)", "hangs", "tcp_check(5)")
	for src, want := range map[string]error{
		"unverified and good": ErrUnverified, "unverified or down": ErrUnverified, "unverified\nunverified\ngood": ErrUnverified,
		"(full or good) and unverified": ErrUnverified,
		"unverified and full":           ErrUnknown, "full and unverified": ErrUnknown, "unverified or full": ErrUnknown,
		"unverified\nfull": ErrUnknown, "full\nunverified": ErrUnknown, "unverified and full and unverified": ErrUnknown,
		"unverified and down": errDown, "unverified and hangs": context.DeadlineExceeded,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := mustParse(t, checks.Replace(src)).Eval(ctx, func(ctx context.Context, c Call) error {
				if c.Int("port") == 5 {
					<-ctx.Done()
				}
				return []error{ErrUnverified, ErrUnknown, nil, errDown, ctx.Err()}[c.Int("port")-1]
			})
			for _, mark := range []error{want, ErrUnknown, ErrUnverified} {
				if errors.Is(err, mark) != errors.Is(want, mark) {
					t.Errorf("%q: got %v, want %v", src, err, want)
				}
			}
		})
	}
}
