package postgres

import "testing"

// TestEndOfRestore: PostgreSQL deletes recovery.signal a moment before the restored server has a timeline of its own. In between, it looks like a replica.
func TestEndOfRestore(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect := func(restored bool) {
		t.Helper()
		if st, err := s.Poll(t.Context()); err != nil || st.Restored != restored {
			t.Errorf("%+v, %v", st, err)
		}
	}
	expect(false)
	s.write(t, "recovery.signal", "")
	expect(true)
	if err := s.data.Remove(s.backup.recoverySignal()); err != nil {
		t.Fatal(err)
	}
	expect(true)
	if err := s.backup.choose(1); err != nil {
		t.Fatal(err)
	}
	expect(false)
}
