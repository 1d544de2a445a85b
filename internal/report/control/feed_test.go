package control

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

func change(n uint64) Event {
	return Event{Kind: EventHealth, Time: time.Now(), Transition: &Transition{Name: "web", Address: self, Number: n}}
}

func TestFeed(t *testing.T) {
	var f Feed
	f.Publish(change(1)) // without a reader
	a, b := f.Subscribe(), f.Subscribe()
	f.Publish(change(2))
	f.Publish(change(3))
	<-a.Wake()
	if events, missed := a.Take(); len(events) != 2 || events[0].Transition.Number != 2 || events[1].Transition.Number != 3 || missed != 0 {
		t.Errorf("a got %v and missed %d", events, missed)
	}
	a.Close()
	// b does not read. Its backlog is bounded, Publish does not wait, and b learns what it missed.
	for n := range uint64(2 * backlog) {
		f.Publish(change(4 + n))
	}
	<-b.Wake()
	events, missed := b.Take()
	if len(events) != backlog || missed != 2+2*backlog-backlog || events[0].Transition.Number != 2 {
		t.Errorf("b got %d from %d on and missed %d", len(events), events[0].Transition.Number, missed)
	}
	if events, missed := a.Take(); len(events) != 0 || missed != 0 {
		t.Errorf("a got %d and missed %d after Close", len(events), missed)
	}
	b.Close()
	if len(f.subscriptions) != 0 {
		t.Error("subscriptions are left")
	}
}

// A client that does not read delays neither Publish nor other clients. When it reads
// again, it learns how many events it missed.
func TestSlowWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		c, _ := servePipe(t, n)
		slow, _ := watch(t, t.Context(), c)
		quick, _ := watch(t, t.Context(), c)
		const many = 3 * backlog
		for i := range uint64(many) {
			n.Feed().Publish(change(i))
			if e := <-quick; e.Transition.Number != i {
				t.Fatalf("the other client got %v, want %d", e, i)
			}
			synctest.Wait() // the handler of the slow client takes all that it can, so there is one gap
		}
		next, missed := uint64(0), 0
		for missed == 0 {
			switch e := <-slow; e.Kind {
			case EventHealth:
				if e.Transition.Number != next {
					t.Fatalf("got %d, want %d", e.Transition.Number, next)
				}
				next++
			case EventMissed:
				missed = e.Missed
			default:
				t.Fatalf("got %v", e)
			}
		}
		if int(next)+missed != many || int(next) < backlog {
			t.Errorf("got %d and missed %d of %d", next, missed, many)
		}
		n.Feed().Publish(change(many))
		if e := <-slow; e.Transition == nil || e.Transition.Number != many {
			t.Errorf("after that: %v", e)
		}
	})
}

// The change that started a hook arrives before the event of the hook.
func TestTableBeforeFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		c, _ := servePipe(t, n)
		events, _ := watch(t, t.Context(), c)
		for i := range uint32(50) {
			n.put(t, catalog.Record{Name: "web", Addr: self, TTL: i, Priority: catalog.Master, Weight: 1})
			n.Feed().Publish(change(uint64(i)))
			a, b := <-events, <-events
			if a.Record == nil || b.Transition == nil {
				t.Fatalf("%d: %v before %v", i, a, b)
			}
		}
	})
}

func TestStreamsCloseTheirSubscription(t *testing.T) {
	n := newFakeNode(t)
	c, stop := serve(t, n)
	for i := range 3 {
		_, ended := watch(t, t.Context(), c)
		defer func() { <-ended }()
		if got := countSubscriptions(&n.feed); got != i+1 {
			t.Errorf("%d subscriptions, want %d", got, i+1)
		}
	}
	stop()
	if got := countSubscriptions(&n.feed); got != 0 {
		t.Errorf("%d subscriptions are left", got)
	}
}

func countSubscriptions(f *Feed) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.subscriptions)
}

func ExampleFeed() {
	var feed Feed
	subscription := feed.Subscribe()
	feed.Publish(Event{Kind: EventHook, Transition: &Transition{
		Name: "web", Address: self, Status: "active", Number: 7, Outcome: "ok", Seconds: 0.25,
	}})
	events, _ := subscription.Take()
	fmt.Println(events[0])
	// Output: 10.0.0.133 web: hook for active: ok after 0.25 s (transition 7)
}
