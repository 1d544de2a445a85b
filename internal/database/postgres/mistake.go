package postgres

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file finds mistakes that PostgreSQL only writes into its log when it reloads its configuration. It goes on with what it had, and does not start
// again later.

// fileSettings selects the lines of the configuration. Four settings can name objects that exist only in the databases of clients. PostgreSQL reports them as
// wrong in other databases, and starts with them.
const fileSettings = `SELECT sourcefile, sourceline, seqno, name, setting,
  CASE WHEN error = 'setting could not be applied' AND lower(name) IN ('default_text_search_config', 'default_table_access_method', 'default_tablespace', 'temp_tablespaces') THEN NULL ELSE error END AS error FROM pg_file_settings`

// mistakeQuery returns the first wrong line of the configuration and of pg_hba.conf. What waits for a restart is not wrong, nor is a line that
// matches nothing, such as hostssl without TLS. After a colon, an error of pg_hba.conf can have a password of that line.
// PostgreSQL translates neither text. It looks for the libraries that it preloads only when it starts.
const mistakeQuery = `WITH files AS MATERIALIZED (` + fileSettings + `), wrong AS (
  SELECT sourceline AS line, sourcefile AS file, concat(name || ': ', error) AS why FROM files
  WHERE error <> '' AND error NOT LIKE '% without restarting the server' AND NOT coalesce((SELECT pending_restart FROM pg_settings AS s WHERE lower(s.name) = lower(files.name)), false)
  UNION ALL SELECT line_number, coalesce(to_jsonb(r) ->> 'file_name', current_setting('hba_file')), split_part(error, ': ', 1) FROM pg_hba_file_rules AS r
  WHERE error <> '' AND error NOT LIKE '% record cannot match %'
  UNION ALL SELECT sourceline, sourcefile, 'there is no library ' || library
  FROM (SELECT * FROM files WHERE lower(name) = 'shared_preload_libraries' ORDER BY seqno DESC LIMIT 1) AS f, regexp_split_to_table(setting, '[[:space:]",]+') AS library,
  (SELECT setting AS folder FROM pg_config WHERE name = 'PKGLIBDIR') AS installed
  WHERE library <> '' AND library NOT LIKE '%/%' AND current_setting('dynamic_library_path') = '$libdir'
   AND (pg_stat_file(concat(folder, '/', library, '.so'), true)).size IS NULL AND (pg_stat_file(concat(folder, '/', library), true)).size IS NULL)
 SELECT coalesce((SELECT concat(coalesce('line ' || line || ' of ' || file, 'the configuration'), ' is wrong (', why, '), so PostgreSQL uses no new settings, or does not start again: correct it and reload PostgreSQL') FROM wrong LIMIT 1), ''),
 current_setting('ssl'), current_setting('ssl_key_file')`

// readQuery lets the server read the files that TLS needs, without a line in its log if it cannot.
const readQuery = `SET log_min_messages = panic; SET log_min_error_statement = panic;
 SELECT count(pg_read_binary_file(file, 0, 1))::text FROM (VALUES (current_setting('ssl_key_file')), (current_setting('ssl_cert_file')), (current_setting('ssl_ca_file'))) AS files (file) WHERE file <> ''`

// mistake returns what is wrong with the configuration, "" if nothing is.
func (s *Server) mistake(ctx context.Context, c *session) (string, error) {
	row, err := c.values(ctx, 3, mistakeQuery)
	if err != nil && strings.Contains(err.Error(), "pg_hba") { // PostgreSQL may not read it
		return fmt.Sprintf("PostgreSQL does not start again: %v: correct that and reload PostgreSQL", err), nil
	} else if err != nil {
		return "", fmt.Errorf("look for mistakes in the configuration: %w", err)
	}
	if row[0] != "" || row[1] != "on" {
		return row[0], nil
	}
	if _, err := c.row(ctx, readQuery); err != nil {
		if c.conn.IsClosed() { // the server stops, or does not respond
			return "", fmt.Errorf("read the files of TLS: %w", err)
		}
		return fmt.Sprintf("PostgreSQL does not start again, because TLS needs a file: %v", err), nil
	}
	return s.openKey(row[2]), nil
}

// refusedQuery returns the files with lines because of which PostgreSQL uses nothing of its configuration, or does not start again: those that it cannot
// read, and those with an unknown setting or a wrong value. A value that waits for a restart is not wrong. It also returns the settings from files with the values
// that they have or wait for; those that no file has any more, with the line where they were. Then come a file or a folder that PostgreSQL cannot open, and
// postgresql.conf. The last column has all lines that PostgreSQL can use: pg_settings lacks the settings of applications, and overridden ones.
const refusedQuery = `WITH files AS MATERIALIZED (` + fileSettings + `)
 SELECT (SELECT coalesce(json_agg(f), '[]') FROM (
  SELECT sourcefile AS file, replace(encode(pg_read_binary_file(sourcefile), 'base64'), E'\n', '') AS text, json_agg(DISTINCT jsonb_build_object('line', sourceline, 'name', name)) AS lines
  FROM files WHERE error <> '' AND (name IS NULL OR error LIKE 'unrecognized %' OR error = 'setting could not be applied' AND NOT coalesce((SELECT pending_restart FROM pg_settings AS s WHERE lower(s.name) = lower(files.name)), false)) AND sourceline > 0 GROUP BY sourcefile) AS f)::text,
 (SELECT coalesce(json_agg(json_build_object('name', name, 'value', coalesce(next.value, setting), 'file', coalesce(next.file, sourcefile),
  'line', CASE WHEN lower(name) IN (SELECT lower(name) FROM files WHERE name <> '') THEN 0 ELSE sourceline END)), '[]') FROM pg_settings AS s
  LEFT JOIN LATERAL (SELECT f.setting AS value, f.sourcefile AS file FROM files AS f WHERE s.pending_restart AND lower(f.name) = lower(s.name) ORDER BY seqno DESC LIMIT 1) AS next ON true
  WHERE source = 'configuration file' OR pending_restart OR name IN ('data_directory', 'hba_file', 'ident_file'))::text,
 coalesce((SELECT substring(error FROM '"(.*)"') FROM files WHERE error LIKE 'could not open %' LIMIT 1), ''), current_setting('config_file'),
 (SELECT coalesce(json_agg(json_build_object('name', name, 'value', setting, 'file', sourcefile) ORDER BY seqno), '[]') FROM files
  WHERE name <> '' AND (error IS NULL OR coalesce((SELECT pending_restart FROM pg_settings AS s WHERE lower(s.name) = lower(files.name)), false)))::text`

// refusedFile is a file of the configuration with lines that PostgreSQL refuses.
type refusedFile struct {
	File  string
	Text  []byte
	Lines []struct {
		Line int
		Name string // the unknown setting, or that with a wrong value; "": PostgreSQL cannot read the line
	}
}

// fileSetting is a setting that has its value from a file.
type fileSetting struct {
	Name, Value, File string
	Line              int
}

// text returns the setting with its present value, as a line of a file.
func (s fileSetting) text() string {
	return s.Name + " = " + quote(strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(s.Value))
}

// with returns the lines of files, and the present settings from lines that PostgreSQL cannot use any more.
func with(lines, settings []fileSetting) []fileSetting {
	return append(slices.Clip(lines), slices.DeleteFunc(slices.Clone(settings), func(x fileSetting) bool {
		return slices.ContainsFunc(lines, func(line fileSetting) bool { return line.File == x.File && strings.EqualFold(line.Name, x.Name) })
	})...)
}

// withHidden adds the settings of the files that those of the session hide. As in refusedQuery, only one that no file has any more keeps its line.
func withHidden(settings, ofFiles, lines []fileSetting) []fileSetting {
	for _, x := range ofFiles {
		isSame := func(other fileSetting) bool { return strings.EqualFold(other.Name, x.Name) }
		if slices.ContainsFunc(lines, isSame) {
			x.Line = 0
		}
		if !slices.ContainsFunc(settings, isSame) {
			settings = append(settings, x)
		}
	}
	return settings
}

// isReadable reports whether PostgreSQL can read a line: it has a setting with a value, a comment, or nothing.
var isReadable = regexp.MustCompile(`^\s*([\w.$[:^ascii:]]+(\s*=?\s*'([^'\\]|\\.|'')*'|(\s*=\s*|\s+)([-+]?(\d+|0x[[:xdigit:]]+)[a-zA-Z]*|[-+]?\d*\.\d*([eE][-+]?\d+)?|[a-zA-Z_[:^ascii:]][\w$:/.[:^ascii:]-]*)))?\s*(#.*)?$`).MatchString

var firstWord = regexp.MustCompile(`^\s*([\w.$[:^ascii:]]*)`)

// withComments returns the text of the file with these lines as comments, each after the setting that it had, with its present value. It returns false if it
// is not certain that all of them are wrong. An included file that is missing may be back in a moment, so a readable line stays.
// If another one has included a file until now, the present settings from there come before it.
func (f refusedFile) withComments(settings []fileSetting) (string, bool) {
	lines := strings.Split(string(f.Text), "\n")
	for n := range f.Lines {
		x := &f.Lines[n]
		if x.Line > len(lines) {
			return "", false
		}
		if x.Name == "" && x.Line == len(lines)-1 && isReadable(lines[x.Line-1]) {
			x.Line++ // PostgreSQL names the line before the last one if that has no end
		}
		i := x.Line - 1
		word := firstWord.FindStringSubmatch(lines[i])[1]
		if isReadable(lines[i]) != (x.Name != "") || x.Name != "" && !strings.EqualFold(word, x.Name) {
			return "", false
		}
		at := slices.IndexFunc(settings, func(s fileSetting) bool { return strings.EqualFold(s.Name, word) })
		if at < 0 {
			at = slices.IndexFunc(settings, func(s fileSetting) bool { return s.File == f.File && s.Line == x.Line })
		}
		kept := ""
		if at >= 0 {
			kept = settings[at].text() + " "
		}
		if strings.HasPrefix(strings.ToLower(word), "include") {
			for _, x := range settings {
				name, dir := filepath.Base(x.File), filepath.Base(filepath.Dir(x.File))
				if x.File != f.File && x.File != "" && name != autoConf && (strings.Contains(lines[i], name) || strings.Contains(lines[i], dir)) {
					kept = x.text() + "\n" + kept
				}
			}
		}
		lines[i] = kept + "# Murakumo made this a comment, because PostgreSQL refuses it: " + lines[i]
	}
	return strings.Join(lines, "\n"), true
}

// setAside makes comments of these lines, and reports whether it changed any. Otherwise nobody could tell the server whom to follow or whom to wait for,
// and a single such replica would keep all others from taking over. It changes nothing if it is not certain of one of them. An included file that it
// cannot correct is included no more.
func (s *Server) setAside(ctx context.Context, c *session) (changed bool, err error) {
	if own, err := s.connectTo(ctx, "postgres", forFiles); err == nil {
		defer own.close()
		c = own
	}
	for range 8 { // files that cannot be opened, then wrong lines, then the last one if it has no end, then unknown settings, then wrong values
		row, err := c.values(ctx, 5, refusedQuery)
		if err != nil {
			return changed, fmt.Errorf("look for the lines that PostgreSQL refuses: %w", err)
		}
		var files []refusedFile
		var settings, lines []fileSetting
		if err := errors.Join(json.Unmarshal([]byte(row[0]), &files), json.Unmarshal([]byte(row[1]), &settings), json.Unmarshal([]byte(row[4]), &lines)); err != nil {
			return changed, err
		}
		settings = withHidden(settings, c.ofFiles, lines)
		settings = slices.DeleteFunc(settings, func(x fileSetting) bool { // a copy of the data in another folder must not use these ones
			return s.home.config == s.Data && x.File == "" && (x.Value == s.Data || filepath.Dir(x.Value) == s.Data)
		})
		if _, err := s.files.Owner.Read(s.autoConf()); errors.Is(err, os.ErrPermission) {
			if err := s.replaceAutoConf(settings); err != nil {
				return changed, err
			}
			changed = true
			continue
		}
		if closed, conf := row[2], row[3]; closed != "" {
			own := slices.DeleteFunc(slices.Clone(settings), func(x fileSetting) bool {
				return x.File != closed && (closed != conf || filepath.Base(x.File) == autoConf) // all others are included by postgresql.conf
			})
			if closed == conf && s.enterConfig() {
				changed = true
				continue
			}
			done, err := s.replaceClosed(closed, own)
			if !done && closed != conf {
				done, err = s.leaveOut(conf, closed, with(lines, settings))
			}
			if !done || err != nil {
				return changed, err
			}
			changed = true
			continue
		}
		texts := make([]string, len(files))
		for i, f := range files {
			certain := false
			if texts[i], certain = f.withComments(settings); !certain {
				return changed, nil
			}
		}
		for i, f := range files {
			if strings.Count(texts[i], "\n") > bytes.Count(f.Text, []byte("\n")) { // it has the settings of another one now
				if err := s.hide(f.File, settings); err != nil {
					return changed, err
				}
			}
			if err := s.rewrite(f.File, texts[i]); err != nil && f.File != row[3] {
				if done, err := s.leaveOut(row[3], f.File, with(lines, settings)); !done || err != nil {
					return changed, err
				}
				changed = true
				break // the text of postgresql.conf is another one now
			} else if err != nil {
				return changed, err
			}
			changed = true
			for _, x := range f.Lines {
				s.Log.Warn("database: a line of the configuration that PostgreSQL refuses is a comment now: correct it", "alias", s.Alias, "file", f.File, "line", x.Line)
			}
		}
		if len(files) == 0 {
			break
		}
	}
	return changed, nil
}

// replaceClosed puts a file with the present settings into the place of one that PostgreSQL may not read any more, and keeps that one beside it. It reports
// whether it did: in a closed folder, PostgreSQL could not read the new one either.
func (s *Server) replaceClosed(file string, settings []fileSetting) (bool, error) {
	if _, err := s.files.Owner.Read(file); !errors.Is(err, os.ErrPermission) || s.files.Owner.Do(func() error { _, err := os.Lstat(file); return err }) != nil {
		return false, nil
	}
	kept := file + time.Now().Format(".unreadable-20060102-150405")
	if strings.HasPrefix(kept, s.Data+"/") { // pg_basebackup and pg_rewind skip such a name. Otherwise they would fail at a file that they cannot read
		kept = filepath.Join(filepath.Dir(kept), "pgsql_tmp."+filepath.Base(kept))
	}
	text := "# PostgreSQL may not read the file that was here. These are the settings that it had from there. The file is " + filepath.Base(kept) + " now.\n"
	for _, x := range settings {
		text += x.text() + "\n"
	}
	if err := s.change(file, func() error {
		if err := s.files.Write(kept, text); err != nil {
			return err
		}
		if err := unix.Renameat2(unix.AT_FDCWD, kept, unix.AT_FDCWD, file, unix.RENAME_EXCHANGE); err != nil {
			return errors.Join(err, os.Remove(kept))
		}
		return nil
	}); err != nil {
		return false, fmt.Errorf("replace %s, which PostgreSQL may not read: %w", file, err)
	}
	s.Log.Warn("database: PostgreSQL used no new settings, because it may not read a file; one with the present settings replaces it: let PostgreSQL read the kept file, and move it back",
		"alias", s.Alias, "file", file, "kept", kept)
	return true, nil
}

// replaceAutoConf replaces the file of ALTER SYSTEM, which PostgreSQL may not read, by one with the present settings. Nothing is kept beside it: a file that only
// root can read would keep other hosts from copying the data.
func (s *Server) replaceAutoConf(settings []fileSetting) error {
	text := ""
	for _, x := range settings {
		if filepath.Base(x.File) == autoConf {
			text += x.text() + "\n"
		}
	}
	s.Log.Warn("database: PostgreSQL may not read the file of ALTER SYSTEM; one with the present settings replaces it", "alias", s.Alias, "file", s.autoConf())
	return s.files.Write(s.autoConf(), text)
}

// enterConfig lets PostgreSQL enter the folder of its configuration, and reports whether it changed something.
func (s *Server) enterConfig() bool {
	changed, err := s.files.Owner.Enter(s.home.config)
	if err != nil {
		s.Log.Warn("database: cannot let PostgreSQL enter the folder of its configuration", "alias", s.Alias, "folder", s.home.config, "error", err)
	} else if changed {
		s.Log.Warn("database: PostgreSQL could not enter the folder of its configuration, and may do so again", "alias", s.Alias, "folder", s.home.config)
	}
	return changed
}

// change changes a file of the configuration. The owner of the data does it, who can include any file and make links. Root does it only for
// postgresql.conf, if nobody else can change the way there.
func (s *Server) change(file string, do func() error) error {
	if file != filepath.Join(s.home.config, "postgresql.conf") {
		return s.files.Owner.Do(do)
	}
	return s.files.Owner.In(wayTo(file), do)
}

// wayTo returns what only root may control before root uses a file: its folder, or all that a link leads through.
func wayTo(file string) string {
	if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() {
		return filepath.Dir(file)
	}
	return file
}

// ExpectStart returns why the server would not start again if it was stopped now, nil if it would, or if it does not answer. What can be corrected, it corrects.
func (s *Server) ExpectStart(ctx context.Context) error {
	c, err := s.connect(ctx)
	if err != nil {
		return nil
	}
	defer c.close()
	return s.expectStart(ctx, c)
}

// expectStart returns an error if a running server would not start again, as far as that is known. What can be corrected, it corrects.
func (s *Server) expectStart(ctx context.Context, c *session) error {
	_, _ = s.setAside(ctx, c) // what is left explains it
	if mistake, _ := s.mistake(ctx, c); mistake != "" {
		return fmt.Errorf("PostgreSQL has to start again for this, and would not: %s", mistake)
	}
	return nil
}

// rewrite replaces the text of a file of the configuration, or of the one to which it links.
func (s *Server) rewrite(file, text string) error {
	return s.change(file, func() error {
		target, err := filepath.EvalSymlinks(file)
		if err != nil {
			return err
		}
		info, err := os.Stat(target)
		if err != nil {
			return err
		}
		return s.files.WriteMode(target, text, info.Mode().Perm())
	})
}

// openKey returns why PostgreSQL refuses a key for TLS, although it can read it: so can others. root may share it with a group.
func (s *Server) openKey(file string) string {
	if !filepath.IsAbs(file) {
		file = filepath.Join(s.Data, file)
	}
	info, err := os.Stat(file)
	if err != nil {
		return "" // the server can read it
	}
	allowed := os.FileMode(0o700)
	if info.Sys().(*syscall.Stat_t).Uid == 0 {
		allowed = 0o740
	}
	if mode := info.Mode().Perm(); mode&^allowed != 0 {
		return fmt.Sprintf("PostgreSQL does not start again, because others can use its TLS key: chmod %o %s", mode&allowed, file)
	}
	return ""
}
