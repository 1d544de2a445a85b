package journal

import (
	"fmt"
	"slices"
	"testing"

	"murakumo/internal/core/availability"
)

func stateOf(status string, names ...string) Entry {
	return Entry{Event: State, Kind: availability.Listener, Status: status, Names: names}
}

// A subject that flaps displaces only history: each other one keeps the entry of its present state.
func TestFlappingKeepsPresentStates(t *testing.T) {
	j := New(Options{})
	j.Add(stateOf("up", "stable", "broken", "flapping"))
	j.Add(stateOf("down", "broken"))
	for range 10_000 { // more than the memory holds
		j.Add(stateOf("down", "flapping"))
		j.Add(stateOf("up", "flapping"))
	}
	for _, got := range [][]Entry{j.Entries(""), j.Past("", 100)} {
		if first := fmt.Sprint(got[0].Status, got[0].Names, got[1].Status, got[1].Names); first != "up[stable]down[broken]" {
			t.Errorf("it begins with %s", first)
		}
		if !slices.ContainsFunc(got, func(e Entry) bool { return e.Gap }) {
			t.Error("no entry marks the gap")
		}
		if slices.ContainsFunc(got, func(e Entry) bool { return e.Cut }) {
			t.Error("earlier releases would hide all that is before the gap")
		}
	}
}

func TestManySubjectsAreBounded(t *testing.T) {
	j := New(Options{})
	for i := range 1000 {
		j.Add(stateOf("up", fmt.Sprint(i)))
	}
	if got := j.Past("", 100); len(got) > 100 || len(got) < 50 {
		t.Errorf("%d entries", len(got))
	}
}
