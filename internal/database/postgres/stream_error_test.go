package postgres

import "testing"

// TestFullDiskEndsTheStream: without this reason, the advice would be a copy, which does not fit on that disk.
func TestFullDiskEndsTheStream(t *testing.T) {
	const text = `could not write to file "pg_wal/xlogtemp.66171": No space left on device`
	if got := streamError(text); got != text {
		t.Errorf("the reason is %q", got)
	}
}
