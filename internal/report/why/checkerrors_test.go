package why

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A wait that a host has recorded has the longest error as its detail. A host that never served has its first one.
func TestDetailOfAWaitForHealth(t *testing.T) {
	for name, want := range map[string][]string{
		"first-error-returns":           {"timed out", "reset at port 40312"},
		"only-host-waits-for-its-check": {"permission denied"},
		"errors-change-on-all-hosts":    {"connection reset", "connection reset", "connection reset"},
	} {
		text, err := os.ReadFile("testdata/past/" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		story, _, _ := strings.Cut(string(text), "\n\n")
		var got []string
		for _, in := range Review(parse(t, story).past()).Incidents {
			for _, r := range in.Reasons {
				if r.Code == waitHealth {
					got = append(got, r.Detail)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
