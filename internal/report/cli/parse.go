package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/lib/optparse"
	"murakumo/internal/lib/reference"
	"murakumo/internal/lib/suggest"
)

// commands are the rows of the table, in its order.
var commands []*command

// The command help reads the table, so no initializer of a variable may lead from a command to it.
func init() {
	for _, g := range table {
		for i := range g.commands {
			commands, groupOf[g.commands[i].word] = append(commands, &g.commands[i]), g.title
		}
	}
}

var groupOf = map[string]string{}

// commandOf returns the command of a word, nil if there is none.
func commandOf(word string) *command {
	if i := slices.IndexFunc(commands, func(c *command) bool { return c.word == word }); i >= 0 {
		return commands[i]
	}
	return nil
}

// optionOf returns the option with a long name, nil if there is none.
func optionOf(name string) *reference.Flag {
	if i := slices.IndexFunc(options, func(o reference.Flag) bool { return o.Name == name }); i >= 0 {
		return &options[i]
	}
	return nil
}

func (c *command) accepts(option string) bool {
	return option == options[0].Name || slices.Contains(strings.Fields(c.takes), option)
}

func (c *command) repeats() bool { return strings.HasSuffix(c.args, "...") }

// line is a command line.
type line struct {
	*command
	args    []string
	options map[string]string // one without a value has "true"
	// asFlag reports that the command was typed as a flag. Then its arguments follow it at once.
	asFlag bool
}

// arg returns an argument, "" if it is missing.
func (l *line) arg(i int) string {
	if i < len(l.args) {
		return l.args[i]
	}
	return ""
}

func (l *line) has(option string) bool { return l.options[option] != "" }

// parser reads a command line in every form of the original program, too: -L PHRASE, -LPHRASE,
// --list=PHRASE and --li PHRASE. A flag never takes the next word as its value if that word begins
// with a hyphen: "-L -S /s" is two flags. Such a value needs an equals sign: "--delete=-x".
type parser struct {
	line
	rest  []string
	words []string // that belong to no flag
	// more are further commands. Only help and version go together with another one.
	more []*command
}

// parse returns the command line. After an error, it has the command if that is known. Its command
// is nil, too, if the line has none.
func parse(args []string) (line, error) {
	p := &parser{line: line{options: map[string]string{}}}
	var err error
	if p.rest, err = optparse.Expand(args, abbreviated()); err != nil {
		return p.line, err
	}
	for len(p.rest) > 0 { // it goes on after a mistake, because a later -h wins
		if mistake := p.next(); err == nil {
			err = mistake
		}
	}
	for _, word := range []string{"help", "version"} {
		if c := commandOf(word); slices.Contains(p.more, c) {
			l := line{command: c}
			if p.command != nil {
				l.args = []string{p.word}
			}
			return l, nil
		}
	}
	if err == nil {
		err = p.check()
	}
	return p.line, err
}

// abbreviated returns the flags that can be shortened: those of the original program, which all
// have a letter, and a few more. Newer ones are written out, so that what scripts use stays
// unambiguous.
func abbreviated() (names []string) {
	for _, c := range commands {
		if c.letter != 0 {
			names = append(names, c.word)
		}
	}
	return append(names, "report", "check", "proxies", "watch", "socket", "json", "init")
}

// next reads one word, with the values that belong to it.
func (p *parser) next() error {
	word := p.rest[0]
	p.rest = p.rest[1:]
	switch {
	case word == "--":
		p.words, p.rest = append(p.words, p.rest...), nil
	case strings.HasPrefix(word, "--"):
		name, value, attached := strings.Cut(word[2:], "=")
		return p.flag(name, value, attached)
	case !optparse.IsValue(word):
		return p.letters(word[1:])
	case p.command == nil && p.words == nil && commandOf(word) != nil:
		p.command = commandOf(word)
	default:
		p.words = append(p.words, word)
	}
	return nil
}

// letters reads flags such as -yS/path.
func (p *parser) letters(text string) error {
	name, takesValue := "", true
	if i := slices.IndexFunc(commands, func(c *command) bool { return c.letter == text[0] }); i >= 0 {
		name, takesValue = commands[i].word, commands[i].args != "" && !isAside(commands[i])
	} else if i := slices.IndexFunc(options, func(o reference.Flag) bool { return o.Letter == text[0] }); i >= 0 {
		name = options[i].Name
	} else {
		return fmt.Errorf("unknown flag -%s", text[:1])
	}
	if takesValue || len(text) == 1 {
		return p.flag(name, text[1:], len(text) > 1)
	}
	return errors.Join(p.flag(name, "", false), p.letters(text[1:]))
}

func isAside(c *command) bool { return c.word == "help" || c.word == "version" }

// switches are the values that a flag without one can have after an equals sign.
var switches = map[string]bool{"true": true, "yes": true, "1": true, "false": false, "no": false, "0": false}

// flag reads a flag by its long name. attached reports that value was a part of the same word.
func (p *parser) flag(name, value string, attached bool) error {
	c, o := commandOf(name), optionOf(name)
	switch {
	case o == nil && c == nil:
		var known []string
		for _, c := range commands {
			known = append(known, "--"+c.word)
		}
		for _, o := range options {
			known = append(known, "--"+o.Name)
		}
		if similar := suggest.Nearest("--"+name, known); similar != "" {
			return fmt.Errorf("unknown flag --%s, did you mean %q?", name, similar)
		}
		return fmt.Errorf("unknown flag --%s", name)
	case o != nil && o.Value == "", o == nil && c.args == "":
		if on, known := switches[strings.ToLower(value)]; attached && !known {
			return fmt.Errorf("--%s: takes no value, found %q", name, value)
		} else if attached && !on {
			delete(p.options, name)
			return nil
		}
		value, attached = "true", false
	}
	if attached {
		return p.flagWith(c, o, []string{value})
	}
	return p.flagWith(c, o, nil)
}

// flagWith takes the values of a flag from the next words, unless it has them.
func (p *parser) flagWith(c *command, o *reference.Flag, values []string) error {
	take := func(n int) {
		for len(values) < n && len(p.rest) > 0 && optparse.IsValue(p.rest[0]) {
			values, p.rest = append(values, p.rest[0]), p.rest[1:]
		}
	}
	switch {
	case o != nil && o.Value == "": // --watch is a command only if there is no other one
		p.options[o.Name] = "true"
		return nil
	case o != nil:
		if take(1); len(values) == 0 || values[0] == "" {
			return fmt.Errorf("--%s: needs a value", o.Name)
		}
		p.options[o.Name] = values[0]
		return nil
	case isAside(c):
		p.more = append(p.more, c)
		return nil
	}
	take(len(strings.Fields(c.args)))
	switch {
	case p.command == nil:
		p.command, p.asFlag = c, true
	case p.command != c:
		p.more = append(p.more, c)
		return c.checkArgs(values, true)
	case c.args != "" && !c.repeats():
		return fmt.Errorf("--%s: given twice", c.word)
	}
	p.args = append(p.args, values...)
	return c.checkArgs(values, true)
}

// checkArgs returns an error if arguments are missing, or too many.
func (c *command) checkArgs(args []string, asFlag bool) error {
	placeholders := strings.Fields(c.args)
	for i, name := range placeholders {
		switch {
		case name[0] == '[', i < len(args) && args[i] != "":
		case !asFlag:
			return fmt.Errorf("%s: %s is missing", c.word, strings.NewReplacer("...", "", "|", " or ").Replace(name))
		case i == 0:
			return fmt.Errorf("--%s: needs a value", c.word)
		default:
			return fmt.Errorf("--%s: needs %s after the name", c.word, strings.ReplaceAll(name, "|", " or "))
		}
	}
	if len(args) > len(placeholders) && !c.repeats() {
		return fmt.Errorf("unexpected argument %s", args[len(placeholders)])
	}
	return nil
}

// check returns an error unless there is one command, which takes the arguments and the options.
func (p *parser) check() error {
	if p.command == nil && p.has("watch") {
		p.command, p.asFlag = commandOf("watch"), true
	}
	switch {
	case p.command == nil && p.words != nil:
		return unknownWord(p.words)
	case p.command == nil:
		return nil
	case len(p.more) > 0:
		return fmt.Errorf("only one command at a time is possible, found %s and --%s", p.typed(p.command), p.more[0].word)
	case p.asFlag && p.words != nil:
		return fmt.Errorf("unexpected argument %s", p.words[0])
	case !p.asFlag:
		p.args = append(p.args, p.words...)
		if err := p.checkArgs(p.args, false); err != nil {
			return err
		}
	}
	if option := p.refused(); option != "" {
		return p.refuse(option)
	}
	return nil
}

// refused returns an option of the line that its command does not take, "" if there is none.
func (l *line) refused() string {
	for _, o := range options {
		if l.has(o.Name) && !l.accepts(o.Name) && o.Name != l.word {
			return o.Name
		}
	}
	return ""
}

// typed returns a command in the form of this line.
func (l *line) typed(c *command) string {
	if l.asFlag {
		return "--" + c.word
	}
	return c.word
}

// refuse returns the error for an option that the command does not take.
func (l *line) refuse(option string) error {
	if option == "json" {
		return fmt.Errorf("--json: cannot be used with %s, which prints no data", l.typed(l.command))
	}
	var takers []string
	for _, c := range commands {
		if c.accepts(option) {
			takers = append(takers, l.typed(c))
		}
	}
	return fmt.Errorf("--%s: cannot be used with %s, only with %s", option, l.typed(l.command), strings.Join(takers, ", "))
}

// unknownWord is a command line that begins with a word that is no command.
type unknownWord []string

func (w unknownWord) Error() string { return fmt.Sprintf("unknown command %q", w[0]) }

// meant returns the command that a word probably stands for, "" if there is none. others are more
// words of the program.
func meant(word string, others []string) string {
	means := map[string]string{}
	known := slices.Clone(others)
	for _, c := range commands {
		known = append(known, c.word)
	}
	for _, w := range known {
		means[w] = w
	}
	for _, c := range commands {
		for _, like := range strings.Fields(c.like) {
			known, means[like] = append(known, like), c.word
		}
	}
	if means[word] != "" {
		return means[word]
	}
	return means[suggest.Nearest(word, known)]
}
