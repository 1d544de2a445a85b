package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"murakumo/internal/database/datadir"
	"murakumo/internal/lib/textfile"
)

// This file keeps the names of the server's logs. With another binary log, a server does not know any more how far its data go. With
// another relay log, it cannot apply what it has confirmed. Without a name in the option file, both names depend on the rest of the
// configuration, and often on the name of the host.

// logNote has the names, as lines for the option file. It is beside the data, because it belongs to them.
func (s *Server) logNote() string { return filepath.Join(s.DataDir, "murakumo.logs") }

// logSetting finds the lines of logNote that the option file gets. The owner of the data can write others there, and that file is also for programs of root.
var logSetting = regexp.MustCompile(`(?m)^(log_bin|relay_log) = .*\n`)

// logLines returns what the option file says about the logs.
func (s *Server) logLines() string {
	if noted, err := s.readNote(s.logNote()); err == nil {
		return strings.Join(logSetting.FindAllString(string(noted), -1), "")
	}
	folders := []string{s.DataDir}
	if filepath.IsAbs(s.home.log) {
		folders = append(folders, filepath.Dir(s.home.log))
	}
	newest := ""
	_ = s.files.Owner.Do(func() error { newest = newestLog(folders...); return nil })
	return "log_bin = " + s.inData(cmp.Or(newest, s.home.log, "binlog")) + "\n"
}

// noteLogs writes down which logs a server uses, and makes each start use them again.
func (s *Server) noteLogs(ctx context.Context, c *session) error {
	row, err := c.row(ctx, "SELECT @@global.log_bin_basename, @@global.relay_log_basename")
	if err != nil {
		return err
	}
	r, err := c.replication(ctx)
	if err != nil {
		return err
	}
	lines := "log_bin = " + s.inData(row[0]) + "\n"
	file := r["Relay_Log_File"] // MariaDB does not tell the basename if it is the default
	if relay := cmp.Or(row[1], strings.TrimSuffix(file, filepath.Ext(file))); relay != "" {
		lines += "relay_log = " + s.inData(relay) + "\n"
	}
	if old, err := s.readNote(s.logNote()); err != nil || !strings.HasPrefix(string(old), lines) { // without a source, nobody needs a relay log
		if err := s.files.Write(s.logNote(), lines); err != nil {
			return err
		}
	}
	return errors.Join(s.pair(), s.claim())
}

// inData shortens a path in the data folder: the folder can get another name.
func (s *Server) inData(path string) string {
	if !filepath.IsAbs(path) {
		return path
	}
	there, err := os.Stat(filepath.Dir(path))
	here, err2 := os.Stat(s.DataDir)
	if err == nil && err2 == nil && os.SameFile(there, here) {
		return filepath.Base(path)
	}
	return path
}

// wrongLog is the error of a server that runs without the binary log of its data. So nobody knows how far they go.
type wrongLog string

func (w wrongLog) Error() string { return string(w) }

// checkLog returns a wrongLog if the data of a server do not count. Before they belong to a database of Murakumo, they need no log.
func (s *Server) checkLog(ctx context.Context, c *session) error {
	if !datadir.Exists(s.systemFile()) {
		return nil
	}
	var query template = "SELECT @@global.log_bin_basename, 'its transactions are in a table'"
	if c.maria { // it goes on without its log if it cannot write the next file
		query = "SELECT @@global.log_bin_basename, concat(@@global.gtid_binlog_state, coalesce(binlog_gtid_pos('', 4), ''))"
	}
	row, err := c.row(ctx, query)
	if isError(err, noBinaryLog) || err == nil && row[0] == "" {
		return wrongLog(s.home.brand() + " runs without its binary log, so nobody knows how far its data go")
	} else if err != nil {
		return err
	}
	name := s.inData(row[0])
	noted, err := s.readNote(s.logNote())
	if err == nil && !strings.HasPrefix(string(noted), "log_bin = "+name+"\n") {
		return wrongLog(fmt.Sprintf("%s runs with the binary log %s, and %s names that of its data: take log_bin out of the command line of the server", s.home.brand(), name, s.logNote()))
	} else if row[1] != "" {
		return nil
	} else if err != nil { // an earlier release has started it with a new one
		return wrongLog("the binary log " + name + " is empty, so nobody knows how far the data go: to copy them again, " + s.RebuildAdvice())
	} else if why := s.missingLog(); why != "" {
		return wrongLog(why)
	}
	return nil
}

// hasLogged returns an error if a replica of MariaDB has applied transactions that are not in its binary log: it was closed then.
func (c *session) hasLogged(ctx context.Context) error {
	applied, err := c.gtids(ctx, "SELECT @@global.gtid_slave_pos")
	logged, err2 := c.logged(ctx)
	err = errors.Join(err, err2)
	for _, g := range applied {
		if err == nil && !covers(logged, g) {
			err = fmt.Errorf("it has applied %v, which its binary log lacks: to copy the data again, %s", g, c.rebuild)
		}
	}
	return err
}

// newestLog returns the binary log in some folders that was written last, "" if there is none. Earlier releases noted no name, and
// could start the server with a new log or with none. Call it as the owner.
func newestLog(folders ...string) (name string) {
	var newest time.Time
	used := false
	for _, dir := range folders {
		indexes, _ := filepath.Glob(filepath.Join(dir, "*.index")) // the pattern is valid
		for _, index := range indexes {
			files, _, _ := textfile.Read(index, textfile.MaxSize)
			for file := range strings.Lines(string(files)) {
				if file = strings.TrimSpace(file); !filepath.IsAbs(file) {
					file = filepath.Join(dir, file)
				}
				info, err := os.Stat(file)
				if err != nil || strings.Contains(filepath.Base(file), "relay") {
					continue
				}
				if has := hasTransactions(file); has && !used || has == used && info.ModTime().After(newest) {
					name, newest, used = strings.TrimSuffix(file, filepath.Ext(file)), info.ModTime(), has
				}
			}
		}
	}
	return name
}
