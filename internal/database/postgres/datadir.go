package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// dataDir is the data directory: the paths of its files, and checks that need no running server.
type dataDir struct {
	*datadir.Dir
}

// hasData reports whether the data folder has a database. Base backups send this file last.
func (dd *dataDir) hasData() bool { return datadir.Exists(filepath.Join(dd.Path, "global/pg_control")) }

// expectNoForeignFiles returns an error if the folder has files of something else. A copy would move them away.
func (dd *dataDir) expectNoForeignFiles() error {
	files, err := os.ReadDir(dd.Path)
	harmless := []string{datadir.LostAndFound, autoConf, "standby.signal"} // a new disk has the first one, and the drop-in of the unit writes the others before each start
	files = slices.DeleteFunc(files, func(x os.DirEntry) bool { return slices.Contains(harmless, x.Name()) })
	if errors.Is(err, os.ErrNotExist) || err == nil && len(files) == 0 || datadir.Exists(filepath.Join(dd.Path, "PG_VERSION")) {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("%s has files, but no data of PostgreSQL: mount its disk if that is missing, correct `data` in the configuration, or name an empty folder inside it", dd.Path))
}

func (dd *dataDir) pidFile() string { return filepath.Join(dd.Path, "postmaster.pid") }

// standbySignal is the file with which PostgreSQL starts as a replica.
func (dd *dataDir) standbySignal() string { return filepath.Join(dd.Path, "standby.signal") }

// autoConf is the file of ALTER SYSTEM. Of several lines with one setting, the last one counts.
const autoConf = "postgresql.auto.conf"

func (dd *dataDir) autoConf() string { return filepath.Join(dd.Path, autoConf) }

// passwordFile has the password for other servers. A setting would show it in the log of this one.
func (dd *dataDir) passwordFile() string { return filepath.Join(dd.Path, "murakumo.pgpass") }

// resolve returns the path of a file that a setting names.
func (dd *dataDir) resolve(file string) string {
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(dd.Path, file)
}

// accessProblem returns that PostgreSQL may not read a file or a folder, and the command; "" if it may.
func (dd *dataDir) accessProblem(path string) string {
	if closed := dd.Owner.Closed(path); closed != "" {
		return harm + ", because " + closed
	}
	return ""
}

// predatesCopy reports whether data are older than the last copy that an earlier release has noted, because that copy went to another disk.
func (dd *dataDir) predatesCopy(st database.Status) bool {
	var system, place string
	var copied database.Position
	_, err := fmt.Sscan(dd.Copied(), &system, &copied.Timeline, &place)
	if err == nil {
		copied.Offset, err = parseLSN(place)
	}
	return err == nil && system == st.SystemID && !st.Restored && st.Compare(copied) < 0
}

// fullDisk returns that a disk of the data has too little space for a primary, "" if each has enough.
func (dd *dataDir) fullDisk() string {
	return service.FullDisk(dd.Path, filepath.Join(dd.Path, "pg_wal"))
}

// unreadableLostAndFound returns that PostgreSQL cannot read lost+found on a disk of the data, "" if it can: pg_basebackup and pg_rewind read all folders there, also for other hosts.
func (dd *dataDir) unreadableLostAndFound() string {
	links, _ := filepath.Glob(filepath.Join(dd.Path, "pg_tblspc", "*")) // the pattern is valid
	for _, path := range append(links, dd.Path, filepath.Join(dd.Path, "pg_wal")) {
		if err := dd.Owner.ExpectLostAndFound(path); err != nil {
			return err.Error()
		}
	}
	return ""
}

// restrictMode sets the mode of the data folder to that of its subfolders, which pg_basebackup copies from the primary. PostgreSQL does not start if all users
// can read the data folder, as on a new disk.
func (dd *dataDir) restrictMode() error {
	inside, err := os.Stat(filepath.Join(dd.Path, "global"))
	if err != nil {
		return err
	}
	return dd.Owner.Do(func() error { return os.Chmod(dd.Path, 0o700|inside.Mode().Perm()&0o050) })
}
