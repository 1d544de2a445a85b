package call

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAskInTurns(t *testing.T) {
	for _, c := range []struct {
		hosts int
		takes time.Duration // each reply
		asked int
	}{
		{100, time.Millisecond, 100},
		{1000, time.Millisecond, maxAsked},
		{100, 300 * time.Millisecond, 2 * AtOnce}, // the third turn would begin after half of the time
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			hosts := []netip.Addr{client}
			for len(hosts) < c.hosts {
				hosts = append(hosts, hosts[len(hosts)-1].Next())
			}
			var open atomic.Int32
			replies := Gather(ctx, hosts, func(host netip.Addr) Reply[Nothing] {
				if open.Add(1) > AtOnce {
					t.Error("too many requests are open")
				}
				time.Sleep(c.takes)
				open.Add(-1)
				return Reply[Nothing]{Host: host}
			})
			for i, host := range hosts {
				if r := replies[i]; r.Host != host || (r.Missing == NotAsked) != (i >= c.asked) {
					t.Fatalf("%+v: reply %d is %+v", c, i, r)
				}
			}
		})
	}
}

// Only a request that changes nothing goes through a relay, and only if its caller allows that.
func TestAskAllRelays(t *testing.T) {
	for name, c := range map[string]struct {
		request Request[Nothing, netip.Addr]
		replies int
	}{
		"relayable": {readRequest, 2},
		"straight":  {readRequest.Straight(), 1},
		"direct":    {orderRequest, 1},
	} {
		inChain(t, func(t *testing.T, ctx context.Context, hosts *chain) {
			got := c.request.AskAll(ctx, hosts.peers[client], []netip.Addr{server, third, dead}, Nothing{})
			if len(got) != c.replies || got[server] != client {
				t.Errorf("%s: %v", name, got)
			}
		})
	}
}

var clockRequest = Declare[int64, time.Time]("time", Relayable).WithClock(func(t time.Time) time.Time { return t })

func TestReplyHasClock(t *testing.T) {
	const takes = 100 * time.Millisecond
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		if r := clockRequest.Reach(ctx, c.peers[client], server, 0); r.Missing != Unknown {
			t.Errorf("a host without the request replies %+v", r)
		}
		synctest.Wait()
		clockRequest.Handle(c.peers[server], func(_ context.Context, _ netip.Addr, ahead int64) time.Time {
			time.Sleep(takes / 2)
			defer time.Sleep(takes / 2)
			return time.Now().Add(time.Duration(ahead))
		})
		for ahead, want := range map[time.Duration]time.Duration{time.Hour: time.Hour, -time.Second: -time.Second, takes / 2: 0} {
			if r := clockRequest.Reach(ctx, c.peers[client], server, int64(ahead)); !r.OK() || r.ClockAhead != want {
				t.Errorf("a clock that is %v ahead gives %+v", ahead, r)
			}
		}
		if r := clockRequest.Reach(ctx, c.peers[client], dead, 0); r.Missing != NoResponse || r.Host != dead {
			t.Errorf("a dead host replies %+v", r)
		}
	})
}
