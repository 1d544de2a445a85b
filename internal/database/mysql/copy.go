package mysql

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/fault"
)

// Copy replaces the data by a copy of the primary's data. The earlier data are kept aside.
func (s *Server) Copy(ctx context.Context, from database.Source) (r database.PositionReport, err error) {
	if err = s.dir.CheckReplacement(from, s.binlog.externalFiles()...); err == nil {
		err = s.ReceiveInWorker(ctx, from, s.Receive)
	}
	if err != nil {
		return r, fmt.Errorf("copy the data of %v: %w", from.Host, err)
	}
	s.copier.forgetData() // a worker has its own memory
	r, err = s.replica.halt(ctx, "")
	if err != nil {
		return r, fmt.Errorf("%w: %w", database.ErrCopyDoesNotStart, err)
	}
	return r, nil
}

// Receive is the receiving part of a copy, which can outlive the daemon. When it returns nil, the
// data count.
func (s *Server) Receive(ctx context.Context, from database.Source) error {
	if err := s.discover(ctx); err != nil {
		return err
	}
	err := s.dir.WithMarker(datadir.Copying, func() error { return s.copier.receive(ctx, from) })
	return diagnoseCopy(err)
}

// diagnoseCopy blames the local disk for the disk error of a copy, unless the primary has sent it.
func diagnoseCopy(err error) error {
	if err != nil && strings.Contains(err.Error(), "Clone Donor Error") {
		return err
	}
	return fault.DiagnoseWrite(err)
}

// Send is the sending part of a copy, which can outlive the daemon.
func (s *Server) Send(ctx context.Context, raw net.Conn) error {
	if err := s.discover(ctx); err != nil {
		return err
	}
	return s.donor.send(ctx, raw)
}

// discover finds the installation, unless a poll has done so. A worker process begins with it.
func (s *Server) discover(ctx context.Context) error {
	if s.install.optionFile != "" {
		return nil
	}
	if _, err := s.poller.poll(ctx); s.install.optionFile == "" {
		return err
	}
	return nil // the server itself need not respond
}

// copier replaces the data of this host by a copy of the primary's data.
type copier struct {
	opts       *Options
	dir        *datadir.Dir
	install    *installation
	received   *receiveTracker
	identity   *identity
	binlog     *binlog
	optionFile *optionFile
	process    *process
	connector  *connector
	accounts   *accounts
	filters    *filters
	comparison *comparison
	preflight  *copyPreflight
	replica    *replica
}

// receive kills the server, moves its data aside, copies the data, and halts the server on them.
// The caller keeps the marker of a copy in the meantime.
func (cp *copier) receive(ctx context.Context, from database.Source) (err error) {
	if err := cp.killLeftovers(); err != nil {
		return err
	}
	if err := cp.preflight.canBegin(ctx, from); err != nil {
		return err
	}
	if err := cp.process.keepStopped(ctx); err != nil {
		return err
	}
	log := cp.binlog.pathToKeep()
	replaced := datadir.Replaced{Removed: cp.saveRemoved(from)}
	if err := errors.Join(cp.dir.MakeRoom(), cp.optionFile.write()); err != nil {
		return err
	}
	defer func() {
		if err != nil && datadir.Exists(filepath.Join(cp.opts.DataDir, "mysql")) && cp.dir.IsIncomplete(datadir.Copying) {
			// Otherwise the next copy keeps the files of another start aside.
			_ = cp.process.keepStopped(context.WithoutCancel(ctx))
		}
	}()
	if log != "" {
		aside, err := cp.dir.SetLogAside(log)
		if err != nil {
			return fmt.Errorf("keep the binary log aside: %w", err)
		}
		replaced.Log = datadir.BinaryLogIn(aside, filepath.Base(log))
	}
	cp.dir.RotateOldCopies(from, replaced)
	cp.accounts.forgetBase()
	copyData := choose(cp.install.maria, cp.copyMariaDB, cp.copyMySQL)
	if err := copyData(ctx, from); err != nil {
		return err
	}
	cp.forgetData()
	if err := errors.Join(cp.binlog.pair(), cp.dir.ForgetCopy(), cp.identity.persist(from.SystemID)); err != nil {
		return err
	}
	if _, err := cp.replica.halt(ctx, ""); err != nil {
		return err
	}
	return cp.noteEmptiedTables(ctx, from)
}

// killLeftovers kills the programs of an earlier copy. They outlive a killed daemon, and would
// overwrite files of this copy.
func (cp *copier) killLeftovers() error {
	for _, path := range []string{cp.dir.Unfinished(), cp.opts.DataDir} { // stored data of 0.10 can be a copy into DataDir
		earlier := &datadir.Dir{Path: path, Programs: []string{"mbstream", "mariadb-backup"}}
		if err := earlier.Kill(0); err != nil {
			return err
		}
	}
	return nil
}

// forgetData forgets what was known about data that a copy has replaced.
func (cp *copier) forgetData() {
	cp.accounts.forgetBase()
	cp.received.forget()
	cp.filters.unsaved.Store(nil)
	cp.binlog.unlogged.forget()
	cp.comparison.forget()
}

// assignCopyID records that the running server has a new copy, before its binary log is replaced.
// From then on, earlier data no longer match the log, even if the host loses power.
func (cp *copier) assignCopyID(ctx context.Context, c *session) error {
	if err := cp.optionFile.pinLogNames(ctx, c); err != nil || cp.binlog.logIDFile() == "" {
		return err
	}
	if err := cp.binlog.writeCopyID(cp.binlog.logIDFile(), rand.Text()); err != nil {
		return err
	}
	return cp.binlog.pair()
}
