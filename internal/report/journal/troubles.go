package journal

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
)

// Troubles turns the problems of a host into the entries Trouble and Over. Nobody can find out later
// what was wrong. Make it with make.
type Troubles map[problem.Key]trouble

// trouble is the entry for a problem, and whether the journal has it.
type trouble struct {
	Entry
	written bool
	latest  problem.Problem // at the latest look
	since   time.Time       // of its first entry
}

// isOutdatedBy reports whether two looks in a row have found other faults or another manner than the entry has.
func (t trouble) isOutdatedBy(p problem.Problem, now time.Time) bool {
	codes := p.Faults.Codes()
	hasNewFaults := len(codes) > 0 && slices.Equal(codes, t.latest.Faults.Codes()) && !slices.Equal(codes, t.Faults.Codes())
	hasNewManner := p.Manner != "" && p.Manner == t.latest.Manner && p.Manner != t.Manner
	return hasNewFaults || hasNewManner && isMannerDue(t.since, t.Time, now)
}

// over returns the entry for the end of the trouble.
func (t trouble) over(now time.Time) Entry {
	return Entry{Time: now, Event: Over, Alias: t.Alias, Why: t.Why, Cause: t.Cause, Peers: t.Peers}
}

// Update takes the problems of one look, and returns what the journal needs. What is over before the
// next look is no trouble, unless its row has NotedAtOnce. A problem that gets other faults or another manner is not over: another Trouble replaces its entry.
// words returns the texts of a problem.
func (t Troubles) Update(all []problem.Problem, now time.Time, words func(problem.Problem) problem.Words) (entries []Entry) {
	lasting := map[problem.Key]bool{}
	for _, p := range all {
		if p.Journaled {
			continue
		}
		key := p.Key()
		lasting[key] = true
		known, seen := t[key]
		if !seen {
			known.since = now
			known.Entry = troubleEntry(p, words(p), now)
		}
		switch {
		case !seen && !p.NotedAtOnce:
		case !known.written:
			known.written = true
			entries = append(entries, known.Entry)
		case known.isOutdatedBy(p, now):
			known.Entry = troubleEntry(p, words(p), now)
			entries = append(entries, known.Entry)
		}
		known.latest = p
		t[key] = known
	}
	for _, key := range slices.Sorted(maps.Keys(t)) {
		if lasting[key] {
			continue
		}
		if t[key].written {
			entries = append(entries, t[key].over(now))
		}
		delete(t, key)
	}
	return entries
}

func troubleEntry(p problem.Problem, w problem.Words, now time.Time) Entry {
	return Entry{
		Time: now, Event: Trouble, Alias: p.Alias, Why: w.Text(), Remedy: w.Remedy,
		Cause: cause.Cause{Code: string(p.Code)}, Peers: p.Peers, Arguments: p.Arguments, Faults: p.Faults, Manner: p.Manner,
	}
}

// ServerEnding returns the entry for the problem of a server that has ended. It last answered at seenAt.
func ServerEnding(p problem.Problem, seenAt time.Time) Entry {
	e := troubleEntry(p, p.Words("this host", ""), p.Since)
	e.Event, e.Unnoticed = ServerEnded, p.Since.Sub(seenAt).Seconds()
	return e
}

// CheckErrors finds the errors of checks that no entry [Unhealthy] has. Its zero value is ready.
type CheckErrors struct {
	failing map[string]failure // by alias, at the look before
	looked  time.Time
}

// A failure has an allowance of errorBurst entries, and regains one in each errorPause. So an error that differs
// each time takes about 50 entries a day.
const (
	errorBurst = 10
	errorPause = 30 * time.Minute
)

// failure is a time in which a check fails.
type failure struct {
	// rested is when it has its whole allowance again.
	rested time.Time
	// latest is its latest entry. The recent entries of a busy journal soon lack it.
	latest Entry
}

// isNews reports whether an error needs an entry, and the allowance has one.
func (f failure) isNews(err string, now time.Time) bool {
	if f.latest.Event == Healthy || err == "" || ErrorKey(err) == ErrorKey(f.latest.Error) {
		return false
	}
	return f.rested.Sub(now) <= (errorBurst-1)*errorPause
}

// Update returns the entries [StillUnhealthy] for the problems of a look. The first error is often only a
// timeout, and a later one has the cause. A check that has never passed has no first entry at all. recent
// returns the latest entries.
func (c *CheckErrors) Update(all []problem.Problem, now time.Time, recent func() []Entry) (entries []Entry) {
	before, previousLook := c.failing, c.looked
	c.failing, c.looked = map[string]failure{}, now
	latest := sync.OnceValue(func() map[string]Entry { return latestHealth(recent()) })
	for _, p := range all {
		if p.Code != problem.CheckFails.Code {
			continue
		}
		f, hasFailedBefore := before[p.Alias]
		if e, found := latest()[p.Alias]; found {
			f.latest = e
		}
		isOfFormerCheck := f.latest.Reason == Unchecked || hasFailedBefore && f.latest.Time.Before(previousLook)
		if f.latest.Event == Healthy && isOfFormerCheck { // a reload has added this one, so no entry Unhealthy follows
			f.latest = Entry{}
		}
		if f.rested.Before(now) || f.latest.Event == Unhealthy {
			f.rested = now
		}
		if err := clipText(p.Arguments["detail"]); f.isNews(err, now) {
			f.latest = Entry{Time: now, Event: StillUnhealthy, Alias: p.Alias, Error: err}
			f.rested = f.rested.Add(errorPause)
			entries = append(entries, f.latest)
		}
		c.failing[p.Alias] = f
	}
	return entries
}

// latestHealth returns by alias the latest entry of this daemon about its check.
func latestHealth(entries []Entry) map[string]Entry {
	latest := map[string]Entry{}
	for _, e := range entries {
		switch e.Event {
		case Started:
			clear(latest)
		case Healthy, Unhealthy, StillUnhealthy:
			latest[e.Alias] = e
		}
	}
	return latest
}

// codeOrNumber matches the code of an error as its group, and any other number.
var codeOrNumber = regexp.MustCompile(`(?i)(\b(?:status|error|sqlstate) \d\w*)|\d+`)

// ErrorKey returns what is equal for the errors of a check that count as one. It lacks ports and durations,
// which differ each time, and has codes such as "status 503".
func ErrorKey(text string) string { return codeOrNumber.ReplaceAllString(timeouts.Replace(text), "$1") }

// timeouts makes one of the texts for a timeout, which depend on whether a socket or its check notices it first.
var timeouts = strings.NewReplacer("timed out: ", "", "i/o timeout", "timed out")

// Problem returns the problem of a Trouble. Its row is empty if this release does not know it.
func (e Entry) Problem() problem.Problem {
	row, _ := problem.Lookup(problem.Code(e.Cause.Code))
	return problem.Problem{Row: row, Alias: e.Alias, Peers: e.Peers, Since: e.Time, Arguments: e.Arguments, Faults: e.Faults, Manner: e.Manner}
}
