package postgres

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestLocked: a client holds a lock and was forgotten. The poll counts the clients that wait, and the
// process that the driver names is the one whose end lets them write.
func TestLocked(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.must(t, "CREATE DATABASE shop")
	run := func(c *session, sql string) {
		if _, err := c.row(t.Context(), sql); err != nil {
			t.Error(err)
		}
	}
	const write = "UPDATE public.orders SET n = 2"
	run(s.application(t, s.data.Owner.Name, "shop"), "CREATE TABLE public.orders AS SELECT 1 AS n")
	for _, holds := range []string{"LOCK TABLE public.orders", write} {
		holder := s.application(t, s.data.Owner.Name, "shop")
		run(holder, "BEGIN; "+holds)
		written := make(chan struct{})
		for range 2 {
			waiter := s.application(t, s.data.Owner.Name, "shop")
			go func() { run(waiter, write); written <- struct{}{} }()
		}
		want := fmt.Sprintf("process %d of the user postgres on localhost holds a lock on the table orders", holder.conn.PID())
		if err := needs.Poll(func() error {
			if st, err := s.Poll(t.Context()); st.Clients.Waiting != 2 {
				return fmt.Errorf("the poll counts %+v, %v", st.Clients, err)
			}
			if found, err := s.FindHolder(t.Context()); !strings.HasPrefix(found.Faults.String(), want) {
				return fmt.Errorf("got %q, %v; want %q", found.Faults, err, want)
			}
			return nil
		}); err != nil {
			t.Errorf("%s: %v", holds, err)
		}
		s.must(t, fmt.Sprintf("SELECT pg_terminate_backend(%d)", holder.conn.PID()))
		<-written
		<-written
	}
}

// TestReplicatedLock: a replica holds the exclusive locks of the primary, in the process that replays
// the WAL. That is no client, and the transaction to end is on the primary.
func TestReplicatedLock(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	primary, replica := c.Hosts[0].Server.(testServer), c.Hosts[1].Server.(testServer)
	c.Hosts[0].Must("CREATE TABLE public.orders (n int)")
	migration := primary.application(t, primary.data.Owner.Name, "postgres")
	if _, err := migration.row(t.Context(), "BEGIN; ALTER TABLE public.orders ADD m int"); err != nil {
		t.Fatal(err)
	}
	c.Hosts[0].Must("CREATE TABLE public.later (n int)") // its commit sends the lock
	await(t, c.Hosts[1], "SELECT (to_regclass('public.later') IS NOT NULL)::text")
	reader, read := replica.application(t, replica.data.Owner.Name, "postgres"), make(chan error)
	go func() {
		_, err := reader.row(t.Context(), "SELECT count(*)::text FROM public.orders")
		read <- err
	}()
	const want = "a transaction on the primary holds a lock on the table orders, which is replicated to this server"
	if err := needs.Poll(func() error {
		if found, err := replica.FindHolder(t.Context()); !strings.HasPrefix(found.Faults.String(), want) {
			return fmt.Errorf("got %q, %v; want %q", found.Faults, err, want)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	c.Hosts[0].Must("SELECT pg_terminate_backend(pid)::text FROM (" + exclusiveLocks + ") AS holders")
	c.Hosts[0].Must("DROP TABLE public.later") // its commit sends the rollback
	if err := <-read; err != nil {
		t.Error(err)
	}
}

// A statement that lacks a permission is counted, and writes nothing.
func TestErrorsAreCounted(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.must(t, "CREATE TABLE public.orders (n int)")
	before, err := s.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client := s.application(t, s.data.Owner.Name, "postgres")
	if client.is(t.Context(), "current_setting('server_version_num')::int < 150000") {
		if before.Clients.Errors.What != "" {
			t.Errorf("the poll waits for the statistics collector: %+v", before.Clients)
		}
		return
	}
	for range 7 {
		if _, err := client.row(t.Context(), "SET LOCAL ROLE pg_monitor; INSERT INTO public.orders VALUES (1)"); err == nil {
			t.Fatal("that role may write")
		}
	}
	client.close()
	if err := needs.Poll(func() error {
		if st, err := s.Poll(t.Context()); st.Clients.Errors.Total < before.Clients.Errors.Total+7 || st.WriteStamp != before.WriteStamp {
			return fmt.Errorf("the poll counts %+v after %+v, with the stamp %s after %s: %v", st.Clients, before.Clients, st.WriteStamp, before.WriteStamp, err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
