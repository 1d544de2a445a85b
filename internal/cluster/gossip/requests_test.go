package gossip

import (
	"maps"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
)

func TestRequests(t *testing.T) {
	self, owner, a, b := addr("10.0.0.1"), addr("10.0.0.2"), addr("10.0.0.3"), addr("10.0.0.4")
	view := catalog.New(catalog.Options{Self: self}).View()
	all := []catalog.Owner{owner, a, b}
	alive := func(o catalog.Owner) bool { return slices.Contains(all, o) }
	now := time.Now()
	w := make(requests)
	asked := func(at time.Time) []catalog.Owner {
		return slices.Collect(maps.Keys(w.due(at, self, view, alive)))
	}
	expect := func(what string, at time.Time, want ...catalog.Owner) {
		t.Helper()
		if got := asked(at); !slices.Equal(got, want) {
			t.Errorf("%s: asked %v, want %v", what, got, want)
		}
	}

	expect("no request", now)
	if !w.oldest().IsZero() {
		t.Error("nothing is missing, but the lag has begun")
	}
	begin := now
	w.note(setInfo{owner: b}, b, now)
	if !w.oldest().IsZero() {
		t.Error("no peer has reported a set, but the lag has begun")
	}
	delete(w, b)
	w.note(setInfo{owner: owner, version: 5}, a, now)
	expect("a peer that has it", now, a)
	expect("one request at a time", now.Add(retryDelay(0)-1))
	w.note(setInfo{owner: owner, version: 5}, b, now)
	expect("no response: the next peer, although a is second now", now.Add(retryDelay(0)), b)
	now = now.Add(retryDelay(0))
	expect("then the owner", now.Add(retryDelay(1)), owner)
	now = now.Add(retryDelay(1))
	expect("and from the start", now.Add(retryDelay(2)), b)
	now = now.Add(retryDelay(2))
	all = []catalog.Owner{owner}
	if !w.oldest().Equal(begin) {
		t.Errorf("the lag began at %v, want %v", w.oldest(), begin)
	}
	expect("only the owner is left", now.Add(retryDelay(3)), owner)
	now = now.Add(retryDelay(3))
	expect("given up", now.Add(retryDelay(4)))
	if len(w) != 0 || !w.nextDue().IsZero() {
		t.Errorf("given up, but still listed: %v", w)
	}

	w.note(setInfo{owner: owner, version: 5}, owner, now)
	w.note(setInfo{owner: owner, version: 6}, owner, now)
	expect("a new request", now.Add(retryDelay(0)), owner)
	w.advanced(owner, catalog.Revision{Version: 5}, now)
	expect("version 5 came, and version 6 is requested at once", now.Add(retryDelay(0)), owner)
	w.received(owner, catalog.Revision{Version: 6})
	if len(w) != 0 {
		t.Error("version 6 did not end its request")
	}

	w.note(setInfo{owner: owner, version: 5}, owner, now)
	all = nil
	expect("no peer is alive", now)
	if len(w) != 0 {
		t.Error("no peer is alive, but the request stays")
	}
}

// Requests to one node travel together and name the versions that we hold. If a
// delta does not apply, the whole set is requested.
func TestRequestsNameHeldVersion(t *testing.T) {
	self, a, b, c := addr("10.0.0.1"), addr("10.0.0.2"), addr("10.0.0.3"), addr("10.0.0.4")
	cat := catalog.New(catalog.Options{Self: self})
	owner := catalog.New(catalog.Options{Self: a})
	set := owner.Update(func(own *catalog.Edit) {
		_ = own.Put(catalog.Record{Name: "a", Addr: a, TTL: 60, Priority: catalog.Origin})
	}).Own()
	cat.Merge(set)
	alive := func(catalog.Owner) bool { return true }
	now := time.Now()
	w := make(requests)
	w.note(setInfo{owner: a, version: 5}, c, now)
	w.note(setInfo{owner: b, version: 5}, c, now)
	got := w.due(now, self, cat.View(), alive)
	want := []setInfo{infoOf(set), {owner: b}}
	if len(got) != 1 || !slices.Equal(got[c], want) {
		t.Errorf("asked %v, want %v of %v", got, want, c)
	}
	w.requestFull(a, now)
	if got := w.due(now, self, cat.View(), alive); len(got) != 1 || !slices.Equal(got[a], []setInfo{{owner: a}}) {
		t.Errorf("asked %v, want the whole set of %v", got, a)
	}
}
