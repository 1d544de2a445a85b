package mysql

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestLocked: a client holds a lock and was forgotten. The poll counts the client that waits for it,
// and the connection that the driver names is the one whose end lets that client write.
func TestLocked(t *testing.T) {
	s, _ := newAlone(t, nil)
	connect := func() *session {
		c, err := s.connector.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.close)
		return c
	}
	admin := connect()
	err := errors.Join(s.process.configure(t.Context(), admin), admin.exec(t.Context(),
		"CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE TABLE test.other (n int)",
		"INSERT INTO test.numbers VALUES (1)", "CREATE USER app IDENTIFIED BY 'Secret-1'", "GRANT ALL ON *.* TO app"))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.connectApp(t).exec(t.Context(), "BEGIN", "SELECT * FROM test.other"); err != nil { // it is in nobody's way
		t.Fatal(err)
	}
	const write = "UPDATE test.numbers SET n = n + 1"
	for _, test := range []struct {
		holds       []template
		waits       template
		wantsLockOn string
	}{
		{[]template{"FLUSH TABLES WITH READ LOCK"}, write, "all tables"},
		{[]template{"LOCK TABLES test.numbers WRITE"}, write, "the table numbers"},
		{[]template{"BEGIN", "SELECT * FROM test.numbers"}, "ALTER TABLE test.numbers ADD m int", "the table numbers"},
		{[]template{"BEGIN", write}, write, "rows"},
	} {
		holder, waiter := s.connectApp(t), s.connectApp(t)
		id, err := holder.value(t.Context(), "SELECT connection_id()")
		if err := errors.Join(err, holder.exec(t.Context(), test.holds...)); err != nil {
			t.Fatal(err)
		}
		if found, err := s.FindHolder(t.Context()); err != nil || found.AllTables != nil || found.Faults.Any() {
			t.Errorf("%v: nobody waits: %+v, %v", test.holds, found, err)
		}
		writing := make(chan error, 1)
		go func() { writing <- waiter.exec(t.Context(), test.waits) }()
		want := regexp.MustCompile("^connection " + id + " of the user app on localhost holds a lock on " + test.wantsLockOn)
		if err := needs.Poll(func() error {
			if st, err := s.Poll(t.Context()); st.Clients.Waiting != 1 {
				return fmt.Errorf("the poll counts %+v, %v", st.Clients, err)
			}
			time.Sleep(150 * time.Millisecond) // InnoDB refreshes its list of transactions only if nobody has read it for 100 ms
			found, err := s.FindHolder(t.Context())
			if l := found.AllTables; l != nil && l.Arguments["connection"] == id && test.wantsLockOn == "all tables" || want.MatchString(found.Faults.String()) {
				return nil
			}
			return fmt.Errorf("got %+v, %v; want connection %s", found, err, id)
		}); err != nil {
			t.Errorf("%v: %v", test.holds, err)
		}
		admin.kill(t.Context(), id)
		if err := <-writing; err != nil {
			t.Error(err)
		}
	}

	// A prepared XA transaction keeps its locks when its connection ends.
	holder, waiter := s.connectApp(t), s.connectApp(t)
	if err := holder.exec(t.Context(), "XA START 'tm1'", write, "XA END 'tm1'", "XA PREPARE 'tm1'"); err != nil {
		t.Fatal(err)
	}
	holder.close()
	if found, err := s.FindHolder(t.Context()); err != nil || found.Faults.Any() {
		t.Errorf("nobody waits for the XA transaction: %+v, %v", found, err)
	}
	writing := make(chan error, 1)
	go func() { writing <- waiter.exec(t.Context(), write) }()
	if err := needs.Poll(func() error {
		// InnoDB renews its list of transactions only after 0.1 s without a reader. The poll leaves it alone at first.
		if st, err := s.Poll(t.Context()); st.Clients.Waiting != 1 {
			return fmt.Errorf("the poll counts %+v, %v", st.Clients, err)
		}
		if found, err := s.FindHolder(t.Context()); !strings.Contains(found.Faults.String(), "XA RECOVER lists") {
			return fmt.Errorf("got %+v, %v; want the XA transaction", found, err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	if err := errors.Join(admin.exec(t.Context(), "XA ROLLBACK 'tm1'"), <-writing); err != nil {
		t.Error(err)
	}
}

// connectApp returns a connection of the user app.
func (s testServer) connectApp(t *testing.T) *session {
	t.Helper()
	c, err := s.connector.dial(t.Context(), "unix", s.install.socket, "app", "Secret-1", (&net.Dialer{}).DialContext)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return c
}
