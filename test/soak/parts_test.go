package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var source = os.DirFS("../..")

// testFile is a file with tests.
type testFile struct {
	folder string // as go test takes it: ./internal/config
	tests  []string
	soak   bool // it has a test that does more under make soak, or runs only there
}

var (
	testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(t `)
	usesSoak     = regexp.MustCompile(`needs\.(OnlySoak|Soak|Size|Seed|Conda)\(`)
)

func testFiles(t *testing.T) (files []testFile) {
	t.Helper()
	for _, top := range words("cmd internal packaging test") {
		err := fs.WalkDir(source, top, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(source, name)
			file := testFile{folder: "./" + path.Dir(name), soak: usesSoak.Match(text)}
			for _, found := range testFunction.FindAllSubmatch(text, -1) {
				file.tests = append(file.tests, string(found[1]))
			}
			files = append(files, file)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func (s step) hasFolder(folder string) bool {
	return slices.ContainsFunc(s.packages, func(pattern string) bool {
		top, isTree := strings.CutSuffix(pattern, "/...")
		return folder == top || isTree && strings.HasPrefix(folder, top+"/")
	})
}

func (s step) runs(folder, test string) bool {
	chosen := s.only == nil || slices.Contains(s.only, test)
	return !s.usualSizes && s.hasFolder(folder) && chosen && !slices.Contains(s.except, test)
}

func allSteps() (steps []step) {
	for _, p := range parts {
		steps = append(steps, p.steps...)
	}
	return steps
}

// TestEachLongTestHasAPart: make test leaves such a test out, so without a part it would never run.
func TestEachLongTestHasAPart(t *testing.T) {
	steps := allSteps()
	for _, file := range testFiles(t) {
		if !file.soak && !strings.HasPrefix(file.folder, "./test/e2e") {
			continue
		}
		for _, test := range file.tests {
			if !slices.ContainsFunc(steps, func(s step) bool { return s.runs(file.folder, test) }) {
				t.Errorf("no part runs %s of %s: add it to test/soak/parts.go", test, file.folder)
			}
		}
	}
}

// TestNamedTestsExist: go test passes if a pattern matches only some of the names.
func TestNamedTestsExist(t *testing.T) {
	files := testFiles(t)
	for _, s := range allSteps() {
		for _, name := range slices.Concat(s.only, s.except) {
			hasTest := func(file testFile) bool {
				return s.hasFolder(file.folder) && slices.Contains(file.tests, name)
			}
			if !slices.ContainsFunc(files, hasTest) {
				t.Errorf("%v have no test %s", s.packages, name)
			}
		}
	}
}

// TestGuideNamesTheParts: CONTRIBUTING.md says for each part which changes concern it, and names no other part.
func TestGuideNamesTheParts(t *testing.T) {
	text, err := fs.ReadFile(source, "CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "| run these parts |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var named []string
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		for _, found := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cells[2], -1) {
			named = append(named, found[1])
		}
	}
	if _, err := choose(named); err != nil {
		t.Errorf("CONTRIBUTING.md: %v", err)
	}
	for _, p := range parts {
		if !slices.Contains(named, p.name) {
			t.Errorf("CONTRIBUTING.md does not say which changes concern the part %s", p.name)
		}
	}
}
