package redis

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database"
)

// An old primary returns with a write that the new one lacks.
func TestRepairKeeps(t *testing.T) {
	both(t, func(t *testing.T) {
		all := prepare(t, 2)
		old, primary := all[0].asOwnUser(), all[1]
		for _, r := range all {
			r.start()
			r.choose()
			r.want("OK", "SET", "only-on-"+r.host, "1")
			_, err := r.HaltReplication(t.Context())
			ok(t, err)
		}
		_, err := primary.calls().KeepDiscarded(t.Context(), primary.poll().Position)
		fails(t, err, "runs as root")
		ok(t, primary.Promote(t.Context(), 2, database.SyncGroup{}))
		from := database.Source{Host: primary.Self, PositionReport: primary.poll().PositionReport()}
		var earlier []string
		for age := range maxKept {
			earlier = append(earlier, fmt.Sprintf("%s/%s0-%d.rdb", old.dir, keptPrefix, age))
			when := time.Now().Add(-time.Duration(age) * time.Hour)
			ok(t, errors.Join(os.WriteFile(earlier[age], nil, 0o600), os.Chtimes(earlier[age], when, when)))
		}

		file := fmt.Sprintf("%s/%s1-%d.rdb", old.dir, keptPrefix, old.poll().Offset)
		_, discarded, err := old.Repair(t.Context(), from)
		ok(t, err)
		old.want("", "GET", "only-on-"+old.host)
		if !strings.Contains(discarded, "kept in "+file) {
			t.Errorf("the notice does not name %s: %s", file, discarded)
		}
		info, err := os.Stat(file)
		ok(t, err)
		if info.Mode() != 0o600 || info.Sys().(*syscall.Stat_t).Uid != serverUID {
			t.Errorf("others can read it: %v", info.Mode())
		}
		if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "only-on-"+old.host) {
			t.Errorf("it lacks the write: %q, %v", text, err)
		}
		if left, _ := filepath.Glob(old.dir + "/" + keptPrefix + "*"); !slices.Equal(left, append(earlier[:maxKept-1], file)) {
			t.Errorf("not the newest files are left: %q", left)
		}

		t.Log("the server cannot save: the repair goes on, and says so")
		old.want("OK", "ACL", "SETUSER", "default", "-bgsave")
		if _, discarded, err = old.Repair(t.Context(), from); err != nil || !strings.Contains(discarded, "not kept: Redis refuses BGSAVE") {
			t.Errorf("%s, %v", discarded, err)
		}
	})
}

// The save of a server is a file of root. The daemon leaves it as it is.
func TestKeepsAsTheServer(t *testing.T) {
	t.Parallel()
	r := prepare(t, 1)[0].asOwnUser()
	r.start()
	other := r.dir + "/other"
	ok(t, errors.Join(os.WriteFile(other, nil, 0o644), os.Chmod(other, 0o644)))
	p, err := openProcess(r.process.Process.Pid)
	ok(t, err)
	defer p.Release()
	_, err = keepSnapshot(p, "other", keptPrefix+"1-1.rdb")
	if info, _ := os.Stat(other); !errors.Is(err, syscall.EPERM) || info == nil || info.Mode() != 0o644 {
		t.Errorf("%v, %v", info, err)
	}
}
