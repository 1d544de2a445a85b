package mysql

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"murakumo/internal/database/datadir"
	"murakumo/internal/lib/textfile"
)

// identity keeps the system ID of the data. A file with the ID exists once the data are adopted: an
// operator or the first primary has chosen them, or they are a copy of such data.
type identity struct {
	opts *Options
	dir  *datadir.Dir
}

// file returns the path of the file with the system ID. Copies get the same ID.
func (id *identity) file() string { return filepath.Join(id.opts.DataDir, "murakumo.system") }

// isAdopted reports whether the data belong to a database of Murakumo.
func (id *identity) isAdopted() bool { return datadir.Exists(id.file()) }

// systemID returns the system ID. Before the data are adopted, it is derived from when and where
// they were created.
func (id *identity) systemID() string {
	if b, err := readMetadata(id.dir, id.file()); err == nil {
		return strings.TrimSpace(string(b))
	}
	var x unix.Statx_t
	schema := filepath.Join(id.opts.DataDir, "mysql")
	if err := unix.Statx(unix.AT_FDCWD, schema, 0, unix.STATX_INO|unix.STATX_BTIME, &x); err != nil {
		return ""
	}
	return fmt.Sprintf("%x-%x%08x", x.Ino, x.Btime.Sec, x.Btime.Nsec)
}

// persist writes the system ID, unless the data have one.
func (id *identity) persist(system string) error {
	if id.isAdopted() {
		return nil
	}
	return id.dir.Write(id.file(), system+"\n")
}

// isRestored reports whether the data are a backup that is not adopted yet. The daemon must neither
// replace it nor follow with it, because an operator has just restored it. No backup program copies
// the file with the system ID. It copies the schema murakumo, or leaves a file or a directory of
// its own.
func (id *identity) isRestored() bool {
	traces := []string{"murakumo", "mariadb_backup_info", "xtrabackup_info", "#clone"}
	return !id.isAdopted() && slices.ContainsFunc(traces, func(name string) bool {
		return datadir.Exists(filepath.Join(id.opts.DataDir, name))
	})
}

// maxMetadataSize limits the small files that the daemon and mariadb-backup keep with the data.
const maxMetadataSize = 64 << 10

// readMetadata reads a small file as the owner of the data.
func readMetadata(dir *datadir.Dir, file string) (text []byte, err error) {
	err = dir.Owner.Do(func() (err error) {
		text, _, err = textfile.Read(file, maxMetadataSize)
		return err
	})
	return text, err
}
