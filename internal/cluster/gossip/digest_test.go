package gossip

import (
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/loglimit"
)

func TestResponsesLeadToExchanges(t *testing.T) {
	const probe = time.Second
	begin := time.Now()
	a, b := summary{1, time.Minute}, summary{2, time.Minute}
	news := summary{3, time.Second} // changed a second ago
	tests := []struct {
		what        string
		own, theirs summary
		nodes       int
		silent      time.Duration // no responses before
		want        int           // exchanges within a minute of responses
	}{
		{what: "the same", own: a, theirs: a, nodes: 5, want: 0},
		{what: "a difference, though nothing changes: less and less often, if that does not help", own: a, theirs: b, nodes: 1000, want: 4},
		{what: "records change all the time", own: a, theirs: news, nodes: 5, want: 5},
		{what: "records change all the time in a large cluster", own: news, theirs: a, nodes: 1000, want: 1},
		{what: "a response without a summary", own: a, theirs: decodeSummary(nil), nodes: 5, want: 5},
		{what: "a response was lost", own: a, theirs: a, nodes: 5, silent: 2 * time.Second, want: 7},
	}
	for _, test := range tests {
		c, got, now := comparison{response: begin}, 0, begin.Add(test.silent)
		for range 60 {
			now = now.Add(probe)
			if c.responded(test.own, test.theirs, test.nodes, probe, now) {
				got++
			}
		}
		if got != test.want {
			t.Errorf("%s: %d exchanges, want %d", test.what, got, test.want)
		}
	}
}

func TestSummary(t *testing.T) {
	here, there := addr("10.0.0.1"), addr("10.0.0.2")
	put := func(c *catalog.Catalog, o catalog.Owner, ttl uint32) *catalog.Set {
		return c.Update(func(own *catalog.Edit) {
			_ = own.Put(catalog.Record{Name: "a", Addr: o, TTL: ttl, Priority: catalog.Origin})
		}).Own()
	}
	a, b := catalog.New(catalog.Options{Self: here}), catalog.New(catalog.Options{Self: there})
	ours, theirs := put(a, here, 60), put(b, there, 60)
	if summarize(a.View()) == summarize(b.View()) {
		t.Error("different tables have one hash")
	}
	now := time.Now()
	a.Merge(theirs)
	b.Merge(ours)
	a.SetStatus(there, catalog.Alive, now)
	b.SetStatus(here, catalog.Alive, now)
	if summarize(a.View()) != summarize(b.View()) {
		t.Error("equal tables have different hashes")
	}
	var c comparison
	c.summary(a.View(), 0, now)
	if got := c.summary(a.View(), 0, now.Add(time.Hour)); got.age != time.Hour {
		t.Errorf("%v, want an hour without changes", got.age)
	}
	put(a, here, 61)
	got := c.summary(a.View(), 0, now.Add(time.Hour))
	if got.age != 0 || got.hash == summarize(b.View()) {
		t.Errorf("a change was not noticed: %v", got)
	}
	if decoded := decodeSummary(got.encode()); decoded != got {
		t.Errorf("%v became %v", got, decoded)
	}
}

// A node that missed the command to clear the dead notices that. It does not matter on which nodes a command has ended.
func TestClearingIsCompared(t *testing.T) {
	dead, now := addr("10.0.0.3"), time.Now()
	d := newDelegate(addr("10.0.0.1"), catalog.New(catalog.Options{Self: addr("10.0.0.1")}), new(removals), timing{}, loglimit.Logger{})
	before := d.summary(now).hash
	d.removals.forgets.record(command{target: dead, number: 7}, now)
	if d.summary(now).hash == before {
		t.Error("a command changes nothing")
	}
	if d.summary(now.Add(comparedFor)).hash != before {
		t.Error("an old command counts")
	}
	d.cat.SetStatus(dead, catalog.Alive, now)
	alive := d.summary(now).hash
	d.removals.forgets.met(dead, now.Add(time.Second))
	if d.summary(now).hash != alive {
		t.Error("the target is alive, but its command counts")
	}
}
