package architecture

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A section is a heading of a page, with its text up to the next heading of any level.
type section struct{ heading, text string }

// sections divides a page. A line in a block of code is no heading.
func sections(page string) []section {
	all, inCode := []section{{}}, false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inCode = !inCode
		}
		if found := heading.FindStringSubmatch(line); found != nil && !inCode {
			all = append(all, section{heading: found[1]})
		} else {
			all[len(all)-1].text += line
		}
	}
	return all
}

// bare returns a text without blanks, line breaks and emphasis.
func bare(text string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(text, "*", "")), "")
}

// hasUnder reports whether a page has a phrase under a heading.
func hasUnder(page, heading, phrase string) bool {
	return slices.ContainsFunc(sections(page), func(s section) bool {
		return bare(s.heading) == bare(heading) && strings.Contains(bare(s.text), bare(phrase))
	})
}

func TestHasUnder(t *testing.T) {
	const page = "# Restore\nIt takes an hour.\n## Stop\n```\n# mrkmctl pause db\n```\n**Later writes** are\nlost.\n### Check\nLook at the log.\n"
	for _, c := range []struct {
		heading, phrase string
		want            bool
	}{
		{"Stop", "Later writes are lost", true},
		{"Restore", "Later writes are lost", false},
		{"mrkmctl pause db", "Later writes are lost", false},
		{"Stop", "Look at the log", false},
		{"Stop", "Later writes are kept", false},
	} {
		if got := hasUnder(page, c.heading, c.phrase); got != c.want {
			t.Errorf("%q under %q: got %v", c.phrase, c.heading, got)
		}
	}
}

// TestWarningsOfManual: each warning that keeps a reader from harm still stands beside its step.
// A line of testdata/warnings/*.txt is "page | the heading above the warning | a phrase of it".
func TestWarningsOfManual(t *testing.T) {
	lists, _ := filepath.Glob("testdata/warnings/*.txt") // the pattern is valid
	if len(lists) == 0 {
		t.Fatal("testdata/warnings has no list")
	}
	for _, list := range lists {
		for line := range strings.Lines(readFile(t, "test/architecture/"+list)) {
			if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
				continue
			}
			fields := strings.SplitN(line, " | ", 3)
			if len(fields) != 3 {
				t.Errorf("%s: %q is not \"page | heading | phrase\"", list, line)
				continue
			}
			page, err := os.ReadFile("../../docs/" + fields[0])
			if err != nil {
				t.Errorf("%s: %v", list, err)
			} else if !hasUnder(string(page), fields[1], fields[2]) {
				t.Errorf("docs/%s has lost the warning %q under %q. Put it back. If only its words or its step have changed, correct %s",
					fields[0], fields[2], fields[1], list)
			}
		}
	}
}
