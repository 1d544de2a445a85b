package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// stream is what go test -json prints for a package that passes, one with a failed subtest, one whose test hangs, and one
// that does not compile.
const stream = `{"Action":"run","Package":"murakumo/internal/a","Test":"TestQuick"}
{"Action":"output","Package":"murakumo/internal/a","Test":"TestQuick","Output":"=== RUN   TestQuick\n"}
{"Action":"pass","Package":"murakumo/internal/a","Test":"TestQuick","Elapsed":0.1}
{"Action":"run","Package":"murakumo/internal/a","Test":"TestSlow"}
{"Action":"pass","Package":"murakumo/internal/a","Test":"TestSlow","Elapsed":17.04}
{"Action":"run","Package":"murakumo/internal/a","Test":"TestRoot"}
{"Action":"skip","Package":"murakumo/internal/a","Test":"TestRoot","Elapsed":0}
{"Action":"pass","Package":"murakumo/internal/a","Elapsed":17.2}
{"Action":"run","Package":"murakumo/internal/b","Test":"TestStories"}
{"Action":"run","Package":"murakumo/internal/b","Test":"TestStories/one"}
{"Action":"output","Package":"murakumo/internal/b","Test":"TestStories/one","Output":"    b_test.go:7: got 1, want 2\n"}
{"Action":"fail","Package":"murakumo/internal/b","Test":"TestStories/one","Elapsed":0}
{"Action":"fail","Package":"murakumo/internal/b","Test":"TestStories","Elapsed":0.2}
{"Action":"output","Package":"murakumo/internal/b","Output":"FAIL\n"}
{"Action":"fail","Package":"murakumo/internal/b","Elapsed":0.3}
{"Action":"run","Package":"murakumo/internal/c","Test":"TestHangs"}
{"Action":"output","Package":"murakumo/internal/c","Test":"TestHangs","Output":"panic: test timed out\n"}
{"Action":"fail","Package":"murakumo/internal/c","Elapsed":60}
{"ImportPath":"murakumo/internal/d","Action":"build-output","Output":"d.go:1: undefined: x\n"}
{"ImportPath":"murakumo/internal/d","Action":"build-fail"}
{"Action":"output","Package":"murakumo/internal/d","Output":"FAIL\tmurakumo/internal/d [build failed]\n"}
{"Action":"fail","Package":"murakumo/internal/d","Elapsed":0}
`

func TestReport(t *testing.T) {
	var out strings.Builder
	r := newReport(&out, []string{"-race", "-cpu", "1", "-p", "4", "-timeout=20m", "./...", "-count=1", "-full", "-faults", "3"}, false)
	r.read(strings.NewReader(stream))
	want := `      internal/a TestSlow  17s
ok    internal/a  17.2s
FAIL  internal/b TestStories  200ms
    b_test.go:7: got 1, want 2
FAIL  internal/b  300ms
FAIL
FAIL  internal/c TestHangs  did not end
panic: test timed out
FAIL  internal/c  1m0s
d.go:1: undefined: x
FAIL  internal/d  0s
FAIL	murakumo/internal/d [build failed]
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
	want = `failed: env CGO_ENABLED=1 go test -count=1 -v ./internal/b -race -cpu 1 -full -faults 3 -run '^TestStories$/^one$'
failed: env CGO_ENABLED=1 go test -count=1 -v ./internal/c -race -cpu 1 -full -faults 3 -run '^TestHangs$'
failed: env CGO_ENABLED=1 go test -count=1 -v ./internal/d -race -cpu 1 -full -faults 3
2 passed, 3 failed
`
	if got := r.end().String(); got != want {
		t.Errorf("at the end, got\n%s\nwant\n%s", got, want)
	}
}

// TestNothingIsSilent: what go test lets pass is a failure, or stands in the last line.
func TestNothingIsSilent(t *testing.T) {
	const failed = "failed: test/sandbox/run go test -count=1 -v ./a -run '^TestA$'\n"
	for _, c := range []struct {
		printed, action string
		sandbox         bool
		want            string
	}{
		{"all is well", "pass", true, "2 passed, 0 failed\nNothing was left out.\n"},
		{needs.LimitReached + "sleep", "pass", true, failed + failed + "2 passed, 2 failed\nNothing was left out.\n"},
		{"a_test.go:1: not today", "skip", true, failed + failed + "0 passed, 2 failed\nNothing was left out.\n"},
		{"a_test.go:1: " + needs.LeftOut + "MySQL", "skip", true, "0 passed, 0 failed\nLeft out: MySQL.\n"},
		{"a_test.go:1: " + needs.ForSoak, "skip", true, "0 passed, 0 failed\nLeft out: 2 long tests and mutants (make soak).\n"},
		{"a_test.go:1: needs root", "skip", false, "0 passed, 0 failed\nLeft out: the end-to-end tests, and 2 tests with real servers or root (run make test as root on Debian, not in an unprivileged container).\n"},
	} {
		file := filepath.Join(t.TempDir(), "results")
		for range 2 {
			r := newReport(io.Discard, nil, c.sandbox)
			for _, e := range []event{{Action: "run"}, {Action: "output", Output: c.printed + "\n"}, {Action: "output", Output: "--- END\n"}, {Action: c.action}} {
				e.Package, e.Test = "murakumo/a", "TestA"
				r.handle(e)
			}
			if err := r.end().appendTo(file); err != nil {
				t.Fatal(err)
			}
		}
		sum, err := readResults(file)
		if got := sum.String() + sum.lastLine(c.sandbox); err != nil || got != c.want {
			t.Errorf("%s: %v, got\n%s\nwant\n%s", c.printed, err, got, c.want)
		}
	}
}

// A subtest that is named after its seed exists only in a run that begins with the same seed.
func TestSeedIsRepeated(t *testing.T) {
	r := newReport(io.Discard, nil, true)
	r.soak = true
	for _, e := range []event{
		{Action: "output", Test: "TestA", Output: "    a_test.go:7: MURAKUMO_SEED=306 repeats these random numbers\n"},
		{Action: "output", Test: "TestA/seed_330", Output: "    a_test.go:9: alone: MURAKUMO_SEED=330 go test -runs 1\n"},
		{Action: "fail", Test: "TestA/seed_330"},
		{Action: "fail", Test: "TestA"},
		{Action: "fail", Test: "TestB"},
	} {
		e.Package = "murakumo/a"
		r.handle(e)
	}
	want := `failed: test/sandbox/run env MURAKUMO_SOAK=true MURAKUMO_SEED=306 go test -count=1 -v ./a -run '^TestA$/^seed_330$'
failed: test/sandbox/run env MURAKUMO_SOAK=true go test -count=1 -v ./a -run '^TestB$'
0 passed, 2 failed
`
	if got := r.end().String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// The reason for a failure is repeated at the end, however long and many the logs that follow it.
func TestMessagesAreRepeated(t *testing.T) {
	log := "    a_test.go:3: server-01:\n" + strings.Repeat("        a line of its log\n", 1000)
	r := newReport(io.Discard, nil, true)
	for _, e := range []event{
		{Action: "output", Output: "    a_test.go:7: clients write: not within 20s:\n        refused\n"},
		{Action: "output", Output: strings.Repeat(log, 2*maxMessages)},
		{Action: "fail"},
	} {
		e.Package, e.Test = "murakumo/a", "TestA"
		r.handle(e)
	}
	file := filepath.Join(t.TempDir(), "results")
	if err := r.end().appendTo(file); err != nil {
		t.Fatal(err)
	}
	const want = "TestA ended with:\n    a_test.go:7: clients write: not within 20s:\n        refused\n    a_test.go:3: server-01:\n"
	if sum, err := readResults(file); err != nil || sum.Messages != want {
		t.Errorf("%v, got\n%s\nwant\n%s", err, sum.Messages, want)
	}
}

func TestPatternWithoutSubtests(t *testing.T) {
	for _, ran := range [][]string{{"TestA"}, {"TestA", "TestA/valkey"}} {
		r := newReport(io.Discard, []string{"./a", "-run", "TestA/^valkey$"}, true)
		for _, name := range ran {
			r.handle(event{Action: "run", Package: "murakumo/a", Test: name})
			r.handle(event{Action: "pass", Package: "murakumo/a", Test: name})
		}
		if failed := r.end().Failed; (len(failed) > 0) != (len(ran) == 1) {
			t.Errorf("after %q, these have failed: %q", ran, failed)
		}
	}
}

func TestStacksOfTimeout(t *testing.T) {
	var out strings.Builder
	newReport(&out, nil, false).read(strings.NewReader(`{"Action":"output","Package":"p","Test":"TestLast","Output":"--- PASS: TestLast\n"}
{"Action":"output","Package":"p","Test":"TestLast","Output":"panic: test timed out\n"}
{"Action":"output","Package":"p","Test":"TestLast","Output":"goroutine 7\n"}
{"Action":"pass","Package":"p","Test":"TestLast"}
`))
	if got, want := out.String(), "panic: test timed out\ngoroutine 7\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
