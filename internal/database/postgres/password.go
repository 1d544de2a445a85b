package postgres

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/database"
	"murakumo/internal/database/folder"
	"murakumo/internal/database/service"
)

// passwordOf returns the password of the role for replication that follows from a key of the cluster.
func passwordOf(key string) string {
	return hex.EncodeToString(database.Secret(key, "postgres replication")[:16])
}

// passwordFile has the password for other servers. A setting would show it in the log of this one.
func (s *Server) passwordFile() string { return filepath.Join(s.Data, "murakumo.pgpass") }

// expected returns the password that the server expects which agree has asked last.
func (s *Server) expected() string {
	if p := s.agreed.Load(); p != nil {
		return *p
	}
	return passwordOf(s.Keys()[0])
}

// agreeTime is how long another server may take to accept or refuse a password.
const agreeTime = time.Second

// agree writes the password that another server expects. That can be one of an earlier key: its daemon may not know the new one yet.
func (s *Server) agree(ctx context.Context, from database.Source) error {
	var known []string
	for _, key := range s.Keys() {
		known = append(known, passwordOf(key))
	}
	text, _ := s.files.Owner.Read(s.passwordFile()) // a new host has none
	const prefix = "*:*:*:" + role + ":"
	if last, ok := strings.CutPrefix(strings.TrimSpace(string(text)), prefix); ok && !slices.Contains(known, last) {
		known = append(known, last)
	}
	if last := s.agreed.Load(); last != nil && !slices.Contains(known, *last) { // a copy has no file yet
		known = append(known, *last)
	}
	password := known[0]
	if len(known) > 1 {
		ctx, cancel := context.WithTimeout(ctx, agreeTime)
		defer cancel()
		for _, p := range known {
			c, err := s.dialAs(ctx, from, p, nil)
			if err == nil {
				c.close()
				password = p
				break
			}
		}
	}
	s.agreed.Store(&password)
	if line := prefix + password + "\n"; line != string(text) && folder.Exists(filepath.Join(s.Data, "PG_VERSION")) { // a copy needs an empty folder, or none
		return s.files.Write(s.passwordFile(), line)
	}
	return nil
}

// dial connects to the server of another host as the role for replication.
func (s *Server) dial(ctx context.Context, to database.Source) (*session, error) {
	if err := s.agree(ctx, to); err != nil {
		return nil, err
	}
	return s.dialAs(ctx, to, s.expected(), nil)
}

func (s *Server) dialAs(ctx context.Context, to database.Source, password string, settings map[string]string) (*session, error) {
	cfg, err := pgconn.ParseConfig(s.conninfo(to, "repair") + " dbname=postgres sslmode=prefer")
	if err != nil {
		return nil, err
	}
	cfg.Password = password
	cfg.RuntimeParams = settings // what libpq knows about keepalives would be a setting of the server here
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &session{conn: conn}, nil
}

// rolesQuery returns whether the roles of the daemons are as admit has made them, and the stored form of the password.
const rolesQuery = `SELECT (r.rolcanlogin AND r.rolreplication AND r.rolconnlimit = -1 AND coalesce(r.rolvaliduntil, 'infinity') = 'infinity'
  AND has_database_privilege(r.oid, 'postgres', 'CONNECT') AND l.rolcanlogin AND l.rolsuper)::text, coalesce(r.rolpassword, '')
 FROM pg_authid r, pg_authid l WHERE r.rolname = '` + role + `' AND l.rolname = '` + localRole + `'`

// remakeEvery is the time between two attempts to make the roles again. Something can forbid it, such as rules for passwords.
const remakeEvery = time.Minute

// keepRoles makes the roles of a primary again if somebody has changed them, or if the cluster has another key. Otherwise a replica that
// connects again would be refused.
func (s *Server) keepRoles(ctx context.Context, c *session) {
	if !s.admitted.Load() {
		return // Confirm is about to make them
	}
	row, err := c.row(ctx, rolesQuery)
	if err != nil {
		return // the next look repeats it
	}
	password := passwordOf(s.Keys()[0])
	if stored := strings.Join(row, " ") + " " + password; stored != s.kept {
		if len(row) == 2 && row[0] == "true" && isStoredAs(password, row[1]) {
			s.kept = stored
			return
		}
		if time.Since(s.remadeAt) < remakeEvery {
			return
		}
		s.remadeAt = time.Now()
		s.Log.Info("database: making the roles of the daemons again", "alias", s.Alias)
		s.admitted.Store(false)
		s.background.Go(func() { // it writes to the disk
			ctx, cancel := context.WithTimeout(context.Background(), service.ConnectTime)
			defer cancel()
			c, err := s.connect(ctx)
			if err == nil {
				err = s.admit(ctx, c)
				c.close()
			}
			if err != nil {
				s.admitted.Store(true) // so that a later look tries again
				s.Log.Warn("database: could not make the roles of the daemons", "alias", s.Alias, "error", err)
			}
		})
	}
}

// isStoredAs reports whether PostgreSQL has stored a password in this form: SCRAM-SHA-256$ITERATIONS:SALT$KEY:KEY (RFC 5803).
func isStoredAs(password, stored string) bool {
	var iterations int
	var rest string
	if _, err := fmt.Sscanf(stored, "SCRAM-SHA-256$%d:%s", &iterations, &rest); err != nil {
		return false
	}
	salt, keys, _ := strings.Cut(rest, "$")
	_, serverKey, _ := strings.Cut(keys, ":")
	raw, err := base64.StdEncoding.DecodeString(salt)
	salted, err2 := pbkdf2.Key(sha256.New, password, raw, iterations, sha256.Size)
	if errors.Join(err, err2) != nil {
		return false
	}
	h := hmac.New(sha256.New, salted)
	h.Write([]byte("Server Key"))
	return base64.StdEncoding.EncodeToString(h.Sum(nil)) == serverKey
}
