package machine

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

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
