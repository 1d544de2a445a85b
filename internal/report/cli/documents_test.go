package cli

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/testkit/golden"
	"murakumo/internal/testkit/manual"
)

// The parser accepts each command of mrkmctl in the documents.
func TestDocumentedCommands(t *testing.T) {
	manual.CheckCommands(t, "../../..", "mrkmctl", func(args []string) error {
		_, err := parse(args)
		return err
	})
}

// TestCommandsPage: the manual has all commands and options. The text before the comment is not from this package.
func TestCommandsPage(t *testing.T) {
	const comment = "from table.go. -->\n"
	var page strings.Builder
	row := func(cells ...string) {
		for _, cell := range cells {
			page.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		page.WriteString("|\n")
	}
	// named returns a command or an option as it is typed, with its short flag.
	named := func(word, arguments string, letter byte) string {
		text := "`" + strings.TrimSpace(word+" "+arguments) + "`"
		if letter != 0 {
			text += fmt.Sprintf(", `-%c`", letter)
		}
		return text
	}
	for _, g := range table {
		fmt.Fprintf(&page, "\n## %s%s\n\n| command | options | effect |\n| --- | --- | --- |\n", strings.ToUpper(g.title[:1]), g.title[1:])
		for _, c := range g.commands {
			var takes []string
			for option := range strings.FieldsSeq(c.takes) {
				takes = append(takes, "`--"+option+"`")
			}
			row(named(c.word, c.args, c.letter), strings.Join(takes, " "), strings.TrimSpace(c.summary+". "+c.detail))
		}
	}
	page.WriteString("\n## Options\n\n| option | effect |\n| --- | --- |\n")
	for _, o := range options {
		row(named("--"+o.Name, o.Value, o.Letter), o.Help)
	}
	golden.Files(t, "../../../docs/reference/commands.md", func(_ *testing.T, text string) string {
		before, _, _ := strings.Cut(text, comment)
		return before + comment + page.String()
	})
}
