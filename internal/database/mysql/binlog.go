package mysql

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/lib/textfile"
)

// binlog keeps the names of the server's logs, and verifies that the binary log belongs to the
// data. With another binary log, a server no longer knows its position. With another relay log, it
// cannot apply what it has acknowledged. Without a name in the option file, both names depend on
// the rest of the configuration, and often on the host name.
type binlog struct {
	opts     *Options
	dir      *datadir.Dir
	install  *installation
	identity *identity
	unlogged *unloggedWrites
}

// namesFile returns the path of the file with the log names, as option lines. It is in the data
// directory, because it belongs to the data.
func (b *binlog) namesFile() string { return filepath.Join(b.opts.DataDir, "murakumo.logs") }

// logSetting matches the lines of namesFile that go into the option file. The owner of the data can
// write other lines there, and root's programs read the option file, too.
var logSetting = regexp.MustCompile(`(?m)^(log_bin|relay_log) = (.*)\n`)

// optionLines returns the lines of the option file that name the logs.
func (b *binlog) optionLines() string {
	if saved, err := readMetadata(b.dir, b.namesFile()); err == nil {
		return strings.Join(logSetting.FindAllString(string(saved), -1), "")
	}
	dirs := []string{b.opts.DataDir}
	if filepath.IsAbs(b.install.binlog) {
		dirs = append(dirs, filepath.Dir(b.install.binlog))
	}
	newest := ""
	_ = b.dir.Owner.Do(func() error { newest = newestLog(dirs...); return nil })
	return "log_bin = " + b.relativeToData(cmp.Or(newest, b.install.binlog, "binlog")) + "\n"
}

// relativeToData shortens a path in the data directory, because the directory can be renamed.
func (b *binlog) relativeToData(path string) string {
	if !filepath.IsAbs(path) {
		return path
	}
	there, err := os.Stat(filepath.Dir(path))
	here, err2 := os.Stat(b.opts.DataDir)
	if err == nil && err2 == nil && os.SameFile(there, here) {
		return filepath.Base(path)
	}
	return path
}

// verify returns an error if the server's position cannot be trusted: see isWrongLog. Data that are
// not adopted need no log.
func (b *binlog) verify(ctx context.Context, c *session) error {
	if !b.identity.isAdopted() {
		return nil
	}
	var query template = "SELECT @@global.log_bin_basename, 'its transactions are in a table'"
	if c.maria { // it goes on without its log if it cannot write the next file
		query = "SELECT @@global.log_bin_basename, concat(@@global.gtid_binlog_state, coalesce(binlog_gtid_pos('', 4), ''))"
	}
	row, err := c.row(ctx, query)
	if isError(err, noBinaryLog) || err == nil && row[0] == "" {
		return b.whyOff(ctx, c).Err()
	} else if err != nil {
		return err
	}
	name := b.relativeToData(row[0])
	saved, err := readMetadata(b.dir, b.namesFile())
	if err == nil && !strings.HasPrefix(string(saved), "log_bin = "+name+"\n") {
		return otherLog.With(logName{Product: b.install.productName(), Log: name, File: b.namesFile()}).Err()
	} else if row[1] != "" {
		return nil
	} else if err != nil { // in stored data of 0.10, it can have started with a new one
		return emptyLog.With(logRebuild{Log: name, Advice: b.opts.RebuildAdvice()}).Err()
	}
	return b.checkPresent().Err()
}

// whyOff returns the faults of a server that runs without a binary log.
func (b *binlog) whyOff(ctx context.Context, c *session) problem.Faults {
	off := logOff.With(ofProduct{Product: b.install.productName()})
	if writable, err := c.writable(ctx); err == nil && writable {
		b.unlogged.note()
	}
	return append(off, b.unlogged.fault()...)
}

// newestLog returns the most recently written binary log in dirs, or "". Stored data of 0.10 may
// have no name, and the server can have started with a new log or with none. Call it as the owner of the
// data.
func newestLog(dirs ...string) (name string) {
	var newest time.Time
	used := false
	for _, dir := range dirs {
		indexes, _ := filepath.Glob(filepath.Join(dir, "*.index")) // the pattern is valid
		for _, index := range indexes {
			files, _, _ := textfile.Read(index, textfile.MaxSize)
			for file := range strings.Lines(string(files)) {
				file = strings.TrimSpace(file)
				if !filepath.IsAbs(file) {
					file = filepath.Join(dir, file)
				}
				info, err := os.Stat(file)
				if err != nil || strings.Contains(filepath.Base(file), "relay") {
					continue
				}
				has := hasTransactions(file)
				isNewer := has == used && info.ModTime().After(newest)
				if has && !used || isNewer { // a log with transactions beats an empty one
					name = strings.TrimSuffix(file, filepath.Ext(file))
					newest = info.ModTime()
					used = has
				}
			}
		}
	}
	return name
}

// canWrite returns why the server cannot write a binary log, or nil. Root does not try it: the
// owner of the data chooses the path.
func (b *binlog) canWrite(log string) error {
	// Not the log's own name: the temporary file for that would replace logIDFile.
	probe := log + ".touch"
	return b.install.owner.Do(func() error { return b.dir.CanWrite(probe) })
}
