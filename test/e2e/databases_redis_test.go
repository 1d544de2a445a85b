package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// redisData is Redis as a [dataServer]. Its queries are scripts. Without appendOnly, it saves now and
// then, so each start goes back.
type redisData struct {
	dir           string
	host          *host
	appendOnly    bool
	powerFailures []time.Time // of its host
}

func newRedisData(t *testing.T, l *lab, number int) dataServer {
	t.Helper()
	r := &redisData{dir: l.memory(t, fmt.Sprintf("redis%d", number), 0o755)}
	must(t, os.Mkdir(r.folder(), 0o755))
	write(t, r.dir+"/redis.conf", fmt.Sprintf("port 6379\nbind 0.0.0.0\nrequirepass %s\ndir %s\nlogfile %s\nsave 20 1\nrepl-diskless-sync-delay 0\nhz 5\n",
		redisPassword, r.folder(), r.logPath()), 0o600)
	return r
}

// configure adds lines to redis.conf.
func (r *redisData) configure(t *testing.T, lines ...string) {
	t.Helper()
	text, err := os.ReadFile(r.dir + "/redis.conf")
	must(t, err)
	write(t, r.dir+"/redis.conf", string(text)+strings.Join(lines, "\n")+"\n", 0o600)
}

func (r *redisData) block() string   { return fmt.Sprintf("redis: {config: %s/redis.conf}", r.dir) }
func (r *redisData) folder() string  { return r.dir + "/data" }
func (r *redisData) logPath() string { return r.dir + "/log" }
func (r *redisData) on(h *host)      { r.host = h }

func (r *redisData) processes() []int { return workingIn(r.folder(), "") }

func (r *redisData) postmaster() int {
	for _, pid := range r.processes() {
		if title, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(title), "redis-server") { // not a child that saves
			return pid
		}
	}
	return 0
}

// startAsUnit starts the server again whenever it has ended, until the host loses its power.
func (r *redisData) startAsUnit(t, life *testing.T) {
	t.Helper()
	parts, _ := filepath.Glob(r.folder() + "/appendonlydir/*.incr.aof") // the pattern is valid
	for _, part := range parts {
		if text, _ := os.ReadFile(part); strings.HasSuffix(string(text), "\x00") { // it may be gone
			t.Logf("%s starts with zeros at the end of %s", r.host.name, filepath.Base(part))
		}
	}
	start(t, life, "redis-server", os.DevNull, in(r.host.ns, "sh", "-c", `while :; do redis-server "$0"; sleep 0.1; done`, r.dir+"/redis.conf"))
}

func (r *redisData) create(t *testing.T) {
	t.Helper()
	r.startAsUnit(t, r.host.lab.life)
	until(t, "Redis saves its first data", settle, func() string {
		return contains(redisCLI(t, r.host, "SADD", "rows", "0")+redisCLI(t, r.host, "SAVE"), "OK")
	})
}

func (r *redisData) backUp(t *testing.T, to string) error {
	must(t, os.Mkdir(to, 0o755))
	if out := redisCLI(t, r.host, "SAVE"); out != "OK" {
		return errors.New(out)
	}
	run(t, "cp", filepath.Join(r.folder(), "dump.rdb"), to)
	return nil
}

func (r *redisData) restore(t *testing.T, from string) {
	t.Helper()
	run(t, "cp", from+"/dump.rdb", r.folder())
	if r.appendOnly { // Redis reads a save as an append-only file of an earlier version
		run(t, "cp", from+"/dump.rdb", r.folder()+"/appendonly.aof")
	}
	r.startAsUnit(t, r.host.lab.life)
}

// redisWriter knows the answer of a replica.
type redisWriter struct{ dataClient }

func (c redisWriter) insert(ctx context.Context, n int) error {
	err := c.dataClient.insert(ctx, n)
	if err != nil && strings.HasPrefix(err.Error(), "-READONLY") {
		return errReadOnly
	}
	return err
}

func (r *redisData) connect(ctx context.Context, ns, addr string) (dataClient, error) {
	c, err := new(redisServer).connect(ctx, ns, addr)
	if err != nil {
		return nil, err
	}
	return redisWriter{c}, nil
}

func (r *redisData) query(t *testing.T, script string) string {
	conn, err := dialIn(r.host.ns)(t.Context(), "tcp", r.host.addr+":6379")
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	// An error of these two is also one of the answer.
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	_, _ = fmt.Fprintf(conn, "AUTH %s\r\n*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n", redisPassword, len(script), script)
	for answer := bufio.NewReader(conn); ; {
		line, err := answer.ReadString('\n')
		if err != nil {
			return err.Error()
		}
		if line != "+OK\r\n" && line[0] != '$' { // the length of the next line
			return strings.TrimSpace(line)
		}
	}
}

func (r *redisData) confirming() string {
	return "return tostring(select(2, redis.call('INFO', 'replication'):gsub('state=online', '')))"
}

func (r *redisData) missing(numbers string) string {
	return "local m = {} for n in string.gmatch(" + strconv.Quote(numbers) + ", '%d+') do if redis.call('SISMEMBER', 'rows', n) == 0 then m[#m+1] = n end end return table.concat(m, ',')"
}

func (r *redisData) sum() string { return "return redis.call('SCARD', 'rows') .. ' rows'" }

// volatile reports whether the servers confirm what they have only in memory.
func (d *databases) volatile() bool {
	_, is := d.servers[0].(*redisData)
	return is
}

// lastSecond is how far a power failure can set back a server with appendonly yes. Redis syncs each
// second, and that takes time.
const lastSecond = 2 * time.Second

// isAppendOnly reports whether the servers are Redis with appendonly yes.
func (d *databases) isAppendOnly() bool {
	r, is := d.servers[0].(*redisData)
	return is && r.appendOnly
}

// chooseAppendOnly gives Redis appendonly yes for two of three seeds.
func (d *databases) chooseAppendOnly(t *testing.T, seed uint64) {
	t.Helper()
	for _, s := range d.servers {
		if r, is := s.(*redisData); is && seed%3 != 2 {
			r.appendOnly = true
			r.configure(t, "appendonly yes")
			d.syncDisks(t, r.host)
		}
	}
}

// excuses reports whether the last fault may have cost these confirmed rows. That needs new starts of
// the primary and of a replica, which may have been the only ones with a row. And it needs a daemon
// that has said so, or an operator who has given the rows up. With appendonly yes, it also needs a
// power failure, and each row is from the last second of a server.
func (d *databases) excuses(t *testing.T, missing []row) bool {
	t.Helper()
	o := d.operator
	if o == nil || !d.volatile() {
		return false
	}
	var started []string
	primary, reported := false, o.gaveUp
	for i, h := range d.data {
		if d.servers[i].postmaster() != o.pids[i] {
			started = append(started, h.name)
			primary = primary || h == o.primary
		}
		reported = reported || strings.Contains(strings.Join(h.lines(o.marks[i].log), ""), "writes may be lost")
	}
	d.note(t, "rows are missing. Servers that have started again: %v. The loss was reported: %t", started, reported)
	if d.isAppendOnly() && !d.areOfLastSecond(t, missing) {
		return false
	}
	return primary && len(started) > 1 && reported
}

// areOfLastSecond reports whether each row was confirmed just before a data host lost its power.
func (d *databases) areOfLastSecond(t *testing.T, rows []row) bool {
	t.Helper()
	var oldest time.Duration
	for _, r := range rows {
		age := time.Duration(math.MaxInt64)
		for _, s := range d.servers {
			for _, at := range s.(*redisData).powerFailures {
				age = min(age, at.Sub(r.at).Abs()) // a client can read its confirmation later
			}
		}
		oldest = max(oldest, age)
	}
	d.note(t, "the oldest missing row is from %v before a power failure", oldest.Round(time.Millisecond))
	return oldest <= lastSecond
}

// notePowerFailure records that a host loses its power now. Without appendonly yes, that destroys
// the data of a Redis.
func (d *databases) notePowerFailure(h *host) {
	for _, s := range d.servers {
		if r, is := s.(*redisData); is && r.host == h {
			r.powerFailures = append(r.powerFailures, time.Now())
			d.effects.dataDestroyed = d.effects.dataDestroyed || !r.appendOnly
		}
	}
}

// lastCopyHangs finds the process in the remedy for a server that the daemon does not kill.
var lastCopyHangs = regexp.MustCompile(`(?s)may be the last complete copy.*?kill -KILL (\d+)`)

// killLastCopy runs the command for a Redis that hangs for good, if the text of mrkmctl why has it.
func (d *databases) killLastCopy(t *testing.T, why string) {
	t.Helper()
	found := lastCopyHangs.FindStringSubmatch(why)
	for _, s := range d.servers {
		if pid := s.postmaster(); found != nil && found[1] == strconv.Itoa(pid) {
			d.note(t, "the operator reads:\n%s\nand runs: kill -KILL %d", why, pid)
			kill([]int{pid}, syscall.SIGKILL)
			d.countCommand("kill")
		}
	}
}
