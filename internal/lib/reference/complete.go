package reference

import (
	"slices"
	"strings"
)

// A shell knows nothing about the program: its script passes the words up to the cursor to
// `PROGRAM --generate complete`. That prints a line for each candidate, with a description after a
// tab, or only the line [files].

// files asks the shell to complete a path.
const files = ":files"

var scripts = map[string]string{
	"bash": `# Completions of PROGRAM for bash, from PROGRAM --generate bash
FUNCTION() {
	local line=${COMP_LINE:0:COMP_POINT} words found
	read -ra words <<<"$line"
	[[ $line == *' ' ]] && words+=('')
	local before=${words[-1]%"$2"} # bash replaces only what follows = or :
	COMPREPLY=()
	while IFS=$'\t' read -r found _; do
		if [[ $found == ` + files + ` ]]; then
			compopt -o default 2>/dev/null
		else
			COMPREPLY+=("${found#"$before"}")
		fi
	done < <(PROGRAM --generate complete "${words[@]:1}" 2>/dev/null)
}
complete -F FUNCTION PROGRAM
`,
	"zsh": `#compdef PROGRAM
# Completions of PROGRAM for zsh, from PROGRAM --generate zsh
local -a found=(${(f)"$(PROGRAM --generate complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
if [[ $found == ` + files + ` ]]; then
	compset -P '--*='
	_files
else
	found=(${${found//:/\\:}/$'\t'/:})
	_describe PROGRAM found
fi
`,
	"fish": `# Completions of PROGRAM for fish, from PROGRAM --generate fish
function FUNCTION
	set -l word (commandline -ct)
	set -l found (PROGRAM --generate complete (commandline -opc)[2..] "$word" 2>/dev/null)
	if test "$found" = ` + files + `
		__fish_complete_path "$word"
	else
		string join -- \n $found
	end
end
complete -c PROGRAM -f -a '(FUNCTION)'
`,
}

// command returns the command that a word stands for, also as a flag; nil if there is none.
func (p *Program) command(word string) *Command {
	for i, c := range p.Commands {
		if word == c.Name || c.AsFlag != nil && slices.Contains(c.AsFlag.names(), word) {
			return &p.Commands[i]
		}
	}
	return nil
}

// typed is what stands before the word at the cursor.
type typed struct {
	*Program
	command   *Command // nil: none yet
	arguments int
	values    map[string]string // of flags
	open      *Flag             // its value is at the cursor
}

// flag returns the flag with a name such as -c or --config, nil if there is none.
func (t *typed) flag(name string) *Flag {
	all := t.Flags
	if t.command != nil {
		all = slices.Concat(t.command.Flags, all)
	}
	if i := slices.IndexFunc(all, func(f Flag) bool { return slices.Contains(f.names(), name) }); i >= 0 {
		return &all[i]
	}
	return nil
}

func (t *typed) add(word string) {
	name, value, hasValue := strings.Cut(word, "=")
	switch f, c := t.flag(name), t.Program.command(word); {
	case t.open != nil:
		t.values[t.open.Name], t.open = word, nil
	case t.command == nil && c != nil:
		t.command = c
	case f != nil && hasValue:
		t.values[f.Name] = value
	case f != nil && f.Value != "":
		t.open = f
	case !strings.HasPrefix(word, "-"):
		t.arguments++
	}
}

// complete returns the candidates for the last of the words.
func (p *Program) complete(words []string) string {
	t, last := &typed{Program: p, values: map[string]string{}}, words[len(words)-1]
	for _, w := range words[:len(words)-1] {
		t.add(w)
	}
	before := ""
	if name, _, hasValue := strings.Cut(last, "="); hasValue && t.open == nil && t.flag(name) != nil {
		t.open, before = t.flag(name), name+"="
	}
	var lines strings.Builder
	for _, found := range t.candidates(strings.HasPrefix(last, "-")) {
		if found == files {
			return files + "\n"
		}
		if strings.HasPrefix(before+found, last) {
			lines.WriteString(before + found + "\n")
		}
	}
	return lines.String()
}

// candidates returns all that can stand at the cursor.
func (t *typed) candidates(isFlag bool) (all []string) {
	switch {
	case t.open != nil:
		return t.valuesOf(t.open.Value, t.open.Words)
	case isFlag:
		flags := t.Flags
		if t.command != nil {
			flags = t.command.Flags
		}
		for _, f := range flags {
			all = append(all, "--"+f.Name+"\t"+f.Help)
		}
	case t.command != nil:
		placeholders, words := strings.Fields(t.command.Arguments), ""
		if strings.HasSuffix(t.command.Arguments, "...") {
			t.arguments = min(t.arguments, len(placeholders)-1)
		}
		if t.arguments == 0 {
			words = t.command.Words
		}
		if t.arguments < len(placeholders) {
			return t.valuesOf(strings.Trim(placeholders[t.arguments], "[]."), words)
		}
	}
	for _, c := range t.Commands {
		switch {
		case t.command != nil:
		case !isFlag:
			all = append(all, c.Name+"\t"+c.Summary)
		case c.AsFlag != nil && t.flag("--"+c.Name) == nil:
			all = append(all, "--"+c.Name+"\t"+c.Summary)
		}
	}
	return all
}

// valuesOf returns the candidates for a placeholder.
func (t *typed) valuesOf(placeholder, words string) (all []string) {
	switch {
	case words != "":
		return strings.Fields(words)
	case strings.Contains(placeholder, "|"):
		return strings.Split(placeholder, "|")
	case strings.Contains(placeholder, "PATH"), strings.Contains(placeholder, "FILE"):
		return []string{files}
	case t.command == nil:
	case placeholder == "COMMAND" && t.open == nil:
		for _, c := range t.Commands {
			all = append(all, c.Name+"\t"+c.Summary)
		}
	case t.Values != nil:
		return t.Values(t.command.Name, placeholder, t.values)
	}
	return all
}
