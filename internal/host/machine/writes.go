package machine

import (
	"errors"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// slowWrite is longer than a durable write takes on a disk that is well, also on a busy one. One such write is no problem yet: slowWrites of the
	// last keptWrites are.
	slowWrite              = 500 * time.Millisecond
	slowWrites, keptWrites = 2, 6
)

// Writes notes how long durable writes to the disks of this machine take. The commits of databases wait for them, and so do leases.
type Writes struct {
	mu      sync.Mutex
	folders map[string]*writesTo
}

// writesTo are the writes to one folder.
type writesTo struct {
	began time.Time // of the one that lasts; zero: none does
	took  []time.Duration
}

// Test writes into each of these folders, and does not wait for that. There is never more than one write in a folder that hangs.
// It calls failed for each folder in which the write fails.
func (w *Writes) Test(folders []string, failed func(folder string)) {
	w.test(folders, func(folder string) error {
		err := writeDurably(folder)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) { // some file systems have no files without a name
			failed(folder)
		}
		return err
	})
}

func (w *Writes) test(folders []string, write func(folder string) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.folders
	w.folders = map[string]*writesTo{}
	for _, folder := range folders {
		to := before[folder]
		if to == nil {
			to = &writesTo{}
		}
		if w.folders[folder] = to; !to.began.IsZero() {
			continue
		}
		to.began = time.Now()
		go func() {
			err := write(folder)
			w.mu.Lock()
			defer w.mu.Unlock()
			if err == nil { // otherwise other checks say what is wrong
				to.took = append(to.took, time.Since(to.began))
				to.took = to.took[max(0, len(to.took)-keptWrites):]
			}
			to.began = time.Time{}
		}()
	}
}

// Slow returns how long writes into a folder took at most lately, 0 if they are fast enough.
func (w *Writes) Slow(folder string) (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	to, slow := w.folders[folder], 0
	if to == nil {
		return 0
	}
	count := func(took time.Duration) {
		if longest = max(longest, took); took >= slowWrite {
			slow++
		}
	}
	for _, took := range to.took {
		count(took)
	}
	if !to.began.IsZero() {
		if count(time.Since(to.began)); time.Since(to.began) >= slowWrites*slowWrite {
			return longest // it hangs
		}
	}
	if slow < slowWrites {
		return 0
	}
	return longest
}

// writeDurably writes a file without a name, so nothing is left of it and no database finds it.
func writeDurably(folder string) error {
	f, err := os.OpenFile(folder, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteString("murakumo measures how long this takes\n"); err != nil {
		return err
	}
	return f.Sync()
}
