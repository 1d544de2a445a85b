package cli

import (
	"regexp"
	"testing"

	"murakumo/internal/lib/terminal"
)

func TestProse(t *testing.T) {
	const text = "web is DOWN for 38 s\nWhat to do: Repair the service. To test it there: mrkmctl check web\n\nWarning:\n  a disk is full\n"
	const want = "web is DOWN for 38 s\nWhat to do: Repair the service. To test it there:\n  mrkmctl check web\n\nWarning:\n  a disk is full\n"
	screen := terminal.Screen{Columns: 60, Lines: 24}
	if got := prose(screen, text); got != want {
		t.Errorf("without colour:\n%s", got)
	}
	screen.Colour = true
	got := prose(screen, text)
	painted := regexp.MustCompile(`(?s)\x1b\[1;31mDOWN.*\x1b\[36mmrkmctl check web\x1b.*\x1b\[33mWarning:.*\n  a disk is full`)
	if !painted.MatchString(got) || colours.ReplaceAllString(got, "") != want {
		t.Errorf("with colour: %q", got)
	}
}
