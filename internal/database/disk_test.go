package database

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// primaryOf returns a primary whose replicas both follow, with the group of three.
func primaryOf(t *testing.T) *node {
	n := newNode(t)
	n.look(addrOf(1), addrOf(2))
	n.expect("Write", Take{Token: 7, Note: noteOf(0, 3, 6, three)})
	n.expect("Summon Confirm", n.done(Done{}))
	n.expect("Prove", n.done(Done{}))
	n.expect("Ended", n.done(Done{}))
	return n
}

// fail lets the disk fail for a while. The server answers meanwhile.
func (n *node) fail(d time.Duration) {
	n.Helper()
	for range d / time.Second {
		n.now = n.now.Add(time.Second)
		if strings.Contains(n.step(nil), "Touch") {
			n.step(Touched{errors.New("no space left")})
		}
	}
}

func TestFullDisk(t *testing.T) {
	n := primaryOf(t)
	if n.fail(10 * time.Second); n.Unfit || n.Why != "" {
		t.Errorf("after 10 s: %q", n.Why)
	}
	if d := n.Summary(Config{}); !d.Unwritable || d.Why != "cannot write: no space left" {
		t.Errorf("people hear nothing before the takeover: %+v", d)
	}
	if n.fail(10 * time.Second); !n.Unfit {
		t.Error("after 20 s, no other host should take over")
	}
	n.step(Touched{})
	if n.step(nil); n.Unfit || n.Why != "" || n.Summary(Config{}).Unwritable {
		t.Errorf("it can write again: %q", n.Why)
	}

	t.Log("it goes on if no other host could take over")
	for what, change := range map[string]func(n *node){
		"the arbiter does not work":                       func(n *node) { n.at.Stuck = true },
		"a host with newer transactions may be missing":   func(n *node) { n.look(addrOf(1)) },
		"the replicas follow, and their daemons are dead": func(n *node) { n.at.Hosts = []Peer{{Host: addrOf(1)}, {Host: addrOf(2)}} },
	} {
		n := primaryOf(t)
		change(n)
		if n.fail(35 * time.Second); n.Unfit || !strings.Contains(n.Why, "goes on") {
			t.Errorf("%s: unfit %v, %q", what, n.Unfit, n.Why)
		}
	}
}

// One attempt can hang. The next one begins when it has ended.
func TestHangingDisk(t *testing.T) {
	n := primaryOf(t)
	n.now = n.now.Add(touchEvery)
	n.expect("Touch", nil)
	for i := range 40 {
		n.now = n.now.Add(time.Second)
		if got := n.step(nil); strings.Contains(got, "Touch") {
			t.Fatalf("another attempt: %s", got)
		}
		if i == 20 && n.Unfit {
			t.Error("20 s are too short")
		}
	}
	if !n.Unfit {
		t.Errorf("after 40 s: %q", n.Why)
	}

	t.Log("the daemon stood still, and not the disk")
	n = primaryOf(t)
	n.now = n.now.Add(touchEvery)
	n.expect("Touch", nil)
	n.now = n.now.Add(time.Hour)
	if n.step(nil); n.Unfit || n.Untouched != 1 {
		t.Errorf("after an hour without a step: %d failures", n.Untouched)
	}
}

// A busy host may not answer some looks.
func TestServerThatDoesNotAnswer(t *testing.T) {
	n := primaryOf(t)
	writable := n.Server
	unseen := Unseen{Status{SystemID: "s"}, errors.New("timeout")}
	for range maxUnseen - 1 {
		n.expect("", unseen)
	}
	n.expect("", Looked{writable})
	for range maxUnseen - 1 {
		n.expect("", unseen)
	}
	n.expect("Ended", unseen)

	t.Log("people read what the server of a replica says")
	n = newNode(t)
	for range maxUnseen {
		n.step(unseen)
	}
	if n.Why != "timeout" || !n.Refuses {
		t.Errorf("got %q", n.Why)
	}

	t.Log("a daemon that has just started says why it knows nothing")
	n = newNode(t)
	n.State = State{System: "s"}
	if n.expect("", Unseen{Err: errors.New("no programs")}); n.Known || n.Why != "no programs" {
		t.Errorf("known %v, %q", n.Known, n.Why)
	}
	if n.step(Looked{writable}); n.Why != "" {
		t.Errorf("it was repaired, and says %q", n.Why)
	}
}
