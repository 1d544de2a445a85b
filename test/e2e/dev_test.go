package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// devStart is the maximum time until the development cluster shows its screen on a loaded machine.
const devStart = 40 * time.Second

// A session is a `murakumo dev` in a terminal.
type session struct {
	*process
	output string // the file with its output
	stdin  *os.File
	dir    string // its working directory
	tmp    string // its TMPDIR
	mark   string // a variable in the environment of all its processes
	path   string // PATH with the binaries
	cred   *syscall.Credential
}

// open starts the command in its own process group, as a terminal does. With unprivileged set, it runs as a
// user without rights.
func open(t *testing.T, unprivileged bool, env []string, argv ...string) *session {
	t.Helper()
	dir, err := os.MkdirTemp("", "mrk-e2e-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &session{output: filepath.Join(dir, "screen"), dir: top(t), tmp: filepath.Join(dir, "tmp")}
	s.mark = "MURAKUMO_E2E=" + filepath.Base(dir)
	if err := os.Mkdir(s.tmp, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if unprivileged && os.Getuid() == 0 {
		s.cred = &syscall.Credential{Uid: 65534, Gid: 65534}
		if err := os.Chown(s.tmp, 65534, 65534); err != nil {
			t.Fatal(err)
		}
		env = append(env, "HOME="+s.tmp)
		s.dir = s.tmp // the clone may be in a folder of root
	}
	s.path = "PATH=" + binaries(t) + ":" + os.Getenv("PATH")
	cmd := needs.Server(argv[0], argv[1:]...)
	cmd.Dir = s.dir
	// The variables of a make that runs this test would change the make that it starts.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "MAKE") || strings.HasPrefix(v, "MFLAGS=") })
	cmd.Env = append(cmd.Env, append(env, "TMPDIR="+s.tmp, s.mark, s.path)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.cred}
	in, stdin, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	t.Cleanup(func() { stdin.Close() })
	cmd.Stdin, s.stdin = in, stdin
	s.process = start(t, t, strings.Join(argv, " "), s.output, cmd)
	t.Cleanup(func() {
		for _, pid := range marked(s.mark) {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		if t.Failed() {
			t.Logf("==== the screen of %s ====\n%s", s.name, s.screen())
		}
	})
	return s
}

// screen returns the output so far.
func (s *session) screen() string {
	b, _ := os.ReadFile(s.output)
	return string(b)
}

// printed waits until the output after an offset has a line that matches. It returns the groups.
func (s *session) printed(t *testing.T, from int, pattern string, within time.Duration) []string {
	t.Helper()
	re := regexp.MustCompile(`(?m)` + pattern)
	var m []string
	wait(t, "the screen shows "+pattern, within, func() string {
		if m = re.FindStringSubmatch(s.screen()[from:]); m != nil {
			return ""
		}
		if !s.alive() {
			t.Fatalf("%s ended: %v", s.name, s.err)
		}
		return "not yet"
	})
	return m
}

// sh runs a command line in another terminal of the same user.
func (s *session) sh(t *testing.T, line string) (string, error) {
	t.Helper()
	cmd := needs.Command("sh", "-c", line)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), s.path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.cred}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return string(out), nil
}

// ctrlC interrupts the process group, as a terminal does, and checks that no process and no file is left.
func (s *session) ctrlC(t *testing.T) error {
	t.Helper()
	syscall.Kill(-s.cmd.Process.Pid, syscall.SIGINT)
	select {
	case <-s.done:
	case <-time.After(limit(20 * time.Second)):
		t.Fatalf("%s still runs after Ctrl-C: %s", s.name, describe(marked(s.mark)))
	}
	if pids := marked(s.mark); pids != nil {
		t.Errorf("Ctrl-C left processes behind: %s", describe(pids))
	}
	var left []string
	filepath.WalkDir(s.tmp, func(path string, _ os.DirEntry, _ error) error {
		// make runs the go command, which writes telemetry and caches.
		if path != s.tmp && !strings.Contains(path, "go-build") {
			left = append(left, path)
		}
		return nil
	})
	if left != nil {
		t.Errorf("Ctrl-C left files behind: %q", left)
	}
	return s.err
}

// A guide has the commands on the screen.
type guide struct {
	dig, addr, port, table, stop, kill string
}

// read returns the commands that the screen shows. They stop the service of the master and kill the node of the
// secondary.
func (s *session) read(t *testing.T) guide {
	t.Helper()
	d := s.printed(t, 0, `(dig @(127\.\d+\.\d+\.\d+) -p (\d+) web\b.*)$`, devStart)
	return guide{
		dig: d[1], addr: d[2], port: d[3],
		table: s.printed(t, 0, `(\S*mrkmctl -S \S+ status)`, slack)[1],
		stop:  s.printed(t, 0, `server-1: (kill \d+)`, slack)[1],
		kill:  s.printed(t, 0, `server-2: (kill -9 \d+)`, slack)[1],
	}
}

// shows compares the table of mrkmctl with that in docs/start/try.md and returns the difference. The number
// of blanks does not matter.
func (s *session) shows(t *testing.T, g guide) string {
	t.Helper()
	readme, err := os.ReadFile(filepath.Join(top(t), "docs/start/try.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(readme), "```\nOK:")
	table, _, ok := strings.Cut("OK:"+rest, "```")
	if !ok {
		t.Fatal("docs/start/try.md has no table")
	}
	out, err := s.sh(t, g.table)
	if err != nil {
		return err.Error()
	}
	squeeze := func(text string) string {
		var lines []string
		for line := range strings.Lines(text) {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
		return strings.Join(lines, "\n")
	}
	if squeeze(out) != squeeze(table) {
		return fmt.Sprintf("%s:\n%swant, as in docs/start/try.md:\n%s", g.table, out, table)
	}
	return ""
}

// answer returns an error if a node does not return this address for web, "" if it does.
func (s *session) answer(t *testing.T, g guide, node, addr string) string {
	t.Helper()
	out, err := s.sh(t, strings.Replace(g.dig, g.addr, node, 1)+" +tries=1 +time=10")
	if err != nil {
		return err.Error()
	}
	if out != addr+"\n" {
		return fmt.Sprintf("%s returns %q, want %s", node, out, addr)
	}
	return ""
}

const master, secondary, backup = "127.0.0.1", "127.0.0.2", "127.0.0.3"

// answers queries these nodes until all return this address.
func (s *session) answers(t *testing.T, g guide, addr string, nodes ...string) func() string {
	return func() string {
		for _, node := range nodes {
			if wrong := s.answer(t, g, node, addr); wrong != "" {
				return wrong
			}
		}
		return ""
	}
}

// TestDev follows the steps of docs/start/try.md, without privileges.
func TestDev(t *testing.T) {
	parallel(t)
	s := open(t, true, nil, filepath.Join(binaries(t), "murakumo"), "dev")
	g := s.read(t)
	for _, text := range []string{`^web +ok +127\.0\.0\.1 +server-1 `, "press Enter", "Ctrl-C"} {
		s.printed(t, 0, text, slack)
	}
	all := []string{master, secondary, backup}
	wait(t, "the table shows three nodes", slack, func() string { return s.shows(t, g) })
	wait(t, "DNS returns the active node", slack, s.answers(t, g, master, all...))

	wait(t, "the listener leads to a web service", slack, func() string {
		out, err := s.sh(t, s.printed(t, 0, `curl \S+`, slack)[0])
		return contains(fmt.Sprint(out, err), "web on server-")
	})

	from := len(s.screen())
	if _, err := s.sh(t, g.stop); err != nil {
		t.Fatal(err)
	}
	wait(t, "the secondary takes over from a failed service", 2*slack, s.answers(t, g, secondary, all...))
	s.printed(t, from, master+` web: duty .* -> inactive`, slack)
	s.printed(t, from, secondary+` web: duty .* -> active`, slack)
	s.enter(t)
	s.printed(t, from, master+` web: duty .* -> standby`, 2*slack)
	if wrong := s.answer(t, g, backup, secondary); wrong != "" {
		t.Errorf("the secondary did not stay active: %s", wrong)
	}

	if _, err := s.sh(t, g.kill); err != nil {
		t.Fatal(err)
	}
	wait(t, "the master takes over from a dead node", 3*slack, s.answers(t, g, master, master, backup))
	s.enter(t)
	wait(t, "the secondary is back", 3*slack, s.answers(t, g, master, all...))
	wait(t, "the table shows three nodes", slack, func() string { return s.shows(t, g) })

	if err := s.ctrlC(t); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
	if out := s.screen(); strings.Contains(out, "DATA RACE") {
		t.Error("a data race")
	}
}

// enter presses the key.
func (s *session) enter(t *testing.T) {
	t.Helper()
	if _, err := s.stdin.WriteString("\n"); err != nil {
		t.Fatal(err)
	}
}

// TestMakeRun starts the cluster with make.
func TestMakeRun(t *testing.T) {
	needs.Root(t) // not beside other tests: its cluster has the addresses of TestDev
	s := open(t, false, []string{"GOTELEMETRY=off"}, "make", "--no-print-directory", "run", "BIN="+binOfMake(t))
	// The build may have to compile everything.
	s.printed(t, 0, `dig @127`, 5*time.Minute)
	g := s.read(t)
	wait(t, "the table shows three nodes", slack, func() string { return s.shows(t, g) })
	wait(t, "every node answers", slack, s.answers(t, g, master, master, secondary, backup))
	s.ctrlC(t) // make returns another status after an interruption
}
