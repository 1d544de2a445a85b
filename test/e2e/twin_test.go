package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/compat"
)

// presentPrograms is the name of the working tree among the releases.
const presentPrograms = "present"

// TestTwin: the same files meet the same events under the last release and under the present
// programs. Both have to give the answers of the story, except for the listed differences. So nobody
// can fit a story to a change without listing that change. testdata/twin/README.md has the words.
func TestTwin(t *testing.T) {
	parallel(t)
	stories, differences := readStories(t), readDifferences(t)
	tellAll := func(release string, programs func(*testing.T) string) {
		t.Run(release, func(t *testing.T) {
			bin := programs(t)
			var running sync.WaitGroup // not t.Parallel: the stories only wait, and would take all its slots
			for _, s := range stories {
				running.Go(func() {
					t.Run(s.name, func(t *testing.T) { tell(t, s, release, bin, differences) })
				})
			}
			running.Wait()
		})
	}
	var twins sync.WaitGroup
	twins.Go(func() { tellAll(presentPrograms, binaries) })
	tellAll(compat.Last().Name, func(t *testing.T) string { return binariesOf(t, compat.Last()) })
	twins.Wait()
}

// tell lets the events of a story happen to the programs of a release, and checks each answer.
func tell(t *testing.T, s story, release, bin string, differences []difference) {
	w := newTwin(t, s, bin)
	if s.isNew && release != presentPrograms {
		if w.shell(w.hosts["a"], "mrkmctl -t murakumo.yml") == "0" {
			t.Fatalf("the story begins with %q, but %s accepts its file", newStory, release)
		}
		return
	}
	for _, st := range s.steps {
		want := maps.Clone(st.answers)
		for _, d := range differences {
			if release != presentPrograms {
				maps.Copy(want, d.Stories[s.name][st.event])
			}
		}
		w.happen(st.event)
		if len(want) == 0 {
			continue
		}
		if got := w.settled(want); len(mismatches(want, got)) > 0 {
			t.Fatalf("%s:%d: after %q, under %s:\n%s\n%s", s.path, st.line, st.event, release,
				strings.Join(mismatches(want, got), "\n"), whatToDo(release))
		}
	}
}

// mismatches returns a line for each question with another answer than the wanted one.
func mismatches(want, got map[string]string) (lines []string) {
	for question, answer := range want {
		if got[question] != answer {
			lines = append(lines, fmt.Sprintf("%s => %s (want %s)", question, got[question], answer))
		}
	}
	slices.Sort(lines)
	return lines
}

func whatToDo(release string) string {
	if release == presentPrograms {
		return "An existing file keeps its behaviour. If it must not, change the story, and add the old answer to " + differencesPath + "."
	}
	return "The release differs from the story, or a listed difference does not occur: see " + differencesPath + "."
}

// TestTwinDifferences: each listed difference has a reason, differs from its story, and is in the
// changelog above the part of the last release. It needs no sandbox.
func TestTwinDifferences(t *testing.T) {
	changelog, err := os.ReadFile(filepath.Join(top(t), "CHANGELOG.md"))
	must(t, err)
	coming, _, found := strings.Cut(string(changelog), "\n## "+compat.Last().Name)
	if !found {
		t.Fatalf("CHANGELOG.md has no part for %s", compat.Last().Name)
	}
	stories := readStories(t)
	for _, d := range readDifferences(t) {
		if d.Reason == "" || d.Changelog == "" || len(d.Stories) == 0 {
			t.Errorf("a difference needs reason, changelog and stories: %+v", d)
		}
		if !strings.Contains(oneLine(coming), oneLine(d.Changelog)) {
			t.Errorf("CHANGELOG.md does not say %q above the part of %s", d.Changelog, compat.Last().Name)
		}
		for name, events := range d.Stories {
			for event, answers := range events {
				steps := stepsOf(stories, name, event)
				if len(steps) != 1 {
					t.Errorf("%q: the story %s has %q %d times, want once", d.Changelog, name, event, len(steps))
					continue
				}
				for question, answer := range answers {
					if now, asked := steps[0].answers[question]; !asked {
						t.Errorf("%q: the story %s does not ask %q after %q", d.Changelog, name, question, event)
					} else if now == answer {
						t.Errorf("%q is no difference any more: the story %s has %s => %s, too", d.Changelog, name, question, answer)
					}
				}
			}
		}
	}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// stillness is how long all answers have to stay as wanted. A state on the way to another one does
// not count. For what must not happen later, a story lets time pass.
const stillness = time.Second

// settled asks until the answers have been the wanted ones for a while, or until the limit. It returns
// the last answers. A busy machine can only delay it.
func (w *twin) settled(want map[string]string) map[string]string {
	got := map[string]string{}
	var rightSince time.Time
	for end := time.Now().Add(limit(settle)); ; time.Sleep(3 * poll) {
		asked, onlyCommands := time.Now(), true
		for question, answer := range want {
			isCommand := question == exitStatus || shellLine.MatchString(question)
			onlyCommands = onlyCommands && isCommand
			if !isCommand || got[question] != answer { // each call costs a process
				got[question] = w.ask(question)
			}
		}
		switch {
		case len(mismatches(want, got)) > 0:
			rightSince = time.Time{}
			if asked.After(end) || got[exitStatus] != want[exitStatus] {
				return got
			}
		case onlyCommands:
			return got
		case rightSince.IsZero():
			rightSince = time.Now()
		case asked.Sub(rightSince) >= stillness:
			w.forgetHooks()
			return got
		}
	}
}
