package program

import (
	"testing"
	"time"
)

func TestOverruling(t *testing.T) {
	var o overruling
	for i, poll := range []struct {
		millisecond int64
		acks        int
		want        bool
	}{
		{0, 1, false}, {1000, 1, false}, // the requested replica is missing
		{2000, 5, false}, {2010, 1, false}, {3000, 1, false}, {5000, 1, false}, // once
		{6000, 5, false}, {6010, 1, false}, {7010, 5, true}, {7020, 1, true}, {8020, 1, true},
		{9020, 1, false},
	} {
		o = o.after(Answer{Primary: true, Facts: Facts{Sync: &SyncReplicas{Acks: poll.acks}}}, 1, time.UnixMilli(poll.millisecond))
		if got := o.faults().Any(); got != poll.want {
			t.Errorf("poll %d: got the faults %v", i, o.faults())
		}
	}
}
