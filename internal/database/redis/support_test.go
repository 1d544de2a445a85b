package redis

import (
	"bufio"
	"context"
	"errors"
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
	"murakumo/internal/database/program"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// The tests use real servers, and test/e2e has whole hosts.

// both runs a test with Redis and with Valkey.
func both(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	for _, name := range []string{"redis", "valkey"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// redis is a server of a host, and the driver of that host.
type redis struct {
	*program.Server
	t              *testing.T
	log            *logtest.Log
	dir, config    string
	host, port     string
	user, password string // of the clients
	as             *syscall.Credential
	process        *exec.Cmd
}

// newRedis starts n servers with these settings. All have the same port.
func newRedis(t *testing.T, n int, settings ...string) []*redis {
	t.Helper()
	all := prepare(t, n, settings...)
	for _, r := range all {
		r.start()
	}
	return all
}

// appendsAtOnce lets a test kill a server right after a write. With the default, everysec, a server whose last
// sync has not ended confirms a write up to 2 s before it appends it, and kill -9 loses that write.
const appendsAtOnce = "appendfsync always"

// prepare is like newRedis, and starts nothing.
func prepare(t *testing.T, n int, settings ...string) (all []*redis) {
	t.Helper()
	var hosts []string
	var addrs []netip.Addr
	for i := range n {
		hosts = append(hosts, fmt.Sprintf("127.0.9.%d", i+1))
		addrs = append(addrs, netip.MustParseAddr(hosts[i]))
	}
	port := needs.FreePort(append(hosts, "127.0.0.1")...)
	for i, h := range hosts {
		r := &redis{t: t, log: new(logtest.Log), dir: openDir(t), host: h, port: port, password: "secret"}
		r.config = filepath.Join(r.dir, "redis.conf")
		lines := append([]string{"port " + port, "bind " + h, "dir " + r.dir, "logfile " + r.dir + "/log", "requirepass secret", "repl-diskless-sync-delay 0", appendsAtOnce}, settings...)
		ok(t, os.WriteFile(r.config, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
		r.Server = New(database.ServerOptions{ConfigFile: r.config, Alias: "cache", Self: addrs[i], Synchronous: 1, Log: r.log.Logger(), StateDir: t.TempDir(),
			OtherHosts: func() []netip.Addr { return addrs }, Keys: func() []string { return []string{"key"} }})
		t.Cleanup(r.kill)
		all = append(all, r)
	}
	return all
}

// openDir returns a directory that other users can read.
func openDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	ok(t, errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)))
	return dir
}

// serverUID is the user of a server that does not run as root.
const serverUID = 1

// asOwnUser gives the server a user of its own, with the directory and the configuration, as the
// package of Debian does.
func (r *redis) asOwnUser() *redis {
	r.t.Helper()
	needs.Root(r.t)
	r.as = &syscall.Credential{Uid: serverUID, Gid: serverUID}
	ok(r.t, errors.Join(os.Chown(r.dir, serverUID, serverUID), os.Chown(r.config, serverUID, serverUID)))
	return r
}

func (r *redis) isValkey() bool { return strings.HasSuffix(r.t.Name(), "/valkey") }

// server returns the command that runs the server.
func (r *redis) server() *exec.Cmd {
	r.t.Helper()
	server := needs.Program(r.t, "redis-server", "redis-server")
	if r.isValkey() {
		server = filepath.Join(needs.Conda(r.t, "valkey-server-9"), "valkey-server")
	}
	process := needs.Server(server, r.config)
	process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: r.as}
	return process
}

func (r *redis) start() {
	r.t.Helper()
	process := r.server()
	ok(r.t, process.Start())
	r.process = process
	ok(r.t, needs.Poll(func() error {
		if answer := r.do("PING"); answer != "PONG" && !strings.HasPrefix(answer, "MASTERDOWN") {
			return errors.New(answer)
		}
		return nil
	}))
}

// kill ends the server and the processes that save for it.
func (r *redis) kill() {
	if r.process == nil {
		return
	}
	group := -r.process.Process.Pid
	_ = syscall.Kill(group, syscall.SIGKILL) // the driver may have done it
	_ = r.process.Wait()
	r.process = nil
	ok(r.t, needs.Poll(func() error {
		if err := syscall.Kill(group, 0); err != syscall.ESRCH {
			return fmt.Errorf("processes of Redis still run: %v", err)
		}
		return nil
	}))
}

// wantKilled waits until the driver has killed the server.
func (r *redis) wantKilled() {
	r.t.Helper()
	ok(r.t, needs.Poll(func() error {
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", r.process.Process.Pid)); err != nil || !strings.Contains(string(stat), ") Z ") {
			return fmt.Errorf("the server goes on: %s, %v", stat, err)
		}
		return nil
	}))
	r.kill()
}

// wantHung expects that each call reports a hang, and leaves the process alive.
func (r *redis) wantHung() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
	defer cancel()
	_, polled := r.Poll(ctx)
	_, halted := r.HaltReplication(r.t.Context())
	for _, err := range []error{polled, halted, r.Demote()} {
		if !errors.Is(err, database.ErrHung) {
			r.t.Errorf("got %v, want a hang", err)
		}
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", r.process.Process.Pid))
	if err != nil || strings.Contains(string(stat), ") Z ") {
		r.t.Errorf("the driver has killed the server: %s, %v", stat, err)
	}
}

func (r *redis) signal(s syscall.Signal) {
	r.t.Helper()
	ok(r.t, r.process.Process.Signal(s))
}

func (r *redis) configText() string {
	r.t.Helper()
	text, err := os.ReadFile(r.config)
	ok(r.t, err)
	return string(text)
}

// append adds lines to the configuration.
func (r *redis) append(lines ...string) {
	r.t.Helper()
	ok(r.t, os.WriteFile(r.config, []byte(r.configText()+strings.Join(lines, "\n")+"\n"), 0o600))
}

// do sends a command as a client does, and returns the answer.
func (r *redis) do(command ...string) string {
	r.t.Helper()
	args := []string{"-h", r.host, "-p", r.port, "-a", r.password, "--no-auth-warning"}
	if r.user != "" {
		args = append(args, "--user", r.user)
	}
	out, _ := needs.Command(needs.Program(r.t, "redis-cli", "redis-tools"), append(args, command...)...).Output()
	return strings.TrimSpace(string(out))
}

// send sends commands on one connection.
func (r *redis) send(commands ...command) []reply {
	r.t.Helper()
	x, err := connect(r.t.Context(), settings{port: r.portNumber(), password: r.password}, r.Self)
	ok(r.t, err)
	defer x.close()
	replies, err := x.query(commands...)
	ok(r.t, err)
	return replies
}

func (r *redis) want(answer string, command ...string) {
	r.t.Helper()
	if got := r.do(command...); got != answer {
		r.t.Errorf("%.200s: %q, want %q", strings.Join(command, " "), got, answer)
	}
}

// fill connects as many clients as maxclients 5 allows. The server can still count a connection
// that was closed a moment ago.
func (r *redis) fill() {
	r.t.Helper()
	for range 5 {
		ok(r.t, needs.Poll(func() error {
			c, err := net.Dial("tcp", net.JoinHostPort(r.host, r.port))
			if err != nil {
				return err
			}
			r.t.Cleanup(func() { c.Close() })
			fmt.Fprint(c, "AUTH secret\r\n")
			if line, err := bufio.NewReader(c).ReadString('\n'); line != "+OK\r\n" {
				return fmt.Errorf("%q, %v", line, err)
			}
			return nil
		}))
	}
}

// poll polls and reconciles, as the daemon does each second.
func (r *redis) poll() database.Status {
	r.t.Helper()
	s, err := r.Poll(r.t.Context())
	ok(r.t, err)
	r.Reconcile(r.t.Context())
	return s
}

// calls returns the calls of the server without what remembers their answers.
func (r *redis) calls() *controller { return newController(r.Options) }

func (r *redis) promote() error {
	r.t.Helper()
	first, err := program.ParseTimeline("1:data:")
	ok(r.t, err)
	return r.calls().Promote(r.t.Context(), first, nil)
}

// choose makes the data of a server those of the database.
func (r *redis) choose() {
	r.t.Helper()
	ok(r.t, r.promote())
	if s := r.poll(); !s.Writable || s.Timeline != 1 {
		r.t.Fatalf("%+v", s)
	}
}

// asSource describes a primary to its replicas.
func (r *redis) asSource() database.Source {
	return database.Source{Host: r.Self, PositionReport: r.poll().PositionReport(), Writable: true}
}

// follow copies the data of a primary, and follows it.
func (r *redis) follow(p *redis) {
	r.t.Helper()
	from := p.asSource()
	own, err := r.Copy(r.t.Context(), from)
	ok(r.t, err)
	ok(r.t, r.Follow(r.t.Context(), own, from))
	r.poll()
	ok(r.t, needs.Poll(func() error {
		if s := p.poll(); len(s.Replicas) == 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	ok(r.t, p.SetSyncGroup(r.t.Context(), 1, database.SyncGroup{Hosts: []netip.Addr{p.Self, r.Self}, Acks: 1}))
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
