package redis

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// evicting are the settings of a cache with an append-only file.
var evicting = []string{"appendonly yes", "maxmemory 100mb", "maxmemory-policy allkeys-random"}

// evictAll makes the server evict each key that its policy allows.
func (r *redis) evictAll() {
	r.t.Helper()
	r.want("OK", "CONFIG", "SET", "maxmemory", "1")
	r.want("0", "DBSIZE")
	r.want("OK", "CONFIG", "SET", "maxmemory", "100mb")
}

// reboot starts the server again, with a daemon that has only its files.
func (r *redis) reboot() {
	r.t.Helper()
	r.kill()
	r.start()
	r.Server = New(r.Options)
}

// Operators hear of the settings with which the daemon's keys can be missed. The host stays ready.
func TestEvictionIsAnnounced(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, evicting...)[0]
		r.choose()
		for _, x := range []struct{ setting, value, want string }{
			{"maxmemory-policy", "allkeys-random", fmt.Sprint("redis-evicts-keys", problem.Warning)},
			{"maxmemory", "0", ""},
			{"maxmemory", "100mb", fmt.Sprint("redis-evicts-keys", problem.Warning)},
			{"maxmemory-policy", "volatile-random", ""},
			{"maxmemory-policy", "noeviction", ""},
			{"maxmemory-policy", "allkeys-lru", fmt.Sprint("redis-evicts-keys", problem.Info)},
			{"maxmemory-policy", "allkeys-lfu", fmt.Sprint("redis-evicts-keys", problem.Info)},
			{"appendonly", "no", ""},
		} {
			r.want("OK", "CONFIG", "SET", x.setting, x.value)
			if s := r.poll(); s.Unready.Any() || s.NoWrites.Any() || !s.Writable {
				t.Errorf("%s %s: %+v", x.setting, x.value, s)
			}
			got := ""
			for _, p := range r.Problems(true) {
				got += fmt.Sprint(string(p.Code), p.Severity)
			}
			if got != x.want {
				t.Errorf("%s %s: %q, want %q", x.setting, x.value, got, x.want)
			}
		}
	})
}

// An append-only file has no replication ID, so only the key proves whose data it has.
func TestEvictedTimelineIsNamed(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, evicting...)[0]
		r.choose()
		r.evictAll()
		r.want("OK", "SET", "a", "1")
		r.reboot()
		for _, policy := range []string{"allkeys-random", "volatile-lru"} {
			r.want("OK", "CONFIG", "SET", "maxmemory-policy", policy)
			a := rules.Assess(r.poll(), "data", rules.Watermark{}, 1)
			t.Log(a.Why)
			if a.Grade != rules.Foreign || a.Usable {
				t.Errorf("data without a proof count, or would be replaced: %+v", a)
			}
			blamesEviction := strings.Contains(a.Why, "evicted") && strings.Contains(a.Why, policy)
			if strings.Contains(a.Why, "lack the identifier") || !strings.Contains(a.Why, timelineKey) ||
				blamesEviction != (policy == "allkeys-random") {
				t.Errorf("%s: %s", policy, a.Why)
			}
		}
	})
}

// A takeover among running servers needs none of the keys. The old primary returns without them: it
// keeps its data, and says why it is out.
func TestTakeoverAfterEviction(t *testing.T) {
	t.Parallel()
	all := newRedis(t, 2, evicting...)
	first, second := all[0], all[1]
	first.choose()
	c := servertest.New(t, 2, 1, func(p servertest.Location) servertest.Server { return all[p.Self.As4()[3]-1] })
	c.Take(0)
	c.AwaitSettled(0)
	first.confirm("a")
	// Without MSET, the daemon cannot store its keys again before the server ends.
	first.want("OK", "ACL", "SETUSER", "default", "-mset")
	first.evictAll()
	first.confirm("b")
	second.want("0", "EXISTS", timelineKey, offsetKey, timeKey)
	first.kill()
	first.start()
	ok(t, needs.Poll(func() error {
		if s := c.Hosts[0].Runner.State(); s.Phase != rules.NeedsOperator {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.Take(1)
	second.want("1", "GET", "b")

	runner := c.Hosts[0].Runner
	ok(t, needs.Poll(func() error {
		if d := runner.State().Summary(runner.Config); d.Role != dbreport.RoleOut || !d.Foreign || !strings.Contains(d.Why, "evicted") {
			return fmt.Errorf("%+v", d)
		}
		return nil
	}))
	first.want("1", "GET", "b")
	first.want("0", "EXISTS", timelineKey)
}

// The limit that docs/databases/redis.md states: when all servers have restarted, newer data without their
// place look older. People hear of the loss.
func TestRestartsAfterEviction(t *testing.T) {
	needs.Long(t)
	t.Parallel()
	all := newRedis(t, 2, evicting...)
	first, second := all[0], all[1]
	first.choose()
	c := servertest.New(t, 2, 1, func(p servertest.Location) servertest.Server { return all[p.Self.As4()[3]-1] })
	c.Take(0)
	c.AwaitSettled(0)
	first.confirm("a")
	ok(t, needs.Poll(func() error {
		if place := second.do("GET", offsetKey); !isAtLeast(place, 1) {
			return fmt.Errorf("place %q", place)
		}
		return nil
	}))
	second.kill()
	first.want("OK", "ACL", "SETUSER", "default", "-mset")
	ok(t, needs.Poll(func() error { // until writes need no replica
		if got := first.do("SET", "newer", "1"); got != "OK" {
			return fmt.Errorf("SET: %s", got)
		}
		return nil
	}))
	first.want("1", "DEL", offsetKey)
	first.kill()
	for i, r := range all {
		r.start()
		run := firstField(r.do("INFO", "server"), "run_id")
		ok(t, needs.Poll(func() error {
			if s := c.Hosts[i].Runner.State(); !s.Server.Up || s.Server.RunID != run || s.Phase != rules.Replica {
				return fmt.Errorf("the daemon has not seen the start: %+v", s)
			}
			return nil
		}))
	}
	first.want("1", "GET", "newer")
	c.Take(1)
	second.want("", "GET", "newer")
	if len(c.Warned) == 0 || !strings.Contains(<-c.Warned, "later writes may be lost") {
		t.Error("nobody hears of the loss")
	}
}
