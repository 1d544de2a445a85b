package postgres

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// passwordOf returns the password of the role for replication that follows from a key of the cluster.
func passwordOf(key string) string {
	return hex.EncodeToString(database.Secret(key, "postgres replication")[:16])
}

// passwordFile has the password for other servers. A setting would show it in the log of this one.
func (s *Server) passwordFile() string { return filepath.Join(s.DataDir, "murakumo.pgpass") }

// passwords returns those that another server can expect. Its daemon may not know a new key yet. And only a primary can change the password, so
// without one the last password stays: the file has that.
func (s *Server) passwords() (all []string) {
	for _, key := range s.Keys() {
		all = append(all, passwordOf(key))
	}
	text, _ := s.files.Owner.Read(s.passwordFile()) // a new host has none
	if last, ok := strings.CutPrefix(strings.TrimSpace(string(text)), passwordLine); ok && !slices.Contains(all, last) {
		all = append(all, last)
	}
	return all
}

// passwordLine comes before the password in its file.
const passwordLine = "*:*:*:" + role + ":"

// agreeTime is how long another server may take to accept or refuse a password.
const agreeTime = time.Second

// agree returns the password that another server expects, and writes it into the file.
func (s *Server) agree(ctx context.Context, from database.Source) (password string, err error) {
	known := s.passwords()
	password = known[0]
	if len(known) > 1 {
		ctx, cancel := context.WithTimeout(ctx, agreeTime)
		defer cancel()
		for _, p := range known {
			c, err := s.dialAs(ctx, from, p, forSQL)
			if err == nil {
				c.close()
				password = p
				break
			}
		}
	}
	text, _ := s.files.Owner.Read(s.passwordFile())
	if line := passwordLine + password + "\n"; line != string(text) && datadir.Exists(filepath.Join(s.DataDir, "PG_VERSION")) { // a copy needs an empty folder, or none
		err = s.files.Write(s.passwordFile(), line)
	}
	return password, err
}

// dial connects to the server of another host as the role for replication.
func (s *Server) dial(ctx context.Context, to database.Source) (*session, error) {
	password, err := s.agree(ctx, to)
	if err != nil {
		return nil, err
	}
	return s.dialAs(ctx, to, password, forSQL)
}

func (s *Server) dialAs(ctx context.Context, to database.Source, password string, use purpose) (*session, error) {
	cfg, err := pgconn.ParseConfig(s.conninfo(to, "repair") + " dbname=postgres sslmode=prefer")
	if err != nil {
		return nil, err
	}
	cfg.Password = password
	return open(ctx, cfg, use)
}

// client returns a program of PostgreSQL that logs in on another server as the role for replication. It sets its search_path itself.
func (s *Server) client(ctx context.Context, to database.Source, name string, args ...string) (*exec.Cmd, error) {
	password, err := s.agree(ctx, to)
	cmd := s.command(ctx, name, args...)
	cmd.Env = append(cmd.Env, "PGPASSWORD="+password, "PGOPTIONS=-c role=none -c local_preload_libraries=") // other users can read arguments
	return cmd, err
}

// rolesQuery returns whether the roles of the daemons are as makeRoles has made them, and the stored form of the password.
const rolesQuery = `SELECT (r.rolcanlogin AND r.rolreplication AND r.rolconnlimit = -1 AND coalesce(r.rolvaliduntil, 'infinity') = 'infinity'
  AND has_database_privilege(r.oid, 'postgres', 'CONNECT') AND l.rolcanlogin AND l.rolsuper)::text, coalesce(r.rolpassword, '')
 FROM pg_authid r, pg_authid l WHERE r.rolname = '` + role + `' AND l.rolname = '` + localRole + `'`

// remakeEvery is the time between two attempts to make the roles again with one key. Something can forbid it, such as rules for passwords.
const remakeEvery = time.Minute

// keepRoles makes the roles of a primary again if somebody has changed them, or if the cluster has another key. Otherwise a replica that
// connects again would be refused.
func (s *Server) keepRoles(ctx context.Context, view *session) error {
	row, err := view.row(ctx, rolesQuery)
	password := passwordOf(s.Keys()[0])
	stored := strings.Join(row, " ") + " " + password
	switch {
	case err != nil:
		return err
	case stored == s.kept, len(row) == 2 && row[0] == "true" && isStoredAs(password, row[1]):
		s.kept = stored
		s.ofPrimary.Replace(nil)
		return nil
	}
	if password == s.remadeFor && time.Since(s.remadeAt) < remakeEvery {
		return nil
	}
	s.remadeAt, s.remadeFor = time.Now(), password
	s.Log.Info("database: making the roles of the daemons again", "alias", s.Alias)
	err = s.with(ctx, func(c *session) error { return s.makeRoles(ctx, c) })
	s.noteRoles(err)
	return err
}

// verifier returns the form in which PostgreSQL stores a password (RFC 5803). Nobody can log in with it.
func verifier(password string, salt []byte) string {
	const iterations = 4096                                                      // PostgreSQL's default
	salted, _ := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size) // it refuses only other sizes
	key := func(name string) []byte {
		h := hmac.New(sha256.New, salted)
		h.Write([]byte(name))
		return h.Sum(nil)
	}
	stored, encode := sha256.Sum256(key("Client Key")), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, encode(salt), encode(stored[:]), encode(key("Server Key")))
}

// isStoredAs reports whether PostgreSQL has stored a password in this form.
func isStoredAs(password, stored string) bool {
	_, rest, _ := strings.Cut(stored, ":")
	text, _, _ := strings.Cut(rest, "$")
	salt, err := base64.StdEncoding.DecodeString(text)
	return err == nil && stored == verifier(password, salt)
}
