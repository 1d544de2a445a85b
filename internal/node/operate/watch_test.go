package operate

import (
	"testing"
	"time"

	"murakumo/internal/report/journal"
)

func TestUnseen(t *testing.T) {
	slept := time.Now()
	if e, late := unseen(slept, slept.Add(lookInterval+time.Second)); late {
		t.Errorf("a busy machine: %+v", e)
	}
	if e, late := unseen(slept, slept.Add(time.Minute)); !late || e.Event != journal.Unseen || e.Seconds != 60 {
		t.Errorf("a minute: %+v", e)
	}
}
