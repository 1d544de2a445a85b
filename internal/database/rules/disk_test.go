package rules

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
)

// primaryOf returns a primary whose replicas both follow, with the group of three.
func primaryOf(t *testing.T) *node {
	n := newNode(t)
	n.poll(addrOf(1), addrOf(2))
	n.expect("WriteTopology", Take{Token: 7, Topology: topologyOf(0, 3, 6, three)})
	n.expect("AnnouncePrimary SetSyncGroup", n.done(TaskDone{}))
	n.expect("TestCommit", n.done(TaskDone{}))
	n.expect("Outcome", n.done(TaskDone{}))
	return n
}

// fail lets the disk fail for a while. The server answers meanwhile.
func (n *node) fail(d time.Duration) {
	n.Helper()
	for range d / time.Second {
		n.now = n.now.Add(time.Second)
		if strings.Contains(n.step(nil), "ProbeDisk") {
			n.step(DiskProbed{errors.New("no space left")})
		}
	}
}

func TestFullDisk(t *testing.T) {
	n := primaryOf(t)
	if n.fail(10 * time.Second); n.AsPrimary.Disk.WantsReplacement || n.Wait.Why != "" {
		t.Errorf("after 10 s: %q", n.Wait.Why)
	}
	if d := n.Summary(Config{}); !d.Unwritable || d.Why != "cannot write: no space left" {
		t.Errorf("people hear nothing before the takeover: %+v", d)
	}
	if n.fail(10 * time.Second); !n.AsPrimary.Disk.WantsReplacement {
		t.Error("after 20 s, no other host should take over")
	}
	n.step(DiskProbed{})
	if n.step(nil); n.AsPrimary.Disk.WantsReplacement || n.Wait.Why != "" || n.Summary(Config{}).Unwritable {
		t.Errorf("it can write again: %q", n.Wait.Why)
	}

	t.Log("it goes on if no other host could take over")
	for what, change := range map[string]func(n *node){
		"the arbiter does not work":                       func(n *node) { n.at.ArbiterDown = true },
		"a host with newer transactions may be missing":   func(n *node) { n.poll(addrOf(1)) },
		"the replicas follow, and their daemons are dead": func(n *node) { n.at.Hosts = []Peer{{Host: addrOf(1)}, {Host: addrOf(2)}} },
	} {
		n := primaryOf(t)
		change(n)
		if n.fail(35 * time.Second); n.AsPrimary.Disk.WantsReplacement || !strings.Contains(n.Wait.Why, "goes on") {
			t.Errorf("%s: unfit %v, %q", what, n.AsPrimary.Disk.WantsReplacement, n.Wait.Why)
		}
	}
}

// One attempt can hang. The next one begins when it has ended.
func TestHangingDisk(t *testing.T) {
	n := primaryOf(t)
	n.now = n.now.Add(probeInterval)
	n.expect("ProbeDisk", nil)
	for i := range 40 {
		n.now = n.now.Add(time.Second)
		if got := n.step(nil); strings.Contains(got, "ProbeDisk") {
			t.Fatalf("another attempt: %s", got)
		}
		if i == 20 && n.AsPrimary.Disk.WantsReplacement {
			t.Error("20 s are too short")
		}
	}
	if !n.AsPrimary.Disk.WantsReplacement {
		t.Errorf("after 40 s: %q", n.Wait.Why)
	}

	t.Log("the daemon stood still, and not the disk")
	n = primaryOf(t)
	n.now = n.now.Add(probeInterval)
	n.expect("ProbeDisk", nil)
	n.now = n.now.Add(time.Hour)
	if n.step(nil); n.AsPrimary.Disk.WantsReplacement || n.AsPrimary.Disk.FailureScore != 1 {
		t.Errorf("after an hour without a step: %d failures", n.AsPrimary.Disk.FailureScore)
	}
}

// A busy host may not answer some polls.
func TestServerThatDoesNotAnswer(t *testing.T) {
	n := primaryOf(t)
	writable := n.Server
	unseen := PollFailed{Status: database.Status{SystemID: "s"}, Err: errors.New("timeout")}
	for range maxFailedPolls - 1 {
		n.expect("QueryReplica QueryReplica", unseen)
	}
	n.expect("", Polled{writable})
	for range maxFailedPolls - 1 {
		n.expect("QueryReplica QueryReplica", unseen)
	}
	n.expect("QueryReplica QueryReplica Outcome", unseen)

	t.Log("people read what the server of a replica says")
	n = newNode(t)
	for range maxFailedPolls {
		n.step(unseen)
	}
	if n.Wait.Why != "timeout" || !n.Wait.ServerFailed {
		t.Errorf("got %q", n.Wait.Why)
	}

	t.Log("a daemon that has just started says why it knows nothing")
	n = newNode(t)
	n.State = State{Data: DataState{SystemID: "s"}}
	if n.expect("", PollFailed{Err: errors.New("no programs")}); n.Polls.HasStatus || n.Wait.Why != "no programs" {
		t.Errorf("known %v, %q", n.Polls.HasStatus, n.Wait.Why)
	}
	if n.step(Polled{writable}); n.Wait.Why != "" {
		t.Errorf("it was repaired, and says %q", n.Wait.Why)
	}
}

// The full disk of a primary has its own fault, and people still read why the primary stays.
func TestFullDiskHasFault(t *testing.T) {
	n := primaryOf(t)
	n.Server.Replicas = nil
	for range maxFailureScore / errorScore {
		n.step(DiskProbed{Err: errors.New("write /srv/touch: no space left on device")})
	}
	n.step(nil)
	all := n.Observe("db", Config{}).Problems()
	tellsAll := func(p problem.Problem) bool {
		const want = "the primary cannot write, and goes on because no other host could take over: " +
			"write /srv/touch: no space left on device"
		return fault.DiskUnwritable.In(p.Faults) && p.Words("a", "").Reason == want
	}
	if !slices.ContainsFunc(all, tellsAll) {
		t.Errorf("got %+v", all)
	}
}

// Most commits need no new file, so a primary without inodes is not down. It is replaced before it needs one.
func TestNoInodes(t *testing.T) {
	n := primaryOf(t)
	for probes := 1; probes <= maxFailureScore/errorScore; probes++ {
		n.step(DiskProbed{Err: fault.NoInodes.With(fault.Directory{Path: "/srv"}).Err()})
		all := n.Observe("db", Config{}).Problems()
		i := slices.IndexFunc(all, func(p problem.Problem) bool { return p.Code == "unwritable" })
		if probes > 1 && (i < 0 || all[i].Harm() != problem.SomeClients) {
			t.Fatalf("after %d probes: %+v", probes, all)
		}
	}
	if n.step(nil); !n.AsPrimary.Disk.WantsReplacement {
		t.Error("the primary stays")
	}
}

// Clients do not use the socket of the daemon. If only that is gone, nothing says that they fail.
func TestProbeWithoutSession(t *testing.T) {
	for want, err := range map[problem.Harm]error{
		problem.SomeClients: fault.WithoutSession(errors.New("dial unix: no such file or directory")),
		problem.AllClients:  errors.New("permission denied"),
	} {
		n := primaryOf(t)
		n.step(DiskProbed{Err: err})
		n.step(DiskProbed{Err: err})
		all := n.Observe("db", Config{}).Problems()
		if i := slices.IndexFunc(all, func(p problem.Problem) bool { return p.Code == "unwritable" }); i < 0 || all[i].Clients != want {
			t.Errorf("%v: got %+v", err, all)
		}
		if why := n.Summary(Config{}).Why; strings.Contains(why, "cannot write") != (want == problem.AllClients) {
			t.Errorf("%v: the primary %s", err, why)
		}
	}
}

// A test write needs new space, and a small commit may not. So the primary is down only while nothing is committed.
func TestCommitsOnFullDisk(t *testing.T) {
	// A letter is a second. In clients: c is a commit, and f a failed transaction. In want: d is degraded, and D down.
	const clients, want = ".cccc....ffcc..ff", "DdddddDDDDDdddDDD"
	for product, write := range map[string]func(s *database.Status, commits bool){
		"only commits reach the log": func(s *database.Status, commits bool) {
			if commits {
				s.Offset++
			}
		},
		"failed transactions count as writes": func(s *database.Status, commits bool) {
			s.Offset++
			s.WriteStamp += "w"
			if commits {
				s.CommitStamp += "c"
			}
		},
	} {
		n, got := primaryOf(t), ""
		full := DiskProbed{Err: errors.New("no space left on device")}
		n.step(full)
		for i, client := range clients {
			n.now = n.now.Add(time.Second)
			status := n.Server
			if product == "failed transactions count as writes" {
				status.CommitStamp = cmp.Or(status.CommitStamp, "an old commit")
			}
			if client != '.' {
				write(&status, client == 'c')
			}
			n.step(Polled{status})
			n.step(full)
			for _, p := range n.Observe("db", Config{}).Problems() {
				if p.Code == "unwritable" {
					got += map[problem.Harm]string{problem.SomeClients: "d", problem.AllClients: "D"}[p.Harm()]
				}
			}
			if isDue := (i+2)*errorScore >= maxFailureScore; n.AsPrimary.Disk.WantsReplacement != isDue {
				t.Errorf("%s: after %d probes, a takeover is wanted: %v", product, i+2, !isDue)
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", product, got, want)
		}
	}
}
