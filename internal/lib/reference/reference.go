// Package reference writes the help texts, the man page and the shell completions of a program.
// They follow from one description of its commands and flags, a [Program].
package reference

import (
	"fmt"
	"slices"
	"strings"
)

// Program describes a command line.
type Program struct {
	Name     string
	Section  int      // of the manual
	Summary  string   // half a sentence, for the NAME section
	Usage    []string // the forms of the command line
	Text     string   // paragraphs before the flags
	Commands []Command
	Flags    []Flag
	Exit     string // the exit statuses
	Files    []Term
	SeeAlso  []string // such as mrkmctl(8)
	// Values returns what shells offer for a placeholder such as NAME. flags has the values that
	// were typed so far, by long name. It may be nil.
	Values func(command, placeholder string, flags map[string]string) []string
}

// Command is a word that says what the program does.
type Command struct {
	Name string
	// Arguments are placeholders, such as "NAME [HOST]", "HOST..." or "NAME good|bad".
	Arguments string
	Words     string // what shells offer for the first argument
	Group     string
	Common    bool   // the overview has its summary
	Summary   string // half a sentence
	Detail    string // sentences that follow it
	Example   string // command lines, without the name of the program
	Flags     []Flag
	// AsFlag is the flag that does the same, nil if there is none.
	AsFlag *Flag
}

// Flag is an option of a program or a command.
type Flag struct {
	Name   string
	Letter byte   // 0: none
	Value  string // its placeholder; "": it takes no value
	Words  string // what shells offer for the value
	Help   string
}

// Generate returns what --generate prints: the man page, the script of a shell, or the completions
// that such a script asks for. args are the words after --generate.
func (p *Program) Generate(args ...string) (string, error) {
	switch format := strings.Join(args, " "); {
	case format == "man":
		return p.man(), nil
	case scripts[format] != "":
		return strings.NewReplacer("PROGRAM", p.Name, "FUNCTION", "_"+strings.ReplaceAll(p.Name, "-", "_")).Replace(scripts[format]), nil
	case len(args) > 1 && args[0] == "complete":
		return p.complete(args[1:]), nil
	default:
		return "", fmt.Errorf("--generate: expected man, bash, zsh or fish, found %q", format)
	}
}

// names returns the forms of a flag: -c, --config.
func (f *Flag) names() []string {
	if f.Letter == 0 {
		return []string{"--" + f.Name}
	}
	return []string{"-" + string(f.Letter), "--" + f.Name}
}

// form returns a flag with its value, indented so that the long names of a list are in line.
func (f *Flag) form() string {
	form := join(strings.Join(f.names(), ", "), f.Value)
	if f.Letter == 0 {
		return "    " + form
	}
	return form
}

// join returns words with blanks between them.
func join(words ...string) string {
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
}

// groups returns the commands by their groups, in the order of the program.
func (p *Program) groups() (all [][]Command) {
	for i, c := range p.Commands {
		if i == 0 || c.Group != p.Commands[i-1].Group {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], c)
	}
	return all
}

// sentence returns a text with a capital letter and a full stop, as manuals have it.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}
