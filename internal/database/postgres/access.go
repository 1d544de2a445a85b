package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// Between these lines, pg_hba.conf admits the daemon and the other data hosts, and pg_ident.conf says which user the daemon is. They stand
// first, because the first line that fits counts. The first one also has the alias: links can lead from the folders of several clusters to one file.
const (
	doorBegins = "# The other data hosts of this alias"
	keyBegins  = "# The daemon of this host"
	replaced   = ". Murakumo replaces these lines.\n"
	doorEnds   = "# End of Murakumo's lines.\n"
)

// localRole is a superuser without a password, for the daemon of this host. So a takeover needs neither the name of the first superuser nor a
// line for it in pg_hba.conf: nobody could repair them while all servers are replicas.
const localRole = "murakumo_local"

// claim makes sure that the server starts as a replica from now on, and admits the other data hosts. If that changed
// something, it takes effect with the next reload.
func (s *Server) claim(ctx context.Context) (changed bool, err error) {
	s.claiming.Lock()
	defer s.claiming.Unlock()
	s.claimed.Store(true)
	if service.HasSystemd() {
		if err := s.installDropIn(ctx, unitFolder); err != nil {
			return false, fmt.Errorf("make PostgreSQL start as a replica: %w", err)
		}
	}
	return s.admitOthers(ctx, func(file, text string, mode os.FileMode) error {
		err := s.files.WriteMode(file, text, mode)
		if err == nil {
			s.Log.Info("database: wrote the lines of the daemon into a file; a tool that manages it should keep them", "alias", s.Alias, "file", file)
		}
		return err
	})
}

// accessFiles are the paths of pg_hba.conf and pg_ident.conf in one run of the server.
type accessFiles struct {
	server     int
	hba, ident string
}

// noteAccess asks a running server for them, once.
func (s *Server) noteAccess(ctx context.Context, c *session) error {
	if known := s.access.Load(); known != nil && known.server == c.server {
		return nil
	}
	row, err := c.values(ctx, 2, "SELECT current_setting('hba_file'), current_setting('ident_file')")
	if err == nil {
		s.access.Store(&accessFiles{c.server, row[0], row[1]})
	}
	return err
}

// accessFiles returns the files that the server reads, or would read. If it cannot tell, they are the usual ones.
func (s *Server) accessFiles(ctx context.Context) accessFiles {
	p, running := s.postmaster()
	if known := s.access.Load(); known != nil && running && known.server == p.pid {
		return *known
	}
	hba, err := s.ask(ctx, "hba_file")
	ident, err2 := s.ask(ctx, "ident_file")
	if err != nil || err2 != nil {
		return accessFiles{0, filepath.Join(s.home.config, "pg_hba.conf"), filepath.Join(s.home.config, "pg_ident.conf")}
	}
	return accessFiles{0, hba, ident}
}

var errAdmit = errors.New("admit the daemon and the other data hosts")

// admitOthers writes the lines for the daemon and the other data hosts, if they are not there yet.
func (s *Server) admitOthers(ctx context.Context, write func(file, text string, mode os.FileMode) error) (changed bool, err error) {
	door := fmt.Sprintf("local all %s peer map=%s\n", localRole, role)
	for _, h := range s.OtherHosts() {
		for _, database := range []string{"replication", "postgres"} { // pg_rewind needs the second one
			door += fmt.Sprintf("host %s %s %v/%d scram-sha-256\n", database, role, h, h.BitLen())
		}
	}
	put := func(file, usual, begins, lines string) (changed bool, err error) {
		if file == filepath.Join(s.home.config, usual) {
			if changed, err = s.putFirst(file, begins, lines, write); errors.Is(err, os.ErrPermission) {
				err = s.closed(s.home.config)
			}
			return changed, err
		}
		// The owner of the data can name any file, so root does not change this one.
		err = s.files.Owner.Do(func() (err error) { changed, err = s.putFirst(file, begins, lines, write); return err })
		if errors.Is(err, os.ErrPermission) {
			err = fmt.Errorf("%s cannot replace %s: allow that, or keep %s in %s", s.files.Owner.Name, file, usual, s.home.config)
		}
		return changed, err
	}
	at := s.accessFiles(ctx)
	mapped, err := put(at.ident, "pg_ident.conf", keyBegins, fmt.Sprintf("%s %s %s\n", role, s.files.Owner.Name, localRole))
	if err == nil {
		changed, err = put(at.hba, "pg_hba.conf", doorBegins, door)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %w", errAdmit, err)
	}
	return changed || mapped, nil
}

// closed returns that the owner of the data cannot change the files in a folder, and all that is to do.
func (s *Server) closed(path string) error {
	for _, file := range []string{"pg_hba.conf", "pg_ident.conf"} {
		if closed := s.closedFile(filepath.Join(path, file)); closed != "" { // also by a folder above
			return errors.New(closed)
		}
	}
	remedy := fmt.Sprintf("chown -R %s %s", s.files.Owner.Name, path)
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o700 != 0o700 {
		remedy += " && chmod -R u+rwX " + path
	}
	return fmt.Errorf("%s cannot change the files in %s: run %s", s.files.Owner.Name, path, remedy)
}

// putFirst puts lines at the beginning of a file of the configuration, in place of those that an earlier call has put there. Only those of other aliases may
// stand before them.
func (s *Server) putFirst(file, begins, lines string, write func(file, text string, mode os.FileMode) error) (changed bool, err error) {
	mode := os.FileMode(0o600)
	var old []byte
	if err := s.files.Owner.In(wayTo(file), func() (err error) {
		if info, err := os.Stat(file); err == nil {
			mode = info.Mode().Perm()
		}
		old, err = datadir.Read(file)
		return err
	}); err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	first := begins + " (" + s.Alias + ")" + replaced
	own := first + lines + doorEnds
	next := withoutBlock(string(old), begins+replaced) // of an earlier release
	if before, _, ok := strings.Cut(next, own); !ok || !isOurs(before) {
		next = own + withoutBlock(next, first)
	}
	if next == string(old) {
		return false, nil
	}
	return true, write(s.managed(file), next, mode)
}

// wayTo returns what only root may control before root uses a file: its folder, or all that a link leads through.
func wayTo(file string) string {
	if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() {
		return filepath.Dir(file)
	}
	return file
}

// withoutBlock returns a text without the lines that begin with this one and end with doorEnds.
func withoutBlock(text, first string) string {
	before, after, ok := strings.Cut(text, first)
	if !ok {
		return text
	}
	_, after, _ = strings.Cut(after, doorEnds)
	return before + after
}

// isOurs reports whether a text has only lines that putFirst has written.
func isOurs(text string) bool {
	for text != "" {
		first, after, _ := strings.Cut(text, "\n")
		if !strings.HasPrefix(first, "#") || !strings.HasSuffix(first+"\n", replaced) {
			return false
		}
		_, text, _ = strings.Cut(after, doorEnds)
	}
	return true
}

// managed returns the file to which a link leads, such as that of a tool which manages the configuration. If the owner of the data has made the link and
// cannot change that file, root does not do it either: it returns the link, so that a copy takes its place.
func (s *Server) managed(file string) string {
	target := file
	_ = s.files.Owner.In(file, func() error {
		path, err := filepath.EvalSymlinks(file)
		if err == nil {
			err = s.files.CanWrite(path)
		}
		if err == nil {
			target = path
		}
		return err
	})
	return target
}

// admitNew puts the lines of the daemon back, and lets data hosts connect that the server did not know when it was promoted or halted. They may have
// lost their power together with it, or be new. The next primary may have to fetch from a halted server. What cannot be written is found now, and not in
// a takeover.
func (s *Server) admitNew(ctx context.Context, seen sight) error {
	// An earlier run of the daemon has looked after a replica that follows a promotion, and after a server with its files.
	wasClaimed := seen.Streaming && seen.SourceTimeline != 0 || seen.refused && (datadir.Exists(s.passwordFile()) || datadir.Exists(s.dropInFile(unitFolder)))
	if !s.claimed.Load() && !wasClaimed {
		return nil
	}
	changed, err := s.claim(ctx)
	p, running := s.postmaster()
	if !changed || !running {
		return err
	}
	if err := syscall.Kill(p.pid, syscall.SIGHUP); err != nil { // nobody may be able to log in
		return err
	}
	return s.awaitReload(ctx)
}

// admit lets the daemons use a primary.
func (s *Server) admit(ctx context.Context, c *session) error {
	if _, err := s.claim(ctx); err != nil || s.admitted.Load() {
		return err
	}
	return s.makeRoles(ctx, c)
}

// makeRoles makes the roles of the daemons. The password may belong to an earlier key. The message tells a later repair that no client
// committed this.
func (s *Server) makeRoles(ctx context.Context, c *session) error {
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	// Rules for passwords can refuse a verifier, or a password that the role has had. So one that is right is not set again.
	stored, err := c.row(ctx, rolesQuery)
	if err != nil {
		return fmt.Errorf("read the role %s: %w", role, err)
	}
	setPassword := ""
	if password := passwordOf(s.Keys()[0]); len(stored) < 2 || !isStoredAs(password, stored[1]) {
		setPassword = " PASSWORD " + quote(verifier(password, []byte(rand.Text())))
	}
	const forever = " CONNECTION LIMIT -1 VALID UNTIL 'infinity'"
	_, err = c.row(ctx, `SET synchronous_commit = local;
		DO $$ BEGIN
			IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '`+role+`') THEN CREATE ROLE `+role+`; END IF;
			IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '`+localRole+`') THEN CREATE ROLE `+localRole+`; END IF;
		END $$;
		ALTER ROLE `+localRole+` SUPERUSER LOGIN PASSWORD NULL`+forever+`;
		ALTER ROLE `+role+` LOGIN REPLICATION`+setPassword+forever+`;
		GRANT CONNECT ON DATABASE postgres TO `+role+`;
		GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean),
			pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO `+role+`;
		SELECT pg_logical_emit_message(true, 'murakumo', '');
		SELECT pg_reload_conf()::text`)
	if err != nil {
		return fmt.Errorf("make the role %s: %w", role, err)
	}
	s.admitted.Store(true)
	return nil
}
