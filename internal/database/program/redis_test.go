package program

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/logtest"
	"murakumo/internal/needs"
)

// These tests use the program of the package with real servers. TestRedis in test/e2e has whole hosts. To try another server:
//
//	go test ./internal/database/program -run TestRedis -server /opt/valkey/bin/valkey-server

var server = flag.String("server", "redis-server", "the Redis or Valkey server to test")

// redis is a Redis server of a host, and the driver of that host.
type redis struct {
	*Server
	t           *testing.T
	dir, config string
	host, port  string
	password    string
	process     *exec.Cmd
}

// newRedis starts n servers with these settings. All have the same port.
func newRedis(t *testing.T, n int, settings ...string) (all []*redis) {
	t.Helper()
	script, err := filepath.Abs("../../../packaging/murakumo-redis")
	ok(t, err)
	var hosts []string
	var addrs []netip.Addr
	for i := range n {
		hosts = append(hosts, fmt.Sprintf("127.0.9.%d", i+1))
		addrs = append(addrs, netip.MustParseAddr(hosts[i]))
	}
	port := needs.FreePort(append(hosts, "127.0.0.1")...)
	for i, h := range hosts {
		r := &redis{t: t, dir: t.TempDir(), host: h, port: port, password: "secret"}
		r.config = filepath.Join(r.dir, "redis.conf")
		lines := append([]string{"port " + port, "bind " + h, "dir " + r.dir, "pidfile " + r.dir + "/pid", "logfile " + r.dir + "/log", "requirepass secret", "repl-diskless-sync-delay 0"}, settings...)
		ok(t, os.WriteFile(r.config, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
		r.Server = New(Options{Command: []string{script, r.config}, Alias: "cache", Self: addrs[i], Synchronous: 1, Log: new(logtest.Log).Logger(), Folder: r.dir,
			Hosts: func() []netip.Addr { return addrs }})
		r.start()
		t.Cleanup(r.kill)
		all = append(all, r)
	}
	return all
}

func (r *redis) start() {
	r.t.Helper()
	r.process = needs.Server(needs.Program(r.t, *server, "redis-server"), r.config)
	r.process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	ok(r.t, r.process.Start())
	ok(r.t, needs.Poll(func() error {
		if answer := r.do("PING"); answer != "PONG" && !strings.HasPrefix(answer, "MASTERDOWN") {
			return errors.New(answer)
		}
		return nil
	}))
}

// kill ends the server and the processes that save for it.
func (r *redis) kill() {
	group := -r.process.Process.Pid
	_ = syscall.Kill(group, syscall.SIGKILL) // the program may have done it
	_ = r.process.Wait()
	ok(r.t, needs.Poll(func() error {
		if err := syscall.Kill(group, 0); err != syscall.ESRCH {
			return fmt.Errorf("processes of Redis still run: %v", err)
		}
		return nil
	}))
}

// do sends a command as a client does, and returns the answer.
func (r *redis) do(command ...string) string {
	r.t.Helper()
	out, _ := needs.Command(needs.Program(r.t, "redis-cli", "redis-tools"), append([]string{"-h", r.host, "-p", r.port, "-a", r.password, "--no-auth-warning"}, command...)...).CombinedOutput()
	return strings.TrimSpace(string(out))
}

func (r *redis) want(answer string, command ...string) {
	r.t.Helper()
	if got := r.do(command...); got != answer {
		r.t.Errorf("%s: %q, want %q", strings.Join(command, " "), got, answer)
	}
}

func (r *redis) look() database.Status {
	r.t.Helper()
	s, err := r.Look(r.t.Context())
	ok(r.t, err)
	return s
}

// choose makes the data of a server those of the database.
func (r *redis) choose() {
	r.t.Helper()
	_, err := r.call(r.t.Context(), "promote", "1:data:")
	ok(r.t, err)
	if s := r.look(); !s.Writable || s.Timeline != 1 {
		r.t.Fatalf("%+v", s)
	}
}

// follow copies the data of a primary, and follows it.
func (r *redis) follow(p *redis) {
	r.t.Helper()
	from := database.Source{Host: p.Self, Report: p.look().Report(), Writable: true}
	own, err := r.Copy(r.t.Context(), from)
	ok(r.t, err)
	ok(r.t, r.Follow(r.t.Context(), own, from))
	ok(r.t, needs.Poll(func() error {
		if s := p.look(); len(s.Replicas) == 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	ok(r.t, p.Confirm(r.t.Context(), 1, database.Group{Hosts: []netip.Addr{p.Self, r.Self}, Need: 1}))
}

// Applications often use another database than the first one. Their data are data, which a copy would delete.
func TestRedisSecondDatabase(t *testing.T) {
	r := newRedis(t, 1)[0]
	if s := r.look(); !s.Empty {
		t.Errorf("%+v", s)
	}
	r.want("OK", "-n", "1", "SET", "important", "1")
	if s := r.look(); s.Empty {
		t.Error("a server with data counts as one without")
	}
}

// Guides to safe servers switch the default user off. The program then logs in as the user of the replicas. The servers have not started again since the
// files, which the configuration includes with a pattern, name that one.
func TestRedisUser(t *testing.T) {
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
}

// The life of two servers. With their setting, a replica that follows nobody refuses reads.
func TestRedisServers(t *testing.T) {
	all := newRedis(t, 2, "replica-serve-stale-data no")
	first, second := all[0], all[1]
	first.choose()
	second.follow(first)
	first.want("OK", "SET", "a", "1")
	first.want("1", "WAIT", "1", "5000")
	if s := first.look(); s.Waits.Need != 1 || len(s.Waits.Hosts) != 2 || s.Run == "" {
		t.Errorf("%+v", s)
	}

	t.Log("somebody deletes everything, and writes still need a replica")
	first.want("OK", "FLUSHALL")
	ok(t, needs.Poll(func() error {
		if s := first.look(); s.Empty || s.Timeline != 1 {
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
	old, err := first.Halt(t.Context())
	ok(t, err)
	new, err := second.Halt(t.Context())
	ok(t, err)
	if old.Position != new.Position {
		t.Errorf("after a planned stop, the replica is at %v, and the primary was at %v", new.Position, old.Position)
	}
	ok(t, second.Promote(t.Context(), 2, database.Group{Hosts: []netip.Addr{first.Self, second.Self}, Need: 1}))
	from := database.Source{Host: second.Self, Report: second.look().Report(), Writable: true}
	ok(t, first.Follow(t.Context(), old, from))
	ok(t, second.Prove(t.Context()))
	second.want("OK", "SET", "c", "1")
	second.want("1", "WAIT", "1", "5000")
	first.want("1", "GET", "b")
	first.want("1", "GET", "c")

	t.Log("the replica hangs: after a moment it no longer counts as one, so that writes need not wait for it")
	signal(t, first, "STOP")
	ok(t, needs.Poll(func() error {
		if s := second.look(); len(s.Replicas) > 0 {
			if held := second.do("INFO", "replication"); !strings.Contains(held, "state=online") {
				t.Fatalf("Redis has given it up first:\n%s", held)
			}
			return errors.New("it still counts")
		}
		return nil
	}))
	t.Log("what hangs is killed, and starts again as a replica of nobody")
	ok(t, first.Kill())
	_ = first.process.Wait()
	first.start()
	if s := first.look(); s.Writable || s.Source.IsValid() {
		t.Errorf("%+v", s)
	}
}

func signal(t *testing.T, r *redis, name string) {
	t.Helper()
	ok(t, needs.Command("kill", "-"+name, fmt.Sprint(r.process.Process.Pid)).Run())
}

// A server that has started again, with its last backup, is not the one that was halted. People read how old its data are.
func TestRedisRestarts(t *testing.T) {
	r := newRedis(t, 1, "save")[0]
	r.choose()
	old := time.Now().Add(-time.Hour).Unix()
	r.want("OK", "SET", "murakumo:time", fmt.Sprint(old))
	r.want("OK", "SAVE")
	r.want("OK", "SET", "confirmed", "1")
	_, err := r.Halt(t.Context())
	ok(t, err)
	r.kill()
	r.start()
	r.want("", "GET", "confirmed")
	fails(t, r.Promote(t.Context(), 2, database.Group{}), "it was halted")
	if s := r.look(); s.Writable || !s.Newest.Equal(time.Unix(old, 0)) {
		t.Errorf("%+v", s)
	}
}

// With maxmemory, Redis can evict the timeline. It is stored again, but a save of that second lacks it, also that of a replica. After a power failure, the
// daemon does not know these data any more, and they are those of the database all the same.
func TestRedisEvictsTheTimeline(t *testing.T) {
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
		r.Server = New(r.Options)
		if s := r.look(); s.System != "data" || s.Timeline != 1 || s.Place == 0 {
			t.Errorf("%s: %+v", r.host, s)
		}
	}
	_, err := second.Halt(t.Context())
	ok(t, err)
	ok(t, second.Promote(t.Context(), 2, database.Group{}))
	second.want("1", "GET", "a")
}

// A server with an append-only file does not know its place after a start. The data have it.
func TestRedisAppendOnly(t *testing.T) {
	all := newRedis(t, 2, "appendonly yes")
	first, second := all[0], all[1]
	first.choose()
	second.follow(first)
	first.want("OK", "SET", "a", strings.Repeat("x", 1000))
	place := first.look().Place // the next look stores it
	ok(t, needs.Poll(func() error {
		first.look()
		if got := first.do("GET", "murakumo:place"); got < fmt.Sprint(place) {
			return errors.New(got)
		}
		return nil
	}))
	first.kill()
	first.start()
	if s := first.look(); s.Place < place || s.Timeline != 1 {
		t.Errorf("it was at %d, and is at %+v", place, s)
	}
}

// Somebody has written appendonly only into the file. After a power failure, Redis starts without its data, which are still in its last
// save. docs/databases.md has these steps.
func TestRedisForgetsItsData(t *testing.T) {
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
	signal(t, r, "KILL")
	restart("yes")
	if s := r.look(); !s.Empty {
		t.Fatalf("%+v", s)
	}
	r.want("OK", "CONFIG", "SET", "save", "") // otherwise it saves that it has nothing
	signal(t, r, "TERM")
	restart("no")
	r.want("1", "GET", "a")
	if s := r.look(); s.Empty || s.Timeline != 1 {
		t.Errorf("%+v", s)
	}
	r.want("OK", "CONFIG", "SET", "appendonly", "yes")
	ok(t, needs.Poll(func() error { // another process writes the file, and would outlive the server
		if state := r.do("INFO", "persistence"); !strings.Contains(state, "aof_rewrite_in_progress:0") || !strings.Contains(state, "aof_rewrite_scheduled:0") {
			return errors.New(state)
		}
		return nil
	}))
}

// A primary whose memory is full refuses writes. Its replica has the same data, and has to take over all the same.
func TestRedisFullMemory(t *testing.T) {
	r := newRedis(t, 1)[0]
	r.choose()
	_, err := r.Halt(t.Context())
	ok(t, err)
	r.want("OK", "CONFIG", "SET", "maxmemory", "1000")
	ok(t, r.Promote(t.Context(), 2, database.Group{}))
	if got := r.do("SET", "a", "1"); !strings.HasPrefix(got, "OOM") {
		t.Errorf("the memory is not full: %s", got)
	}
	if x, err := r.Examine(t.Context()); err != nil || !strings.Contains(x.Mistake, "memory is full") {
		t.Errorf("nobody hears why clients cannot write: %+v, %v", x, err)
	}
}

// Many guides bind Redis to the address of its host. Then clients do not get in at the virtual IP.
func TestRedisVirtualIP(t *testing.T) {
	r := newRedis(t, 1)[0]
	vips := []netip.Addr{netip.MustParseAddr("10.0.0.100")}
	r.VIPs = func() []netip.Addr { return vips }
	fails(t, r.Ready(t.Context()), `Redis does not listen at 10.0.0.100, where clients connect: write "bind 0.0.0.0" into `+r.config)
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
		if got, err := r.Examine(t.Context()); err != nil || (x.closed == "") != (got.Mistake == "") || !strings.Contains(got.Mistake, x.closed) {
			t.Errorf("bind %s: the primary says %q, %v", x.bind, got.Mistake, err)
		}
	}
	_, err := r.Halt(t.Context())
	ok(t, err)
	if s := r.look(); !strings.Contains(s.Unready, "10.0.0.100") {
		t.Errorf("the replica would take over: %+v", s)
	}
}

// fill connects as many clients as maxclients 5 allows.
func (r *redis) fill() {
	r.t.Helper()
	for range 5 {
		c, err := net.Dial("tcp", net.JoinHostPort(r.host, r.port))
		ok(r.t, err)
		r.t.Cleanup(func() { c.Close() })
	}
}

// Clients that leave their connections open keep the program out. The others can go on, and on the next host it would be the same.
func TestRedisFullOfClients(t *testing.T) {
	r := newRedis(t, 1, "maxclients 5")[0]
	r.choose()
	r.fill()
	for range 10 { // the answer does not always arrive
		if s := r.look(); !s.Writable || s.Timeline != 1 {
			t.Fatalf("%+v", s)
		}
	}
	if x, err := r.Examine(t.Context()); err != nil || !strings.Contains(x.Mistake, "maxclients") {
		t.Errorf("nobody hears of it: %+v, %v", x, err)
	}
	run := r.look().Run
	_, err := r.Halt(t.Context()) // its memory may have the newest data, so the connections end, and not the server
	ok(t, err)
	if s := r.look(); s.Writable || s.Run != run {
		t.Errorf("it was halted in run %s: %+v", run, s)
	}
	r.fill()
	ok(t, r.Kill())
	_ = r.process.Wait()
	if s := r.look(); s.Up {
		t.Errorf("it was killed: %+v", s)
	}
	r.start()
}

// After a crash, the server starts again as a replica, and the clients are back before the program is. It is no primary any more.
func TestRedisCrashesFullOfClients(t *testing.T) {
	r := newRedis(t, 1, "maxclients 5")[0]
	r.choose()
	r.fill()
	for range 5 {
		if s := r.look(); !s.Writable {
			t.Fatalf("%+v", s)
		}
	}
	r.kill()
	r.start()
	r.fill()
	if s := r.look(); s.Up {
		t.Errorf("%+v", s)
	}
}

// With a full disk, Redis refuses all writes. Another host can have room.
func TestRedisFullDisk(t *testing.T) {
	r := newRedis(t, 1, "save 3600 1")[0]
	r.choose()
	ok(t, r.Touch(t.Context()))
	ok(t, os.Mkdir(filepath.Join(r.dir, "dump.rdb"), 0o700))
	r.do("BGSAVE")
	ok(t, needs.Poll(func() error {
		r.look()
		if err := r.Touch(t.Context()); err == nil {
			return errors.New("nobody notices that the primary cannot write")
		}
		return nil
	}))
	fails(t, r.Touch(t.Context()), "MISCONF")
}

// The order of the manual changes the password without a moment in which the server cannot be used.
func TestRedisNewPassword(t *testing.T) {
	r := newRedis(t, 1)[0]
	r.choose()
	for _, step := range []func(){
		func() { r.want("OK", "ACL", "SETUSER", "default", ">new password") },
		func() {
			text, err := os.ReadFile(r.config)
			ok(t, err)
			ok(t, os.WriteFile(r.config, []byte(strings.ReplaceAll(string(text), "requirepass secret", `requirepass "new password"`)), 0o600))
		},
		func() { r.want("OK", "CONFIG", "SET", "requirepass", "new password") },
	} {
		step()
		if s := r.look(); !s.Writable {
			t.Errorf("%+v", s)
		}
	}
	if answer := r.do("PING"); !strings.Contains(answer, "NOAUTH") {
		t.Errorf("the old password still works: %s", answer)
	}
}

// Redis understands escapes in quotes, and CONFIG REWRITE writes them. The program sends what Redis has read.
func TestRedisQuotedPassword(t *testing.T) {
	r := newRedis(t, 1)[0]
	for quoted, password := range map[string]string{
		`"a\"b\\c\x41\tx\q 'd'"`: "a\"b\\cA\txq 'd'",
		`"\xc3\xbc\x\x4"`:        "üxx4",
		`'a\'b\\\'c\x41\n "d"'`:  `a'b\\'c\x41\n "d"`,
		`a\b`:                    `a\b`,
	} {
		file, err := os.OpenFile(r.config, os.O_APPEND|os.O_WRONLY, 0)
		ok(t, err)
		_, err = file.WriteString("requirepass " + quoted + "\n") // the last one counts
		ok(t, errors.Join(err, file.Close()))
		r.kill()
		r.password = password
		r.start()
		r.look()
		_, err = r.call(t.Context(), "follow", r.host)
		ok(t, err)
		r.want("masterauth\n"+password, "CONFIG", "GET", "masterauth")
	}
}

// Somebody changes the password of the running server, and not that in its configuration.
func TestRedisPassword(t *testing.T) {
	r := newRedis(t, 1)[0]
	r.choose()
	r.want("OK", "CONFIG", "SET", "requirepass", "changed")
	r.password = "changed"
	s, err := r.Look(t.Context()) // with an error it counts as dead only after some time
	fails(t, err, "WRONGPASS")
	if s.Unready == "" {
		t.Error("nobody hears of it before a takeover")
	}
	_, err = r.Halt(t.Context())
	fails(t, err, "WRONGPASS")
	r.want("OK", "SET", "a", "1")

	t.Log("when the lease has ended, it accepts no writes in any case")
	ok(t, r.Kill())
	ended := make(chan error, 1)
	go func() { ended <- r.process.Wait() }()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Fatal("it goes on")
	}
}

// Some people forbid commands that a takeover needs. They read it while another host is the primary.
func TestRedisForbiddenCommands(t *testing.T) {
	r := newRedis(t, 1)[0]
	r.choose()
	_, err := r.Halt(t.Context())
	ok(t, err)
	for _, command := range []string{"config", "replicaof", "wait"} {
		r.want("OK", "ACL", "SETUSER", "default", "-"+command)
		if s := r.look(); !strings.Contains(s.Unready, "'"+command) {
			t.Errorf("without %s: %q", command, s.Unready)
		}
		r.want("OK", "ACL", "SETUSER", "default", "+"+command)
	}
	if s := r.look(); s.Unready != "" || s.Writable {
		t.Errorf("%+v", s)
	}
}

// Some people forbid CONFIG. The server cannot be used then, and they read why.
func TestRedisWithoutConfig(t *testing.T) {
	r := newRedis(t, 1, `rename-command CONFIG ""`)[0]
	fails(t, r.Ready(t.Context()), "ERR unknown command")
	_, err := r.call(t.Context(), "follow", r.host)
	fails(t, err, "ERR unknown command")
	if strings.Contains(err.Error(), r.password) {
		t.Errorf("the password is shown: %v", err)
	}
}

// Large data take long to load. The host has no complete copy until then, and its copy has not failed.
func TestRedisLargeData(t *testing.T) {
	all := newRedis(t, 2, "loading-process-events-interval-bytes 1024")
	first, second := all[0], all[1]
	first.choose()
	data := []string{"MSET"}
	for n := range 500 {
		data = append(data, fmt.Sprint(n), strings.Repeat("x", 100))
	}
	first.want("OK", data...)
	second.want("OK", "CONFIG", "SET", "key-load-delay", "4000") // microseconds
	copied := make(chan error, 1)
	go func() {
		_, err := second.Copy(t.Context(), database.Source{Host: first.Self, Report: first.look().Report()})
		copied <- err
	}()
	ok(t, needs.Poll(func() error {
		if s, err := second.Look(t.Context()); err != nil || !s.Up || s.Source != first.Self || !strings.Contains(second.do("INFO", "persistence"), "loading:1") {
			return fmt.Errorf("it does not load the data: %+v, %w", s, err)
		}
		return nil
	}))
	if s := second.look(); !s.Empty && s.Timeline != 1 {
		t.Errorf("half a copy counts: %+v", s)
	}
	ok(t, <-copied)
}

// A container can have a configuration that nobody can write. Without the line of the program, a server would start as a primary with old
// data, and all replicas would copy them.
func TestRedisReadOnlyConfiguration(t *testing.T) {
	needs.Root(t)
	r := newRedis(t, 1)[0]
	for _, options := range []string{"bind", "remount,bind,ro"} {
		ok(t, needs.Command("mount", "-o", options, r.config, r.config).Run())
	}
	defer func() { ok(t, needs.Command("umount", r.config).Run()) }()
	_, err := r.call(context.Background(), "promote", "1:data:")
	fails(t, err, "cannot write "+r.config)
}

// The folders of the configuration and the pidfile can belong to the user of Redis. Whatever it leaves there, root writes to no other file for it, and
// kills no other process.
func TestRedisFolders(t *testing.T) {
	needs.Root(t)
	const user = 65534
	r := newRedis(t, 1)[0]
	other := filepath.Join(t.TempDir(), "other")
	ok(t, os.Rename(r.config, other))
	ok(t, os.Symlink(other, r.config))
	before, err := os.ReadFile(other)
	ok(t, err)
	ok(t, os.Lchown(r.config, user, user))
	_, err = r.call(t.Context(), "promote", "1:data:")
	fails(t, err, "cannot write "+r.config)
	if after, err := os.ReadFile(other); err != nil || string(after) != string(before) {
		t.Errorf("root wrote where a link led: %s, %v", after, err)
	}
	ok(t, os.Lchown(r.config, 0, 0)) // that of an administrator
	r.choose()

	program := filepath.Join(r.dir, "redis-backup")
	ok(t, os.Symlink(needs.Program(t, "sleep", "coreutils"), program))
	backup := needs.Server(program, "60")
	ok(t, backup.Start())
	defer func() { _ = backup.Process.Kill() }()
	pidfile := filepath.Join(r.dir, "pid")
	ok(t, os.WriteFile(pidfile, fmt.Appendln(nil, backup.Process.Pid), 0o600))
	ok(t, os.Chown(pidfile, user, user))
	signal(t, r, "STOP")
	ok(t, r.Kill())
	ended := make(chan string, 2)
	for name, p := range map[string]*exec.Cmd{"Redis": r.process, "the process that the pidfile names": backup} {
		go func() {
			_ = p.Wait()
			ended <- name
		}()
	}
	if name := <-ended; name != "Redis" {
		t.Errorf("root killed %s", name)
	}
}

// TestRedisValuesStayText: a client that may only SET writes commands into the keys of the program.
func TestRedisValuesStayText(t *testing.T) {
	t.Parallel()
	r := newRedis(t, 1)[0]
	r.choose()
	r.want("OK", "SET", "padding", strings.Repeat("x", 300)) // the program reads the time only after 200 bytes
	marker := filepath.Join(r.dir, "marker")
	for _, key := range []string{"murakumo:place", "murakumo:time"} {
		r.want("OK", "MSET", "murakumo:place", "0", key, "replicas[$(touch "+marker+")0]")
		r.look()
		if os.Remove(marker) == nil {
			t.Errorf("the value of %s ran as a command", key)
		}
	}
}
