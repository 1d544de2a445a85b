package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
	"murakumo/internal/report/why"
)

// printHistory prints the outages since a time. Without a name, each has one line.
func printHistory(c *call) error {
	since, err := parseSince(c.options["since"], time.Now())
	if err != nil {
		return control.Errorf(control.Invalid, "%w", err)
	}
	alias := c.arg(0)
	if alias == "all" {
		alias = ""
	}
	history, err := c.client.Incidents(c.ctx, alias, since)
	if c.isDown(err) { // the journal of this host is better than nothing
		var node why.Node
		if node, err = c.nodeFromFile(err); err == nil {
			history = why.Review(why.Past{Now: time.Now(), Since: since, Alias: alias, Nodes: []why.Node{node}})
			history.Missing = []string{"all other hosts"}
		}
	}
	if c.has("short") || c.args == nil {
		return showProse(c, history, err, func(h why.History) string {
			if len(h.Incidents) == 0 {
				return h.Short()
			}
			return fmt.Sprintf("%sIn full: mrkmctl why %s --since %q\n", h.Short(), shell.Word(cmp.Or(c.arg(0), "all")), since.Format("2006-01-02 15:04"))
		})
	}
	return showProse(c, history, err, why.History.Text)
}

// parseSince reads a time in the past: a time of day, how long ago it was, a date, or both. Without a zone, it is in that of now.
func parseSince(text string, now time.Time) (time.Time, error) {
	midnight := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location())
	if text == "today" {
		return midnight, nil
	}
	if text == "yesterday" {
		return midnight.AddDate(0, 0, -1), nil
	}
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			return now.AddDate(0, 0, -int(n)), nil
		}
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	for _, layout := range []string{"15:04", "15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			t = time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location())
			if t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return t, nil
		}
	}
	for _, layout := range []string{"2006-01-02 15:04", "2006-01-02 15:04:05", "2006-01-02", "2006-01-02T15:04", time.RFC3339} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			if t.After(now) {
				return t, fmt.Errorf("--since: %s is in the future", text)
			}
			return t, nil
		}
	}
	return now, fmt.Errorf("--since: expected a time such as 03:00, 2h, 3d, yesterday or \"2026-03-01 03:00\", found %q", text)
}
