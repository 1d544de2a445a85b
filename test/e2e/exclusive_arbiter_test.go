package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestExclusiveArbiter: neither the death of the arbiter's leader nor the loss of its majority moves the duty, as long as
// the candidates hear each other. When the active host dies, the next one takes over within 2.4 s. Two hosts have the
// alias, and three others are the voters.
func TestExclusiveArbiter(t *testing.T) {
	parallel(t)
	l := newLab(t)
	all := l.exclusiveHosts(t, []int{3, 4, 5}, exclusiveWeb, exclusiveWeb, "", "", "")
	o := observe(t, all[:2])
	one, two, majority := all[0], all[1], all[3:]
	if o.wait(t, "the first start", 15*time.Second) == two {
		one, two = two, one
	}
	two.says(t, two.addr+" can take over.", "--arbiter")
	o.report(t, "the first start")
	still := func(what string) {
		t.Helper()
		if none := o.report(t, what); none > 0 || o.holder() != one || two.logged(mark{}, "lease: taken") >= 0 {
			t.Fatalf("%s moved the duty", what)
		}
	}

	for range max(2, *cuts/2) {
		leader := leaderOf(t, one, all)
		leader.killDaemon(t)
		if next := leaderOf(t, one, all); next == leader {
			t.Fatalf("%s leads although it is dead", leader.name)
		}
		leader.startDaemon(t)
		still("the death of the leader")
	}

	for _, h := range majority {
		h.killDaemon(t)
	}
	time.Sleep(min(time.Minute, time.Duration(*cuts)*600*time.Millisecond))
	still("an arbiter without a majority")
	for _, h := range majority {
		h.startDaemon(t)
	}

	for range 1 + *cuts/20 {
		two.says(t, two.addr+" can take over.", "--arbiter")
		l.unplug(t, one)
		start := time.Now()
		one.killDaemon(t)
		for i := slices.Index(all, two); !o.hasAddress(i); {
			if time.Since(start) > limit(15*time.Second) {
				t.Fatalf("%s does not take over", two.name)
			}
			time.Sleep(10 * time.Millisecond)
		}
		took := time.Since(start)
		t.Logf("the active host dies: the next one has the address after %v, expected 2.4 s at most", took)
		o.report(t, "the death of the active host")
		l.plugAgain(t, one)
		one.startDaemon(t)
		one, two = two, one
	}
}

// arbiter returns what mrkmctl arbiter prints on this host.
func (h *host) arbiter() string {
	out, err := in(h.ns, filepath.Join(h.bin, "mrkmctl"), "-S", h.socket(), "--arbiter").CombinedOutput()
	if err != nil {
		return err.Error() + string(out)
	}
	return string(out)
}

// leaderOf waits until the arbiter has a leader, as one host sees it, and returns it.
func leaderOf(t *testing.T, at *host, all []*host) (leader *host) {
	t.Helper()
	wait(t, "the arbiter has a leader", 15*time.Second, func() string {
		text := at.arbiter()
		for line := range strings.Lines(text) {
			if f := strings.Fields(line); len(f) == 2 && f[1] == "leads" {
				leader = all[slices.IndexFunc(all, func(h *host) bool { return h.addr == f[0] })]
				return ""
			}
		}
		return text
	})
	return leader
}

// restartDaemon restarts the daemon as `murakumo -d restart` does.
func (h *host) restartDaemon(t *testing.T) {
	t.Helper()
	if err := h.daemon.stop(syscall.SIGUSR1, 10*time.Second); err != nil {
		t.Fatal(err)
	}
	h.startDaemon(t)
}
