package arbiter

import (
	"net/netip"
	"time"
)

// This file finds voters that cannot write, before a lease depends on them. A voter writes only when
// a lease changes, which can be months away. Until then it answers reads, and would seem to work.

// TestDisk makes the voter of this host try a write. It does not block. Call it when another write
// to its disk has failed: only the voter can tell whether its file has room left.
func (a *Arbiter) TestDisk() { a.suspectDisk.Set() }

// testDisk writes a transaction that changes nothing.
func (v *voter) testDisk() { v.failedTest = v.disk.save(saved{}) != nil }

// isUnwritable reports whether the latest write or test has failed.
func (v *voter) isUnwritable() bool { return v.unsaved != nil || v.failedTest }

// diskReport is what the latest response of a voter has said of its disk.
type diskReport struct {
	at         time.Time
	unwritable bool
}

// lacksDisks reports whether a majority of the voters answers only with those that cannot write.
func lacksDisks(voters []netip.Addr, reports map[netip.Addr]diskReport, now time.Time) bool {
	writing, failing := 0, 0
	for _, voter := range voters {
		switch r := reports[voter]; {
		case now.Sub(r.at) >= worksFor:
		case r.unwritable:
			failing++
		default:
			writing++
		}
	}
	return failing > 0 && writing <= len(voters)/2
}
