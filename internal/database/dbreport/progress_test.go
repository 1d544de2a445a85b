package dbreport

import (
	"testing"
	"time"
)

func TestProgress(t *testing.T) {
	const mb = 1_000_000
	type at struct{ second, done, total uint64 }
	for _, c := range []struct {
		story   string
		meter   Meter
		samples []at
		now     uint64
		want    string
	}{
		{"a copy begins", Meter{Work: WorkCopy, Unit: Bytes}, []at{{0, 0, 1000 * mb}}, 0, "0.0 kB of 1.0 GB"},
		{"it goes on", Meter{Work: WorkCopy, Unit: Bytes}, []at{{0, 0, 1000 * mb}, {10, 100 * mb, 1000 * mb}}, 10, "100.0 MB of 1.0 GB, 10.0 MB/s, 1m30s left"},
		{"only the last rate counts", Meter{Work: WorkCopy, Unit: Bytes}, []at{{0, 0, 900 * mb}, {10, 800 * mb, 900 * mb}, {30, 820 * mb, 900 * mb}}, 30, "820.0 MB of 900.0 MB, 1.0 MB/s, 1m20s left"},
		{"it hangs", Meter{Work: WorkCopy, Unit: Bytes}, []at{{0, 0, 900 * mb}, {10, 800 * mb, 900 * mb}}, 40, "800.0 MB of 900.0 MB"},
		{"nobody knows the size", Meter{Work: WorkCopy, Unit: Bytes}, []at{{0, 0, 0}, {2, 4 * mb, 0}}, 2, "4.0 MB, 2.0 MB/s"},
		{"the estimate was too low", Meter{Work: WorkCopy, Unit: Bytes}, []at{{0, 0, mb}, {2, 4 * mb, mb}}, 2, "4.0 MB of 4.0 MB, 2.0 MB/s"},
		{"clients write while a replica catches up", Meter{Work: WorkCatchUp, Unit: Transactions}, []at{{0, 0, 1000}, {10, 300, 1100}}, 10, "800 transactions behind, 30 transactions/s, 40s left"},
		{"they write faster", Meter{Work: WorkCatchUp, Unit: Transactions}, []at{{0, 0, 1000}, {10, 300, 1400}}, 10, "1100 transactions behind, 30 transactions/s"},
	} {
		for _, s := range c.samples {
			c.meter.Record(time.Unix(int64(s.second), 0), s.done, s.total)
		}
		if got := c.meter.Progress(time.Unix(int64(c.now), 0)).String(); got != c.want {
			t.Errorf("%s: %q, want %q", c.story, got, c.want)
		}
	}
}
