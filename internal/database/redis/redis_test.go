package redis

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/lib/procstat"
	"murakumo/internal/testkit/needs"
)

// Applications often use another database than the first one. Their data are data, which a copy
// would delete.
func TestSecondDatabase(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		if s := r.poll(); !s.Empty {
			t.Errorf("%+v", s)
		}
		r.want("OK", "-n", "1", "SET", "important", "1")
		if s := r.poll(); s.Empty {
			t.Error("a server with data counts as one without")
		}
	})
}

// Guides to safe servers switch the default user off. The driver then logs in as the user of the
// replicas. The servers have not started again since the files, which the configuration includes
// with a pattern, name that one.
func TestUser(t *testing.T) {
	both(t, func(t *testing.T) {
		folder := filepath.Join(t.TempDir(), "more settings")
		ok(t, os.Mkdir(folder, 0o700))
		write := func(name, text string) { ok(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600)) }
		write("1.conf", "user admin on >other ~* &* +@all\n")
		all := newRedis(t, 2, `include "`+folder+`/*.conf"`)
		write("1.conf", "masteruser admin\nmasterauth old")
		write("2.conf", "masterauth other\n")
		for _, r := range all {
			r.want("OK", "ACL", "SETUSER", "default", "off")
		}
		all[0].choose()
		all[1].follow(all[0])
		if before, after := all[0].poll().Clients.Errors, all[0].poll().Clients.Errors; before.What == "" || after != before {
			t.Errorf("the logins of the daemon count as errors of clients: %+v after %+v", after, before)
		}
	})
}

// The life of two servers. With their setting, a replica that follows nobody refuses reads.
func TestServers(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "replica-serve-stale-data no")
		first, second := all[0], all[1]
		first.choose()
		second.follow(first)
		first.want("OK", "SET", "a", "1")
		first.want("1", "WAIT", "1", "5000")
		if s := first.poll(); s.SyncGroup.Acks != 1 || len(s.SyncGroup.Hosts) != 2 || s.RunID == "" {
			t.Errorf("%+v", s)
		}

		t.Log("somebody deletes everything, and writes still need a replica")
		first.want("OK", "FLUSHALL")
		ok(t, needs.Poll(func() error {
			if s := first.poll(); s.Empty || s.Timeline != 1 {
				return fmt.Errorf("%+v", s)
			}
			if got := first.do("GET", "murakumo:timeline"); got != "1:data:" {
				return errors.New(got)
			}
			return nil
		}))
		first.want("min-replicas-to-write\n1", "CONFIG", "GET", "min-replicas-to-write")

		t.Log("the primary is stopped, and the other one takes over")
		first.want("OK", "SET", "b", "1")
		ok(t, first.Stop(t.Context()))
		old, err := first.HaltReplication(t.Context())
		ok(t, err)
		new, err := second.HaltReplication(t.Context())
		ok(t, err)
		if old.Position != new.Position {
			t.Errorf("after a planned stop, the replica is at %v, and the primary was at %v", new.Position, old.Position)
		}
		if got := first.send(command{"PSYNC", "?", "-1"})[0]; got.err == nil {
			t.Errorf("a halted server passes its data on, so takes-over: false need not be refused: %+v", got)
		}
		ok(t, second.Promote(t.Context(), 2, database.SyncGroup{Hosts: []netip.Addr{first.Self, second.Self}, Acks: 1}))
		from := database.Source{Host: second.Self, PositionReport: second.poll().PositionReport(), Writable: true}
		ok(t, first.Follow(t.Context(), old, from))
		ok(t, second.TestCommit(t.Context()))
		second.want("OK", "SET", "c", "1")
		second.want("1", "WAIT", "1", "5000")
		first.want("1", "GET", "b")
		first.want("1", "GET", "c")

		t.Log("somebody brings old keys back, as by SWAPDB or from a dump")
		present := second.do("GET", timelineKey)
		first.poll()
		second.want("OK", "SET", timelineKey, "1:data:")
		second.want("1", "WAIT", "1", "5000")
		ok(t, needs.Poll(func() error {
			if a, b := first.poll().Timeline, second.poll().Timeline; a != 2 || b != 2 {
				t.Fatalf("the replica has the timeline %d, and the primary %d", a, b)
			}
			if got := first.do("GET", timelineKey); got != present {
				return errors.New(got)
			}
			return nil
		}))

		t.Log("the replica hangs: after a moment it no longer counts as one, so that writes need not wait for it")
		first.signal(syscall.SIGSTOP)
		ok(t, needs.Poll(func() error {
			if s := second.poll(); len(s.Replicas) > 0 {
				return errors.New("it still counts")
			}
			return nil
		}))
		if held := second.do("INFO", "replication"); !strings.Contains(held, "state=online") {
			t.Fatalf("Redis has given it up first:\n%s", held)
		}
		t.Log("only Kill ends what hangs. It starts again as a replica of nobody")
		first.wantHung()
		ok(t, first.Kill())
		first.wantKilled()
		first.start()
		_, err = first.Poll(t.Context()) // its setting is that of the file again
		fails(t, err, "MASTERDOWN")
		first.Reconcile(t.Context())
		if s := first.poll(); s.Writable || s.Source.IsValid() {
			t.Errorf("%+v", s)
		}
	})
}

// A server that has started again, with its last backup, is not the one that was halted. People
// read how old its data are.
func TestRestarts(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "save")[0]
		r.choose()
		old := time.Now().Add(-time.Hour).Unix()
		r.want("OK", "SET", "murakumo:time", fmt.Sprint(old))
		r.want("OK", "SAVE")
		r.want("OK", "SET", "confirmed", "1")
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		r.kill()
		r.start()
		r.want("", "GET", "confirmed")
		fails(t, r.Promote(t.Context(), 2, database.SyncGroup{}), "it was halted")
		if s := r.poll(); s.Writable || !s.LastCommitAt.Equal(time.Unix(old, 0)) {
			t.Errorf("%+v", s)
		}
	})
}

// With maxmemory, Redis can evict the timeline. It is stored again, but a save of that second lacks
// it, also that of a replica. After a power failure, the daemon does not know these data any more,
// and they are those of the database all the same.
func TestEvictsTheTimeline(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2)
		first, second := all[0], all[1]
		first.choose()
		second.follow(first)
		first.want("OK", "SET", "a", "1")
		first.do("DEL", "murakumo:timeline", "murakumo:place", "murakumo:time")
		first.want("1", "WAIT", "1", "5000")
		for _, r := range all {
			r.want("OK", "SAVE")
			r.kill()
			r.start()
			r.Server = New(r.Options) // another daemon
			if s := r.poll(); s.SystemID != "data" || s.Timeline != 1 || s.Offset == 0 {
				t.Errorf("%s: %+v", r.host, s)
			}
		}
		_, err := second.HaltReplication(t.Context())
		ok(t, err)
		ok(t, second.Promote(t.Context(), 2, database.SyncGroup{}))
		second.want("1", "GET", "a")
	})
}

// A server with an append-only file does not know its place after a start. The data have it.
func TestAppendOnly(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "appendonly yes")
		first, second := all[0], all[1]
		first.choose()
		second.follow(first)
		first.want("OK", "SET", "a", strings.Repeat("x", 1000))
		place := first.poll().Offset // the next poll stores it
		ok(t, needs.Poll(func() error {
			first.poll()
			if got := first.do("GET", "murakumo:place"); !isAtLeast(got, place) {
				return errors.New(got)
			}
			return nil
		}))
		first.kill()
		first.start()
		if s := first.poll(); s.Offset < place || s.Timeline != 1 {
			t.Errorf("it was at %d, and is at %+v", place, s)
		}
	})
}

// Somebody has written appendonly only into the file. After a power failure, Redis starts without
// its data, which are still in its last save. docs/databases/redis.md has these steps.
func TestForgetsItsData(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "save 3600 1")[0]
		r.choose()
		r.want("OK", "SET", "a", "1")
		r.want("OK", "SAVE")
		restart := func(appendOnly string) {
			t.Helper()
			_ = r.process.Wait()
			text, err := os.ReadFile(r.config)
			ok(t, err)
			before, _, _ := strings.Cut(string(text), "appendonly")
			ok(t, os.WriteFile(r.config, []byte(strings.TrimSpace(before)+"\nappendonly "+appendOnly+"\n"), 0o600))
			r.start()
		}
		r.signal(syscall.SIGKILL)
		restart("yes")
		if s := r.poll(); !s.Empty {
			t.Fatalf("%+v", s)
		}
		r.want("OK", "CONFIG", "SET", "save", "") // otherwise it saves that it has nothing
		r.signal(syscall.SIGTERM)
		restart("no")
		r.want("1", "GET", "a")
		if s := r.poll(); s.Empty || s.Timeline != 1 {
			t.Errorf("%+v", s)
		}
		r.want("OK", "CONFIG", "SET", "appendonly", "yes")
		ok(t, needs.Poll(func() error { // another process writes the file, and would outlive the server
			if state := r.do("INFO", "persistence"); !strings.Contains(state, "aof_rewrite_in_progress:0") || !strings.Contains(state, "aof_rewrite_scheduled:0") {
				return errors.New(state)
			}
			return nil
		}))
	})
}

// A client that reads no replies fills the memory of a server with hardly any data.
func TestMemoryFullOfBuffers(t *testing.T) {
	r := newRedis(t, 1)[0]
	r.choose()
	_, err := r.HaltReplication(t.Context())
	ok(t, err)
	ok(t, r.Promote(t.Context(), 2, database.SyncGroup{}))
	r.want("OK", "SET", "a", strings.Repeat("x", 10_000))
	r.want("OK", "CONFIG", "SET", "maxmemory", "10mb")
	conn, err := net.Dial("tcp", net.JoinHostPort(r.host, r.port))
	ok(t, err)
	defer conn.Close()
	_, err = conn.Write([]byte("AUTH " + r.password + "\r\n" + strings.Repeat("GET a\r\n", 5000)))
	ok(t, err)
	ok(t, needs.Poll(func() error {
		if got := r.poll().NoWrites.String(); !strings.Contains(got, "mostly with the buffers of clients") || strings.Contains(got, "delete") {
			return fmt.Errorf("people read %q", got)
		}
		return nil
	}))
}

// A primary whose memory is full refuses writes. Its replica has the same data, and has to take
// over all the same.
func TestFullMemory(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		r.want("OK", "CONFIG", "SET", "maxmemory", "1000")
		for _, x := range [][2]string{{"allkeys-lru", ""}, {"noeviction", memoryFull.With(fullMemory{Refuses: wouldRefuse.Refuses}).String()}} {
			r.want("OK", "CONFIG", "SET", "maxmemory-policy", x[0])
			if s := r.poll(); s.Unready.String() != x[1] {
				t.Errorf("a full replica with %s: %+v", x[0], s)
			}
		}
		ok(t, r.Promote(t.Context(), 2, database.SyncGroup{}))
		if got := r.do("SET", "a", "1"); !strings.HasPrefix(got, "OOM") {
			t.Errorf("the memory is not full: %s", got)
		}
		if s := r.poll(); !s.Writable || !memoryFull.In(s.NoWrites) {
			t.Errorf("nobody hears why clients cannot write: %+v", s)
		}
		if x, err := r.Examine(t.Context()); err != nil || x.Mistake.String() != "" {
			t.Errorf("people hear it twice: %+v, %v", x, err)
		}
		ok(t, r.ProbeDisk(t.Context())) // no other host takes over

		t.Log("it has memory, and lacks replicas")
		r.want("OK", "CONFIG", "SET", "maxmemory", "0")
		r.want("OK", "CONFIG", "SET", "min-replicas-to-write", "1")
		if s := r.poll(); s.NoWrites.String() != "" || s.SyncGroup.Acks != 1 {
			t.Errorf("the group shows that: %+v", s)
		}
		r.Synchronous = 0
		r.Server = New(r.Options)
		if s := r.poll(); !tooFewReplicas.In(s.NoWrites) {
			t.Errorf("there is no group: %+v", s)
		}
	})
}

// Many guides bind Redis to the address of its host. Then clients do not get in at the virtual IP.
func TestVirtualIP(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		vips := []netip.Addr{netip.MustParseAddr("10.0.0.100")}
		r.VIPs = func() []netip.Addr { return vips }
		r.Server = New(r.Options)
		fails(t, r.Ready(t.Context()), `Redis does not listen at 10.0.0.100, where clients connect: make sure that Redis asks for a password before you open it to the network. Then write "bind 0.0.0.0" into `+r.config)
		vips = nil // clients connect to the address of the host, which DNS or the load balancer has
		r.choose()
		for _, x := range []struct{ bind, vips, closed string }{
			{"* -::*", "10.0.0.100 fd00::100", ""},
			{"0.0.0.0", "10.0.0.100 fd00::100", "fd00::100"},
			{r.host + " -10.0.0.100", "10.0.0.100", "10.0.0.100"},
		} {
			r.want("OK", "CONFIG", "SET", "bind", x.bind)
			vips = nil
			for a := range strings.FieldsSeq(x.vips) {
				vips = append(vips, netip.MustParseAddr(a))
			}
			if got, err := r.Examine(t.Context()); err != nil || (x.closed == "") != (got.Mistake.String() == "") || !strings.Contains(got.Mistake.String(), x.closed) {
				t.Errorf("bind %s: the primary says %q, %v", x.bind, got.Mistake.String(), err)
			}
		}
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		if s := r.poll(); !strings.Contains(s.Unready.String(), "10.0.0.100") {
			t.Errorf("the replica would take over: %+v", s)
		}
	})
}

// Clients that leave their connections open keep the driver out. The others can go on, and on the
// next host it would be the same.
func TestFullOfClients(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "maxclients 5")[0]
		r.choose()
		r.fill()
		for range 10 { // the answer does not always arrive
			if s := r.poll(); !s.Writable || s.Timeline != 1 {
				t.Fatalf("%+v", s)
			}
		}
		if s := r.poll(); s.Clients.Full == "" {
			t.Errorf("nobody hears of it: %+v", s)
		}
		run := r.poll().RunID
		_, err := r.HaltReplication(t.Context()) // its memory may have the newest data, so the connections end, and not the server
		ok(t, err)
		if s := r.poll(); s.Writable || s.RunID != run {
			t.Errorf("it was halted in run %s: %+v", run, s)
		}
		r.fill()
		ok(t, r.Demote())
		r.want("PONG", "PING")
		ok(t, r.Kill())
		r.wantKilled()
		if s := r.poll(); s.Up {
			t.Errorf("it was killed: %+v", s)
		}
	})
}

// After a crash, the server starts again as a replica, and the clients are back before the driver
// is. It is no primary any more.
func TestCrashesFullOfClients(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "maxclients 5")[0]
		r.choose()
		r.fill()
		for range 5 {
			if s := r.poll(); !s.Writable {
				t.Fatalf("%+v", s)
			}
		}
		r.kill()
		for next := sinceBoot() + 2*procstat.Tick; sinceBoot() < next; { // the kernel rounds the time of a start down
			runtime.Gosched()
		}
		r.start()
		r.fill()
		up := true
		for range 3 { // a poll that is delayed makes the server seem older
			up = up && r.poll().Up
		}
		if up {
			t.Error("it still counts as the primary")
		}
	})
}

// With a full disk, Redis refuses all writes. Another host can have room.
func TestFullDisk(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "save 3600 1")[0]
		r.choose()
		ok(t, r.ProbeDisk(t.Context()))
		ok(t, os.Mkdir(filepath.Join(r.dir, "dump.rdb"), 0o700))
		r.do("BGSAVE")
		ok(t, needs.Poll(func() error {
			r.poll()
			if err := r.ProbeDisk(t.Context()); err == nil {
				return errors.New("nobody notices that the primary cannot write")
			}
			return nil
		}))
		fails(t, r.ProbeDisk(t.Context()), "MISCONF")
		if s := r.poll(); !saveFails.In(s.NoWrites) {
			t.Errorf("nobody hears why clients cannot write: %+v", s)
		}

		t.Log("as a replica, it is not ready until it has saved")
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		for _, x := range [][2]string{{"no", ""}, {"yes", saveFails.With(wouldRefuse).String()}} {
			r.want("OK", "CONFIG", "SET", "stop-writes-on-bgsave-error", x[0])
			if s := r.poll(); s.Unready.String() != x[1] || s.NoWrites.String() != "" {
				t.Errorf("stop-writes-on-bgsave-error %s: %+v", x[0], s)
			}
		}
		ok(t, os.Remove(filepath.Join(r.dir, "dump.rdb")))
		r.do("BGSAVE")
		ok(t, needs.Poll(func() error {
			if s := r.poll(); s.Unready.String() != "" {
				return errors.New(s.Unready.String())
			}
			return nil
		}))
	})
}

// Redis understands escapes in quotes, and CONFIG REWRITE writes them. The driver sends what Redis
// has read.
func TestQuotedPassword(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		for quoted, password := range map[string]string{
			`"a\"b\\c\x41\tx\q 'd'"`: "a\"b\\cA\txq 'd'",
			`"\xc3\xbc\x\x4"`:        "üxx4",
			`'a\'b\\\'c\x41\n "d"'`:  `a'b\\'c\x41\n "d"`,
			`a\b`:                    `a\b`,
		} {
			r.append("requirepass " + quoted) // the last one counts
			r.kill()
			r.password = password
			r.start()
			r.poll()
			ok(t, r.calls().Follow(t.Context(), r.Self))
			r.want("masterauth\n"+password, "CONFIG", "GET", "masterauth")
		}
	})
}

// Somebody changes the password of the running server, and not that in its configuration.
func TestPassword(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		r.want("OK", "CONFIG", "SET", "requirepass", "changed")
		r.password = "changed"
		s, err := r.Poll(t.Context()) // with an error it counts as dead only after some time
		fails(t, err, "WRONGPASS")
		if s.Unready.String() == "" {
			t.Error("nobody hears of it before a takeover")
		}
		_, err = r.HaltReplication(t.Context())
		fails(t, err, "WRONGPASS")
		r.want("OK", "SET", "a", "1")

		t.Log("when the lease has ended, it accepts no writes in any case")
		if err := r.Demote(); !errors.Is(err, database.ErrDisobeys) {
			t.Errorf("the rules do not learn that it goes on: %v", err)
		}
		r.want("OK", "SET", "a", "1")
		ok(t, r.Kill())
		if r.do("SET", "a", "2") == "OK" {
			t.Fatal("it goes on")
		}
		r.wantKilled()
	})
}

// Some people forbid commands that a takeover needs. They read it while another host is the primary.
func TestForbiddenCommands(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		for _, command := range []string{"config", "replicaof", "wait"} {
			r.want("OK", "ACL", "SETUSER", "default", "-"+command)
			if s := r.poll(); !strings.Contains(s.Unready.String(), "refuses "+strings.ToUpper(command)) {
				t.Errorf("without %s: %q", command, s.Unready.String())
			}
			r.want("OK", "ACL", "SETUSER", "default", "+"+command)
		}
		if s := r.poll(); s.Unready.String() != "" || s.Writable {
			t.Errorf("%+v", s)
		}
	})
}

func TestUserMayNotWrite(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.choose()
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
		ok(t, r.Promote(t.Context(), 2, database.SyncGroup{}))
		for _, rule := range []string{"-@write", "+@write"} {
			r.want("OK", "ACL", "SETUSER", "default", rule)
			if s := r.poll(); userMayNotWrite.In(s.NoWrites) != (rule == "-@write") {
				t.Errorf("with %s: %+v", rule, s)
			}
		}
	})
}

// Some people forbid CONFIG. The server cannot be used then, and they read why.
func TestWithoutConfig(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, `rename-command CONFIG ""`)[0]
		fails(t, r.Ready(t.Context()), "ERR unknown command")
		err := r.calls().Follow(t.Context(), r.Self)
		fails(t, err, "ERR unknown command")
		if strings.Contains(err.Error(), r.password) {
			t.Errorf("the password is shown: %v", err)
		}
	})
}

// Large data take long to load. The host has no complete copy until then, and its copy has not failed.
func TestLargeData(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "loading-process-events-interval-bytes 1024")
		first, second := all[0], all[1]
		first.choose()
		data := []string{"MSET"}
		for n := range 500 {
			data = append(data, fmt.Sprint(n), strings.Repeat("x", 100))
		}
		first.want("OK", data...)
		second.want("OK", "CONFIG", "SET", "key-load-delay", "4000") // microseconds
		copied, report := make(chan error, 1), first.poll().PositionReport()
		go func() {
			_, err := second.Copy(t.Context(), database.Source{Host: first.Self, PositionReport: report})
			copied <- err
		}()
		ok(t, needs.Poll(func() error {
			if s, err := second.Poll(t.Context()); err != nil || !s.Loading {
				return fmt.Errorf("it does not load the data: %+v, %w", s, err)
			}
			return nil
		}))
		if s := second.poll(); s.Empty || s.Up && s.Timeline != 1 {
			t.Errorf("half a copy counts, as data or as none: %+v", s)
		}
		ok(t, <-copied)
	})
}

// A container can have a configuration that nobody can write. Without the line of the driver, a
// server would start as a primary with old data, and all replicas would copy them.
func TestReadOnlyConfiguration(t *testing.T) {
	both(t, func(t *testing.T) {
		needs.Root(t)
		r := newRedis(t, 1)[0]
		for _, options := range []string{"bind", "remount,bind,ro"} {
			ok(t, needs.Command("mount", "-o", options, r.config, r.config).Run())
		}
		defer func() { ok(t, needs.Command("umount", r.config).Run()) }()
		fails(t, r.promote(), "cannot write "+r.config)

		r.want("OK", "SET", timelineKey, "1:data:")
		r.poll()
		if s := r.poll(); !strings.Contains(s.Unready.String(), "cannot write "+r.config) {
			t.Errorf("nobody hears of it: %+v", s)
		}

		t.Log("writing ends all the same")
		fails(t, r.Demote(), "cannot write "+r.config)
		if s := r.poll(); !strings.HasPrefix(r.do("SET", "a", "1"), "READONLY") {
			t.Errorf("%+v", s)
		}
	})
}

// Guides to safe servers switch the default user off, and tools save settings with CONFIG REWRITE.
// Valkey then writes its own names.
func TestRewrite(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "user admin on >other ~* &* +@all", "masteruser admin", "masterauth other")
		first, second := all[0], all[1]
		first.choose()
		second.follow(first)
		for _, r := range all {
			r.want("OK", "ACL", "SETUSER", "default", "off")
			r.user, r.password = "admin", "other"
			r.want("OK", "CONFIG", "REWRITE")
			if r.isValkey() && !strings.Contains(r.configText(), "primaryauth") {
				t.Errorf("this Valkey writes the old names:\n%s", r.configText())
			}
			if s := r.poll(); !s.Up || s.Timeline != 1 || s.Unready.String() != "" {
				t.Errorf("%+v", s)
			}
		}
		for _, r := range all { // the rewrite has removed the line for that
			r.kill()
			r.start()
			r.want("replicaof\n127.0.0.1 0", "CONFIG", "GET", "replicaof")
		}
	})
}

// A script that does not end keeps everybody out. That is no wrong password.
func TestLongScript(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "lua-time-limit 1")[0]
		r.choose()
		c, err := net.Dial("tcp", net.JoinHostPort(r.host, r.port))
		ok(t, err)
		defer c.Close()
		_, err = fmt.Fprint(c, "AUTH secret\r\nEVAL \"while true do end\" 0\r\n")
		ok(t, err)
		ok(t, needs.Poll(func() error {
			if _, err := r.Poll(t.Context()); err == nil {
				return errors.New("the script has not begun")
			}
			return nil
		}))
		if s, _ := r.Poll(t.Context()); !strings.Contains(s.Unready.String(), "SCRIPT KILL") || strings.Contains(s.Unready.String(), "password") {
			t.Errorf("%+v", s)
		}
		r.wantHung()
		ok(t, c.SetReadDeadline(time.Now().Add(10*time.Second)))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("after the demotion, a client is still connected to the primary that hangs")
		}
		var told []string
		r.OnKill = func(why string) { told = append(told, why) }
		ok(t, r.KillBecause("it hung"))
		r.wantKilled()
		ok(t, r.KillBecause("it is gone already"))
		if fmt.Sprint(told) != "[it hung]" {
			t.Errorf("operators hear of these kills: %q", told)
		}
	})
}

// A server without a password, and one whose file has a password that it has not read yet.
func TestWithoutPassword(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1)[0]
		r.want("OK", "CONFIG", "SET", "requirepass", "")
		r.choose()
		r.append(`requirepass ""`)
		if s := r.poll(); !s.Writable {
			t.Errorf("%+v", s)
		}
		r.want("OK", "CONFIG", "SET", "requirepass", "secret")
		_, err := r.Poll(t.Context())
		fails(t, err, "refuses the password in "+r.config)
	})
}

func isAtLeast(text string, place uint64) bool {
	n, _ := parseNumber(text)
	return n >= place
}
