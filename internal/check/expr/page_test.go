package expr

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/testkit/golden"
)

// TestChecksPage: the list in the manual has each check of the table. With -update, the test writes that section.
func TestChecksPage(t *testing.T) {
	const heading = "\n## The list\n\n"
	golden.Files(t, "../../../docs/reference/checks.md", func(t *testing.T, page string) string {
		before, rest, hasList := strings.Cut(page, heading)
		_, after, hasMore := strings.Cut(rest, "\n## ")
		if !hasList || !hasMore {
			t.Fatalf("the page needs the heading %q, and another one after it", heading)
		}
		var list strings.Builder
		for _, s := range Signatures() {
			if !strings.HasSuffix(s.Text, ".") {
				t.Errorf("%s: expected a sentence, found %q", s.Name, s.Text)
			}
			fmt.Fprintf(&list, "- `%s`\n  %s\n", s, s.Text)
		}
		return before + heading + list.String() + "\n## " + after
	})
}
