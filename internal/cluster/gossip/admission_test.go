package gossip_test

import (
	"errors"
	"io"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/gossip/seal"
	"murakumo/internal/testkit/sim"
)

func admitted(h *host) error {
	select {
	case <-h.g.Admitted():
		return nil
	default:
		return errors.New("not admitted")
	}
}

// A node may act as soon as another one has accepted its key.
func TestAdmission(t *testing.T) {
	story(t, 3, func(t *testing.T, c *cluster) {
		for _, h := range c.all {
			if err := admitted(h); err != nil {
				t.Errorf("%v: %v", h.addr, err)
			}
		}
		c.all[2].crash(t)
		c.start(2, 0)
		within(t, 20*time.Millisecond, "the node is admitted", func() error { return admitted(c.all[2]) })
	})
}

// A node ends a connection in order only if the message was made with another key. A busy one that is too late resets it.
// So the other side can tell them apart.
func TestOnlyAnotherKeyIsRefused(t *testing.T) {
	story(t, 2, func(t *testing.T, c *cluster) {
		stranger := c.net.Listen(netip.AddrPortFrom(address(9), port))
		defer stranger.Crash()
		ring, err := seal.NewKeyring([]string{"garlic"})
		if err != nil {
			t.Fatal(err)
		}
		for _, tt := range []struct {
			sent string
			want error
		}{
			{seal.LabelHeader + string(ring.SealFrame([]byte("\x00\x80"))), io.EOF},
			{seal.LabelHeader, syscall.ECONNRESET}, // the rest is late
		} {
			conn, err := stranger.DialTimeout(netip.AddrPortFrom(address(1), port).String(), time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Write([]byte(tt.sent)); err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, tt.want) {
				t.Errorf("after %d bytes: %v, want %v", len(tt.sent), err, tt.want)
			}
			_ = conn.Close()
		}
	})
}

// A node that hears others does not act before it knows what they know, however late their responses are. If they hang for
// ever, it acts after a minute.
func TestLateResponses(t *testing.T) {
	for _, hang := range []time.Duration{50 * time.Second, time.Hour} {
		t.Run(hang.String(), func(t *testing.T) {
			story(t, 3, func(t *testing.T, c *cluster) {
				h := c.all[2]
				h.crash(t)
				for _, o := range c.all[:2] {
					c.net.Pause(o.addr, hang)
				}
				start := time.Now()
				c.start(2, h.cat.View().Own().Version())
				<-h.g.Admitted()
				took := time.Since(start)
				if alone := h.g.Alone(); hang < time.Minute && (alone || took < hang) || hang > time.Minute && (!alone || took < time.Minute || took > 62*time.Second) {
					t.Errorf("admitted after %v, alone: %v", took, alone)
				}
			})
		})
	}
}

// A node that hears another one needs to know what that one knows. Neither packets nor the news that it is busy are enough.
func TestBusyPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: sim.NewNetwork(1), all: []*host{{addr: address(1)}}, edit: func(cfg *gossip.Config) { cfg.Peers = []string{"10.0.0.9"} }}
		busy := c.net.Listen(netip.AddrPortFrom(address(9), port))
		ring, err := seal.NewKeyring([]string{"onion"})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for {
				select {
				case <-t.Context().Done():
					return
				case <-time.After(time.Second):
					_, _ = busy.WriteTo(ring.SealPacket([]byte("\x00\x80")), netip.AddrPortFrom(address(1), port).String())
				case conn := <-busy.StreamCh():
					_, _ = conn.Write(ring.SealFrame([]byte(seal.Busy)))
				}
			}
		}()
		start := time.Now()
		c.start(0, 0)
		defer c.end()
		defer busy.Crash()
		<-c.all[0].g.Admitted()
		if took := time.Since(start); took < time.Minute || took > 61*time.Second || c.all[0].g.Alone() {
			t.Errorf("admitted after %v, alone: %v", took, c.all[0].g.Alone())
		}
		if n := len(c.all[0].log.Lines("other nodes respond, but none has sent what it knows")); n != 1 {
			t.Errorf("%d lines say why", n)
		}
	})
}

// A node whose key is refused never acts. It names the peer once a minute, and that peer names it.
func TestWrongKeyIsNotAdmitted(t *testing.T) {
	story(t, 3, func(t *testing.T, c *cluster) {
		c.edit = func(cfg *gossip.Config) { cfg.Keys = []string{"garlic"} }
		foreign := &host{addr: address(4)}
		c.all = append(c.all, foreign)
		c.start(3, 0)
		time.Sleep(5 * time.Minute)
		if admitted(foreign) == nil {
			t.Error("the node may act")
		}
		if got := foreign.g.Excluded(); !strings.HasPrefix(got, "its auth-key differs from that of 10.0.0.") {
			t.Errorf("excluded: %q", got)
		}
		lines := foreign.log.Lines("this host is NOT in the cluster")
		if len(lines) < 4 || len(lines) > 6 || !strings.Contains(lines[0], "level=ERROR") || !strings.Contains(lines[0], "peer=10.0.0.") {
			t.Errorf("its log in five minutes: %q", lines)
		}
		if lines := c.all[0].log.Lines("peer=10.0.0.4"); len(lines) < 4 || len(lines) > 6 {
			t.Errorf("the log of an initial node: %q", lines)
		}
		for _, h := range c.all[:2] { // the initial nodes
			h.crash(t)
		}
		time.Sleep(9 * time.Second)
		if admitted(foreign) == nil {
			t.Error("the node may act at once when those that refuse it die")
		}
		// Its attempts come at random intervals, and have to time out before its 10 s alone begin. That takes 14 s to about 20 s.
		within(t, 15*time.Second, "no other node responds any more", func() error { return admitted(foreign) })
		if got := foreign.g.Excluded(); got != "" {
			t.Errorf("admitted, and excluded: %q", got)
		}
	})
}

// A node whose key is wrong after a restart does not act when all initial nodes are dead: it asks those of its earlier run.
func TestWrongKeyAndDeadInitialNodes(t *testing.T) {
	story(t, 4, func(t *testing.T, c *cluster) {
		h := c.all[3]
		known := h.g.Peers()
		h.leave(t)
		c.all[0].crash(t)
		c.all[1].crash(t)
		c.edit = func(cfg *gossip.Config) { cfg.Keys, cfg.Known = []string{"garlic"}, known }
		c.start(3, h.cat.View().Own().Version())
		time.Sleep(5 * time.Minute)
		if admitted(h) == nil {
			t.Error("the node may act")
		}
	})
}

// A node without a response from others acts alone after ten seconds, and at once if it knows no other node. In the first minute of its
// link, it does so only after its gateway has answered.
func TestAdmissionOfALonelyNode(t *testing.T) {
	for name, tt := range map[string]struct {
		peers        []string
		booted, link time.Duration // before and after the start
		from, to     time.Duration
		opens        time.Duration // the port of the switch, after the start; 0: unknown
	}{
		"alone":                     {nil, 0, 30 * time.Second, 0, time.Millisecond, 0},
		"lists itself":              {[]string{"10.0.0.1"}, 0, 30 * time.Second, 0, time.Millisecond, 0},
		"others are silent":         {[]string{"10.0.0.1", "10.0.0.9"}, time.Hour, 0, 9500 * time.Millisecond, 11 * time.Second, 0},
		"the machine has started":   {[]string{"10.0.0.1", "10.0.0.9"}, 20 * time.Second, 0, 39500 * time.Millisecond, 41 * time.Second, 0},
		"the link came up just now": {[]string{"10.0.0.1", "10.0.0.9"}, time.Hour, 30 * time.Second, 89500 * time.Millisecond, 91 * time.Second, 0},
		"its gateway answers":       {[]string{"10.0.0.1", "10.0.0.9"}, 5 * time.Second, 0, 9500 * time.Millisecond, 11 * time.Second, 1},
		"it answers later":          {[]string{"10.0.0.1", "10.0.0.9"}, 5 * time.Second, 0, 29500 * time.Millisecond, 31 * time.Second, 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				c := &cluster{t: t, net: sim.NewNetwork(1), all: []*host{{addr: address(1)}}, edit: func(cfg *gossip.Config) {
					cfg.Peers = tt.peers
					cfg.Booted = start.Add(-tt.booted)
					cfg.PortOpen = func() bool { return tt.opens > 0 && time.Since(start) >= tt.opens }
					cfg.LinkUp = func() bool { return time.Since(start) >= tt.link }
				}}
				c.start(0, 0)
				defer c.end()
				<-c.all[0].g.Admitted()
				if took := time.Since(start); took < tt.from || took > tt.to {
					t.Errorf("admitted after %v, want %v to %v", took, tt.from, tt.to)
				}
			})
		})
	}
}
