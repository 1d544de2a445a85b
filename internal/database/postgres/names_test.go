package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestNames: a replica whose daemon did not hear of a promotion has another name, and confirms nothing.
func TestNames(t *testing.T) {
	one, two, three := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("fd00::3")
	s := New(Options{Self: one})
	g := database.SyncGroup{Hosts: []netip.Addr{one, two, three}, Acks: 1}
	if got, want := standbyNames(s.Self, 18, g), `ANY 1 ("10.0.0.2/18", "fd00::3/18")`; got != want {
		t.Errorf("commits wait for %s, want %s", got, want)
	}
	if got := standbyNames(s.Self, 18, database.SyncGroup{Hosts: []netip.Addr{one}}); got != "" {
		t.Errorf("a host that is alone waits for %s", got)
	}
	for names, want := range map[string]database.SyncGroup{
		"":                            {Hosts: []netip.Addr{one}},
		standbyNames(s.Self, 18, g):   g,
		standbyNames(s.Self, 17, g):   {Acks: 1}, // of an earlier promotion
		noStandby():                   {Acks: 1},
		`ANY 1 ("10.0.0.2/18", else)`: {Acks: 1},
	} {
		if got := parseStandbyNames(s.Self, 18, names); got.Acks != want.Acks || !slices.Equal(got.Hosts, want.Hosts) {
			t.Errorf("with %s, commits wait for %v, want %v", names, got, want)
		}
	}
	from, timeline := sourceOf("host=fd00::3 port=5432 user=murakumo application_name=" + replicaName(two, 18))
	if from != three || timeline != 18 {
		t.Errorf("it follows %v, promotion %d", from, timeline)
	}
}

func TestForks(t *testing.T) {
	if got := lsn(0x16_B374D848); got != "16/B374D848" {
		t.Errorf("%s", got)
	}
	if p, err := parseLSN("16/B374D848"); p != 0x16_B374D848 || err != nil {
		t.Errorf("%x, %v", p, err)
	}
	if _, err := parseLSN("16"); err == nil {
		t.Error("a place without a second part was accepted")
	}
	h := database.History{Position: database.Position{Timeline: 7, Offset: 900}, Forks: []database.Position{{Timeline: 1, Offset: 200}, {Timeline: 4, Offset: 250}}}
	for last, want := range map[uint64]uint64{99: 1, 199: 1, 200: 4, 299: 7} {
		if got := timelineAt(h, last); got != want {
			t.Errorf("the file up to %d is one of timeline %d, not %d", last, got, want)
		}
	}
}

// TestDropIn: root runs these commands at each start. A path with characters that systemd or the shell would replace stays what it is, and a link leads
// to no file of root.
func TestDropIn(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	s := New(Options{DataDir: filepath.Join(dir, "my 100% $data")})
	victim := filepath.Join(dir, "victim")
	s.data.Owner = nobody(t)
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Mkdir(s.DataDir, 0o700), s.data.Owner.Chown(s.DataDir), os.WriteFile(victim, nil, 0o600),
		os.Symlink(victim, s.data.standbySignal()), os.Symlink(victim, s.data.autoConf())); err != nil {
		t.Fatal(err)
	}
	start := func() {
		t.Helper()
		for line := range strings.Lines(s.access.unit.dropIn()) {
			command, ok := strings.CutPrefix(line, "ExecStartPre=")
			if !ok {
				continue
			}
			mayFail := strings.HasPrefix(command, "-")
			command = strings.NewReplacer("%%", "%", "$$", `$`, `"/`, `'/`, "\"\n", "'\n").Replace(strings.TrimLeft(command, "-+")) // as systemd reads it
			if out, err := needs.Command("/bin/sh", "-c", command).CombinedOutput(); err != nil && !mayFail {
				t.Fatalf("%s: %v: %s", command, err, out)
			}
		}
	}
	start()
	info, err := os.Lstat(s.data.standbySignal())
	root, err2 := os.Stat(victim)
	if err := errors.Join(err, err2); err != nil || !info.Mode().IsRegular() || root.Size() > 0 || root.Sys().(*syscall.Stat_t).Uid != 0 {
		t.Errorf("%v, the file of root: %v, %v", info, root, err)
	}
	if err := errors.Join(os.Remove(s.data.autoConf()), os.WriteFile(s.data.autoConf(), nil, 0o600), s.data.Owner.Chown(s.data.autoConf()), os.Chown(s.data.standbySignal(), 0, 0)); err != nil { // somebody has made it by hand
		t.Fatal(err)
	}
	start()
	if text, err := os.ReadFile(s.data.autoConf()); string(text) != "synchronous_standby_names = "+noStandby()+"\n" {
		t.Errorf("the settings are %q, %v", text, err)
	}
}

// TestDropInIsRead: systemd may not have read the file when the daemon writes it. Until then, a primary that crashed would start writable.
func TestDropInIsRead(t *testing.T) {
	programs, folder := t.TempDir(), t.TempDir()
	t.Setenv("PATH", programs)
	s := New(Options{DataDir: "/srv/data"})
	for _, status := range []int{1, 1, 0} {
		if err := os.WriteFile(filepath.Join(programs, "systemctl"), fmt.Appendf(nil, "#!/bin/sh\nexit %d\n", status), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := s.access.unit.installDropIn(t.Context(), folder); (err != nil) != (status == 1) {
			t.Errorf("systemctl ends with status %d, and the drop-in counts as installed: %v", status, err)
		}
	}
}

// TestCommits: people hear of their transactions, and not of what the daemon writes.
func TestCommits(t *testing.T) {
	const commit = "rmgr: Transaction len (rec/tot):     34/    34, tx:        %s, lsn: 0/03000060, prev 0/03000028, desc: COMMIT 2026-03-01 12:01:0%[1]s.123456 UTC\n"
	const message = "rmgr: LogicalMessage len (rec/tot):     59/    59, tx:        %s, lsn: 0/03000028, prev 0/03000010, desc: MESSAGE transactional%s\n"
	transactions := fmt.Sprintf(commit, "5") + fmt.Sprintf(commit, "6") + fmt.Sprintf(commit, "7") + fmt.Sprintf(commit, "8")
	messages := fmt.Sprintf(message, "5", `, prefix "murakumo"; payload (0 bytes): `) + fmt.Sprintf(message, "7", " message size 0 bytes") + fmt.Sprintf(message, "8", `, prefix "outbox"; payload (2 bytes): 41 42`)
	if got := strings.Join(commits(transactions, messages), ", "); got != "2026-03-01 12:01:06, 2026-03-01 12:01:08" {
		t.Errorf("%s", got)
	}
}

// TestDetour: a host counts what it wrote on all timelines that the primary lacks.
func TestDetour(t *testing.T) {
	at := func(timeline, place uint64) database.Position {
		return database.Position{Timeline: timeline, Offset: place}
	}
	history := func(way ...database.Position) database.History {
		return database.History{Position: way[len(way)-1], Forks: way[:len(way)-1]}
	}
	for _, c := range []struct {
		name         string
		own, primary database.History
		want         []database.Position
	}{
		{"it was left behind as the primary", history(at(1, 10), at(2, 50)), history(at(1, 10), at(2, 30), at(3, 90)), []database.Position{at(2, 30)}},
		{"it was promoted meanwhile", history(at(1, 10), at(2, 30), at(3, 50)), history(at(1, 10), at(2, 20), at(4, 90)), []database.Position{at(2, 20), at(3, 30)}},
		{"somebody promoted it while the primary went on", history(at(1, 10), at(2, 30), at(3, 31)), history(at(1, 10), at(2, 90)), []database.Position{at(3, 30)}},
		{"other data", history(at(1, 10)), history(at(7, 90)), nil},
	} {
		if got := divergence(c.own, c.primary); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// TestBeginnings: the text of a large message takes no memory.
func TestBeginnings(t *testing.T) {
	got := truncateLines(strings.NewReader("one\ntwo" + strings.Repeat(" 41", 100000) + "\nthree\n"))
	if !strings.HasPrefix(got, "one\ntwo 41 ") || !strings.HasSuffix(got, "\nthree\n") || len(got) > 10000 {
		t.Errorf("%d bytes: %.100q", len(got), got)
	}
}
