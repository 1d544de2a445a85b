package mysql

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/textfile"
)

// process returns the process of the server.
func (s *Server) process() (pid int, running bool) {
	if pid := int(s.pid.Load()); pid != 0 && s.files.Owns(pid) {
		return pid, true
	}
	pids := s.files.Processes()
	if len(pids) == 0 {
		return 0, false
	}
	s.pid.Store(int64(pids[0]))
	return pids[0], true
}

// run returns the process of the server with the time of its start, "" if it does not run. No two runs have the same one.
func (s *Server) run() string {
	pid, running := s.process()
	state, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	after := string(state[bytes.LastIndexByte(state, ')')+1:]) // the name of the program comes before
	if words := strings.Fields(after); running && err == nil && len(words) > 19 {
		return fmt.Sprintf("%d-%s", pid, words[19])
	}
	return ""
}

// Kill ends the server at once. It must not end by itself: commits that still wait for a replica would be confirmed.
func (s *Server) Kill() error { return s.files.Kill(0) }

// start starts the server as a replica that follows nobody.
func (s *Server) start(ctx context.Context) error {
	if err := s.Kill(); err != nil {
		return err
	}
	if err := s.claim(); err != nil {
		return err
	}
	if why := s.missingLog(); why != "" && !datadir.Exists(s.logElsewhere()+".index") { // mostly, the server cannot write there
		return wrongLog(why)
	}
	return s.service().Start(ctx, &s.background)
}

// service describes the server as this host runs it.
func (s *Server) service() service.Service {
	log := []string{s.errors}
	if s.errors == "" { // this daemon has not seen it run
		log = []string{s.startupLog()}
		if s.home.errors != "" {
			log = append(log, s.home.errors)
		}
	}
	return service.Service{Name: s.home.brand(), Unit: s.unit(), Command: s.starter, Process: s.process, Log: func() []string { return log }, Explain: s.lastError, Owner: s.home.owner, Last: &s.started}
}

// starter returns the command that starts the server without systemd.
func (s *Server) starter(ctx context.Context) *exec.Cmd {
	return s.inBackground(ctx, s.home.command(ctx, s.home.program).Args)
}

// inBackground returns a command that starts a server and ends at once, so the server is no child of this daemon. It begins in the data folder, where Kill
// finds it.
func (s *Server) inBackground(ctx context.Context, server []string) *exec.Cmd {
	cmd := s.home.owner.Command(ctx, "/bin/sh", append([]string{"-c", `log=$1; shift; "$@" </dev/null >>"$log" 2>&1 &`, "sh", s.startupLog()}, server...)...)
	cmd.Dir = s.DataDir
	return cmd
}

// unit returns the systemd unit of the server.
func (s *Server) unit() string {
	if s.Unit != "" {
		return s.Unit
	}
	if s.home.maria {
		return "mariadb"
	}
	for _, dir := range []string{"/etc", "/usr/lib"} { // systemctl could hang
		if _, err := os.Stat(dir + "/systemd/system/mysqld.service"); err == nil { // Red Hat; Debian has mysql
			return "mysqld"
		}
	}
	return "mysql"
}

// maxNote limits the small files that the daemon and mariadb-backup keep with the data.
const maxNote = 64 << 10

// readNote reads such a file as the owner of the data.
func (s *Server) readNote(file string) (text []byte, err error) {
	err = s.files.Owner.Do(func() (err error) { text, _, err = textfile.Read(file, maxNote); return err })
	return text, err
}

// systemFile has the identity of the data. Copies get the same one.
func (s *Server) systemFile() string { return filepath.Join(s.DataDir, "murakumo.system") }

// system returns the identity of the data. Before anybody has chosen them, it is made of when and where they were created.
func (s *Server) system() string {
	if b, err := s.readNote(s.systemFile()); err == nil {
		return strings.TrimSpace(string(b))
	}
	var x unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, filepath.Join(s.DataDir, "mysql"), 0, unix.STATX_INO|unix.STATX_BTIME, &x); err != nil {
		return ""
	}
	return fmt.Sprintf("%x-%x%08x", x.Ino, x.Btime.Sec, x.Btime.Nsec)
}

// keepSystem writes the identity down.
func (s *Server) keepSystem(system string) error {
	if datadir.Exists(s.systemFile()) {
		return nil
	}
	return s.files.Write(s.systemFile(), system+"\n")
}
