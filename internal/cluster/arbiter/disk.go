package arbiter

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
	pb "go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"
)

// disk keeps what a voter must not forget. save returns when everything is on the disk, or
// nothing of it.
type disk interface {
	load() (saved, error)
	save(saved) error
}

// saved is the content of a disk, or a change of it: what is nil stays.
type saved struct {
	wipe     bool // first forget everything
	identity *identity
	hard     *pb.HardState
	snapshot *pb.Snapshot
	received bool        // the snapshot is another voter's and replaces all entries, also later ones
	entries  []*pb.Entry // replace all entries from the first one's index
}

// keeps reports whether an entry that is on the disk outlives this change. The disk has to hold
// the entries that Raft's storage holds.
func (s saved) keeps(index uint64) bool {
	return !s.wipe && !s.received && (s.snapshot == nil || index > s.snapshot.GetMetadata().GetIndex()) &&
		(len(s.entries) == 0 || index < s.entries[0].GetIndex())
}

type identity struct {
	// ID is random and belongs to this file alone. It never returns on another disk.
	ID uint64 `json:"id"`
	// Place describes the file, so that a copy of it is noticed.
	Place   string   `json:"place"`
	Arbiter Identity `json:"arbiter,omitzero"`
	// Agreed are the voters with which this one agreed to start an arbiter.
	Agreed []Member `json:"agreed,omitempty"`
	// Former is what this voter had before it followed this arbiter. It may be the last copy, until the arbiter sends its own.
	Former *known `json:"former,omitempty"`
	// StandIn reports that no file listed this voter when it began.
	StandIn bool `json:"stand_in,omitempty"`
}

// database is a disk in a bbolt file.
type database struct {
	db    *bolt.DB
	place string
}

var (
	stateBucket = []byte("state")
	logBucket   = []byte("log")
)

// format is the format of the database. One without a format has format 1. A daemon does not touch a database of a later
// format, because a voter must not forget what it cannot read. So a release that raises it has to read the earlier one, too.
const format = "1"

// checkFormat refuses the database of a later release.
func checkFormat(state *bolt.Bucket) error {
	switch found := state.Get([]byte("format")); {
	case found == nil:
		return state.Put([]byte("format"), []byte(format))
	case string(found) != format:
		return fmt.Errorf("it has format %s, from a later release, and this one reads format %s: install that release again, or replace this voter", found, format)
	}
	return nil
}

// errDamaged means that the content of the database cannot be read. Only a new one helps.
var errDamaged = errors.New("the database is damaged")

// openDatabase opens or creates the file.
func openDatabase(path string) (d *database, err error) {
	defer func() { // bbolt panics on some damaged files
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second})
	if _, ofSystem := errors.AsType[unix.Errno](err); ofSystem || errors.Is(err, berrors.ErrTimeout) {
		return nil, fmt.Errorf("cannot open %s: %w", path, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	place, err := placeOf(path)
	if err == nil {
		err = db.Update(func(tx *bolt.Tx) error {
			state, err1 := tx.CreateBucketIfNotExists(stateBucket)
			_, err2 := tx.CreateBucketIfNotExists(logBucket)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			return checkFormat(state)
		})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot use %s: %w", path, err), db.Close())
	}
	return &database{db, place}, nil
}

func (d *database) close() error { return d.db.Close() }

// placeOf describes a file by what a copy cannot have: machine, inode and time of birth.
func placeOf(path string) (string, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return "", fmt.Errorf("cannot stat %s: %w", path, err)
	}
	machine, _ := os.ReadFile("/etc/machine-id") // not everywhere
	return fmt.Sprintf("%s/%d/%d.%d", strings.TrimSpace(string(machine)), s.Ino, s.Btime.Sec, s.Btime.Nsec), nil
}

func (d *database) load() (s saved, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	err = d.db.View(func(tx *bolt.Tx) error {
		state := tx.Bucket(stateBucket)
		if b := state.Get([]byte("identity")); b != nil {
			if err := json.Unmarshal(b, &s.identity); err != nil {
				return err
			}
		}
		if s.identity == nil || s.identity.Place != d.place {
			s = saved{} // a copy of another voter's database does not count
			return nil
		}
		if b := state.Get([]byte("hard")); b != nil {
			s.hard = new(pb.HardState)
			if err := proto.Unmarshal(b, s.hard); err != nil {
				return err
			}
		}
		if b := state.Get([]byte("snapshot")); b != nil {
			s.snapshot = new(pb.Snapshot)
			if err := proto.Unmarshal(b, s.snapshot); err != nil {
				return err
			}
		}
		return tx.Bucket(logBucket).ForEach(func(_, b []byte) error {
			e := new(pb.Entry)
			s.entries = append(s.entries, e)
			return proto.Unmarshal(b, e)
		})
	})
	if err != nil {
		return saved{}, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return s, nil
}

func (d *database) save(s saved) error {
	return d.db.Update(func(tx *bolt.Tx) error {
		state, log := tx.Bucket(stateBucket), tx.Bucket(logBucket)
		var errs []error
		put := func(name string, b []byte, err error) {
			if err == nil {
				err = state.Put([]byte(name), b)
			}
			errs = append(errs, err)
		}
		if s.wipe {
			errs = append(errs, state.Delete([]byte("hard")), state.Delete([]byte("snapshot")))
		}
		if s.identity != nil {
			s.identity.Place = d.place
			put("identity", encode(s.identity), nil)
		}
		if s.hard != nil {
			b, err := proto.Marshal(s.hard)
			put("hard", b, err)
		}
		if s.snapshot != nil {
			b, err := proto.Marshal(s.snapshot)
			put("snapshot", b, err)
		}
		errs = append(errs, remove(log, s.keeps))
		for _, e := range s.entries {
			b, err := proto.Marshal(e)
			if err == nil {
				err = log.Put(key(e.GetIndex()), b)
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

func key(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// remove deletes the entries that keeps does not keep.
func remove(log *bolt.Bucket, keeps func(index uint64) bool) error {
	var keys [][]byte
	_ = log.ForEach(func(k, _ []byte) error {
		if !keeps(binary.BigEndian.Uint64(k)) {
			keys = append(keys, k)
		}
		return nil
	})
	for _, k := range keys {
		if err := log.Delete(k); err != nil {
			return err
		}
	}
	return nil
}
