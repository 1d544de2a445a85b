package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// recovering returns a server whose process accepts no connection yet, and that process.
func recovering(t *testing.T) (*Server, *exec.Cmd) {
	return played(t, func(server *pgproto3.Backend) {
		server.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "57P03", Message: "the database system is starting up"})
		_ = server.Flush()
	})
}

// played returns a server that the test plays, and its process. answer is what it does with each connection.
func played(t *testing.T, answer func(*pgproto3.Backend)) (*Server, *exec.Cmd) {
	t.Helper()
	dir := t.TempDir()
	s := New(Options{DataDir: filepath.Join(dir, "data")})
	if err := os.Mkdir(s.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	sleep, err := exec.LookPath("sleep")
	if err == nil {
		err = needs.Command("cp", sleep, filepath.Join(dir, "postgres")).Run() // the daemon knows the processes by their program
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := needs.Server(filepath.Join(dir, "postgres"), "60")
	cmd.Dir = s.DataDir
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	l, err := net.Listen("unix", filepath.Join(dir, ".s.PGSQL.5432"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			server := pgproto3.NewBackend(c, c)
			_, _ = server.ReceiveStartupMessage()
			answer(server)
			c.Close()
		}
	}()
	s.install.owner = datadir.Owner{Name: "me", UID: os.Getuid(), GID: os.Getgid()}
	s.data.Owner = s.install.owner
	s.write(t, "postmaster.pid", fmt.Sprintf("%d\n%s\n1797974757\n5432\n%s\n*\n", cmd.Process.Pid, s.DataDir, dir))
	return s, cmd
}

func (s *Server) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.DataDir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestLongRecovery: a replica that needs minutes after a crash is not started again meanwhile.
func TestLongRecovery(t *testing.T) {
	s, process := recovering(t)
	s.write(t, "standby.signal", "")
	expectItRuns(t, s, process)
}

// TestRestartByHand: systemctl restart fails if the daemon ends the new server, which has no socket yet.
func TestRestartByHand(t *testing.T) {
	s, process := recovering(t)
	s.write(t, "standby.signal", "")
	s.write(t, "postmaster.pid", fmt.Sprintf("%d\n%s\n1797974757\n5432\n\n", process.Process.Pid, s.DataDir))
	expectItRuns(t, s, process)
}

// expectItRuns halts a server that accepts no connection, which does not end it.
func expectItRuns(t *testing.T, s *Server, process *exec.Cmd) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	expectHaltSpares(ctx, t, s, process)
}

func expectHaltSpares(ctx context.Context, t *testing.T, s *Server, process *exec.Cmd) {
	t.Helper()
	if _, err := s.HaltReplication(ctx); err == nil {
		t.Error("a server that does not answer was halted")
	}
	if ended, err := syscall.Wait4(process.Process.Pid, nil, syscall.WNOHANG, nil); ended != 0 || err != nil {
		t.Errorf("the server was ended: %v", err)
	}
}

// TestInterruptedHalt: a newer call interrupts the present one while that asks the server whether it is a replica. That does not end the server: it may
// not start again.
func TestInterruptedHalt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s, process := played(t, func(server *pgproto3.Backend) {
		server.Send(&pgproto3.AuthenticationOk{})
		server.Send(&pgproto3.ParameterStatus{Name: "is_superuser", Value: "on"})
		server.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = server.Flush()
		_, _ = server.Receive() // the settings of the session
		server.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = server.Flush()
		_, _ = server.Receive()
		cancel()
	})
	expectHaltSpares(ctx, t, s, process)
}

// TestRecoveringPrimary: a server that would accept writes afterwards is ended.
func TestRecoveringPrimary(t *testing.T) {
	s, process := recovering(t)
	if _, err := s.HaltReplication(t.Context()); err == nil {
		t.Error("a server without programs was started")
	}
	if err := process.Wait(); err == nil {
		t.Error("the server still runs")
	}
}

// TestLocks: a server starts although nobody has waited for the process of the last one.
func TestLocks(t *testing.T) {
	dir := t.TempDir()
	s := New(Options{DataDir: dir})
	for _, c := range []struct {
		owner string
		kept  bool
	}{{fmt.Sprintf("%d\n%s\n", os.Getpid(), dir), false}, {fmt.Sprintf("%d\n%s\n", os.Getpid(), "/srv/other"), true}} {
		s.write(t, "postmaster.pid", fmt.Sprintf("%d\n%s\n1797974757\n5432\n%s\n*\n", os.Getpid(), dir, dir))
		s.write(t, ".s.PGSQL.5432.lock", c.owner+"1797974757\n5432\n"+dir+"\n")
		if err := s.process.removeLockFiles(); err != nil {
			t.Error(err)
		}
		if datadir.Exists(filepath.Join(dir, "postmaster.pid")) || datadir.Exists(filepath.Join(dir, ".s.PGSQL.5432.lock")) != c.kept {
			t.Errorf("the lock of %q is kept: %t", c.owner, !c.kept)
		}
	}
	if err := s.process.removeLockFiles(); err != nil {
		t.Errorf("without a last server: %v", err)
	}
}

// TestStuckShutdown: SIGTERM for its first process and then for its startup process, while a client is connected, leaves a replica shutting down for ever.
func TestStuckShutdown(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	p, _ := s.process.postmaster()
	client := s.application(t, s.data.Owner.Name, "postgres")
	if err := syscall.Kill(p.pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		if _, err := s.SQL(t.Context(), "SELECT"); !isRecovering(err) {
			return fmt.Errorf("it does not shut down: %v", err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	startup, err := client.row(t.Context(), "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
	if err != nil {
		t.Fatal(err)
	}
	s.signalAll(t, "startup", syscall.SIGTERM)
	if err := needs.Poll(func() error {
		if datadir.Exists("/proc/" + startup[0]) {
			return errors.New("the startup process still runs")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	client.close()
	if s.process.isStuckInShutdown() {
		t.Error("a shutdown gets no time")
	}
	began := time.Now().Add(time.Second - shutdownTimeout)
	if err := os.Chtimes(s.data.pidFile(), began, began); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var log logtest.Log
	s.Log = log.Logger()
	if _, err := s.HaltReplication(ctx); err != nil {
		t.Errorf("the replica does not come back: %v", err)
	}
	log.Want(t, 1, "does not finish its shutdown")
}
