package redis

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestManualHasTheRequirements(t *testing.T) {
	table := "| setting | value | who sets it | otherwise |\n| --- | --- | --- | --- |\n"
	for _, r := range requirements {
		table += fmt.Sprintf("| `%s` | `%s` | %s | %s |\n", r.name, r.value, map[bool]string{true: "the daemon", false: "it is the default"}[r.managed], r.reason)
	}
	if manual, err := os.ReadFile("../../../docs/reference/servers.md"); err != nil || !strings.Contains(string(manual), table+"\n") {
		t.Errorf("docs/reference/servers.md lacks this table: %v\n%s", err, table)
	}
}

// Somebody changes each setting of a running server.
func TestRequirements(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		for _, x := range requirements {
			other := "7"
			if x.value == "yes" {
				other = "no"
			}
			r.want("OK", "CONFIG", "SET", x.name, other)
			s := r.poll()
			if x.managed {
				r.want(x.name+"\n"+x.value, "CONFIG", "GET", x.name)
				continue
			}
			remedy := "CONFIG SET " + x.name + " " + x.value
			if found, err := r.Examine(t.Context()); err != nil || !strings.HasSuffix(found.Mistake.String(), remedy) || s.Unready.String() != found.Mistake.String() {
				t.Errorf("%s: %q, %+v, %v", x.name, s.Unready.String(), found, err)
			}
			fails(t, r.Ready(t.Context()), remedy)
			r.want("OK", strings.Fields(remedy)...)
		}
		if s := r.poll(); s.Unready.String() != "" {
			t.Error(s.Unready.String())
		}
	})
}

// During a pause, the daemon only polls and examines. Everything that it keeps up is due here.
func TestPollChangesNothing(t *testing.T) {
	t.Parallel()
	r := newRedis(t, 1)[0]
	original := r.configText()
	r.send(command{"PSYNC", "?", "-1"}) // it counts its place only when it has had a replica
	state := func() string {
		files, err := os.ReadDir(r.StateDir)
		ok(t, err)
		return fmt.Sprint(r.configText(), files, r.send(append(getRequirements(), getPrefix(timelineKey), getPrefix(offsetKey))...))
	}
	onlyReconcileChanges := func(what string) {
		t.Helper()
		before := state()
		for range 2 {
			_, _ = r.Poll(t.Context()) // it may fail
			_, _ = r.Examine(t.Context())
		}
		if after := state(); after != before {
			t.Errorf("%s: a poll has made\n%s\ninto\n%s", what, before, after)
		}
		if r.Reconcile(t.Context()); state() == before {
			t.Errorf("%s: nothing was kept up", what)
		}
	}
	ok(t, r.promote())
	onlyReconcileChanges("the file of the timelines")
	ok(t, os.WriteFile(r.config, []byte(original), 0o600))
	onlyReconcileChanges("the line in the configuration")
	r.want("OK", "SET", offsetKey, "99999")
	onlyReconcileChanges("the place")
	r.want("1", "DEL", timelineKey)
	onlyReconcileChanges("the timeline")
	_, err := r.HaltReplication(t.Context())
	ok(t, err)
	r.want("OK", "CONFIG", "SET", "replica-serve-stale-data", "no")
	onlyReconcileChanges("a setting")
}

func TestBestEffort(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		expect := func(want string) {
			t.Helper()
			if s := r.poll(); s.BestEffort != want || s.Unready.Any() {
				t.Errorf("want %q and no fault: %+v", want, s)
			}
		}
		expect("appendonly no")
		r.want("OK", "CONFIG", "SET", "appendonly", "yes")
		expect("")
		r.want("OK", "CONFIG", "SET", "appendfsync", "no")
		expect("appendfsync no")
	})
}

// With an append-only file, each write of a client moves the stored offset, and storing it does not.
func TestSmallestWriteIsStored(t *testing.T) {
	const stored = 5000
	at := time.Unix(1.8e9, 0)
	state := serverState{storedOffset: stored, persistence: persistence{appendOnly: true}}
	state.LastWriteAt = at
	state.Offset = stored + uint64(len(storeOffset(stored, at).encode()))
	if state.isStoredOffsetStale(at.Add(time.Hour)) {
		t.Error("an idle server stores its offset again and again")
	}
	state.Offset += uint64(len(command{"DEL", "a"}.encode()))
	if !state.isStoredOffsetStale(at.Add(time.Second)) {
		t.Error("after a restart, a server that lacks the write would have the same offset")
	}
}
