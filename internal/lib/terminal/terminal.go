// Package terminal makes text from other machines safe to print, and fits it to the screen.
//
//	fmt.Println(terminal.Printable(response))
package terminal

import (
	"fmt"
	"strings"
	"unicode"
)

// Printable replaces control characters by \u001b and the like, except line feeds and
// tabs. Otherwise a server could send escape sequences that control the operator's
// terminal. Characters that change the direction of a text are replaced, too, because they show
// another text than there is. In JSON strings and quoted YAML, the text keeps its meaning.
func Printable(text string) string { return escape(text, `\u%04x`) }

// PrintableXML is Printable for XML documents. There, \u001b has no meaning, so it
// writes character references.
func PrintableXML(text string) string {
	// Line ends can be where a reference is not allowed. Parsers read both forms as a line feed.
	return escape(strings.ReplaceAll(text, "\r\n", "\n"), "&#x%x;")
}

func escape(text, format string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) && r != '\n' && r != '\t' || unicode.Is(unicode.Bidi_Control, r) {
			fmt.Fprintf(&b, format, r)
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}
