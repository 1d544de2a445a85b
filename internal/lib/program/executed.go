package program

import (
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxWrappers is how many programs that start each other are followed. The text for a shell can start itself.
const maxWrappers = 8

// IsWrapped reports whether a shell runs scripts as "${1}", "${2}" and so on. That is the form in which murakumo init wraps the
// scripts of keepalived, also in files without the key scripts.
func IsWrapped(command []string) bool {
	text := slices.Index(command, "-c") + 1
	return text > 0 && text+1 < len(command) && command[text+1] == "sh" && strings.Contains(command[text], `"${1}"`)
}

// CheckScripts returns an error if another user can change a file that a command executes: its program with the interpreter, the
// program of setpriv, the script of an interpreter, or a program in the text for a shell. It touches no other argument, which may
// be on a file system that hangs. Other mistakes are left to the shell, which goes on with its next script.
func CheckScripts(command []string) error {
	r := Rules{}.withDefaults()
	if err := onlyUnsafe(r.checkStart(command[0], maxInterpreters)); err != nil {
		return err
	}
	return r.checkExecuted(command, maxWrappers)
}

// ExamineScripts is [Examine] and [Rules.CheckScriptsAhead] for a command.
func ExamineScripts(command []string) error {
	if err := Examine(command); err != nil {
		return err
	}
	return Rules{}.CheckScriptsAhead(command)
}

// CheckScriptsAhead finds what [CheckScripts] would refuse among the arguments, and that the program of setpriv is missing.
func (r Rules) CheckScriptsAhead(command []string) error {
	r = r.withDefaults()
	if err := r.checkExecuted(command, maxWrappers); err != nil || path.Base(command[0]) != "setpriv" {
		return err
	}
	r.runsAs = ownUser(command)
	for _, inner := range startedBy(command) {
		if _, err := r.stat(inner[0]); path.IsAbs(inner[0]) && errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// checkExecuted checks the first word of a command, and the commands that it starts.
func (r Rules) checkExecuted(command []string, depth int) error {
	if len(command) == 0 || depth == 0 {
		return nil
	}
	if path.IsAbs(command[0]) {
		if err := onlyUnsafe(r.checkScript(command[0])); err != nil {
			return err
		}
	}
	if id := ownUser(command); id != 0 {
		r.runsAs, r.ForeignPath = id, true
	}
	for _, inner := range startedBy(command) {
		if err := r.checkExecuted(inner, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// onlyUnsafe returns an error if it is an UnsafeError.
func onlyUnsafe(err error) error {
	if _, isUnsafe := errors.AsType[*UnsafeError](err); !isUnsafe {
		return nil
	}
	return err
}

// startedBy returns the commands that setpriv or an interpreter starts, nil for other programs.
func startedBy(command []string) [][]string {
	name := strings.TrimRight(path.Base(command[0]), "0123456789.")
	first := 1 + slices.IndexFunc(command[1:], func(word string) bool { return !strings.HasPrefix(word, "-") })
	if first == 0 {
		return nil
	}
	rest := command[first:]
	switch {
	case name == "setpriv":
		return [][]string{rest}
	case slices.Contains(shells, name) && slices.ContainsFunc(command[1:first], textOption.MatchString):
		return CommandsIn(rest[0], rest[min(2, len(rest)):]) // the word after the text is $0
	case slices.Contains(interpreters, name):
		return [][]string{rest[:1]}
	}
	return nil
}

const (
	separators = ";&|()\n`"
	// quotation matches text in quotes, or a character after a backslash.
	quotation = `'[^']*'|"(?:[^"\\]|\\.)*"|\\.`
)

var (
	textOption = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
	// shellToken matches a comment or a redirection with its target, which are its group, a separator or a word.
	shellToken = regexp.MustCompile(`(#.*|\d*[<>]+[&|]?[ \t]*` + shellWord + `)|[` + separators + `]|` + shellWord)
	// beforeProgram matches a word that can stand before the program of a command.
	beforeProgram = regexp.MustCompile(`^(?:(?:if|then|elif|else|while|until|do|exec|!|\{)$|\w+=)`)
	parameter     = regexp.MustCompile(`^"\$\{([1-9]\d*)\}"$`)
	quoted        = regexp.MustCompile(quotation)
)

const shellWord = `(?:` + quotation + `|[^\s<>'"\\` + separators + `])+`

// CommandsIn returns the commands in a text for a shell, roughly. It expands only "$@", "${1}", "${2}" and so on.
func CommandsIn(text string, parameters []string) (all [][]string) {
	var command []string
	for _, m := range shellToken.FindAllStringSubmatch(text+"\n", -1) {
		switch token := m[0]; {
		case m[1] != "", len(command) == 0 && beforeProgram.MatchString(token):
		case len(token) > 1 || !strings.Contains(separators, token):
			command = append(command, expand(token, parameters)...)
		case len(command) > 0:
			all, command = append(all, command), nil
		}
	}
	return all
}

// expand returns the words that a shell makes of one in its text.
func expand(word string, parameters []string) []string {
	if word == `"$@"` {
		return parameters
	}
	if m := parameter.FindStringSubmatch(word); m != nil {
		if n, err := strconv.Atoi(m[1]); err == nil && n <= len(parameters) {
			return parameters[n-1 : n]
		}
	}
	return []string{quoted.ReplaceAllStringFunc(word, func(part string) string {
		if part[0] == '\\' {
			return part[1:]
		}
		return part[1 : len(part)-1]
	})}
}
