package arbiter

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"murakumo/internal/core/problem"
)

// This file finds voters that cannot write, before a lease depends on them. A voter writes only when
// a lease changes, which can be months away. Until then it answers reads, and would seem to work.

const (
	// reservedBytes is the room that a new file takes at once, so that a full disk stops no voter with a few leases.
	reservedBytes = 256 << 10
	// testBytes is more than the entries of a release and a takeover need.
	testBytes = 16 << 10
)

// TestDisk makes the voter of this host try a write. It does not block. Call it when another write
// to its disk has failed: the file of the voter may still have room.
func (a *Arbiter) TestDisk() { a.suspectDisk.Set() }

// testDisk sends the result of each test, until ctx is done. It repeats a failed test every second.
// The voter answers reads meanwhile: a broken disk can take long to fail.
func (a *Arbiter) testDisk(ctx context.Context, db *database, results chan<- error) {
	var again <-chan time.Time
	for {
		select {
		case <-a.suspectDisk:
		case <-again:
		case <-ctx.Done():
			return
		}
		err := db.makeRoom(testBytes)
		if again = nil; err != nil {
			again = time.After(time.Second)
		}
		select {
		case results <- err:
		case <-ctx.Done():
		}
	}
}

// reserve makes room in a small file. A voter works without that, so errors are left to its writes.
func (d *database) reserve() {
	isSmall := false
	_ = d.db.View(func(tx *bolt.Tx) error {
		isSmall = tx.Size() < reservedBytes
		return nil
	})
	var fs unix.Statfs_t // the last space of a disk is for the state file, too
	hasSpace := unix.Statfs(d.db.Path(), &fs) == nil && fs.Bavail*uint64(fs.Bsize) >= 16*reservedBytes
	if isSmall && hasSpace {
		_ = d.makeRoom(reservedBytes)
	}
}

// makeRoom stores a value of a size, and deletes it. The file keeps these pages for later writes.
// The size of the snapshot comes on top, because a write of the voter can copy that.
// All releases ignore the value, if a crash leaves it behind.
func (d *database) makeRoom(size int) (err error) {
	defer func() { // bbolt panics on some damaged files
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	name := []byte("padding") // a bucket of its own shares no page with the snapshot
	err = d.db.Update(func(tx *bolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(name)
		if err != nil {
			return err
		}
		snapshot := tx.Bucket(stateBucket).Get([]byte("snapshot"))
		return b.Put(name, make([]byte, size+len(snapshot)))
	})
	if err != nil {
		return err
	}
	return d.db.Update(func(tx *bolt.Tx) error { return tx.DeleteBucket(name) })
}

// noteTest takes the result of a test of the disk.
func (v *voter) noteTest(err error) {
	if err != nil && !v.failedTest {
		v.log.Error("arbiter: a test write has failed; this voter does not count until its disk is repaired", "error", err, "problem", problem.VoterFails.Code)
	}
	v.failedTest = err != nil
}

// isUnwritable reports whether the latest write or test has failed.
func (v *voter) isUnwritable() bool { return v.unsaved != nil || v.failedTest }

// diskReport is what the latest response of a voter has said of its disk.
type diskReport struct {
	at         time.Time
	unwritable bool
}

// lacksDisks reports whether a voter cannot write, and the other voters that answer are no majority.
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
