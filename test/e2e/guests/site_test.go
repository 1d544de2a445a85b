package guests

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"murakumo/internal/testkit/manual"
	"murakumo/internal/testkit/needs"
)

// This file has the three guests together, and runs the commands of the page on them.

const (
	top  = "../../.." // the folder of the module
	page = "docs/services/nfs.md"

	// These two are longer than their defaults, because an emulated daemon can need seconds for a response.
	lease, nodeLifetime = 20 * time.Second, 30 * time.Second
	// watchdogTimeout is what the page sets.
	watchdogTimeout = 15 * time.Second
)

var (
	bin      = flag.String("bin", "", "a folder with murakumo and mrkmctl, so that the test need not build them")
	logFile  = flag.String("log", "", "a file that gets the consoles and journals of all guests while the test runs")
	patience = flag.Duration("patience", 5*time.Minute, "how long the test waits for one thing")
)

// site is the network of the guide. Only the test's goroutine may use it.
type site struct {
	t                *testing.T
	dir              string
	archive          string // what a guest unpacks at its first boot
	log              *log
	lan, replication hub
	all              []*guest
	data             []*guest      // the two hosts with DRBD
	third            *guest        // the third voter, the witness and the client
	since            time.Duration // a failure prints the log from here on
	writer           <-chan Report // gets the error of the client; nil: it does not write yet
}

// newSite boots the guests. They have Murakumo, and of its configuration only the longer times.
func newSite(t *testing.T) *site {
	needs.OnlySoak(t)
	needs.Root(t)
	if _, err := os.Stat(boot + "/complete"); err != nil {
		t.Skip(needs.LeftOut + "guests in QEMU (test/sandbox/guest makes them, on x86-64)")
	}
	s := &site{t: t, dir: t.TempDir(), log: &log{copy: io.Discard}}
	if *logFile != "" {
		file, err := os.Create(*logFile)
		s.must(err)
		t.Cleanup(func() { file.Close() })
		s.log.copy = file
	}
	s.pack()
	s.log.begin = time.Now()
	s.all = []*guest{s.newGuest(1), s.newGuest(2), s.newGuest(3)}
	s.data, s.third = s.all[:2], s.all[2]
	t.Cleanup(s.explain) // before the guests end
	for _, g := range s.all {
		g.await("murakumo install-init-script")
		times := fmt.Sprintf("gossip-node-lifetime: %v\narbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.3], lease: %v}", nodeLifetime.Seconds(), lease.Seconds())
		g.sh("mkdir -p /etc/murakumo.d; echo '" + times + "' >/etc/murakumo.d/emulation.yml")
	}
	return s
}

// pack makes the archive.
func (s *site) pack() {
	files := filepath.Join(s.dir, "files")
	programs := files + "/usr/bin/"
	s.must(os.MkdirAll(programs, 0o755))
	build := []string{"env", "CGO_ENABLED=0", "GOOS=linux", "go", "build", "-C", top, "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", programs, "./test/e2e/guests/agent"}
	if *bin == "" {
		build = append(build, "./cmd/murakumo", "./cmd/mrkmctl")
	} else {
		s.run("cp", *bin+"/murakumo", *bin+"/mrkmctl", programs)
	}
	s.run(build...)
	s.run("cp", "testdata/prepare", files)
	s.archive = files + ".tar"
	s.run("tar", "-cf", s.archive, "-C", files, "usr", "prepare")
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// run runs a program beside the test.
func (s *site) run(argv ...string) {
	s.t.Helper()
	if out, err := needs.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %v\n%s", argv, err, out)
	}
}

// poll repeats a check until it returns nil, unless the client gets an error. A program in a guest costs much CPU time, so it waits between them.
func (s *site) poll(check func() error) {
	s.t.Helper()
	for begin := time.Now(); ; time.Sleep(2 * time.Second) {
		select {
		case end := <-s.writer:
			s.t.Fatalf("the client has got an error: %s%s", end.Output, end.Error)
		default:
		}
		err := check()
		if err == nil {
			return
		}
		if time.Since(begin) > *patience {
			s.t.Fatal(err)
		}
	}
}

// explain logs what has happened and the state of all guests, if the test has failed.
func (s *site) explain() {
	if !s.t.Failed() {
		return
	}
	for _, e := range s.log.since(s.since) {
		fmt.Fprintln(s.t.Output(), e)
	}
	for _, g := range s.all {
		out, _ := g.try("set +e; cat /proc/drbd; timeout 30 mrkmctl status; timeout 30 mrkmctl why")
		s.t.Logf("%s:\n%s", g.name, out)
	}
}

// follow runs the commands below a heading of the page, and fails the test if the page is wrong about a result.
func (s *site) follow(heading string) {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(top, page))
	s.must(err)
	commands := manual.CommandsOf(string(text), heading)
	if commands == nil {
		s.t.Fatalf("%s has no commands below the heading %q", page, heading)
	}
	prompts := map[string][]*guest{"both": s.data, "each": s.all, "client": {s.third}}
	for _, g := range s.all {
		prompts[g.name] = []*guest{g}
	}
	for _, c := range commands {
		if prompts[c.Prompt] == nil {
			s.t.Fatalf("%s:%d: no guest has the prompt %s", page, c.Line, c.Prompt)
		}
		for _, g := range prompts[c.Prompt] {
			s.log.add(g, fromTest, "# "+c.Text)
			attempt := func() error {
				out, err := g.try(c.Text)
				if err := c.Compare(out, err); err != nil {
					return fmt.Errorf("%s:%d: %s# %s: %w\n%s\nThe page shows:\n%s", page, c.Line, g.name, c.Text, err, out, c.Output)
				}
				s.t.Logf("%5.0f s  %s# %s\n%s", s.log.now().Seconds(), g.name, c.Text, out)
				return nil
			}
			if c.Has("repeat") {
				s.poll(attempt)
			} else {
				s.must(attempt())
			}
		}
	}
}
