package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// This file receives a copy of MySQL.

// copyMySQL lets an empty server clone the primary.
func (cp *copier) copyMySQL(ctx context.Context, from database.Source) error {
	if err := cp.initialize(ctx); err != nil {
		return fmt.Errorf("create an empty server: %w", err)
	}
	c, err := cp.replica.connectReadOnly(ctx, "")
	if err != nil && ctx.Err() == nil {
		cp.opts.Log.Warn("database: the empty server is started without the settings that it does not know",
			"alias", cp.opts.Alias, "error", err)
		c, err = cp.startLoose(ctx)
	}
	if err != nil {
		return err
	}
	defer c.close()
	if err := cp.assignCopyID(ctx, c); err != nil {
		return err
	}
	port := parseConnInfo(from.ConnInfo).port
	allowDonor := template("SET GLOBAL clone_valid_donor_list = ?").with(from.Host.String() + ":" + port)
	if err := c.run(ctx, statement{template: "SET GLOBAL super_read_only = 0"}, allowDonor); err != nil {
		return err
	}
	pid, _ := cp.process.find()
	stop := cp.measureClone(ctx)
	err = service.Until(ctx, "the primary has sent its data to another host", func() (bool, error) {
		const clone template = "CLONE INSTANCE FROM ?@?:? IDENTIFIED BY ?"
		err := c.run(ctx, clone.with(sharedAccount, from.Host.String(), number(port), cp.connector.passwordFor(ctx, from)))
		if isError(err, donorError) && strings.Contains(err.Error(), "Too many concurrent clone operations") {
			return false, nil
		}
		return true, err
	})
	stop()
	if err := cp.dir.AwaitDaemon(); err != nil {
		return err
	}
	if err != nil && !isError(err, cannotRestart) && cp.dir.Owns(pid) {
		return err
	}
	return service.Until(ctx, "the server ends after the copy", func() (bool, error) { // systemd may start it again
		now, running := cp.process.find()
		return !running || now != pid, nil
	})
}

// measureClone reports the progress of CLONE until stop is called.
func (cp *copier) measureClone(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var measuring sync.WaitGroup
	measuring.Go(func() {
		c, err := cp.connector.connect(ctx)
		if err != nil { // the copy works without it
			return
		}
		defer c.close()
		for {
			const progress = "SELECT coalesce(sum(data), 0), coalesce(sum(estimate), 0) " +
				"FROM performance_schema.clone_progress"
			if row, err := c.row(ctx, progress); err == nil {
				cp.opts.ReportProgress(number(row[0]), number(row[1]))
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
		}
	})
	return func() { cancel(); measuring.Wait() }
}

// initialize creates the data of an empty MySQL server. MySQL loads no plugins for that.
func (cp *copier) initialize(ctx context.Context) error {
	args, err := cp.looseArgs(ctx)
	if err != nil {
		return err
	}
	defer cp.dir.Remove(cp.looseOptionFile())
	args = append(args, "--initialize-insecure", "--datadir="+cp.dir.Unfinished())
	out, err := combinedOutput(cp.install.owner.Command(ctx, cp.install.program, args...))
	if err != nil {
		why := quoteErrors(out)
		err = fmt.Errorf("%s: %w: %s",
			filepath.Base(cp.install.program), err, cmp.Or(why, service.LastLine(string(out))))
	}
	// Also after an error: settings can name files in the data directory itself.
	return errors.Join(err, cp.dir.InstallCopy())
}

// looseOptionFile returns the path of the option file that looseArgs writes.
func (cp *copier) looseOptionFile() string { return filepath.Join(cp.opts.DataDir, ".murakumo.cnf") }

// looseArgs returns arguments that give MySQL its configuration with the prefix "loose-". Otherwise
// the server exits because of settings of plugins and components that it has not loaded. The
// settings go into a file, because some are passwords. The server's errors go to standard error.
func (cp *copier) looseArgs(ctx context.Context) ([]string, error) {
	configured, err := cp.install.output(ctx, "--print-defaults")
	if err != nil {
		return nil, err
	}
	_, configured, _ = strings.Cut(strings.TrimSpace(configured), "\n")
	text := "[mysqld]\n"
	for _, setting := range strings.Split(" "+configured, " --")[1:] {
		name, value, has := strings.Cut(setting, "=")
		if has {
			value = `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(value) + `"`
		}
		if !strings.HasPrefix(strings.ReplaceAll(name, "-", "_"), "log_error") {
			text += "loose-" + name + value + "\n"
		}
	}
	return []string{"--defaults-file=" + cp.looseOptionFile()}, cp.dir.Write(cp.looseOptionFile(), text)
}

// startLoose starts an empty MySQL server with looseArgs, without systemd. The copy brings the
// components that INSTALL has added.
func (cp *copier) startLoose(ctx context.Context) (*session, error) {
	if err := cp.process.stopUnit(ctx); err != nil {
		return nil, err
	}
	args, err := cp.looseArgs(ctx)
	if err != nil {
		return nil, err
	}
	defer cp.dir.Remove(cp.looseOptionFile())
	server := append([]string{cp.install.program}, args...)
	cp.process.service().NoteStart()
	if err := errors.Join(cp.process.kill(), cp.process.detachedCommand(ctx, server).Run()); err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := service.Until(starting, "the empty server has a process", func() (bool, error) {
		_, running := cp.process.find()
		return running, nil
	}); err != nil {
		return nil, err
	}
	return service.Connect(ctx, cp.process.service(), cp.connector.connectExclusive)
}
