package postgres

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// The settings that the driver makes. A copy of another host's data has that host's.
var ownSettings = []string{"primary_conninfo", "primary_slot_name", "synchronous_standby_names", "restore_command", retryDelay, "restart_after_crash", "listen_addresses"}

// start starts the server as a replica of a primary, given as a primary_conninfo; "": of nobody.
func (s *Server) start(ctx context.Context, primary string) error {
	if err := s.Kill(); err != nil { // a crashed one can have left processes
		return err
	}
	s.awaitUnit(ctx)
	if _, running := s.postmaster(); running {
		if datadir.Exists(s.standbySignal()) {
			return nil
		}
		return errors.New("start PostgreSQL as a replica: it has just been started in another way")
	}
	if err := s.expectDisks(); err != nil {
		return err
	}
	if err := s.prepare(primary); err != nil {
		return err
	}
	lower := s.mayLower()
	if s.failed.Swap(true) || lower || s.autoSettings().hasRaised() { // otherwise each start would wait for six programs
		if err := s.fitLimits(ctx, lower); err != nil {
			return err
		}
	}
	if err := s.takeSlots(ctx); err != nil { // the data are more important
		s.Log.Warn("database: subscribers may stop after a takeover by this host", "alias", s.Alias, "error", err, "problem", slotUncopied.Code)
	}
	err := s.service().Start(ctx, &s.background)
	if service.HasSystemd() && s.home.hasUmbrella() {
		s.background.Go(startUmbrella)
	}
	return err
}

// service describes the server as this host runs it.
func (s *Server) service() service.Service {
	return service.Service{Name: "PostgreSQL", Unit: s.home.unit, Command: s.starter, Process: s.process, Log: s.home.log, Explain: s.whyStopped, Owner: s.home.owner, Last: &s.started}
}

// whyStopped returns why the server does not start, "" if neither its files nor its log have a known reason.
func (s *Server) whyStopped(log []byte) string {
	return cmp.Or(s.files.Owner.Closed(filepath.Join(s.home.config, "postgresql.conf")), s.lastError(log))
}

// starter returns the command that starts the server without systemd.
func (s *Server) starter(ctx context.Context) *exec.Cmd {
	if s.home.cluster != "" { // Debian's program does the same
		return exec.CommandContext(ctx, "pg_ctlcluster", "--skip-systemctl-redirect", s.home.version, s.home.cluster, "start", "--", "--no-wait")
	}
	return s.command(ctx, "pg_ctl", "start", "--wait", "--silent", "-D", s.home.config, "-l", filepath.Join(s.DataDir, startupLog))
}

// standbySignal is the file with which PostgreSQL starts as a replica.
func (s *Server) standbySignal() string { return filepath.Join(s.DataDir, "standby.signal") }

// autoConf is the file of ALTER SYSTEM. Of several lines with one setting, the last one counts.
const autoConf = "postgresql.auto.conf"

func (s *Server) autoConf() string { return filepath.Join(s.DataDir, autoConf) }

// prepare changes a stopped server so that it starts as a replica of a primary, or of nobody.
func (s *Server) prepare(primary string) error {
	if err := s.deleteEmptyHistories(); err != nil {
		return err
	}
	if err := s.unlock(); err != nil {
		return err
	}
	copied := s.files.Is(datadir.Copying) || s.files.Is(repairing) // with the file, and the other host can have a larger disk
	// Clients use the virtual IP, which comes and goes.
	lines := []string{"primary_conninfo = " + quote(primary), "primary_slot_name = ''", "restore_command = ''", "wal_retrieve_retry_interval = '" + retryEvery + "'", "synchronous_standby_names = " + quote(noStandby()), "listen_addresses = '*'"}
	if err := s.writeAutoConf(func(name string) bool {
		return slices.Contains(ownSettings, name) || isLeftover(name) || name == keptSize && copied
	}, lines); err != nil {
		return err
	}
	return s.files.Write(s.standbySignal(), "")
}

// writeAutoConf replaces settings in the file of ALTER SYSTEM by others.
func (s *Server) writeAutoConf(isOld func(name string) bool, next []string) error {
	file := s.autoConf()
	if closed := s.files.Owner.Closed(file); closed != "" {
		return errors.New(closed)
	}
	text, err := s.files.Owner.Read(file)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	lines := slices.DeleteFunc(strings.Split(strings.TrimRight(string(text), "\n"), "\n"), func(line string) bool {
		name, _, _ := strings.Cut(line, "=")
		return isOld(strings.TrimSpace(name))
	})
	return s.files.Write(file, strings.Join(append(lines, next...), "\n")+"\n")
}

// startAlone starts the stopped server as a primary to which no client can connect, and stops it. That adds to its WAL.
func (s *Server) startAlone(ctx context.Context) error {
	if err := s.files.Remove(s.standbySignal()); err != nil {
		return err
	}
	_, err := s.run(ctx, "postgres", "--single", "-D", s.home.config, "template1")
	return errors.Join(err, s.files.Write(s.standbySignal(), ""))
}

// unlock removes the files of the last server. Another one does not start if a process has its number, and be it a dead one
// that nobody has waited for.
func (s *Server) unlock() error {
	file := s.pidFile()
	text, err := s.files.Owner.Read(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if last, ok := parsePostmaster(string(text)); ok {
		socket := last.socket() + ".lock" // the number and the data folder are on its first lines, too
		lock, _ := s.files.Owner.Read(socket)
		if owner := strings.SplitAfterN(string(lock), "\n", 3); len(owner) == 3 && strings.HasPrefix(string(text), owner[0]+owner[1]) {
			if err := s.files.Remove(socket); err != nil {
				return err
			}
		}
	}
	return s.files.Remove(file)
}
