package terminal

import (
	"strings"
	"unicode/utf8"
)

// word is what a line break must not divide: a word, or a command with its punctuation.
type word struct {
	gap                    int // the spaces before it
	before, command, after string
}

func (w word) width() int { return utf8.RuneCountInString(w.before + w.command + w.after) }

// wordsOf divides a line at the spaces outside of commands.
func wordsOf(line string) (all []word) {
	commands := commandSpans(line)
	var w word
	for i := 0; i < len(line); {
		if len(commands) > 0 && commands[0][0] == i {
			w.command, i, commands = line[i:commands[0][1]], commands[0][1], commands[1:]
			continue
		}
		switch letter := line[i : i+1]; {
		case letter == " " && w.width() > 0:
			all, w = append(all, w), word{gap: 1}
		case letter == " ":
			w.gap++
		case w.command == "":
			w.before += letter
		default:
			w.after += letter
		}
		i++
	}
	if w.width() > 0 {
		all = append(all, w)
	}
	return all
}

// hangingIndent returns the column at which a line continues: below its last column, if it is a
// row of a table and that leaves half of the screen, else a little to the right of its beginning.
func hangingIndent(words []word, columns int) int {
	indent, at := words[0].gap+2, words[0].gap+words[0].width()
	for _, w := range words[1:] {
		if at += w.gap; w.gap > 1 && at <= columns/2 {
			indent = at
		}
		at += w.width()
	}
	return indent
}

// Wrap returns a line of sentences for the screen: [Printable], in a style, and broken at its width.
// Commands have a colour of their own and are never broken, so that they can be pasted. A pipe
// gets the line as it is.
func (s Screen) Wrap(style Style, line string) string {
	line = Printable(line)
	if !s.IsTerminal() {
		return line
	}
	words := wordsOf(line)
	if words == nil {
		return ""
	}
	var b strings.Builder
	indent, at := hangingIndent(words, s.Columns), 0
	for i, w := range words {
		// The last column stays empty: some terminals begin a new line after it.
		if i > 0 && at+w.gap+w.width() >= s.Columns {
			b.WriteString("\n")
			at, w.gap = 0, indent
		}
		b.WriteString(strings.Repeat(" ", w.gap) + s.Paint(style, w.before) + s.Paint(Cyan, w.command) + s.Paint(style, w.after))
		at += w.gap + w.width()
	}
	return b.String()
}
