package datadir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/database"
)

// copies is a host whose data are replaced again and again. As in /var/lib, only root can change the
// parent of the data directory. Its disk has 1 MB.
type copies struct {
	linked
	primary database.Source
	deleted []string // the entries of the journal
}

var unconfirmed = database.OldData{Kind: database.UnconfirmedTail, Shared: database.Position{Timeline: 1, Offset: 90}}

func newCopies(t *testing.T) *copies {
	c := &copies{linked: newLinked(t)}
	c.must(unix.Mount("tmpfs", c.home, "tmpfs", 0, "size=1m,mode=755"))
	t.Cleanup(func() { c.must(unix.Unmount(c.home, unix.MNT_DETACH)) })
	c.must(os.Mkdir(c.f.Path, 0o700), c.f.Owner.Chown(c.f.Path))
	c.fill()
	c.primary.SystemID = "s"
	c.primary.Timeline = 2
	c.primary.Forks = []database.Position{unconfirmed.Shared}
	c.f.OnDelete = func(what string) { c.deleted = append(c.deleted, what) }
	return c
}

// fill writes data that take two fifths of the disk.
func (c *copies) fill() {
	c.t.Helper()
	c.must(c.f.Owner.Do(func() error { return os.Mkdir(c.f.Path+"/shop", 0o700) }))
	c.must(c.f.Write(c.f.Path+"/shop/rows", strings.Repeat("x", 400<<10)))
}

func (c *copies) save() SavedFile {
	c.t.Helper()
	saved, err := c.f.SaveRemoved("cut", ".log", func(w io.Writer) error {
		_, err := io.WriteString(w, time.Now().String())
		return err
	})
	c.must(err)
	return saved
}

// replace begins a copy, and returns where the data went. The names of old copies have whole
// seconds, so it gives each a name that is unique.
func (c *copies) replace(old database.OldData, replaced Replaced) string {
	c.t.Helper()
	c.must(c.f.MakeRoom())
	aside := c.f.AsideDir + time.Now().Format(".000000000")
	c.must(os.Rename(c.f.AsideDir, aside))
	c.f.AsideDir = aside
	from := c.primary
	from.Replaces = old
	c.f.RotateOldCopies(from, replaced)
	return aside
}

// next ends a copy with small data, and begins one more.
func (c *copies) next() string {
	c.t.Helper()
	c.must(c.f.RemoveMarker(Copying), c.f.Write(c.f.Path+"/rows", "x"))
	return c.replace(unconfirmed, Replaced{Removed: c.save()})
}

// retry begins a copy again, as the daemon does after a failure or a crash.
func (c *copies) retry() {
	c.t.Helper()
	c.must(c.f.MakeRoom())
	c.f.RotateOldCopies(c.primary, Replaced{})
}

func TestOldCopiesAreBounded(t *testing.T) {
	c := newCopies(t)
	var before string
	var saved []SavedFile
	for round := range 4 {
		c.must(c.f.CheckSpaceForCopy(c.primary))
		c.f.forecast.validUntil = time.Time{}
		if lack := c.f.ForecastSpace(); lack != nil {
			t.Errorf("the forecast is wrong: %s", lack)
		}
		saved = append(saved, c.save())
		newest := c.replace(unconfirmed, Replaced{Removed: saved[round]})
		c.retry()
		if kept := c.f.AsideDirs(); !slices.Equal(kept, []string{newest}) || !Exists(newest+"/shop/rows") {
			t.Fatalf("copy %d leaves %v", round, kept)
		}
		if round > 0 {
			want := "deletes the old copy " + before + ": the transactions that the history of the primary lacks are in " + saved[round-1].Path
			if !slices.Equal(c.deleted[round-1:], []string{want}) {
				t.Errorf("the journal has %q", c.deleted)
			}
		}
		before = newest
		c.fill()
		c.must(c.f.RemoveMarker(Copying))
	}
	for _, file := range saved {
		c.must(c.f.readBack(file))
	}

	t.Log("an operator keeps the old copy")
	c.must(os.Rename(before, before+"-mine"))
	c.f.forecast.validUntil = time.Time{}
	err := c.f.CheckSpaceForCopy(c.primary)
	if err == nil || !strings.Contains(err.Error(), before+"-mine") || c.f.ForecastSpace() == nil {
		t.Errorf("the next copy has room: %v", err)
	}
}

func TestEarlierStateGoes(t *testing.T) {
	c := newCopies(t)
	log := c.home + "/log.before-1"
	c.must(os.Mkdir(log, 0o700), c.f.Owner.Chown(log), c.f.Write(log+"/log.000001", "x"))
	c.replace(database.OldData{Kind: database.EarlierState, Shared: unconfirmed.Shared}, Replaced{Log: BinaryLogIn(log, "log")})
	newest := c.next()
	if kept := c.f.AsideDirs(); !slices.Equal(kept, []string{newest}) || Exists(log) || len(c.deleted) != 1 {
		t.Errorf("kept: %v; the journal has %q", kept, c.deleted)
	}
}

func TestReplacementDeletesNothing(t *testing.T) {
	c := newCopies(t)
	c.replace(database.OldData{Kind: database.EarlierState, Shared: unconfirmed.Shared}, Replaced{})
	c.must(c.f.RemoveMarker(Copying), c.f.Write(c.f.Path+"/rows", "x"))
	c.replace(database.OldData{Replacement: 9}, Replaced{})
	if kept := c.f.AsideDirs(); len(kept) != 2 || len(c.deleted) != 0 {
		t.Errorf("kept: %v; the journal has %q", kept, c.deleted)
	}
}

func TestRoomForNewData(t *testing.T) {
	c := newCopies(t)
	if err := c.f.CheckRoom(1 << 60); err == nil {
		t.Error("the disk has room for an exabyte")
	}
}

// TestOldCopyStays: each case returns an old copy that has to outlive further copies.
func TestOldCopyStays(t *testing.T) {
	listed := func(c *copies) string { return c.replace(unconfirmed, Replaced{Removed: c.save()}) }
	for name, arrange := range map[string]func(c *copies) string{
		"the rules have no proof": func(c *copies) string {
			return c.replace(database.OldData{Shared: unconfirmed.Shared}, Replaced{Removed: c.save()})
		},
		"its transactions were not saved": func(c *copies) string { return c.replace(unconfirmed, Replaced{}) },
		"an earlier release has made it": func(c *copies) string {
			c.must(c.f.MakeRoom(), os.Rename(c.f.AsideDir, c.f.Path+".before-1"))
			return c.f.Path + ".before-1"
		},
		"its saved transactions are damaged": func(c *copies) string {
			saved := c.save()
			aside := c.replace(unconfirmed, Replaced{Removed: saved})
			c.must(c.f.Write(saved.Path, "other"))
			return aside
		},
		"somebody has written to it": func(c *copies) string {
			aside := listed(c)
			c.must(os.Chtimes(aside+"/shop/rows", time.Time{}, time.Now().Add(time.Hour)))
			return aside
		},
		"a link has its name": func(c *copies) string {
			aside := listed(c)
			c.must(os.Rename(aside, c.home+"/mine"), os.Symlink(c.home+"/mine", aside))
			return aside
		},
		"somebody has moved its log": func(c *copies) string {
			log := c.home + "/log.before-1"
			c.must(os.Mkdir(log, 0o700), c.f.Owner.Chown(log))
			aside := c.replace(unconfirmed, Replaced{Removed: c.save(), Log: BinaryLogIn(log, "log")})
			c.must(os.Rename(log, c.home+"/mine"))
			return aside
		},
		"it has the earlier data of a person": func(c *copies) string {
			c.must(c.f.Owner.Do(func() error { return os.Mkdir(c.f.Path+"/.before-1", 0o700) }))
			return listed(c)
		},
		"another directory is mounted in it": func(c *copies) string {
			c.must(os.Mkdir(c.home+"/other", 0o700), c.f.Owner.Chown(c.home+"/other"), os.Mkdir(c.f.Path+"/mounted", 0o700))
			c.must(unix.Mount(c.home+"/other", c.f.Path+"/mounted", "", unix.MS_BIND, ""))
			return listed(c)
		},
		"it has rows that copies leave out": func(c *copies) string {
			aside := listed(c) // as an earlier release has listed it
			c.f.ExpectCopyable = func(data string) error {
				if Exists(data + "/shop/rows") {
					return errors.New("no copy has these rows")
				}
				return nil
			}
			return aside
		},
		"an older backup was adopted": func(c *copies) string {
			aside := listed(c)
			c.primary.Forks = []database.Position{{Timeline: 1, Offset: 50}}
			return aside
		},
		"another database was adopted": func(c *copies) string {
			aside := listed(c)
			c.primary.SystemID = "other"
			return aside
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopies(t)
			aside := arrange(c)
			c.next()
			if !Exists(aside+"/shop/rows") || len(c.deleted) > 0 {
				t.Errorf("%s is not whole; the journal has %q", aside, c.deleted)
			}
		})
	}
}

// TestNewestCopyStays: the files that a killed copy has left are set aside, too. They replace no old copy.
func TestNewestCopyStays(t *testing.T) {
	c := newCopies(t)
	newest := c.replace(unconfirmed, Replaced{Removed: c.save()})
	c.must(c.f.Write(c.f.Path+"/half", "x"))
	c.replace(database.OldData{}, Replaced{})
	if !Exists(newest + "/shop/rows") {
		t.Error("the only whole data of this host are gone")
	}
}

// TestRetryMakesRoom: an attempt has ended between MakeRoom and RotateOldCopies.
func TestRetryMakesRoom(t *testing.T) {
	const future = "29990102-030405"
	for _, row := range []struct {
		name, time               string
		isPartial, isLost, stays bool
	}{
		{name: "newer data were set aside", time: future},
		{name: "they are a part of a copy", time: future, isPartial: true, stays: true},
		{name: "the clock has gone back since", time: "19990102-030405"},
		{name: "a person has named them", time: future + "-mine", stays: true},
		{name: "the primary has lost transactions since", time: future, isLost: true, stays: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCopies(t)
			listed := c.replace(unconfirmed, Replaced{Removed: c.save()})
			c.fill()
			if !row.isPartial {
				c.must(c.f.RemoveMarker(Copying))
			}
			other := c.f.Path + asideInfix + row.time
			c.must(c.f.MakeRoom(), os.Rename(c.f.AsideDir, other))
			if row.isLost {
				c.primary.Forks = []database.Position{{Timeline: 1, Offset: 50}}
			}
			c.retry()
			if Exists(listed+"/shop/rows") != row.stays || !Exists(other+"/shop/rows") {
				t.Errorf("the retry leaves %v", c.f.AsideDirs())
			}
		})
	}
}

// TestRetryKeepsNewestCopy: the clock has gone back, so the name of older data has a later time.
func TestRetryKeepsNewestCopy(t *testing.T) {
	c := newCopies(t)
	c.must(os.Mkdir(c.f.Path+asideInfix+"29990102-030405", 0o700))
	newest := c.replace(unconfirmed, Replaced{Removed: c.save()})
	c.retry()
	if !Exists(newest + "/shop/rows") {
		t.Errorf("the retry leaves %v", c.f.AsideDirs())
	}
}

// TestFilesBesideLogStay: an operator keeps files in the directory of a log on another disk.
func TestFilesBesideLogStay(t *testing.T) {
	const segment = "00000001000000000000000A"
	ofServer := map[string][]string{
		"binary log": {"bin.000012", "bin.000012.idx", "bin.index", "bin.state", "bin.murakumo", "bin.touch"},
		"WAL": {
			segment, segment + ".partial", segment + ".00000028.backup", "00000002.history", "xlogtemp.7",
			"archive_status/" + segment + ".done", "archive_status/00000002.history.ready",
			"summaries/" + segment + "0000000000000028.summary",
		},
	}
	for log, ofOperator := range map[string][]string{
		"binary log": {"", "bin.tar.gz", "bin.000012.bak", "bin.backup/bin.000001", "bin.2026/bin.000001"},
		"WAL":        {"", segment + ".gz", "archive/" + segment, "backup/base.tar", "archive_status/notes"},
	} {
		for _, mine := range ofOperator {
			t.Run(log+" "+mine, func(t *testing.T) {
				c := newCopies(t)
				dir := c.home + "/log.before-1"
				for _, name := range append([]string{mine}, ofServer[log]...) {
					if file := filepath.Join(dir, name); name != "" {
						c.must(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600))
						c.must(c.f.Owner.Chown(dir), c.f.Owner.Chown(filepath.Dir(file)))
					}
				}
				replaced := Replaced{Removed: c.save(), Log: WALIn(dir)}
				if log == "binary log" {
					replaced.Log = BinaryLogIn(dir, "bin")
				}
				older := c.replace(unconfirmed, replaced)
				c.next()
				if stays := mine != ""; Exists(older) != stays || Exists(filepath.Join(dir, mine)) != stays {
					t.Errorf("kept: %v; the journal has %q", c.f.AsideDirs(), c.deleted)
				}
			})
		}
	}
}

func TestDeletionFollowsNoLink(t *testing.T) {
	c := newCopies(t)
	mine := c.home + "/mine"
	c.must(os.Mkdir(mine, 0o700), c.f.Owner.Chown(mine), c.f.Write(mine+"/rows", "x"))
	c.must(os.Symlink(mine, c.f.Path+"/mine"), os.Symlink(c.root, c.f.Path+"/shop/root"))
	ofRoot := c.list()
	older := c.replace(unconfirmed, Replaced{Removed: c.save()})
	c.next()
	if Exists(older) || !Exists(mine+"/rows") || c.list() != ofRoot {
		t.Errorf("the old copy is there: %t; the target of its link: %t", Exists(older), Exists(mine+"/rows"))
	}
}

// TestDeletionSurvivesCrash: the daemon ends at each of its syncs. Whatever has the name of an old
// copy then is whole, and the next daemon ends the deletion.
func TestDeletionSurvivesCrash(t *testing.T) {
	defer func(real func(*os.File) error) { fsync = real }(fsync)
	for crashAt, hasCrashed := 1, true; hasCrashed; crashAt++ {
		fsync = (*os.File).Sync
		c := newCopies(t)
		log := c.home + "/log.before-1"
		c.must(os.Mkdir(log, 0o700), c.f.Owner.Chown(log), c.f.Write(log+"/log.000001", "x"))
		older := c.replace(unconfirmed, Replaced{Removed: c.save(), Log: BinaryLogIn(log, "log")})
		c.f.WaitForDaemon = func() error { return errors.New("not yet") }
		newest := c.next()
		c.f.WaitForDaemon = nil
		c.must(c.f.MakeRoom())

		syncs := 0
		fsync = func(*os.File) error {
			if syncs++; syncs == crashAt {
				panic("crash")
			}
			return nil
		}
		func() {
			defer func() { hasCrashed = recover() != nil }()
			c.f.RotateOldCopies(c.primary, Replaced{})
		}()
		if Exists(older) && !Exists(older+"/shop/rows") {
			t.Errorf("crash %d leaves a part that looks whole", crashAt)
		}
		fsync = (*os.File).Sync
		c.retry()
		logs, _ := filepath.Glob(log + "*") // the pattern is valid
		if kept := c.f.AsideDirs(); !slices.Equal(kept, []string{newest}) || len(logs) > 0 || len(c.deleted) == 0 {
			t.Errorf("crash %d leaves %v and %v; the journal has %q", crashAt, kept, logs, c.deleted)
		}
	}
}

func TestSaveRemoved(t *testing.T) {
	c := newCopies(t)
	defer func(real func(*os.File) error) { fsync = real }(fsync)
	var synced []string
	fsync = func(f *os.File) error { synced = append(synced, filepath.Base(f.Name())); return nil }
	saved := c.save()
	if want := []string{"home", "unfinished", "data.removed"}; !slices.Equal(synced, want) {
		t.Errorf("the disk has %v, want %v", synced, want)
	}
	if info, err := os.Stat(saved.Path); err != nil || info.Mode() != fs.FileMode(0o600) {
		t.Errorf("others can read the rows: %v", err)
	}

	write := func(size int) error {
		_, err := c.f.SaveRemoved("cut", ".log", func(w io.Writer) error {
			_, err := io.WriteString(w, strings.Repeat("x", size))
			return err
		})
		return err
	}
	if write(400<<10) == nil {
		t.Error("the file has taken more than half of the free space")
	}
	fsync = func(f *os.File) error { _ = f.Truncate(1); return nil } // it fails for a directory
	if write(10) == nil {
		t.Error("a file that the disk has lost counts as saved")
	}
}
