package postgres

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"murakumo/internal/database/datadir"
)

// This file finds mistakes that PostgreSQL only writes into the server log when it reloads its
// configuration. The server continues with its old settings, and fails at its next start. The files
// belong to the operator: the daemon names the mistake and the command, and changes nothing.

// configValidator finds mistakes in the configuration of a running server. It changes nothing.
type configValidator struct {
	install *installation
	data    *dataDir
	local   *localConnector
}

// fileSettings selects the lines of the configuration. Four settings can name objects that exist
// only in the databases of clients. PostgreSQL reports them as wrong in other databases, and starts
// with them.
const fileSettings = `SELECT sourcefile, sourceline, seqno, name, setting,
  CASE WHEN error = 'setting could not be applied' AND lower(name) IN ('default_text_search_config', 'default_table_access_method', 'default_tablespace', 'temp_tablespaces') THEN NULL ELSE error END AS error FROM pg_file_settings`

// settingsQuery returns the file, the number, the setting and the error of the first wrong line of
// the configuration, and the path that the error names. What waits for a restart is not wrong.
// PostgreSQL does not translate these errors.
const settingsQuery = `SELECT sourcefile, sourceline, name, error, substring(error FROM '^could not .*?"(.*)"$') FROM (` + fileSettings + `) AS files
 WHERE error <> '' AND error NOT LIKE '% without restarting the server' AND NOT coalesce((SELECT pending_restart FROM pg_settings AS s WHERE lower(s.name) = lower(files.name)), false)
 ORDER BY seqno LIMIT 1`

// startQuery returns the file, the number and the error of another line with which the server does
// not start. A line of pg_hba.conf that matches nothing, such as hostssl without TLS, is not wrong.
// After a colon, its error can have a password. PostgreSQL looks for the libraries that it preloads
// only when it starts.
const startQuery = `SELECT coalesce(to_jsonb(r) ->> 'file_name', current_setting('hba_file')), line_number, split_part(error, ': ', 1) FROM pg_hba_file_rules AS r
 WHERE error <> '' AND error NOT LIKE '% record cannot match %'
 UNION ALL SELECT sourcefile, sourceline, 'there is no library ' || library
 FROM (SELECT * FROM pg_file_settings WHERE lower(name) = 'shared_preload_libraries' ORDER BY seqno DESC LIMIT 1) AS f, regexp_split_to_table(setting, '[[:space:]",]+') AS library,
 (SELECT setting AS folder FROM pg_config WHERE name = 'PKGLIBDIR') AS installed
 WHERE library <> '' AND library NOT LIKE '%/%' AND current_setting('dynamic_library_path') = '$libdir'
  AND (pg_stat_file(concat(folder, '/', library, '.so'), true)).size IS NULL AND (pg_stat_file(concat(folder, '/', library), true)).size IS NULL LIMIT 1`

// suppressErrorLog keeps the errors of a session out of the server log.
const suppressErrorLog = "SET log_min_messages = panic; "

// tlsQuery lets the server read the files that TLS needs.
const tlsQuery = suppressErrorLog + `SELECT count(pg_read_binary_file(file, 0, 1))::text
 FROM (VALUES (current_setting('ssl_key_file')), (current_setting('ssl_cert_file')), (current_setting('ssl_ca_file'))) AS files (file) WHERE file <> ''`

// mistakeEffect is what follows from a mistake. A server that uses no new settings cannot be
// halted, and another host can need its position.
const mistakeEffect = "PostgreSQL uses no new settings, or does not start again, and a takeover can wait for it"

// firstMistake returns what is wrong with the configuration and what to do, or "" if nothing is.
func (cv *configValidator) firstMistake(ctx context.Context, c *session) (found string, err error) {
	for _, find := range []func(context.Context, *session) (string, error){cv.wrongSetting, cv.wrongAccess, cv.wrongTLS} {
		found, err = find(ctx, c)
		if err != nil {
			return "", fmt.Errorf("look for mistakes in the configuration: %w", err)
		}
		if found != "" {
			break
		}
	}
	return found, nil
}

// wrongSetting returns the first mistake in postgresql.conf, the files that it includes, and the
// file of ALTER SYSTEM.
func (cv *configValidator) wrongSetting(ctx context.Context, c *session) (string, error) {
	if closed := cv.data.accessProblem(cv.data.autoConf()); closed != "" { // PostgreSQL skips it without an error
		return closed, nil
	}
	row, err := c.row(ctx, settingsQuery)
	if err != nil || len(row) < 5 {
		return "", err
	}
	file := row[0]
	name := row[2]
	why := row[3]
	line, _ := strconv.Atoi(row[1]) // 0: the mistake is in no line
	if closed := cv.data.accessProblem(row[4]); closed != "" {
		return closed, nil
	}
	text, _ := cv.data.Owner.Read(file)
	isBeforeUnendedLine := !bytes.HasSuffix(text, []byte("\n")) && line == bytes.Count(text, []byte("\n"))
	if why == "syntax error" && isBeforeUnendedLine {
		// PostgreSQL has the same number for this line and the next one.
		return fmt.Sprintf("one of the last two lines of %s is wrong (%s), so %s: correct it and reload PostgreSQL. To learn which one, end the last line: run echo >>%s",
			file, why, mistakeEffect, datadir.ShellWord(file)), nil
	}
	if name != "" {
		why = name + ": " + why
	}
	if line == 0 {
		return fmt.Sprintf("the configuration is wrong (%s), so %s: correct it and reload PostgreSQL", why, mistakeEffect), nil
	}
	// With the name, the command changes no other setting if the lines have moved since.
	comment := datadir.ShellWord(fmt.Sprintf(`%ds/^\s*%s/#&/`, line, name))
	return fmt.Sprintf("%s, or make it a comment: run sed -i --follow-symlinks %s %s",
		wrongAt(file, row[1], why), comment, datadir.ShellWord(file)), nil
}

func wrongAt(file, line, why string) string {
	return fmt.Sprintf("line %s of %s is wrong (%s), so %s: correct it and reload PostgreSQL", line, file, why, mistakeEffect)
}

// wrongAccess returns the first mistake in the access files, or a missing library. It does not
// suggest commenting a line out: that could admit more clients.
func (cv *configValidator) wrongAccess(ctx context.Context, c *session) (string, error) {
	files, err := c.values(ctx, 2, "SELECT current_setting('hba_file'), current_setting('ident_file')")
	if err != nil {
		return "", err
	}
	for _, file := range files {
		if _, err := c.row(ctx, suppressErrorLog+"SELECT pg_read_binary_file("+quote(file)+", 0, 0, true)"); err != nil {
			return cmp.Or(cv.data.accessProblem(file),
				fmt.Sprintf("%s: %v: correct that and reload PostgreSQL", mistakeEffect, err)), c.lost(err)
		}
	}
	row, err := c.row(ctx, startQuery)
	if err != nil && strings.Contains(err.Error(), "pg_hba") { // the file is missing
		return fmt.Sprintf("PostgreSQL does not start again: %v: correct that and reload PostgreSQL", err), nil
	} else if err != nil || len(row) < 3 {
		return "", err
	}
	return wrongAt(row[0], row[1], row[2]), nil
}

// wrongTLS returns why the server could not load its TLS files again.
func (cv *configValidator) wrongTLS(ctx context.Context, c *session) (string, error) {
	row, err := c.values(ctx, 3,
		"SELECT current_setting('ssl'), current_setting('ssl_key_file'), current_setting('ssl_cert_file')")
	if err != nil || row[0] != "on" {
		return "", err
	}
	if _, err := c.row(ctx, tlsQuery); err != nil {
		return fmt.Sprintf("PostgreSQL does not start again, because TLS needs a file: %v", err), c.lost(err)
	}
	key, certificate := cv.data.resolve(row[1]), cv.data.resolve(row[2])
	return cmp.Or(cv.keyTooOpen(key), cv.keyMismatch(certificate, key)), nil
}

// keyMismatch describes a certificate that belongs to another key, or returns "". PostgreSQL knows
// more kinds of keys than Go, so no other error counts.
func (cv *configValidator) keyMismatch(certificate, key string) string {
	public, _ := cv.data.Owner.Read(certificate)
	private, _ := cv.data.Owner.Read(key)
	_, err := tls.X509KeyPair(public, private)
	if err == nil || !strings.Contains(err.Error(), "does not match") {
		return ""
	}
	return fmt.Sprintf("PostgreSQL does not start again, because the certificate %s does not match the key %s: install both of one pair, and reload PostgreSQL",
		certificate, key)
}

// lost returns the error of a statement if the server stops or does not respond, and nil if it has
// refused the statement.
func (c *session) lost(err error) error {
	if c.conn.IsClosed() {
		return err
	}
	return nil
}

// keyTooOpen describes a TLS key that PostgreSQL refuses because other users can read it, or
// returns "". A key that root owns may be shared with a group.
func (cv *configValidator) keyTooOpen(file string) string {
	info, err := os.Stat(file)
	if err != nil {
		return "" // the server can read it
	}
	allowed := os.FileMode(0o700)
	if info.Sys().(*syscall.Stat_t).Uid == 0 {
		allowed = 0o740
	}
	if mode := info.Mode().Perm(); mode&^allowed != 0 {
		return fmt.Sprintf("PostgreSQL does not start again, because others can use its TLS key: chmod %o %s",
			mode&allowed, file)
	}
	return ""
}

// connectAndExpectStart returns why the server would not start again after a stop. It returns nil
// if the server would start, or does not answer.
func (cv *configValidator) connectAndExpectStart(ctx context.Context) error {
	c, err := cv.local.connect(ctx)
	if err != nil {
		return nil
	}
	defer c.close()
	return cv.expectStart(ctx, c)
}

// expectStart returns an error if a running server would not start again, as far as that is known.
func (cv *configValidator) expectStart(ctx context.Context, c *session) error {
	if mistake, _ := cv.firstMistake(ctx, c); mistake != "" {
		return fmt.Errorf("PostgreSQL has to start again for this, and would not: %s", mistake)
	}
	return nil
}

// startsAgain reports whether the installed program is known to accept the configuration of a
// running server.
func (cv *configValidator) startsAgain(ctx context.Context, c *session) bool {
	if mistake, err := cv.firstMistake(ctx, c); err != nil || mistake != "" {
		return false
	}
	_, err := cv.install.setting(ctx, "port")
	return err == nil
}
