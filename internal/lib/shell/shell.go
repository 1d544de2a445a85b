// Package shell prepares the arguments of commands that we print, and that people paste as root.
//
// Such a command has only arguments that root or this program has chosen. Quotes do not make the path
// of another user safe: that user can name any file, or put a link there later. So a text names
// such a path with [Shown], says what is wrong with it, and has no command. Tests in
// test/architecture check that for all rows of problems and faults, and for all other texts.
package shell

import (
	"fmt"
	"regexp"
	"strings"

	"murakumo/internal/lib/terminal"
)

// Trusted is a part of a command that no other user has chosen.
type Trusted string

// odd matches a character that can mean something to a shell.
var odd = regexp.MustCompile(`[^\pL\w./@+,:=-]`)

func isPlain(text string) bool { return text != "" && !odd.MatchString(text) }

// Word returns a text that root has chosen as one word of a command.
func Word(text string) Trusted {
	if isPlain(text) {
		return Trusted(text)
	}
	return Trusted("'" + strings.ReplaceAll(text, "'", `'\''`) + "'")
}

// QuoteIn replaces a placeholder in the commands of a text, if its name needs quotes there, as *.apps does.
// The caller fills in all other places.
func QuoteIn(text, placeholder, name string) string {
	if name == "" || isPlain(name) {
		return text
	}
	return terminal.ReplaceCommands(text, func(command string) string {
		return strings.ReplaceAll(command, placeholder, string(Word(name)))
	})
}

// Shown returns a path that another user may have chosen, for a sentence. An odd one is quoted,
// with escapes such as \x20. So no part of it reads like a command, or runs if somebody pastes it.
func Shown(path string) string {
	if isPlain(path) {
		return path
	}
	return `"` + odd.ReplaceAllStringFunc(path, func(character string) (escaped string) {
		for _, b := range []byte(character) {
			escaped += fmt.Sprintf(`\x%02x`, b)
		}
		return escaped
	}) + `"`
}

// List returns several paths as [Shown] does, with a separator.
func List(paths []string, separator string) string {
	shown := make([]string, len(paths))
	for i, path := range paths {
		shown[i] = Shown(path)
	}
	return strings.Join(shown, separator)
}
