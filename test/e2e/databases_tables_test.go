package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// This file compares the tables of the application with its ledger, and between hosts.

// readTables returns what the server of a host has.
func (d *databases) readTables(t *testing.T, h *host) (has tables) {
	t.Helper()
	read := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		s, err := openSession(ctx, d.serverOf(h), h.ns, h.addr)
		if err != nil {
			return err
		}
		defer s.close()
		has, err = s.read(ctx)
		return err
	}
	until(t, h.name+" reads the tables", 90*time.Second, func() string {
		err := read()
		if err != nil {
			time.Sleep(500 * time.Millisecond) // each question costs CPU time
		}
		return either(err != nil, fmt.Sprint(err))
	})
	return has
}

// checkPrimary fails unless each table of the primary has what was confirmed. It returns how many rows are wrong.
func (a *shop) checkPrimary(t *testing.T, d *databases) (lost int) {
	t.Helper()
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var h *host
	var has tables
	for h == nil || d.observer.holder() != h { // it can lose the lease meanwhile
		h = d.primary(t)
		has = d.readTables(t, h)
	}
	wrong := a.ledger.check(has)
	var confirmations []row
	for _, e := range wrong {
		told := a.ledger.entries[e]
		confirmations = append(confirmations, row{e.n, vip, told.at})
		lost += max(told.confirmed.rows, has[e].rows)
	}
	if len(wrong) > 0 && d.excuses(t, confirmations) {
		t.Logf("%d rows of the application are lost, as the manual says and the daemon has reported", lost)
		for _, e := range wrong {
			a.ledger.excuse(e, has[e])
		}
		d.excused += lost
		return 0
	}
	for _, e := range wrong[:min(len(wrong), 20)] {
		told := a.ledger.entries[e]
		t.Errorf("LOST: %v has %v on %s; confirmed at %s: %v", e, has[e], h.name, told.at.UTC().Format("15:04:05.000"), told.confirmed)
	}
	return lost
}

// compareHosts fails unless all hosts get the same tables as the primary. The application must not write.
func (d *databases) compareHosts(t *testing.T) {
	t.Helper()
	for _, h := range d.data { // after a full disk, MariaDB and MySQL pause for a minute
		until(t, h.name+" has the same tables as the primary", 90*time.Second, func() string {
			has, want := d.readTables(t, h), d.readTables(t, d.primary(t))
			for _, e := range entriesOf(has, want) {
				if has[e] != want[e] {
					time.Sleep(500 * time.Millisecond) // each question costs CPU time
					return fmt.Sprintf("%v has %v, and on the primary %v", e, has[e], want[e])
				}
			}
			return ""
		})
	}
}

// finish stops the application, and fails unless all hosts have what was confirmed. It returns how many rows are wrong.
func (a *shop) finish(t *testing.T, d *databases) (lost int) {
	t.Helper()
	if a == nil {
		return 0
	}
	a.stop()
	d.note(t, "confirmed changes of the application: %v", a.confirmed)
	lost = a.checkPrimary(t, d)
	d.compareHosts(t)
	return lost
}
