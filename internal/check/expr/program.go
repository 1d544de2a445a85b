package expr

import (
	"slices"
	"strings"
)

// A script can also run programs. A program begins with the slash of its full path where a check could
// stand, and takes the words up to `and`, `or`, a comment or the end of the line:
//
//	/usr/bin/killall -0 haproxy and /usr/local/bin/has_route
//
// Quotes keep blanks together, and make a word of what would end the program. No other character has a
// meaning.

// Program returns a script that runs a program with its arguments. argv[0] is a full path.
func Program(argv []string) *Script { return &Script{lines: []node{Call{Name: argv[0], argv: argv}}} }

// Program returns the program and its arguments if the call is one, and nil if it is a check.
func (c Call) Program() []string { return c.argv }

// PlacedProgram is a program of a script with its place there.
type PlacedProgram struct {
	Argv         []string
	Line, Column int
}

// Programs returns the programs that the script runs.
func (s *Script) Programs() []PlacedProgram {
	var all []PlacedProgram
	s.each(func(c Call) {
		if c.argv != nil {
			all = append(all, PlacedProgram{c.argv, c.line, c.col})
		}
	})
	return all
}

// each calls visit for each check and program.
func (s *Script) each(visit func(Call)) {
	var walk func(node)
	walk = func(n node) {
		switch n := n.(type) {
		case Call:
			visit(n)
		case *negation:
			walk(n.of)
		case *chain:
			walk(n.first)
			for _, l := range n.rest {
				walk(l.term)
			}
		}
	}
	for _, n := range s.lines {
		walk(n)
	}
}

// startsProgram reports whether a slash here begins a program.
func (l *lexer) startsProgram() bool {
	if l.peek(0) != '/' || l.open > 0 {
		return false
	}
	return len(l.out) == 0 || slices.Contains([]kind{tSep, tAnd, tOr, tNot}, l.out[len(l.out)-1].kind)
}

// program reads a program and its arguments.
func (l *lexer) program(t *token) {
	var argv []string
	for {
		rest := *l
		l.skipBlanks()
		if l.pos >= len(l.src) || l.peek(0) == '\n' {
			break
		}
		at, col := l.pos, l.col
		word, ok := l.shellWord(t)
		if !ok {
			return
		}
		source := string(l.src[at:l.pos])
		if source == "and" || source == "or" {
			*l = rest
			break
		}
		if source == "&&" || source == "||" {
			t.invalid("`%s` would be an argument of the program; write `%s`, or put it in quotes", source, map[string]string{"&&": "and", "||": "or"}[source])
			t.col = col
			return
		}
		if strings.ContainsRune(word, 0) {
			t.invalid("a word contains a NUL byte, which no argument can have")
			return
		}
		argv = append(argv, word)
	}
	t.kind, t.text, t.val = tProgram, argv[0], argv
}

// shellWord reads a word, in which quotes keep blanks together.
func (l *lexer) shellWord(t *token) (word string, ok bool) {
	var b strings.Builder
	for l.pos < len(l.src) && !strings.ContainsRune(" \t\n", l.peek(0)) && (l.peek(0) != '\r' || l.peek(1) != '\n') {
		quote := l.peek(0)
		if quote != '\'' && quote != '"' {
			b.WriteString(l.take(1))
			continue
		}
		line, col := l.line, l.col
		for l.take(1); l.peek(0) != quote; {
			switch {
			case l.pos >= len(l.src):
				t.invalid("a %c without a second one", quote)
				t.line, t.col = line, col
				return "", false
			case l.peek(0) == '\n':
				b.WriteByte('\n')
				l.newline()
			default:
				b.WriteString(l.take(1))
			}
		}
		l.take(1)
	}
	return b.String(), true
}

// writeProgram writes a program so that it is read as the same one.
func writeProgram(w *writer, argv []string) {
	w.WriteByte('/')
	writeWord(w, strings.TrimPrefix(argv[0], "/"))
	if w.hideSecrets && w.respell == nil && len(argv) > 1 {
		w.WriteString(" …") // an argument may be a password
		return
	}
	for _, word := range argv[1:] {
		w.WriteByte(' ')
		if word == "" {
			w.WriteString(`''`)
		}
		writeWord(w, word)
	}
}

// writeWord writes a word, in quotes if it needs them.
func writeWord(w *writer, word string) {
	if !strings.ContainsAny(word, " \t\r\n\\'\"") && !strings.HasPrefix(word, "#") && !slices.Contains([]string{"and", "or", "&&", "||"}, word) {
		w.WriteString(word)
		return
	}
	for word != "" {
		quote := `'`
		if word[0] == '\'' || !strings.Contains(word, `"`) && strings.Contains(word, `'`) {
			quote = `"`
		}
		part, rest, found := strings.Cut(word, quote)
		w.WriteString(quote + part + quote)
		if word = rest; found {
			word = quote + rest
		}
	}
}
