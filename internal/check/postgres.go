package check

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"murakumo/internal/check/expr"
	"murakumo/internal/lib/pglogin"
)

func init() { newProbe["postgres_check"] = postgresCheck }

// postgresCheck logs in and runs a query.
func postgresCheck(c expr.Call) Probe {
	return postgresProbe(c, clientLogin(c), func(ctx context.Context, conn *pgconn.PgConn) error {
		_, err := postgresRow(ctx, conn, "SELECT 1")
		return err
	})
}

// postgresProbe returns a probe that logs in to a server and runs f. The call has the
// parameters user, password, port_or_socket and host. Each run uses one connection of
// the driver, without a pool.
func postgresProbe(c expr.Call, login databaseLogin, f func(context.Context, *pgconn.PgConn) error) Probe {
	db := cmp.Or(login.db, "postgres") // every server has it, unlike a database with the user's name
	return func(ctx context.Context) error {
		network, address := "tcp", ""
		switch v := c.Value("port_or_socket").(type) {
		case int:
			address = hostPort(c.Text("host"), v)
		case string:
			network, address = "unix", v
			// PostgreSQL's own programs take the folder of the socket.
			if info, err := os.Stat(v); err == nil && info.IsDir() {
				address = filepath.Join(v, ".s.PGSQL.5432")
			}
		}
		return withConn(ctx, "postgres", network, address, func(raw *limitedConn) error {
			var conn net.Conn = raw
			local := network == "unix" || isLoopback(raw)
			if network == "tcp" && !login.plain {
				secure, err := startPostgresTLS(raw)
				if err != nil {
					return stepError(ctx, "requesting TLS", err)
				}
				conn = secure
			}
			err := postgresLogin(ctx, &messageValidator{Conn: conn}, c.Text("user"), c.Text("password"), db, local, f)
			if err != nil && ctx.Err() != nil {
				return ctx.Err()
			}
			return err
		})
	}
}

// startPostgresTLS uses TLS if the server supports it, because pg_hba.conf can require
// it. It accepts any certificate, like PostgreSQL's own programs with sslmode=prefer. The
// password stays secret because postgresLogin never sends it in clear text to another host.
func startPostgresTLS(conn *limitedConn) (net.Conn, error) {
	// SSLRequest: length 8, number 80877103.
	if _, err := conn.Write([]byte{0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f}); err != nil {
		return nil, err
	}
	// The response is one byte. More must not be accepted: it would be read as if it had
	// been encrypted.
	response := make([]byte, 256)
	n, err := conn.Read(response)
	if err != nil {
		return nil, err
	}
	switch string(response[:n]) {
	case "S":
		secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		if err := secure.Handshake(); err != nil {
			return nil, err
		}
		return secure, nil
	case "N":
		return conn, nil
	}
	// A postmaster that cannot start a process says so at once, as plain text.
	if reason, isError := bytes.CutPrefix(response[:n], []byte("E")); isError && bytes.HasSuffix(reason, []byte("\n\x00")) {
		return nil, failf("the server refuses the connection").quoting(bytes.TrimRight(reason, "\n\x00"))
	}
	return nil, failf("the response is not from a PostgreSQL server").quoting(response[:n])
}

// postgresLogin logs in on an open connection, runs f and logs out. The caller closes
// conn. Unless the server is local, the password is not sent in clear text.
func postgresLogin(ctx context.Context, conn net.Conn, user, password, db string, local bool,
	f func(context.Context, *pgconn.PgConn) error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = driverPanic(r)
		}
	}()
	// The driver accepts only a config that ParseConfig made. ParseConfig also reads the
	// environment and the user's files, so everything is set explicitly here.
	cfg, err := pgconn.ParseConfig("host=/nowhere port=5432 user=nobody sslmode=disable sslcertmode=disable passfile=/dev/null " +
		"connect_timeout=0 target_session_attrs=any channel_binding=disable min_protocol_version=3.0 max_protocol_version=3.0 require_auth=''")
	if err != nil {
		return err
	}
	cfg.User, cfg.Password, cfg.Database = user, password, db
	cfg.TLSConfig, cfg.Fallbacks, cfg.ConnectTimeout = nil, nil, 0
	cfg.RuntimeParams = map[string]string{"application_name": "murakumo"}
	if !local {
		cfg.RequireAuth = "!password" // any method but clear text
	}
	// Allow one connection only. After an error the driver opens another one in a
	// goroutine to cancel its query. Closing the connection cancels it, too, and without a
	// new connection that goroutine ends at once.
	used := false
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		if used {
			return nil, failf("a probe uses only one connection")
		}
		used = true
		return conn, nil
	}
	// The caller interrupts conn when ctx ends. The driver need not watch ctx as well.
	ctx = context.WithoutCancel(ctx)
	pg, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil && strings.HasSuffix(err.Error(), "server requested password authentication") { // the driver has no type for it
		return failf("pg_hba.conf asks for the password in clear text, as with ldap, pam or password, and this check does not send that")
	} else if err != nil {
		return postgresError(err)
	}
	defer func() {
		pg.Close(ctx)
		conn.Close() // ends the driver's cleanup after an error
		<-pg.CleanupDone()
	}()
	return postgresError(f(ctx, pg))
}

// postgresRow runs a query that returns one row, with nil for NULL. It reads message by
// message because the driver's own method loses the reason of some errors.
func postgresRow(ctx context.Context, conn *pgconn.PgConn, query string) ([][]byte, error) {
	conn.Frontend().SendQuery(&pgproto3.Query{String: query})
	if err := conn.Frontend().Flush(); err != nil {
		return nil, err
	}
	var rows [][][]byte
	var failed error
	for {
		msg, err := conn.ReceiveMessage(ctx)
		if err != nil {
			return nil, err
		}
		switch msg := msg.(type) {
		case *pgproto3.DataRow:
			row := make([][]byte, len(msg.Values))
			for i, v := range msg.Values {
				row[i] = bytes.Clone(v) // the driver reuses the memory
			}
			rows = append(rows, row)
		case *pgproto3.ErrorResponse:
			failed = pgconn.ErrorResponseToPgError(msg)
		case *pgproto3.ReadyForQuery:
			if failed == nil && len(rows) != 1 {
				failed = failf("a query returned %d rows, expected one", len(rows))
			}
			if failed != nil {
				return nil, failed
			}
			return rows[0], nil
		}
	}
}

// postgresError returns the cause of an error without the text that the driver adds.
func postgresError(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[validationError](err); ok {
		return e.error
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		switch e.Code {
		case "53300": // too_many_connections
			return serverFull(e)
		case "57P03": // cannot_connect_now
			return notReady(e)
		case "3D000": // invalid_catalog_name. Only the detail tells a missing directory from a dropped database
			return failure{text: textOf(e).with(e.Detail)}
		}
		return e
	}
	return pglogin.Cause(err)
}
