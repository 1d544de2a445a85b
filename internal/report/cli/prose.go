package cli

import (
	"io"
	"regexp"
	"strings"

	"murakumo/internal/lib/terminal"
)

// This file sets the texts of why and doctor for a terminal. A pipe gets them as they are.

// showProse is like show for a text of sentences.
func showProse[T any](c *call, response T, err error, text func(T) string) error {
	screen := terminal.ScreenOf(c.stdout)
	if err != nil || c.has("json") || !screen.IsTerminal() {
		return show(c, response, err, text)
	}
	_, err = io.WriteString(c.stdout, prose(screen, text(response)))
	return err
}

// prose wraps a text. The first line of each paragraph is its heading.
func prose(screen terminal.Screen, text string) string {
	lines := strings.Split(text, "\n")
	shown := make([]string, len(lines))
	for i, line := range lines {
		var style terminal.Style
		if i == 0 || lines[i-1] == "" {
			style = headingStyle(line)
		}
		shown[i] = screen.Wrap(style, line)
	}
	return strings.Join(shown, "\n")
}

// Each colour repeats a word of its heading.
var (
	redHeading    = regexp.MustCompile(`^Critical:|^[^:]* (is|are|was|were) (DOWN|down)\b`)
	yellowHeading = regexp.MustCompile(`^Warning:|^[^:]* (is|are|was|were) degraded\b`)
)

func headingStyle(line string) terminal.Style {
	switch {
	case redHeading.MatchString(line):
		return terminal.Red
	case yellowHeading.MatchString(line):
		return terminal.Yellow
	}
	return terminal.Bold
}
