package keepalived

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

var (
	update = flag.Bool("update", false, "write what the daemons do to testdata; commit only a difference that you understand")
	others = flag.String("programs", "", "folder with murakumo and mrkmctl, in place of the present ones")
	folder = flag.String("stories", "", "folder with files to play, in place of those in testdata")
)

func TestMain(m *testing.M) {
	code := m.Run()
	if built.dir != "" {
		os.RemoveAll(built.dir)
	}
	os.Exit(code)
}

var built struct {
	once sync.Once
	dir  string
	err  error
}

// programs returns the folder with the programs of the hosts. A service is a copy of sleep.
func programs(t *testing.T) string {
	t.Helper()
	built.once.Do(func() {
		if built.dir, built.err = os.MkdirTemp("", "keepalived-programs-"); built.err != nil {
			return
		}
		out, err := needs.Command("sh", "-ec", `chmod 755 $1; cp /bin/sleep $1/app; cp /bin/sleep $1/pool
			if test "$2"; then cp "$2/murakumo" "$2/mrkmctl" $1; else go build -ldflags='-s -w' -o $1/ murakumo/cmd/murakumo murakumo/cmd/mrkmctl; fi`,
			"build", built.dir, *others).CombinedOutput()
		if err != nil {
			built.err = fmt.Errorf("build the programs: %w\n%s", err, out)
		}
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return built.dir
}

// eachFile runs a test for each file of the table.
func eachFile(t *testing.T, test func(t *testing.T, path string, f *file)) {
	pattern, least := "testdata/*/*.txt", 20
	if *folder != "" {
		pattern, least = filepath.Join(*folder, "*.txt"), 1
	}
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) < least {
		t.Fatalf("only %d files: %v", len(paths), err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			test(t, path, parseFile(data))
		})
	}
}

// TestDifferencesHaveRemarks: init says something about exactly those files with which Murakumo does something else.
func TestDifferencesHaveRemarks(t *testing.T) {
	eachFile(t, func(t *testing.T, _ string, f *file) {
		warned := slices.ContainsFunc(f.remarks, func(r string) bool { return !strings.Contains(r, "as in keepalived") })
		if !f.blocks() && warned != f.differs() {
			t.Errorf("the daemons differ: %v; the remarks are %q", f.differs(), f.remarks)
		}
	})
}

// TestStories plays each story in two labs at the same time. One keeps keepalived, and the other one changes over first.
func TestStories(t *testing.T) {
	needs.Program(t, "keepalived", "keepalived")
	programs(t)
	eachFile(t, func(t *testing.T, path string, f *file) {
		if *folder == "" && !strings.Contains(path, "/quick/") {
			needs.OnlySoak(t)
		}
		t.Parallel()
		var old, now [][]string
		var remarks []string
		var oldSights, newSights []sight
		var labs sync.WaitGroup
		labs.Go(func() {
			t.Run(keepalived.name, func(t *testing.T) {
				l := newLab(t, f)
				old = l.playAll(f.events)
				oldSights = l.sights
			})
		})
		labs.Go(func() {
			t.Run(murakumo.name, func(t *testing.T) {
				l := newLab(t, f)
				l.play(f.events[0])
				remarks = l.changeOver()
				if !*update && !slices.Equal(remarks, f.remarks) {
					t.Errorf("init has printed:\n\t%s\nthe file has:\n\t%s", strings.Join(remarks, "\n\t"), strings.Join(f.remarks, "\n\t"))
				}
				l.checkHolders()
				if l.daemon == murakumo {
					now = l.playAll(f.events)
					newSights = l.sights
				}
			})
		})
		if labs.Wait(); t.Failed() {
			return
		}
		for i := range min(len(oldSights), len(newSights)) {
			onlyOld, onlyNew := compare(t, f.events[i], oldSights[i], newSights[i])
			old[i], now[i] = append(old[i], onlyOld...), append(now[i], onlyNew...)
		}
		if !*update {
			return
		}
		f.remarks = remarks
		for i, e := range f.events {
			if e.outcomes[keepalived.name], e.outcomes[murakumo.name] = old[i], nil; now != nil {
				e.outcomes[murakumo.name] = now[i]
			}
		}
		if err := os.WriteFile(path, f.format(), 0o644); err != nil {
			t.Fatal(err)
		}
	})
}

var (
	remarkLine   = regexp.MustCompile(`(?m)^(?:look at|warning) +(.*)$`)
	blockingLine = regexp.MustCompile(`(?m)^/etc/keepalived/.*$`)
	switchLine   = regexp.MustCompile(`(?m)^  (mrkmctl configtest .*)$`)
	joinLine     = regexp.MustCompile(`(?m)^  (murakumo init .*)$`)
)

// changeOver does what docs/start/migration.md and init say, and returns the remarks of init. If one of them blocks, keepalived goes on.
func (l *lab) changeOver() (remarks []string) {
	note := func(prefix, text string) {
		if text = prefix + strings.TrimPrefix(text, "/etc/keepalived/"); !slices.Contains(remarks, text) {
			remarks = append(remarks, text)
		}
	}
	holders, _ := l.addresses()
	held := func(h *host) int {
		return strings.Count(strings.Join(slices.Concat(slices.Collect(maps.Values(holders))...), ""), h.name)
	}
	order := slices.SortedFunc(slices.Values(l.hosts), func(x, y *host) int { return cmp.Or(held(x)-held(y), cmp.Compare(y.name, x.name)) })
	next, key := "murakumo init --from /etc/keepalived/keepalived.conf", ""
	for i, h := range order {
		if i == len(order)-1 && needs.Soak() { // without these ten seconds, the last host may keep the address
			pause(10 * time.Second)
		}
		out, err := h.try(next, key)
		l.t.Logf("%s# %s\n%s", h.name, next, out)
		for _, m := range remarkLine.FindAllStringSubmatch(out, -1) {
			note("", m[1])
		}
		if err != nil {
			if i > 0 || !strings.Contains(out, "a service would break") || switchLine.MatchString(out) || h.read("etc/murakumo.yml") != "" {
				l.t.Fatalf("init fails on %s: %v", h.name, err)
			}
			for _, line := range blockingLine.FindAllString(out, -1) {
				note(blocking, line)
			}
			return remarks
		}
		if i == 0 && strings.Contains(out, "With more than two hosts") {
			for _, between := range order[1 : len(order)-1] {
				between.sh(keepalived.stop)
			}
		}
		if m := switchLine.FindStringSubmatch(out); m != nil { // otherwise init has started the daemon
			h.sh(m[1])
		}
		if left := h.sh("find /tmp -name 'keepalived*.data'"); left != "" {
			l.t.Errorf("the change-over leaves this on %s:\n%s", h.name, left)
		}
		if m := joinLine.FindStringSubmatch(out); m != nil {
			next, key = m[1], h.read("etc/murakumo.key")
		}
	}
	l.daemon = murakumo
	return remarks
}

// checkHolders waits until each address is on one host. Which one has it is a race, unless a better host takes it back.
func (l *lab) checkHolders() {
	wrong := settle(func() (lines []string) {
		holders, takers := l.addresses()
		for _, vip := range slices.Sorted(maps.Keys(takers)) {
			if len(holders[vip]) != 1 {
				lines = append(lines, fmt.Sprintf("%s is on %d hosts", vip, len(holders[vip])))
			}
		}
		return lines
	}, func(lines []string) bool { return len(lines) == 0 }, time.Second)
	if len(wrong) > 0 {
		l.t.Fatalf("after the printed commands, %s", strings.Join(wrong, ", and "))
	}
}
