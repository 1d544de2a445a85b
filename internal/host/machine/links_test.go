package machine

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"murakumo/internal/lib/wake"
	"murakumo/internal/testkit/needs"
)

func TestWatchLinks(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	ctx, cancel := context.WithCancel(t.Context())
	changed := wake.New()
	var watching sync.WaitGroup
	watching.Go(func() { WatchLinks(ctx, changed.Set) })
	defer watching.Wait()
	defer cancel()
	await := func(what string) {
		select {
		case <-changed:
		case <-time.After(time.Minute):
			t.Fatalf("no call after %s", what)
		}
	}
	await("the start")
	if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "switch"}); err != nil {
		t.Fatal(err)
	}
	await("a new interface")
}

// Each call costs a look at all services.
func TestSettingsOfLinksAreNoChange(t *testing.T) {
	calls := 0
	read := onNewFlags(func() { calls++ })
	for i, report := range []struct {
		kind  uint16
		flags uint32
		calls int
	}{
		{unix.RTM_NEWLINK, unix.IFF_UP | unix.IFF_RUNNING, 1},
		{unix.RTM_NEWLINK, unix.IFF_UP | unix.IFF_RUNNING, 1},
		{unix.RTM_NEWLINK, unix.IFF_UP, 2},
		{unix.RTM_DELLINK, unix.IFF_UP, 3},
		{unix.RTM_NEWLINK, unix.IFF_UP, 4},
	} {
		link := nl.IfInfomsg{IfInfomsg: unix.IfInfomsg{Index: 2, Flags: report.flags}}
		if read(report.kind, link.Serialize()); calls != report.calls {
			t.Errorf("%d calls after report %d, want %d", calls, i, report.calls)
		}
	}
}

func TestLoopbackIsDown(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	if !LoopbackIsDown() {
		t.Error("it is up in a new network")
	}
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}); err != nil {
		t.Fatal(err)
	}
	if LoopbackIsDown() {
		t.Error("it is still down")
	}
}
