package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// Copy replaces the data by those of a primary. Earlier data are kept aside.
func (s *Server) Copy(ctx context.Context, from database.Source) (r database.PositionReport, err error) {
	if err := s.ReceiveInWorker(ctx, from, s.Receive); err != nil {
		return r, fmt.Errorf("copy the data of %v: %w", from.Host, err)
	}
	s.forgetData() // a worker has its own memory
	if r, err = s.Halt(ctx); err != nil {
		return r, fmt.Errorf("%w: %w", database.ErrCopyDoesNotStart, err)
	}
	return r, nil
}

// forgetData forgets what was known about data that a copy has replaced.
func (s *Server) forgetData() {
	s.settled.Store(nil)
	s.received.forget()
	s.unnoted.Store(nil)
}

// findSelf finds the programs and files of the server. A worker begins with that.
func (s *Server) findSelf(ctx context.Context) error {
	if s.home.options != "" {
		return nil
	}
	if _, err := s.Poll(ctx); s.home.options == "" {
		return err
	}
	return nil // the present server need not answer
}

// Receive is the part of a copy that can outlive the daemon. When it returns nil, the data count.
func (s *Server) Receive(ctx context.Context, from database.Source) error {
	if err := s.findSelf(ctx); err != nil {
		return err
	}
	return s.files.During(datadir.Copying, func() (err error) {
		// The programs of an earlier copy go on when a daemon is killed, and would replace files of this one.
		for _, path := range []string{s.files.Unfinished(), s.DataDir} { // the latter for an earlier release
			earlier := &datadir.Dir{Path: path, Programs: []string{"mbstream", "mariadb-backup"}}
			if err := earlier.Kill(0); err != nil {
				return err
			}
		}
		if err := s.canBegin(ctx, from); err != nil {
			return err
		}
		if err := s.Kill(); err != nil {
			return err
		}
		log := s.logToKeep()
		if err := errors.Join(s.files.MakeRoom(), s.claim()); err != nil {
			return err
		}
		defer func() {
			if err != nil && datadir.Exists(filepath.Join(s.DataDir, "mysql")) && s.files.Is(datadir.Copying) {
				ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), serverTime)
				defer cancel()
				_ = errors.Join(s.Kill(), s.stopUnit(ctx)) // otherwise the next copy keeps the files of another start aside
			}
		}()
		if log != "" {
			if err := s.files.KeepLog(log); err != nil {
				return fmt.Errorf("keep the binary log aside: %w", err)
			}
		}
		s.settled.Store(nil)
		receive := choose(s.home.maria, s.copyMariaDB, s.copyMySQL)
		if err := receive(ctx, from); err != nil {
			return err
		}
		s.forgetData()
		if err := errors.Join(s.pair(), s.files.ForgetCopy(), s.keepSystem(from.SystemID)); err != nil {
			return err
		}
		_, err = s.Halt(ctx)
		return err
	})
}

// awaitDonor waits while the port of a primary is closed, because its daemon may just restart. It returns why the primary cannot send its data.
func (s *Server) awaitDonor(ctx context.Context, from database.Source) (err error) {
	ctx, cancel := context.WithTimeout(ctx, serverTime)
	defer cancel()
	_ = service.Until(ctx, "the port is open", func() (bool, error) { // err has the reason
		err = s.canReceive(ctx, from)
		return !errors.Is(err, syscall.ECONNREFUSED), nil
	})
	return err
}

// canReceive returns why the primary cannot send its data, nil if it lets this host in.
func (s *Server) canReceive(ctx context.Context, from database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, serverTime)
	defer cancel()
	if !s.home.maria {
		there, err := s.logInThere(ctx, from, s.password()) // as the copy does
		if err != nil {
			return err
		}
		here, err := s.home.ask(ctx, "--version")
		if err == nil {
			err = canClone(here, there)
		}
		return err
	}
	conn, err := s.dialDonor(ctx, from, probe)
	if err == nil {
		_ = conn.Close() // the donor may have closed it first
	}
	return err
}

var series = regexp.MustCompile(`\d+\.\d+`)

// canClone returns an error if MySQL refuses copies between these versions. It would notice that after the present data were put aside.
func canClone(here, there string) error {
	if here, there = series.FindString(here), series.FindString(there); here != there {
		return fmt.Errorf("MySQL copies no data from version %s to version %s: use the same version on both hosts", there, here)
	}
	return nil
}

// copyMariaDB receives the data from the daemon of the primary, which runs mariadb-backup there.
func (s *Server) copyMariaDB(ctx context.Context, from database.Source) error {
	if err := s.receive(ctx, from); err != nil {
		return err
	}
	if out, err := combined(s.home.command(ctx, s.home.beside("mariadb-backup"), "--prepare", "--target-dir="+s.files.Unfinished())); err != nil {
		return fmt.Errorf("prepare the copy with mariadb-backup: %w: %s", err, toolError(string(out)))
	}
	if err := s.files.Place(); err != nil {
		return err
	}
	position, err := s.positionOfCopy()
	if err != nil {
		return err
	}
	state, err := stateAfterCopy(from.GTIDSet, position)
	if err != nil {
		return err
	}
	c, err := s.standby(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if err := s.beginCopy(ctx, c); err != nil {
		return err
	}
	return c.run(ctx, statement{template: "RESET MASTER"}, template("SET GLOBAL gtid_binlog_state = ?").with(state), template("SET GLOBAL gtid_slave_pos = ?").with(position))
}

// positionOfCopy returns up to which transactions a copy goes, from what mariadb-backup has noted.
func (s *Server) positionOfCopy() (string, error) {
	for _, name := range []string{"mariadb_backup_binlog_info", "xtrabackup_binlog_info"} { // since MariaDB 11, and before
		text, err := s.readNote(filepath.Join(s.DataDir, name))
		if err != nil {
			continue
		}
		if words := strings.Fields(string(text)); len(words) >= 3 { // file, place, transactions
			return strings.Join(words[2:], ""), nil
		}
	}
	return "", errors.New("mariadb-backup has not noted the position of the copy")
}

// copyMySQL lets an empty server clone the primary.
func (s *Server) copyMySQL(ctx context.Context, from database.Source) error {
	if err := s.initialize(ctx); err != nil {
		return fmt.Errorf("create an empty server: %w", err)
	}
	c, err := s.standby(ctx)
	if err != nil && ctx.Err() == nil {
		s.Log.Warn("database: the empty server is started without the settings that it does not know", "alias", s.Alias, "error", err)
		c, err = s.startTolerant(ctx)
	}
	if err != nil {
		return err
	}
	defer c.close()
	if err := s.beginCopy(ctx, c); err != nil {
		return err
	}
	port := parseConnect(from.ConnInfo).port
	if err := c.run(ctx, statement{template: "SET GLOBAL super_read_only = 0"}, template("SET GLOBAL clone_valid_donor_list = ?").with(from.Host.String()+":"+port)); err != nil {
		return err
	}
	pid, _ := s.process()
	stop := s.measureClone(ctx)
	err = service.Until(ctx, "the primary has sent its data to another host", func() (bool, error) {
		err := c.run(ctx, template("CLONE INSTANCE FROM ?@?:? IDENTIFIED BY ?").with(general, from.Host.String(), number(port), s.password()))
		if isError(err, donorError) && strings.Contains(err.Error(), "Too many concurrent clone operations") {
			return false, nil
		}
		return true, err
	})
	stop()
	if err := s.files.AwaitDaemon(); err != nil {
		return err
	}
	if err != nil && !isError(err, cannotRestart) && s.files.Owns(pid) {
		return err
	}
	return service.Until(ctx, "the server ends after the copy", func() (bool, error) { // systemd may start it again
		now, running := s.process()
		return !running || now != pid, nil
	})
}

// measureClone reports the progress of CLONE until stop is called.
func (s *Server) measureClone(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var measuring sync.WaitGroup
	measuring.Go(func() {
		c, err := s.connect(ctx)
		if err != nil { // the copy works without it
			return
		}
		defer c.close()
		for {
			if row, err := c.row(ctx, "SELECT coalesce(sum(data), 0), coalesce(sum(estimate), 0) FROM performance_schema.clone_progress"); err == nil {
				s.ReportProgress(number(row[0]), number(row[1]))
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

// initialize creates the data of an empty server of MySQL. It loads no plugins for that.
func (s *Server) initialize(ctx context.Context) error {
	args, err := s.tolerant(ctx)
	if err != nil {
		return err
	}
	defer s.files.Remove(s.tolerantFile())
	out, err := combined(s.home.owner.Command(ctx, s.home.program, append(args, "--initialize-insecure", "--datadir="+s.files.Unfinished())...))
	if err != nil {
		why := lastError(out)
		err = fmt.Errorf("%s: %w: %s", filepath.Base(s.home.program), err, cmp.Or(why, service.LastLine(string(out))))
	}
	return errors.Join(err, s.files.Place()) // also after an error: settings can name files in the data folder itself
}

// tolerantFile is the option file that tolerant writes.
func (s *Server) tolerantFile() string { return filepath.Join(s.DataDir, ".murakumo.cnf") }

// tolerant returns arguments with which MySQL gets its configuration as settings that may be unknown. Otherwise a server ends because of settings of
// plugins and components that it has not loaded. They are in a file, because some are passwords. Its errors go to the standard error.
func (s *Server) tolerant(ctx context.Context) ([]string, error) {
	configured, err := s.home.ask(ctx, "--print-defaults")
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
	return []string{"--defaults-file=" + s.tolerantFile()}, s.files.Write(s.tolerantFile(), text)
}

// startTolerant starts an empty server of MySQL like that, without systemd. It gets the components that INSTALL has added with the copy.
func (s *Server) startTolerant(ctx context.Context) (*session, error) {
	if err := s.stopUnit(ctx); err != nil {
		return nil, err
	}
	args, err := s.tolerant(ctx)
	if err != nil {
		return nil, err
	}
	defer s.files.Remove(s.tolerantFile())
	if err := errors.Join(s.Kill(), s.inBackground(ctx, append([]string{s.home.program}, args...)).Run()); err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, serverTime)
	defer cancel()
	if err := service.Until(starting, "the empty server has a process", func() (bool, error) {
		_, running := s.process()
		return running, nil
	}); err != nil {
		return nil, err
	}
	return service.Connect(ctx, s.service(), s.control)
}

// stopUnit ends the attempts of systemd to start the server.
func (s *Server) stopUnit(ctx context.Context) error {
	if !service.HasSystemd() {
		return nil
	}
	_, err := service.Output(exec.CommandContext(ctx, "systemctl", "stop", s.unit()))
	return err
}

// serverTime is how long the other side of a copy may take for a step that is no work.
const serverTime = 10 * time.Second
