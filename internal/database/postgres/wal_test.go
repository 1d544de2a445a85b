package postgres

import "testing"

func TestFlushedRecordEnd(t *testing.T) {
	var c session
	for _, look := range []struct{ end, flushed, want uint64 }{
		{9000, 8192, 0},            // nothing is known yet
		{20000, 16384, 9000},       // the disk has what the last poll saw
		{30000, 16384, 0},          // and now it has not
		{30000, 30000, 30000},      // an idle server
		{32768 + 24, 32768, 32768}, // whose last record fills its page
	} {
		if got := c.flushedRecordEnd(look.end, look.flushed); got != look.want {
			t.Errorf("%+v: %d", look, got)
		}
	}
}
