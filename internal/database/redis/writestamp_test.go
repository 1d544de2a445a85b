package redis

import "testing"

func TestWriteStamp(t *testing.T) {
	var w writeStamp
	before := w.after(serverState{})
	for _, poll := range []struct {
		what                  string
		changes, storedOffset uint64
		isWrite               bool
	}{
		{what: "nothing happens"},
		{what: "a client writes", changes: 1, isWrite: true},
		{what: "the daemon stores the offset", changes: 3, storedOffset: 200},
		{what: "both write", changes: 6, storedOffset: 400, isWrite: true},
		{what: "the server saves", storedOffset: 400},
		{what: "a client writes again", changes: 5, storedOffset: 400, isWrite: true},
		{what: "a client writes after a save", changes: 1, storedOffset: 400, isWrite: true},
	} {
		stamp := w.after(serverState{storedOffset: poll.storedOffset, persistence: persistence{changes: poll.changes}})
		if (stamp != before) != poll.isWrite {
			t.Errorf("%s: the stamp was %s, and is %s", poll.what, before, stamp)
		}
		before = stamp
	}
}
