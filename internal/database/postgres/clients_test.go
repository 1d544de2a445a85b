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
