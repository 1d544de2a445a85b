package redis

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// A replica whose data differ is at the offset of its primary, so Redis by itself would copy nothing.
func TestCopyReplacesDataThatDiffer(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "rdb-key-save-delay 100000") // microseconds: polls see the old data during the transfer
		primary, replica := all[0], all[1]
		primary.choose()
		primary.want("OK", "SET", "price", "right")
		replica.follow(primary)
		replica.send(configSet("replica-read-only", "no"), command{"MSET", "price", "wrong", "stray", "1"}, configSet("replica-read-only", "yes"))
		replica.want("wrong", "GET", "price")

		from := primary.asSource()
		from.IsRebuild, from.Offset = true, 0 // the primary has been idle
		_, err := replica.Copy(t.Context(), from)
		ok(t, err)
		replica.want("right", "GET", "price")
		replica.want("0", "EXISTS", "stray")
	})
}

// A primary can take longer to begin a copy than one attempt waits.
func TestCopyGoesOnAfterAnAttempt(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2)
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		primary.send(configSet("repl-diskless-sync", "yes"), configSet("repl-diskless-sync-delay", "1000"), command{"CONFIG", "RESETSTAT"})
		askedOnce := func() error {
			if stats := primary.do("INFO", "stats"); !strings.Contains(stats, "sync_full:1\r") {
				return errors.New(stats)
			}
			return nil
		}
		from := primary.asSource()
		from.IsRebuild = true
		attempt, giveUp := context.WithCancel(t.Context())
		go func() {
			defer giveUp()
			_ = needs.Poll(askedOnce) // the last line tests that
		}()
		if _, err := replica.Copy(attempt, from); err == nil {
			t.Fatal("the copy has ended before the primary began it")
		}
		primary.want("OK", "CONFIG", "SET", "repl-diskless-sync-delay", "0")
		_, err := replica.Copy(t.Context(), from)
		ok(t, err)
		ok(t, askedOnce())
	})
}

// To lose its history, the replica is a primary for a moment. A write that it confirmed then would be lost.
func TestCopyLetsNoClientWrite(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2)
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		replica.send(configSet("min-replicas-to-write", "0"))
		copied := make(chan error, 1)
		from := primary.asSource()
		from.IsRebuild = true
		go func() {
			_, err := replica.Copy(t.Context(), from)
			copied <- err
		}()
		for len(copied) == 0 && !t.Failed() {
			wantWritesRefused(t, settings{port: replica.portNumber(), password: replica.password}, replica.Self)
		}
		ok(t, <-copied)
	})
}

// wantWritesRefused sends as many writes as fit well into a session, whose replies have a limit.
func wantWritesRefused(t *testing.T, s settings, host netip.Addr) {
	t.Helper()
	client, err := connect(t.Context(), s, host)
	if err != nil {
		t.Error(err)
		return
	}
	defer client.close()
	for range 1000 {
		if replies, err := client.query(command{"SET", "stray", "1"}); err != nil || firstRefusal(replies) == nil {
			t.Errorf("a write to the replica was not refused: %v, %v", replies, err)
			return
		}
	}
}
