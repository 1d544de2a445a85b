package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/fault"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/lib/wholefile"
)

// optionFile writes the daemon's own option file. With it, the server always starts read-only,
// without a source, and with the logs of its data.
type optionFile struct {
	opts     *Options
	dir      *datadir.Dir
	install  *installation
	identity *identity
	binlog   *binlog

	mu sync.Mutex // held while the file is written
}

// write replaces the option file if its content is out of date.
func (f *optionFile) write() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := f.text()
	if err := f.install.withOptionFileAccess(func() error {
		if old, _, err := textfile.Read(f.install.optionFile, maxOptionSize); err == nil && string(old) == text {
			return nil
		}
		// The current file can belong to root in a directory of the owner, who may only replace it.
		// The server runs as another user, and has to read it.
		options := wholefile.Options{Mode: 0o644, Draft: f.install.optionFile + ".murakumo"}
		return wholefile.Write(f.install.optionFile, strings.NewReader(text), options)
	}); err != nil {
		return f.install.unwritableFault(err).Wrap(err)
	}
	return nil
}

// text returns the content of the option file.
func (f *optionFile) text() string {
	lines := []string{
		"# Murakumo decides which host has the primary. Delete this file when the alias no longer has this database.",
		"[mysqld]",
		fmt.Sprintf("server_id = %d", serverID(f.opts.Self)),
		"bind_address = *",
	}
	if f.install.maria {
		// A hidden directory would count as a database, which programs such as mariadb-dump cannot use.
		for _, name := range f.dir.Hidden() {
			lines = append(lines, "ignore_db_dirs = "+name)
		}
	} else {
		lines = append(lines,
			"plugin_load_add = semisync_source.so",
			"plugin_load_add = semisync_replica.so",
			"plugin_load_add = mysql_clone.so")
	}
	for _, r := range requiredOf(f.install.maria, inOptionFile...) {
		lines = append(lines, r.String())
	}
	return strings.Join(lines, "\n") + "\n" + f.loadTmpdirLine() + f.binlog.optionLines()
}

// pinLogNames records which logs the running server uses, and makes each start use them again.
func (f *optionFile) pinLogNames(ctx context.Context, c *session) error {
	row, err := c.row(ctx, "SELECT @@global.log_bin_basename, @@global.relay_log_basename")
	if err != nil {
		return err
	}
	r, err := c.replicaStatus(ctx)
	if err != nil {
		return err
	}
	lines := "log_bin = " + f.binlog.relativeToData(row[0]) + "\n"
	file := r["Relay_Log_File"] // MariaDB does not report a default basename
	if relay := cmp.Or(row[1], strings.TrimSuffix(file, filepath.Ext(file))); relay != "" {
		lines += "relay_log = " + f.binlog.relativeToData(relay) + "\n"
	}
	old, err := readMetadata(f.dir, f.binlog.namesFile())
	if err != nil || !strings.HasPrefix(string(old), lines) { // without a source, the server names no relay log
		if err := f.dir.Write(f.binlog.namesFile(), lines); err != nil {
			return err
		}
	}
	return errors.Join(f.binlog.pair(), f.write())
}

// overridden returns the operator's settings that the daemon's option file replaces by other
// values. scheduled reports that scheduled events behave as the operator expects: they run, or this
// is a replica.
func (f *optionFile) overridden(scheduled bool) (all []string) {
	o := f.install.readOptions()
	for _, ours := range o.settings {
		if ours.File != f.install.optionFile || ours != o.last(ours.Name, "") {
			continue
		}
		theirs := o.last(ours.Name, f.install.optionFile)
		same := normalize(ours.Name, theirs.Value) == normalize(ours.Name, ours.Value)
		switch ours.Name {
		case "plugin_load_add", "ignore_db_dirs": // each line adds to a list
			same = true
		case "event_scheduler":
			same = same || scheduled
		case "bind_address":
			same = same || theirs.Value == "127.0.0.1" // the packages have written that
		case "log_bin", "relay_log":
			// The server removes the ending.
			name := f.binlog.relativeToData(strings.TrimSuffix(theirs.Value, filepath.Ext(theirs.Value)))
			same = theirs.Value == "ON" || theirs.Value == "" || filepath.Clean(name) == filepath.Clean(ours.Value)
		}
		if !same && theirs.File != "" {
			all = append(all, theirs.String())
		}
	}
	return all
}

// violations returns a fault for each violated requirement with one of these enforcements.
func (f *optionFile) violations(vars variables, ways ...enforcement) (all problem.Faults) {
	if !f.identity.isAdopted() { // the daemon has set nothing yet
		return nil
	}
	for _, r := range vars.violated(ways...) {
		if r.enforced == forWrites && vars.values[r.name] == "" { // MariaDB has deprecated its name
			continue
		}
		apply := "run " + string(r.statement())
		if r.enforced == byRestart {
			apply = "restart " + f.install.productName()
		}
		all = append(all, f.install.wrongSetting(fault.Setting{
			Name:   string(r.name),
			Value:  vars.values[r.name],
			Wanted: string(r.value),
			Effect: r.reason,
			Apply:  apply,
		})...)
	}
	return all
}

// checkSupported returns a fault for each setting of the running server with which the driver cannot work.
func (f *optionFile) checkSupported(vars variables) (all problem.Faults) {
	for _, r := range vars.violated(unsupported) {
		all = append(all, unsupportedSetting.With(settingEffect{
			Product: f.install.productName(),
			Setting: f.install.setting(string(r.name), vars.values[r.name]).String(),
			Effect:  r.reason,
		})...)
	}
	return all
}
