package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/database/service"
)

// postmaster is the first process of a running server.
type postmaster struct {
	pid           int
	port, sockets string // sockets is "" until the server has some
}

// postmaster returns the server that runs with the data folder. The file of a crashed one can name another process.
func (s *Server) postmaster() (postmaster, bool) {
	text, _ := s.files.ReadPID(s.pidFile()) // without a server, there is none
	p, ok := parsePostmaster(string(text))
	return p, ok && s.files.Owns(p.pid)
}

func (s *Server) pidFile() string { return filepath.Join(s.DataDir, "postmaster.pid") }

// stopPatience is how long a replica may take to shut down while the daemon needs it. A kill loses nothing: the next start applies more of the log.
const stopPatience = 10 * time.Second

var errStuck = errors.New("PostgreSQL does not finish its shutdown")

// isStuck reports whether the server has been shutting down for too long. It has written its state into postmaster.pid when that began.
func (s *Server) isStuck() bool {
	const state = 7
	text, _ := s.files.ReadPID(s.pidFile()) // it may have ended
	lines := strings.Split(string(text), "\n")
	info, err := os.Lstat(s.pidFile())
	return err == nil && len(lines) > state && strings.TrimSpace(lines[state]) == "stopping" && time.Since(info.ModTime()).Abs() > stopPatience
}

func (s *Server) process() (pid int, running bool) {
	p, running := s.postmaster()
	return p.pid, running
}

// parsePostmaster reads a postmaster.pid: process, data folder, start, port, folder of the socket, and more.
func parsePostmaster(text string) (postmaster, bool) {
	lines := strings.Split(text, "\n")
	if len(lines) < 5 {
		return postmaster{}, false
	}
	pid, err := strconv.Atoi(strings.TrimSpace(lines[0]))
	return postmaster{pid, strings.TrimSpace(lines[3]), strings.TrimSpace(lines[4])}, err == nil
}

// startsAgain reports whether the installed program is known to accept the configuration of a running server.
func (s *Server) startsAgain(ctx context.Context, c *session) bool {
	if mistake, err := s.mistake(ctx, c); err != nil || mistake != "" {
		return false
	}
	_, err := s.ask(ctx, "port")
	return err == nil
}

// socket returns the Unix socket of the server.
func (p postmaster) socket() string { return filepath.Join(p.sockets, ".s.PGSQL."+p.port) }

// quitTime is how long a server may take to end by itself, so that clients hear of it.
const quitTime = 300 * time.Millisecond

// Kill ends the server at once, with all of its processes.
func (s *Server) Kill() error {
	if p, ok := s.postmaster(); ok {
		_ = syscall.Kill(p.pid, syscall.SIGQUIT) // it may have ended
	}
	return s.files.Kill(quitTime)
}

// signal ends the server by a signal, and waits until all processes have ended.
func (s *Server) signal(ctx context.Context, sig syscall.Signal) error {
	p, ok := s.postmaster()
	if !ok {
		return nil
	}
	if err := syscall.Kill(p.pid, sig); err != nil {
		return fmt.Errorf("stop PostgreSQL: %w", err)
	}
	return service.Until(ctx, "PostgreSQL stops", func() (bool, error) { return len(s.files.Processes()) == 0, nil })
}

// Wait returns when the server has ended, or ctx is done.
func (s *Server) Wait(ctx context.Context) { service.Wait(ctx, s.process) }

// run runs a program of PostgreSQL and returns what it prints. An error has its last line.
func (s *Server) run(ctx context.Context, name string, args ...string) (string, error) {
	return service.Output(s.command(ctx, name, args...))
}
