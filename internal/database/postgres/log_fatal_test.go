package postgres

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// TestFatalError: only an error that has ended the server is quoted, in the words of its program.
func TestFatalError(t *testing.T) {
	const program = "\x00%s\x00bad %s\x00bad key \"%s\" in slot %llu: %m\x00no luck\x00the database system is starting up\x00"
	const startupEnds = "\n[1] LOG:  startup process (PID 2) exited with exit code 1\n[1] LOG:  database system is shut down"
	for log, want := range map[string]string{
		`[1] FATAL:  bad key "secret" in slot 12: Permission denied`:               `bad key "…" in slot …: permission denied`,
		"[2] FATAL:  no luck\n[3] app@app FATAL:  bad login" + startupEnds:         "no luck",
		"[2] LOG:  x\n[1] FATAL:  no luck\n[1] LOG:  database system is shut down": "no luck",
		"[2] FATAL:  bad words of a client" + startupEnds:                          "bad …",
		"[2] FATAL:  words of a client" + startupEnds:                              "",
		"[3] app@app FATAL:  bad login" + startupEnds:                              "",
		"[1] LOG:  starting PostgreSQL\n[3] app@app FATAL:  bad login":             "",
		"[3] app@app FATAL:  the database system is starting up":                   "",
		"[3] app@app FATAL:  bad login":                                            "",
		"FATAL:  no luck":                                                          "",
	} {
		got := fatalError([]byte(log + "\n"))
		if got != "" {
			got = withoutArguments(got, []byte(program))
		}
		if got != want {
			t.Errorf("%s\ngot %q, want %q", log, got, want)
		}
	}
}

// TestUnknownStartError: an error that no pattern knows is found in the real program.
func TestUnknownStartError(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(file)
	for lines, want := range map[string]string{
		"unix_socket_directories = '\"secret'\n":                                 `invalid list syntax in parameter "…"`, // the postmaster
		"recovery_target_time = '2020-01-01'\nrecovery_target_name = 'secret'\n": "multiple recovery targets specified",
	} {
		if err := errors.Join(err, s.Kill(), os.WriteFile(file, []byte(string(text)+lines), 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.HaltReplication(t.Context()); err == nil || !strings.Contains(err.Error(), ": "+want+": see ") {
			t.Errorf("%sgot %v", lines, err)
		}
	}
}

// TestFailedStartByHand: a start that the daemon only waits for is explained like its own.
func TestFailedStartByHand(t *testing.T) {
	connections := make(chan struct{})
	s, _ := played(t, func(server *pgproto3.Backend) {
		<-connections
		server.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "57P03", Message: "the database system is starting up"})
		_ = server.Flush()
	})
	s.install.data = s.DataDir
	s.write(t, "standby.signal", "")
	result := make(chan error)
	go func() {
		_, err := s.halter.ensureReplica(context.WithoutCancel(t.Context()), "")
		result <- err
	}()
	connections <- struct{}{}
	connections <- struct{}{} // it waits for the server
	const detail = "max_wal_senders = 0 is a lower setting than on the primary server, where its value was 10"
	s.write(t, startupLog, "FATAL:  recovery aborted because of insufficient parameter settings\nDETAIL:  "+detail+".\n")
	s.write(t, "postmaster.pid", "")
	close(connections)
	if err := <-result; err == nil || !strings.Contains(err.Error(), "insufficient parameter settings: "+detail+": see ") {
		t.Errorf("got %v", err)
	}
}
