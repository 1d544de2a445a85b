package cli

import (
	"os"
	"regexp"
	"testing"

	"murakumo/internal/testkit/manual"
)

// The parser accepts each command of mrkmctl in the documents.
func TestDocumentedCommands(t *testing.T) {
	manual.CheckCommands(t, "../../..", "mrkmctl", func(args []string) error {
		_, err := parse(args)
		return err
	})
}

func TestEveryCommandIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range table {
		for _, c := range g.commands {
			if !regexp.MustCompile("`(mrkmctl )?" + c.word + "[ `]").Match(page) {
				t.Errorf("docs/reference/commands.md lacks `%s`: add it to a table", c.word)
			}
		}
	}
}
