package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/golden"
	"murakumo/internal/testkit/manual"
)

// The parser accepts each command of murakumo in the documents. They write the commands of operators with mrkmctl.
func TestDocumentedCommands(t *testing.T) {
	manual.CheckCommands(t, "../..", "murakumo", func(args []string) error {
		_, err := parse(args)
		return err
	})
}

// TestInitFlagsPage: the manual has all flags of init, between two comments.
func TestInitFlagsPage(t *testing.T) {
	const begin, end = "writes this table from the source. -->\n", "\n<!--"
	var table strings.Builder
	table.WriteString("\n| flag | meaning |\n| --- | --- |\n")
	for _, c := range describe(newParser(new(flags)).Model).Commands {
		if c.Name != "init" {
			continue
		}
		for _, f := range c.Flags {
			fmt.Fprintf(&table, "| `%s` | %s |\n", strings.TrimSpace("--"+f.Name+" "+f.Value), f.Help)
		}
	}
	golden.Files(t, "../../docs/reference/commands.md", func(t *testing.T, text string) string {
		before, rest, _ := strings.Cut(text, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			t.Fatal("the page lacks a comment before or after the table")
		}
		return before + begin + table.String() + end + after
	})
}

// A host that upgrades has the unit of an earlier release, which only --force replaces.
func TestChangelogReplacesTheUnit(t *testing.T) {
	text, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile("`murakumo (install-init-script[^`]*)`").FindAllStringSubmatch(string(text), -1)
	if len(commands) == 0 {
		t.Fatal("the changelog does not have the command")
	}
	for _, command := range commands {
		if c, err := parse(strings.Fields(command[1])); err != nil || !c.InstallInitScript.Force {
			t.Errorf("%s leaves the old unit: %v", command[0], err)
		}
	}
}
