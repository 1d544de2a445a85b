package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestRedis: three hosts with Redis, and clients that write all the time, also at the own address of each host. Whatever happens, nothing
// is missing that a replica has confirmed to the client. Each host controls its server in another way.
func TestRedis(t *testing.T) {
	parallel(t)
	l := newLab(t)
	installed, elsewhere := filepath.Join(t.TempDir(), "share/murakumo/murakumo-redis"), filepath.Join(t.TempDir(), "murakumo-redis")
	for _, link := range []string{installed, elsewhere} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(filepath.Join(binaries(t), "murakumo"), link)); err != nil {
			t.Fatal(err)
		}
	}
	var files []string
	var servers []*redisServer
	for i, block := range []string{
		"redis: {config: %s, key: auth-key}",
		"program: {command: " + elsewhere + " %s, synchronous: 1, key: auth-key}", // the daemon starts this one, as earlier releases do
		"program: {command: " + installed + " %s, synchronous: 1, key: auth-key}",
	} {
		r := newRedis(t, i+1)
		servers = append(servers, r)
		files = append(files, fmt.Sprintf("alias: {name: cache, vip: %s/24, "+block+"}", vip, r.config))
	}
	all := l.exclusiveHosts(t, []int{1, 2, 3}, files...)
	for i, r := range servers {
		r.start(t, all[i])
	}
	defer func() { // not in Cleanup, which ends the daemons first
		if t.Failed() {
			t.Log(all[0].mrkmctl(t, "-L"), all[0].mrkmctl(t, "--why", "cache"))
		}
	}()
	wait(t, "Redis runs on the third host", 20*time.Second, func() string {
		if got := redisCLI(t, all[2], "SET", "foreign", "1"); got != "OK" {
			return got
		}
		return ""
	})
	wait(t, "the first host adopts its data", 30*time.Second, func() string {
		return contains(all[0].mrkmctl(t, "--adopt", "cache"), all[0].name+" is the primary")
	})
	o := observe(t, all)
	if first := o.wait(t, "the first start", 30*time.Second); first != all[0] {
		t.Fatalf("%s is the primary, not the host that was chosen", first.name)
	}
	redisCLI(t, all[1], "CONFIG", "SET", "bind", "127.0.0.1")
	wait(t, "the second host would not let clients in", 20*time.Second, func() string {
		return contains(all[0].mrkmctl(t, "--why", "cache"), "Redis does not listen at "+vip)
	})
	redisCLI(t, all[1], "CONFIG", "SET", "bind", "0.0.0.0")
	// The third host has data that nobody has chosen, which only an operator replaces.
	wait(t, "the third host is out", 20*time.Second, func() string {
		if text := all[0].mrkmctl(t, "--why", "cache"); !strings.Contains(text, "mrkmctl rebuild cache") {
			return text
		}
		return ""
	})
	if n := redisCLI(t, all[2], "GET", "foreign"); n != "1" {
		t.Errorf("the foreign data are gone: %s", n)
	}
	if out := all[2].mrkmctl(t, "--rebuild", "cache"); !strings.Contains(out, " in place of its own") {
		t.Errorf("the third host does not copy: %s", out)
	}
	replicas := func() {
		t.Helper()
		wait(t, "all replicas follow", 40*time.Second, func() string {
			if table := all[0].mrkmctl(t, "-L"); strings.Count(table, "(replica") != 2 || strings.Count(table, "(primary)") != 1 {
				return table
			}
			return ""
		})
	}
	replicas()
	// Now its data differ although it has the position of the primary.
	for _, command := range []string{"CONFIG SET replica-read-only no", "SET stray 1", "CONFIG SET replica-read-only yes"} {
		wait(t, command, settle, func() string { return want(redisCLI(t, all[2], strings.Fields(command)...), "OK") })
	}
	all[2].mrkmctl(t, "--rebuild", "cache")
	wait(t, "the rebuild has replaced them", 40*time.Second, func() string { return want(redisCLI(t, all[2], "EXISTS", "stray"), "0") })
	replicas()
	wait(t, "a database that is set up as in the manual has no problem", settle, func() string {
		if text := all[0].mrkmctl(t, "--doctor"); strings.Contains(text, "cache") {
			return text
		}
		return ""
	})

	redisCLI(t, all[0], "CONFIG", "SET", "bind", "127.0.0.1 "+all[0].addr)
	wait(t, "a primary that lets no client in is down", 20*time.Second, func() string {
		text := all[1].mrkmctl(t, "--why", "cache")
		return contains(text, "cache is DOWN") + contains(text, "does not listen at an address of the service")
	})
	redisCLI(t, all[0], "CONFIG", "SET", "bind", "0.0.0.0")
	replicas()

	w := l.writeRows(t, servers[0], all)
	for i, fault := range []struct {
		name string
		do   func(r *redisServer) (heal func())
	}{
		{"the server is killed", func(r *redisServer) func() {
			r.signal(syscall.SIGKILL)
			return func() {}
		}},
		{"the primary is moved", func(r *redisServer) func() {
			if out := r.host.mrkmctl(t, "--move", "cache"); strings.Contains(out, "error") {
				t.Error(out)
			}
			return func() {}
		}},
		{"the primary is cut off", func(r *redisServer) func() {
			l.unplug(t, r.host)
			return func() { l.plugAgain(t, r.host) }
		}},
		{"the server hangs", func(r *redisServer) func() {
			r.signal(syscall.SIGSTOP)
			return func() {}
		}},
	} {
		if i > 0 && !needs.Soak() {
			break // the tests of the driver have what the server does then
		}
		time.Sleep(6 * time.Second) // until then, a takeover also needs the group from before
		before, from := o.wait(t, fault.name, 20*time.Second), time.Now()
		heal := fault.do(servers[slices.Index(all, before)])
		wait(t, "another host accepts writes", 30*time.Second, func() string {
			if h := o.holder(); h == nil || h == before {
				return "no other host has the address"
			}
			if pause, lasts := w.pause(from); lasts {
				return fmt.Sprintf("no write was confirmed for %v", pause)
			}
			return ""
		})
		heal()
		replicas()
		pause, _ := w.pause(from)
		t.Logf("%s: no write was confirmed for %v", fault.name, pause)
	}
	wait(t, "enough writes are confirmed to judge", settle, func() string {
		if n := len(w.rows()); n < 100 {
			return fmt.Sprint("there are ", n)
		}
		return ""
	})
	w.stop()
	h := o.wait(t, "the end", 10*time.Second)
	if needs.Soak() { // the primary is lost with another host, and an operator promotes the last one
		time.Sleep(6 * time.Second) // as before a fault
		lost := []*host{h, all[(slices.Index(all, h)+1)%3]}
		h = all[(slices.Index(all, h)+2)%3]
		for _, other := range lost {
			l.unplug(t, other)
		}
		h.promoteAlone(t, "cache", lost)
		if got := redisCLI(t, h, "SET", "promoted", "1"); got != "OK" {
			t.Error(got)
		}
	}
	there := map[string]bool{}
	for n := range strings.FieldsSeq(redisCLI(t, h, "SMEMBERS", "rows")) {
		there[n] = true
	}
	confirmed := w.rows()
	for _, r := range confirmed {
		if !there[fmt.Sprint(r.n)] {
			t.Errorf("LOST: %d, confirmed at %s by %s", r.n, r.at.UTC().Format("15:04:05.000"), r.to)
		}
	}
	t.Logf("%d writes were confirmed", len(confirmed))
}

// redisCLI returns what the server of a host answers.
func redisCLI(t *testing.T, h *host, args ...string) string {
	t.Helper()
	out, _ := in(h.ns, append([]string{"redis-cli", "-a", redisPassword, "--no-auth-warning"}, args...)...).CombinedOutput()
	return strings.TrimSpace(string(out))
}

const redisPassword = "hunter2"

// redisServer is a Redis server that starts again when it has ended, as systemd does it.
type redisServer struct {
	dataServer      // nil, except for connect
	config, pidFile string
	host            *host
}

func newRedis(t *testing.T, number int) *redisServer {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", fmt.Sprintf("mrk-redis%d-", number))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	r := &redisServer{config: filepath.Join(dir, "redis.conf"), pidFile: filepath.Join(dir, "pid")}
	write(t, r.config, fmt.Sprintf("port 6379\nbind 0.0.0.0\nrequirepass %s\ndir %s\nlogfile %s/log\npidfile %s\nrepl-diskless-sync-delay 0\n", redisPassword, dir, dir, r.pidFile), 0o600)
	return r
}

func (r *redisServer) start(t *testing.T, h *host) {
	t.Helper()
	r.host = h
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			cmd := in(h.ns, "redis-server", r.config)
			if err := cmd.Start(); err != nil {
				t.Error(err)
				return
			}
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				_ = cmd.Wait()
			}()
			select {
			case <-ended:
				time.Sleep(100 * time.Millisecond) // RestartSec of systemd
			case <-ctx.Done():
				_ = cmd.Process.Kill()
				<-ended
			}
		}
	})
	t.Cleanup(func() { cancel(); running.Wait() })
}

func (r *redisServer) signal(s syscall.Signal) {
	text, _ := os.ReadFile(r.pidFile)
	if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		_ = syscall.Kill(pid, s)
	}
}

// connect is all that [writers] need of a server.
func (*redisServer) connect(ctx context.Context, ns, addr string) (dataClient, error) {
	conn, err := dialIn(ns)(ctx, "tcp", addr+":6379")
	if err != nil {
		return nil, err
	}
	c := &redisClient{conn, bufio.NewReader(conn)}
	if err := c.ask("AUTH "+redisPassword, "+OK"); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

type redisClient struct {
	conn net.Conn
	in   *bufio.Reader
}

func (c *redisClient) close() { c.conn.Close() }

// insert writes a number, and asks whether a replica has it.
func (c *redisClient) insert(_ context.Context, n int) error {
	if err := c.ask(fmt.Sprintf("SADD rows %d", n), ":1"); err != nil {
		return err
	}
	err := c.ask("WAIT 1 500", ":1", ":2")
	if err != nil && strings.TrimSpace(err.Error()) == ":0" {
		return errUnconfirmed
	}
	return err
}

// ask sends a command, and fails if the answer is none of those.
func (c *redisClient) ask(command string, want ...string) error {
	_ = c.conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := fmt.Fprintf(c.conn, "%s\r\n", command); err != nil {
		return err
	}
	line, err := c.in.ReadString('\n')
	if err == nil && !slices.Contains(want, strings.TrimSpace(line)) {
		err = errors.New(line)
	}
	return err
}
