package cli

import (
	"strings"
	"testing"
	"time"
)

func TestParseSince(t *testing.T) {
	zone := time.FixedZone("CET", 3600)
	now := time.Date(2026, 3, 2, 9, 30, 0, 0, zone)
	for text, want := range map[string]string{
		"03:00": "2026-03-02 03:00:00", "23:15:30": "2026-03-01 23:15:30", "2h": "2026-03-02 07:30:00", "90m": "2026-03-02 08:00:00", "3d": "2026-02-27 09:30:00",
		"yesterday": "2026-03-01 00:00:00", "today": "2026-03-02 00:00:00",
		"2026-03-01": "2026-03-01 00:00:00", "2026-03-01 03:00": "2026-03-01 03:00:00", "2026-03-01T02:00:00Z": "2026-03-01 03:00:00",
	} {
		if got, err := parseSince(text, now); err != nil || got.In(zone).Format(time.DateTime) != want {
			t.Errorf("%s: %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"3", "25:00", "-2h", "last week", "2026-02-30", "2026-03-02 09:31", "3 am"} {
		if got, err := parseSince(text, now); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}
