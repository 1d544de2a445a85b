package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/rogpeppe/go-internal/txtar"
)

const differencesPath = "testdata/twin/differences.yml"

// newStory is the line of a story whose files the last release refuses.
const newStory = "new in this release"

// A story is one file of testdata/twin: events with their answers, and the files of the hosts.
type story struct {
	name, path string
	isNew      bool // the last release refuses the files
	steps      []step
	files      []txtar.File
}

// A step is an event, and the answers of the present programs to the questions that follow it.
type step struct {
	line    int
	event   string
	answers map[string]string
}

// A difference is a change of behaviour that we want.
type difference struct {
	Reason    string
	Changelog string // words of its line in CHANGELOG.md
	// Stories has the old answers by story, event and question.
	Stories map[string]map[string]map[string]string
}

func readStories(t *testing.T) (all []story) {
	t.Helper()
	paths, _ := filepath.Glob("testdata/twin/*.txtar") // the pattern is valid
	if len(paths) == 0 {
		t.Fatal("testdata/twin has no stories")
	}
	for _, path := range paths {
		all = append(all, readStory(t, path))
	}
	return all
}

func readStory(t *testing.T, path string) story {
	t.Helper()
	archive, err := txtar.ParseFile(path)
	must(t, err)
	s := story{name: strings.TrimSuffix(filepath.Base(path), ".txtar"), path: path, files: archive.Files}
	for i, line := range strings.Split(string(archive.Comment), "\n") {
		left, answer, hasAnswer := strings.Cut(oneLine(line), " => ")
		switch isQuestion := strings.HasPrefix(line, " "); {
		case left == "" || left[0] == '#':
		case left == newStory:
			s.isNew = true
		case isQuestion && hasAnswer && len(s.steps) > 0:
			s.steps[len(s.steps)-1].ask(left, answer)
		case !isQuestion && shellLine.MatchString(left):
			if !hasAnswer {
				answer = "0"
			}
			s.steps = append(s.steps, step{line: i + 1, event: left, answers: map[string]string{exitStatus: answer}})
		case !isQuestion && !hasAnswer:
			s.steps = append(s.steps, step{line: i + 1, event: left, answers: map[string]string{}})
		default:
			t.Fatalf("%s:%d: want an event, or below it an indented QUESTION => ANSWER", path, i+1)
		}
	}
	return s
}

// ask adds a question. A step that looks at the hosts also looks at their hooks, so none runs unnoticed.
func (s step) ask(question, answer string) {
	s.answers[question] = answer
	if shellLine.MatchString(question) {
		return
	}
	for name := range twinAddresses {
		if hooks := "hooks on " + name; s.answers[hooks] == "" {
			s.answers[hooks] = none
		}
	}
}

// stepsOf returns the steps of a story that have this event.
func stepsOf(stories []story, name, event string) (found []step) {
	for _, s := range stories {
		for _, st := range s.steps {
			if s.name == name && st.event == event {
				found = append(found, st)
			}
		}
	}
	return found
}

func readDifferences(t *testing.T) (all []difference) {
	t.Helper()
	text, err := os.ReadFile(differencesPath)
	must(t, err)
	if err := yaml.UnmarshalWithOptions(text, &all, yaml.Strict()); err != nil {
		t.Fatalf("%s: %v", differencesPath, err)
	}
	return all
}
