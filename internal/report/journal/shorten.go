package journal

import (
	"encoding/json"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
)

// This file makes room among the lines.

// What a line begins with if there were earlier ones. See [Entry.Cut] and [Entry.Gap].
const cut, gap = `{"cut":true,`, `{"gap":true,`

func (l line) marked(mark string) line {
	l.text = append([]byte(mark), l.text[1:]...)
	return l
}

// shorten removes the older half of the topic with the most lines, and marks the next line. It returns how many lines and
// bytes there are less.
func shorten(topics map[string][]line) (count, size int) {
	most, largest := 0, ""
	for name, lines := range topics {
		if len(lines) > most {
			most, largest = len(lines), name
		}
	}
	lines := topics[largest]
	half := (len(lines) + 1) / 2
	rest := slices.Clone(lines[half:])
	switch {
	case len(rest) == 0:
		delete(topics, largest)
		return len(lines), sizeOf(lines)
	case largest == states:
		rest[0] = rest[0].marked(gap)
		rest = append(inForce(lines[:half], half/2), rest...)
	case largest == statics, largest == silences, strings.HasSuffix(largest, glitches): // a hosts file that changes all day, or a bad link, leaves no gap in the story of anything else
	default:
		rest[0] = rest[0].marked(cut)
	}
	topics[largest] = rest
	return len(lines) - len(rest), sizeOf(lines) - sizeOf(rest)
}

func sizeOf(lines []line) (size int) {
	for _, l := range lines {
		size += len(l.text)
	}
	return size
}

// inForce returns the latest line of each subject among some lines of states, n lines at most. They name no other
// subjects, so the record of each subject is whole from its first line on.
func inForce(lines []line, n int) (kept []line) {
	hasLater := map[availability.Subject]bool{}
	for _, l := range slices.Backward(lines) {
		var names []string
		for _, name := range l.names {
			if subject := (availability.Subject{Kind: l.kind, Name: name}); !hasLater[subject] {
				hasLater[subject], names = true, append(names, name)
			}
		}
		if len(names) == 0 || len(kept) == n {
			continue
		}
		if only, ok := l.about(names); ok {
			kept = append(kept, only)
		}
	}
	slices.Reverse(kept)
	return kept
}

// about returns a line of a state with only some of its names. It cannot do that for a line of a later format.
func (l line) about(names []string) (only line, ok bool) {
	if len(names) == len(l.names) {
		return l, true
	}
	e, known, _ := parse(l.text)
	e.Names = names
	text, err := json.Marshal(stored{format, e})
	return lineOf(l.number, append(text, '\n'), e), known && err == nil
}
