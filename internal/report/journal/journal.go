// Package journal keeps what happened on this node, so that `mrkmctl why` can explain it
// later: changes of health, duty and membership, hooks, commands of operators, reloads.
//
// Adding an entry never waits. The entries are in memory, and one goroutine writes them to a
// file, a JSON object on each line. If the disk is full, slow or broken, the file lacks the
// latest entries until the disk works again, and nothing else changes.
//
// Memory and file are bounded. When there is no room, the alias with the most entries loses its
// older half. So a service that fails every few seconds does not displace the last failover of
// another one. All states share their room, and each subject keeps the state that was in force at the gap.
package journal

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

const (
	// maxBytes is how much the entries take in memory: about 10,000 entries. The file is
	// rewritten with these entries when it has reached twice that size.
	maxBytes = 2 << 20
	maxFile  = 2 * maxBytes
	// AliveEvery is how often the file gets the present time as that of its last change. So the next run knows when this one ended.
	AliveEvery = 10 * time.Second
)

// Options are what a Journal needs.
type Options struct {
	Path string // of the file; "": the entries stay in memory
	Log  *slog.Logger
	// Replace writes a file as a whole or not at all, and creates its folder.
	Replace func(path string, data []byte) error
	// Append adds to an existing file; nil: durably, on the real disk.
	Append func(path string, data []byte) error
}

// Journal is the journal of this node. Many goroutines may use it.
type Journal struct {
	// Outages are stored beside the entries, and have their own Run.
	Outages *Outages

	opts   Options
	file   *file
	clock  clock
	raised problem.Set

	mu     sync.Mutex // guards what follows; not held during disk access
	topics map[string][]line
	bytes  int   // of all lines
	next   int64 // the number of the next line
	// edition is that of [Cursor].
	edition uint64
	// earlier has the boots of the entries that came with a stamp. booted is that of this boot as of the latest [ClockSet].
	earlier boots
	booted  time.Time
	pulse   pulse
	// hasStopped reports that the last entry is [Stopped]. It stays the last one: any other end of a run is that of a crash.
	hasStopped bool

	followers map[*func(Entry)]struct{}
}

// line is an encoded entry. Numbers rise; those of earlier runs are negative.
type line struct {
	number int64
	text   []byte
	// kind and names are the subjects of a [State].
	kind  availability.Kind
	names []string
}

func lineOf(number int64, text []byte, e Entry) line {
	return line{number: number, text: text, kind: e.Kind, names: e.Names}
}

// New returns an empty journal. Run reads the entries of earlier runs.
func New(o Options) *Journal {
	j := &Journal{opts: o, topics: map[string][]line{}, earlier: boots{}, edition: rand.Uint64() | 1}
	j.file = newFile(o, maxFile, j.content)
	j.Outages = newOutages(o, &j.clock)
	return j
}

// Add adds an entry. It gets the present time if it has none. Add never waits.
func (j *Journal) Add(e Entry) {
	if e.Time.IsZero() {
		e.Time = time.Now()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noteStandstill(j.clock.steady()) // each entry is a sign of life
	j.earlier.learn(e)
	j.add(e)
}

// add adds an entry that has its time. Callers hold mu.
func (j *Journal) add(e Entry) {
	if j.hasStopped && e.Event != Started {
		return
	}
	j.hasStopped = e.Event == Stopped
	e.normalize()
	j.stamp(&e)
	text, err := json.Marshal(stored{format, e})
	if err != nil {
		return // a year above 9999
	}
	text = append(text, '\n')
	j.keep(e.topic(), lineOf(j.next, text, e))
	j.next++
	for f := range j.followers {
		(*f)(e)
	}
	j.file.add(text)
}

// normalize rounds the time and shortens the texts, as the journal stores them.
func (e *Entry) normalize() {
	e.Time = e.Time.UTC().Truncate(time.Millisecond)
	e.clip()
}

// Follow calls f with each new entry until stop is called. f must return at once and not use the
// journal.
func (j *Journal) Follow(f func(Entry)) (stop func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.followers == nil {
		j.followers = map[*func(Entry)]struct{}{}
	}
	j.followers[&f] = struct{}{}
	return func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		delete(j.followers, &f)
	}
}

// keep adds a line to memory. Callers hold mu.
func (j *Journal) keep(topic string, l line) {
	j.topics[topic] = append(j.topics[topic], l)
	for j.bytes += len(l.text); j.bytes > maxBytes; {
		_, size := shorten(j.topics)
		j.bytes -= size
	}
}

// Past returns the entries about an alias and about nodes, the oldest first; without an alias, all. There are n at most, and if there
// are more, the alias with the most entries lacks its older ones.
func (j *Journal) Past(alias string, n int) []Entry {
	j.mu.Lock()
	topics := j.about(alias)
	j.mu.Unlock()
	return j.decode(latest(topics, n))
}

// about returns the topics of an alias. Callers hold mu, and may read the result without it: lines are only added.
func (j *Journal) about(alias string) map[string][]line {
	topics := maps.Clone(j.topics)
	maps.DeleteFunc(topics, func(topic string, _ []line) bool { return !isAbout(topic, alias) })
	return topics
}

// latest shortens topics until they have n lines at most, and returns those.
func latest(topics map[string][]line, n int) []line {
	left := 0
	for _, lines := range topics {
		left += len(lines)
	}
	for left > n {
		count, _ := shorten(topics)
		left -= count
	}
	return inOrder(slices.Concat(slices.Collect(maps.Values(topics))...))
}

// isAbout reports whether the entries of a topic belong to the story of an alias; "" is every one.
func isAbout(topic, alias string) bool {
	return alias == "" || strings.TrimSuffix(topic, glitches) == alias || topic == node || topic == peers || topic == states || topic == silences
}

// Entries returns the entries about an alias and those about nodes, the oldest first. Without an
// alias, it returns all.
func (j *Journal) Entries(alias string) []Entry {
	return j.decode(j.lines(func(topic string) bool { return isAbout(topic, alias) }))
}

// Recent returns the latest n entries other than [State], [Missed] and glitches, the oldest first. Before them comes the latest takeover of each other alias: a page
// shows since when a host is active, however much happened elsewhere. The entry after that gap is Cut.
// Of the entries [StillUnhealthy], each alias has only its latest.
func (j *Journal) Recent(n int) []Entry {
	j.mu.Lock()
	topics := j.about("")
	j.mu.Unlock() // each scrape of another host leads here, and Add does not wait for the search
	delete(topics, states)
	delete(topics, silences)
	maps.DeleteFunc(topics, func(topic string, _ []line) bool { return strings.HasSuffix(topic, glitches) })
	var all, takeovers []line
	total := 0
	for _, lines := range topics {
		lines = withoutEarlierErrors(lines)
		all, total = append(all, lines[max(0, len(lines)-n):]...), total+len(lines)
		for _, l := range slices.Backward(lines) {
			if bytes.Contains(l.text, []byte(`"event":"active"`)) && !bytes.Contains(l.text, []byte(`"reason":"reassert"`)) {
				takeovers = append(takeovers, l)
				break
			}
		}
	}
	recent := inOrder(all)[max(0, len(all)-n):]
	older := slices.DeleteFunc(takeovers, func(l line) bool { return l.number >= recent[0].number })
	if len(older)+len(recent) < total {
		recent[0] = recent[0].marked(cut)
	}
	return j.decode(append(inOrder(older), recent...))
}

// withoutEarlierErrors returns the lines of a topic with only the latest [StillUnhealthy]. One that marks a gap stays.
func withoutEarlierErrors(lines []line) []line {
	isError := func(l line) bool {
		return bytes.Contains(l.text, []byte(`"event":"still-unhealthy"`)) && !bytes.HasPrefix(l.text, []byte(cut))
	}
	for i, l := range slices.Backward(lines) {
		if isError(l) {
			return append(slices.DeleteFunc(slices.Clone(lines[:i]), isError), lines[i:]...)
		}
	}
	return lines
}

// decode returns the entries of lines, at the times of the present wall clock.
func (j *Journal) decode(lines []line) []Entry {
	entries := make([]Entry, 0, len(lines))
	for _, l := range lines {
		if e, known, _ := parse(l.text); known {
			entries = append(entries, e)
		}
	}
	j.mu.Lock()
	all := maps.Clone(j.earlier)
	j.mu.Unlock()
	if boot, booted := j.clock.read(); boot != "" {
		all[boot] = booted
	}
	return all.place(entries)
}

func (j *Journal) lines(wanted func(topic string) bool) []line {
	j.mu.Lock()
	all := j.collect(wanted)
	j.mu.Unlock() // Add does not wait for the sorting
	return inOrder(all)
}

// collect returns lines in no order. Callers hold mu.
func (j *Journal) collect(wanted func(topic string) bool) (all []line) {
	for topic, lines := range j.topics {
		if wanted(topic) {
			all = append(all, lines...)
		}
	}
	return all
}

func inOrder(lines []line) []line {
	slices.SortFunc(lines, func(a, b line) int { return cmp.Compare(a.number, b.number) })
	return lines
}

func every(string) bool { return true }

// Run reads the entries of earlier runs, and then writes new ones and notes standstills until ctx is done. It returns
// nil, after the last entry is on the disk or the disk took too long. It may be called once.
func (j *Journal) Run(ctx context.Context) error {
	j.file.beside(func() { j.write(ctx) }, func() { j.watch(ctx) })
	return nil
}

// Problems returns why the file cannot be written.
func (j *Journal) Problems() []problem.Problem { return j.raised.Problems() }

func (j *Journal) write(ctx context.Context) {
	j.load()
	failing := false
	recorded := 0 // how many standstills the file has
	alive := time.NewTicker(AliveEvery)
	defer alive.Stop()
	write := func() error {
		noted := j.standstills()
		err := j.file.flush()
		if err == nil {
			recorded = noted
		}
		if err != nil && !failing {
			j.opts.Log.Error("cannot write the journal; mrkmctl why knows the latest events only until the daemon stops", "path", j.opts.Path, "error", err,
				"problem", problem.WorkingDir.Code)
		}
		failing = err != nil
		j.raised.Report(failing, problem.WorkingDir.With(problem.Detail{Detail: fmt.Sprint(err)}))
		return err
	}
	j.file.follow(ctx, write, alive.C, func() {
		if now := time.Now(); j.standstills() == recorded { // otherwise the sign would hide one
			_ = os.Chtimes(j.opts.Path, time.Time{}, now) // the next write reports a broken disk
		}
	})
}

// load reads the file.
func (j *Journal) load() {
	var seen time.Time
	if file, err := os.Stat(j.opts.Path); err == nil {
		seen = file.ModTime()
	}
	lines := j.file.read()
	j.mu.Lock()
	defer j.mu.Unlock()
	earlier := Journal{topics: map[string][]line{}}
	var last Entry
	signs := false
	for i, text := range lines {
		if e, _, err := parse(text); err == nil {
			earlier.keep(e.topic(), lineOf(int64(i-len(lines)), text, e))
			j.earlier.learn(e)
			if last = e; e.Event == Started {
				signs = e.Signs
			}
		}
	}
	// In stored data of 0.8, the file has changed only with an entry.
	if e := (Entry{Time: seen.UTC().Truncate(time.Millisecond), Event: Alive}); last.Event != "" && last.Event != Stopped && (signs || seen.Sub(last.Time) > AliveEvery/2) {
		if last.Boot != "" {
			e.Stamp = Stamp{Boot: last.Boot, Uptime: (last.uptime() + e.Time.Sub(last.Time)).Seconds()}
		}
		if text, err := json.Marshal(stored{format, e}); err == nil {
			text = append(text, '\n')
			earlier.keep(e.topic(), lineOf(-1, text, e)) // after all others: the last line is empty or incomplete
			j.file.prepend(text)
		}
	}
	j.edition += 2 // it stays odd, so it is never that of the zero cursor
	recent := j.topics
	j.topics, j.bytes = earlier.topics, earlier.bytes
	for topic, lines := range recent {
		for _, l := range lines {
			j.keep(topic, l)
		}
	}
}

// content returns all lines, for the file.
func (j *Journal) content() (all []byte) {
	j.mu.Lock()
	lines := j.collect(every)
	j.file.restart()
	j.mu.Unlock()
	for _, l := range inOrder(lines) {
		all = append(all, l.text...)
	}
	return all
}

// PathIn returns the path of the journal below a working-dir.
func PathIn(workingDir string) string {
	return filepath.Join(workingDir, "lib", "murakumo", "journal.jsonl")
}

// Read returns the entries of a file, the oldest first. It needs no daemon.
func Read(path string) ([]Entry, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the journal: %w", err)
	}
	var all []Entry
	boots := boots{}
	for line := range bytes.Lines(text) {
		if e, known, _ := parse(line); known {
			all = append(all, e)
			boots.learn(e)
		}
	}
	return boots.place(all), nil
}
