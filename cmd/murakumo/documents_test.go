package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/manual"
)

// The parser accepts each command of murakumo in the documents. They write the commands of operators with mrkmctl.
func TestDocumentedCommands(t *testing.T) {
	manual.CheckCommands(t, "../..", "murakumo", func(args []string) error {
		_, err := parse(args)
		return err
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
