package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// accessRules maintains the daemon's lines in pg_hba.conf and pg_ident.conf, and installs the
// drop-in.
type accessRules struct {
	opts    *Options
	install *installation
	data    *dataDir
	process *serverProcess
	unit    *systemdUnit

	mu          sync.Mutex                  // held throughout claim
	claimed     atomic.Bool                 // this daemon has begun to manage the server, and never stops
	cachedPaths atomic.Pointer[accessFiles] // valid only for the postmaster that it names
}

// Between these lines, pg_hba.conf admits the daemon and the other data hosts, and pg_ident.conf says which user the daemon is. They stand
// first, because the first line that fits counts. The first one also has the alias: links can lead from the folders of several clusters to one file.
const (
	hbaBlockStart   = "# The other data hosts of this alias"
	identBlockStart = "# The daemon of this host"
	replaced        = ". Murakumo replaces these lines.\n"
	blockEnd        = "# End of Murakumo's lines.\n"
)

// claim makes sure that the server starts as a replica from now on, and admits the other data hosts. If that changed
// something, it takes effect with the next reload.
func (ar *accessRules) claim(ctx context.Context) (changed bool, err error) {
	ar.mu.Lock()
	defer ar.mu.Unlock()
	ar.claimed.Store(true)
	if service.HasSystemd() {
		if err := ar.unit.installDropIn(ctx, unitDir); err != nil {
			return false, fmt.Errorf("make PostgreSQL start as a replica: %w", err)
		}
	}
	return ar.writeRules(ctx, func(file, text string, mode os.FileMode) error {
		err := ar.data.WriteMode(file, text, mode)
		if err == nil {
			ar.opts.Log.Info("database: wrote the lines of the daemon into a file; a tool that manages it should keep them", "alias", ar.opts.Alias, "file", file)
		}
		return err
	})
}

// paths are the paths of pg_hba.conf and pg_ident.conf in one run of the server.
type accessFiles struct {
	server     int
	hba, ident string
}

// cachePaths asks a running server for them, once.
func (ar *accessRules) cachePaths(ctx context.Context, c *session) error {
	if known := ar.cachedPaths.Load(); known != nil && known.server == c.server {
		return nil
	}
	row, err := c.values(ctx, 2, "SELECT current_setting('hba_file'), current_setting('ident_file')")
	if err == nil {
		ar.cachedPaths.Store(&accessFiles{c.server, row[0], row[1]})
	}
	return err
}

// paths returns the files that the server reads, or would read. If it cannot tell, they are the usual ones.
func (ar *accessRules) paths(ctx context.Context) accessFiles {
	p, running := ar.process.postmaster()
	if known := ar.cachedPaths.Load(); known != nil && running && known.server == p.pid {
		return *known
	}
	hba, err := ar.install.setting(ctx, "hba_file")
	ident, err2 := ar.install.setting(ctx, "ident_file")
	if err != nil || err2 != nil {
		return accessFiles{0, filepath.Join(ar.install.config, "pg_hba.conf"), filepath.Join(ar.install.config, "pg_ident.conf")}
	}
	return accessFiles{0, hba, ident}
}

var errAccessRules = errors.New("admit the daemon and the other data hosts")

// writeRules writes the lines for the daemon and the other data hosts, if they are not there yet.
func (ar *accessRules) writeRules(ctx context.Context, write func(file, text string, mode os.FileMode) error) (changed bool, err error) {
	door := fmt.Sprintf("local all %s peer map=%s\n", localRole, role)
	for _, h := range ar.opts.OtherHosts() {
		for _, database := range []string{"replication", "postgres"} { // pg_rewind needs the second one
			door += fmt.Sprintf("host %s %s %v/%d scram-sha-256\n", database, role, h, h.BitLen())
		}
	}
	put := func(file, usual, begins, lines string) (changed bool, err error) {
		if file == filepath.Join(ar.install.config, usual) {
			if changed, err = ar.putBlock(file, begins, lines, write); errors.Is(err, os.ErrPermission) {
				err = ar.permissionError(ar.install.config)
			}
			return changed, err
		}
		// The owner of the data can name any file, so root does not change this one.
		err = ar.data.Owner.Do(func() (err error) { changed, err = ar.putBlock(file, begins, lines, write); return err })
		if errors.Is(err, os.ErrPermission) {
			err = fmt.Errorf("%s cannot replace %s: allow that, or keep %s in %s", ar.data.Owner.Name, file, usual, ar.install.config)
		}
		return changed, err
	}
	at := ar.paths(ctx)
	mapped, err := put(at.ident, "pg_ident.conf", identBlockStart, fmt.Sprintf("%s %s %s\n", role, ar.data.Owner.Name, localRole))
	if err == nil {
		changed, err = put(at.hba, "pg_hba.conf", hbaBlockStart, door)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %w", errAccessRules, err)
	}
	return changed || mapped, nil
}

// permissionError returns that the owner of the data cannot change the files in a folder, and all that is to do.
func (ar *accessRules) permissionError(path string) error {
	for _, file := range []string{"pg_hba.conf", "pg_ident.conf"} {
		if closed := ar.data.accessProblem(filepath.Join(path, file)); closed != "" { // also by a folder above
			return errors.New(closed)
		}
	}
	remedy := fmt.Sprintf("chown -R %s %s", ar.data.Owner.Name, path)
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o700 != 0o700 {
		remedy += " && chmod -R u+rwX " + path
	}
	return fmt.Errorf("%s cannot change the files in %s: run %s", ar.data.Owner.Name, path, remedy)
}

// putBlock puts lines at the beginning of a file of the configuration, in place of those that an earlier call has put there. Only those of other aliases may
// stand before them.
func (ar *accessRules) putBlock(file, begins, lines string, write func(file, text string, mode os.FileMode) error) (changed bool, err error) {
	mode := os.FileMode(0o600)
	var old []byte
	if err := ar.data.Owner.In(pathToTrust(file), func() (err error) {
		if info, err := os.Stat(file); err == nil {
			mode = info.Mode().Perm()
		}
		old, err = datadir.Read(file)
		return err
	}); err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	first := begins + " (" + ar.opts.Alias + ")" + replaced
	own := first + lines + blockEnd
	next := withoutBlock(string(old), begins+replaced) // of an earlier release
	if before, _, ok := strings.Cut(next, own); !ok || !hasOnlyOwnBlocks(before) {
		next = own + withoutBlock(next, first)
	}
	if next == string(old) {
		return false, nil
	}
	return true, write(ar.writeTarget(file), next, mode)
}

// pathToTrust returns what only root may control before root uses a file: its folder, or all that a link leads through.
func pathToTrust(file string) string {
	if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() {
		return filepath.Dir(file)
	}
	return file
}

// withoutBlock returns a text without the lines that begin with this one and end with blockEnd.
func withoutBlock(text, first string) string {
	before, after, ok := strings.Cut(text, first)
	if !ok {
		return text
	}
	_, after, _ = strings.Cut(after, blockEnd)
	return before + after
}

// hasOnlyOwnBlocks reports whether a text has only lines that putBlock has written.
func hasOnlyOwnBlocks(text string) bool {
	for text != "" {
		first, after, _ := strings.Cut(text, "\n")
		if !strings.HasPrefix(first, "#") || !strings.HasSuffix(first+"\n", replaced) {
			return false
		}
		_, text, _ = strings.Cut(after, blockEnd)
	}
	return true
}

// writeTarget returns the file to which a link leads, such as that of a tool which manages the configuration. If the owner of the data has made the link and
// cannot change that file, root does not do it either: it returns the link, so that a copy takes its place.
func (ar *accessRules) writeTarget(file string) string {
	target := file
	_ = ar.data.Owner.In(file, func() error {
		path, err := filepath.EvalSymlinks(file)
		if err == nil {
			err = ar.data.CanWrite(path)
		}
		if err == nil {
			target = path
		}
		return err
	})
	return target
}

// reconcile puts the lines of the daemon back, and lets data hosts connect that the server did not know when it was promoted or halted. They may have
// lost their power together with it, or be new. The next primary may have to fetch from a halted server. What cannot be written is found now, and not in
// a takeover.
func (ar *accessRules) reconcile(ctx context.Context, seen pollResult) error {
	// An earlier run of the daemon has looked after a replica that follows a promotion, and after a server with its files.
	wasClaimed := seen.Streaming && seen.SourceTimeline != 0 || seen.refused && (datadir.Exists(ar.data.passwordFile()) || datadir.Exists(ar.unit.dropInFile(unitDir)))
	if !ar.claimed.Load() && !wasClaimed {
		return nil
	}
	changed, err := ar.claim(ctx)
	p, running := ar.process.postmaster()
	if !changed || !running {
		return err
	}
	if err := syscall.Kill(p.pid, syscall.SIGHUP); err != nil { // nobody may be able to log in
		return err
	}
	return ar.process.awaitReload(ctx)
}
