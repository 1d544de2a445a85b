package e2e

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/testkit/needs"
)

// TestLongCopy: a copy over a slow link shows its progress. It goes on while the daemons of both hosts reload, restart and crash.
func TestLongCopy(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	for name, server := range map[string]func(*testing.T, *lab, int) dataServer{"PostgreSQL": postgresServer, "MariaDB": newMariaDB, "MySQL": newMySQL} {
		t.Run(name, func(t *testing.T) {
			d := newDatabases(t, 1, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, server, "")
			defer d.keepFailed(t)
			one, two := d.data[0], d.data[1]
			d.firstStart(t)
			d.writeRows(t)
			d.healthy(t)

			fast, before := d.slowDown(t, two.name, "2mbit"), two.mark()
			t.Log(two.mrkmctl(t, "rebuild", "db"))
			done := two.advances(t, dbreport.WorkCopy, 0)
			for _, command := range []string{"list", "why"} {
				wait(t, "mrkmctl "+command+" shows the progress", settle, func() string {
					out := one.mrkmctl(t, command, "db")
					if line := copyProgress.FindString(out); line != "" {
						t.Log(line)
						return ""
					}
					return out
				})
			}
			workers := slices.Concat(one.running("murakumo-copy"), two.running("murakumo-copy"))
			for _, fault := range []func(){
				func() { kill([]int{one.daemon.cmd.Process.Pid, two.daemon.cmd.Process.Pid}, syscall.SIGHUP) },
				func() { two.restartDaemon(t) },
				func() { one.restartDaemon(t) },
				func() { two.killDaemon(t); two.startDaemon(t) },
			} {
				fault()
				done = two.advances(t, dbreport.WorkCopy, done)
			}
			if now := slices.Concat(one.running("murakumo-copy"), two.running("murakumo-copy")); len(now) == 0 || !slices.Equal(now, workers) {
				t.Errorf("the processes %v have begun the copy, and %v make it now", workers, now)
			}
			fast()
			d.healthy(t)
			if log := strings.Join(two.lines(before.log), ""); d.copies != 1 || strings.Contains(log, "the last attempt failed") {
				t.Errorf("data were kept aside %d times:\n%s", d.copies, log)
			}
			if name == "PostgreSQL" {
				d.catchUp(t)
			}
			d.writers.stop()
			d.complete(t)
		})
	}
}

var copyProgress = regexp.MustCompile(`copying, [\d.]+ .B of [\d.]+ .B, [\d.]+ .B/s, \w+ left`)

// catchUp: the primary writes more than the link to its replica can take.
func (d *databases) catchUp(t *testing.T) {
	t.Helper()
	fast := d.slowDown(t, d.data[1].name, "4mbit")
	d.servers[0].query(t, "SELECT length(pg_logical_emit_message(false, 'test', repeat('x', 1000000))::text) FROM generate_series(1, 30)")
	d.data[1].advances(t, dbreport.WorkCatchUp, 0)
	t.Log(d.data[0].says(t, "MB behind", "list", "db"))
	fast()
	d.healthy(t)
	wait(t, "the replica has caught up", settle, func() string {
		if p := d.data[1].progress(t); p != nil {
			return p.String()
		}
		return ""
	})
}

// restartDuringCopy: systemd ends the whole control group of a daemon that restarts, and the copy goes on.
func (h *dataHost) restartDuringCopy(t *testing.T) {
	t.Helper()
	copier := func() string {
		out, _ := h.Command("pgrep", "--oldest", "pg_basebackup").Output() // it may not run
		return string(out)
	}
	copies := func() string {
		out, _ := h.Command("mrkmctl", "list", "db").CombinedOutput()
		return contains(string(out), "B/s")
	}
	h.run(t, "sh", "-ec", `mkdir -p /etc/systemd/system/murakumo.service.d; printf '[Service]\nKillMode=control-group\n' >/etc/systemd/system/murakumo.service.d/test.conf; systemctl daemon-reload`)
	h.wait(t, "the copy has a rate", copies)
	first := copier()
	h.run(t, "systemctl", "restart", "murakumo")
	h.wait(t, "the next daemon shows the rate", copies)
	if now := copier(); first == "" || now != first {
		t.Errorf("process %q has begun the copy, and %q makes it now", first, now)
	}
}

// slowDown limits the rate of what a host receives, until fast is called.
func (l *lab) slowDown(t *testing.T, host, rate string) (fast func()) {
	t.Helper()
	run(t, "tc", "-n", l.bridge, "qdisc", "add", "dev", "to-"+host, "root", "tbf", "rate", rate, "burst", "32kb", "latency", "20ms")
	return func() { run(t, "tc", "-n", l.bridge, "qdisc", "delete", "dev", "to-"+host, "root") }
}

// progress returns what the API says about the long work of a host, nil if there is none.
func (h *host) progress(t *testing.T) *dbreport.Progress {
	_, text, _ := strings.Cut(h.mrkmctl(t, "list", "db", "--json"), `"progress":`)
	var p *dbreport.Progress
	_ = json.NewDecoder(strings.NewReader(text)).Decode(&p) // the daemon may just start
	return p
}

// advances waits until work has a rate, and has come further than it was. It returns how far.
func (h *host) advances(t *testing.T, work dbreport.Work, was uint64) (done uint64) {
	t.Helper()
	wait(t, h.name+" goes on with its "+string(work), time.Minute, func() string {
		p := h.progress(t)
		if p == nil || p.Work != work || p.Rate == 0 {
			return "no rate"
		}
		if done = p.Done; done < was {
			t.Fatalf("it has begun again: %v, after %d bytes", p, was)
		} else if done == was {
			return p.String()
		}
		return ""
	})
	return done
}
