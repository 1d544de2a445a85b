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

// printHistory prints a line for each incident since a time, or their stories.
func printHistory(c *call) error {
	since, err := c.timeOf("since")
	if err != nil {
		return err
	}
	at, err := c.timeOf("at")
	if err != nil {
		return err
	}
	wantsStory := c.has("story") || c.has("at") || c.has("json")
	history, err := c.history(since, why.Story{None: !wantsStory, At: at})
	return showProse(c, history, err, func(h why.History) string {
		switch {
		case c.has("at") && len(h.Incidents) == 0:
			return "No incident is recorded at " + at.Format(time.DateTime) + ".\n"
		case c.has("at"):
			return h.Stories()
		case c.has("story"):
			return h.Text()
		case c.has("short") || c.args == nil:
			return h.Short() + wayToStories(c, h)
		}
		return h.List() + wayToStories(c, h)
	})
}

// history asks the daemon. Without one, the journal of this host is better than nothing.
func (c *call) history(since time.Time, story why.Story) (why.History, error) {
	alias := c.arg(0)
	if alias == "all" {
		alias = ""
	}
	history, err := c.client.Incidents(c.ctx, alias, since, story)
	if !c.isDown(err) {
		return history, err
	}
	nodes, past, err := c.pastFromFiles(since, err)
	if err != nil {
		return history, err
	}
	history = why.Review(why.Inquiry{Past: past, Alias: alias, Nodes: nodes, Story: story})
	history.Missing = []string{"all other hosts"}
	return history, nil
}

// wayToStories returns the line below a list, with the time of its latest outage, or else of its latest incident.
func wayToStories(c *call, h why.History) string {
	if len(h.Incidents) == 0 {
		return ""
	}
	at := h.Incidents[len(h.Incidents)-1].Begin
	for _, in := range h.Incidents {
		if in.Out > 0 {
			at = in.Begin
		}
	}
	return fmt.Sprintf("One in full: mrkmctl why %s --at %q. For all of them, add --story.\n", shell.Word(cmp.Or(c.arg(0), "all")), at.Local().Format(time.DateTime))
}

// timeOf returns the time of an option; zero: it is not given.
func (c *call) timeOf(option string) (time.Time, error) {
	if !c.has(option) {
		return time.Time{}, nil
	}
	at, err := parseSince(c.options[option], time.Now())
	if err != nil {
		return at, control.Errorf(control.Invalid, "--%s: %w", option, err)
	}
	return at, nil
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
				return t, fmt.Errorf("%s is in the future", text)
			}
			return t, nil
		}
	}
	return now, fmt.Errorf("expected a time such as 03:00, 2h, 3d, yesterday or \"2026-03-01 03:00\", found %q", text)
}
