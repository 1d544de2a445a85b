package mysql

import (
	"errors"
	"testing"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/testkit/needs"
)

// TestLocked: a client has locked all tables and was forgotten. Every client that writes waits for it.
func TestLocked(t *testing.T) {
	s, _ := newAlone(t, nil)
	c, err := s.connector.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	if err := errors.Join(s.process.configure(t.Context(), c), c.exec(t.Context(), "CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")); err != nil {
		t.Fatal(err)
	}
	s.backup(t)
	if why, err := globalLockHolder(t.Context(), c, 0); err != nil || why != nil {
		t.Errorf("nobody waits: %v, %v", why, err)
	}
	writing := make(chan error, 1)
	go func() {
		_, err := s.SQL(t.Context(), "INSERT INTO test.numbers VALUES (1)")
		writing <- err
	}()
	var lock *dbreport.Lock
	if err := needs.Poll(func() error {
		if lock, err = globalLockHolder(t.Context(), c, 0); err == nil && lock == nil {
			err = errors.New("nobody has locked it")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if lock.User != "root" || lock.Client != "localhost" {
		t.Errorf("%+v", lock)
	}
	c.kill(t.Context(), lock.Connection)
	if err := <-writing; err != nil {
		t.Error(err)
	}
}
