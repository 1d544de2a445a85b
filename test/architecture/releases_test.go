package architecture

import (
	"fmt"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/compat"
)

var (
	unnumbered = regexp.MustCompile(`(?i)\b(earlier|older|old|previous|former|last) releases?\b`)
	// numbered matches a number. Its groups are the words that say why code is for a release, the number, and a unit.
	numbered = regexp.MustCompile(`(?i)(?:\b(stored data|files|hosts) of )?\b(\d+(?:\.\d+)+)( m?s\b| ?%)?`)
)

// releaseFault returns what is wrong with how a comment speaks of releases, or "".
func releaseFault(comment string, releases []compat.Release) string {
	const form = `write "stored data of N", "files of N" or "hosts of N", with the newest release that needs this code`
	comment = oneLine(comment)
	hasNumber := false
	for _, found := range numbered.FindAllStringSubmatch(comment, -1) {
		why, number, unit := strings.ToLower(found[1]), found[2], found[3]
		i := slices.IndexFunc(releases, func(r compat.Release) bool { return r.Name == number })
		if i < 0 || unit != "" {
			continue
		}
		if why == "" {
			return fmt.Sprintf("%s stands without a reason: %s", number, form)
		}
		if why == "hosts" && i < len(releases)-1 {
			return fmt.Sprintf("hosts of %s no longer work together with ours: delete this code, unless the last release needs it", number)
		}
		hasNumber = true
	}
	if words := unnumbered.FindString(comment); words != "" && !hasNumber {
		return fmt.Sprintf("%q has no number: %s", words, form)
	}
	return ""
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestReleaseFault(t *testing.T) {
	releases := []compat.Release{{Name: "0.9"}, {Name: "0.10"}}
	for comment, want := range map[string]string{
		"Earlier\nreleases wrote none.":              "has no number",
		"An older release waits for 0.9 s.":          "has no number",
		"0.10 reads it.":                             "without a reason",
		"Hosts of\n0.9 read it.":                     "delete this code",
		"Stored data of 0.9, and hosts of 0.9.":      "delete this code",
		"Hosts of 0.10, the last release, read it.":  "",
		"Stored data of 0.9, and files of 0.9.":      "",
		"10.0.0.9 has MariaDB 10.10, and loses 0.9%": "",
	} {
		if got := releaseFault(comment, releases); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", comment, got, want)
		}
	}
}

// TestCodeForReleases: code for an earlier release says for which one, and goes when no host can have that any more.
func TestCodeForReleases(t *testing.T) {
	if last := compat.Last().Name; problem.OldestPeer != last {
		t.Errorf("problem.OldestPeer is %s, but the last release is %s", problem.OldestPeer, last)
	}
	eachFile(t, func(file, content string) {
		if !program.MatchString(file) || ofTests.MatchString(file) {
			return
		}
		places := token.NewFileSet()
		parsed, err := parser.ParseFile(places, file, content, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, comment := range parsed.Comments {
			if fault := releaseFault(comment.Text(), compat.Releases); fault != "" {
				t.Errorf("%s: %s", places.Position(comment.Pos()), fault)
			}
		}
	})
}
