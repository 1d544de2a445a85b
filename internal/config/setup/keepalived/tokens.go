package keepalived

import (
	"strings"
)

// hash and bang stand for # and ! that begin no comment: ${_HASH} and ${_BANG}.
const (
	hash = '\ue000'
	bang = '\ue001'
)

// decomment removes a comment and the blanks around a line.
func decomment(line string) string {
	quote := rune(0)
	escaped := false
	for i, c := range line {
		switch {
		case escaped:
			escaped = false
		case c == '\\':
			escaped = true
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case c == '#' || c == '!':
			return strings.TrimSpace(line[:i])
		}
	}
	return strings.TrimSpace(line)
}

// builder makes a tree of the lines.
type builder struct {
	top     Statement
	open    []*Statement // blocks that are not closed yet
	last    *Statement   // of its block; a { on the next line belongs to it
	remarks []Remark
}

func (b *builder) block() *Statement {
	if len(b.open) == 0 {
		return &b.top
	}
	return b.open[len(b.open)-1]
}

// maxOpen is how many blocks may be within each other. keepalived needs five.
const maxOpen = 50

// add reads a line without a comment.
func (b *builder) add(line string, at Place) {
	var words []string
	end := func() {
		if len(words) > 0 {
			b.last = &Statement{Words: words, At: at, line: line}
			in := b.block()
			in.Block = append(in.Block, b.last)
			words = nil
		}
	}
	for _, t := range tokens(line) {
		switch {
		case !t.brace:
			words = append(words, t.text)
		case t.text == "{":
			end()
			if b.last == nil || b.last.hasBlock || len(b.open) == maxOpen {
				b.remarks = append(b.remarks, Remark{Place: at, Text: "a { without a statement before it is ignored"})
				continue
			}
			b.last.hasBlock = true
			b.open = append(b.open, b.last)
			b.last = nil
		default:
			end()
			b.last = nil
			if len(b.open) == 0 {
				b.remarks = append(b.remarks, Remark{Place: at, Text: "a } without a { before it is ignored: look whether the blocks above are right"})
				continue
			}
			b.open = b.open[:len(b.open)-1]
		}
	}
	end()
}

// finish returns the statements.
func (b *builder) finish() []*Statement {
	for _, s := range b.open {
		b.remarks = append(b.remarks, Remark{Place: s.At, Statement: s.Words[0], Text: "the block has no }: look whether the statements below it belong to it"})
	}
	return b.top.Block
}

// token is a word, or a brace.
type token struct {
	text  string
	brace bool
}

// tokens splits a line. Quotes keep blanks together. Those within other quotes stay, because they belong to the command of
// a script.
func tokens(line string) (all []token) {
	var word strings.Builder
	begun := false // a word, which can be empty in quotes
	end := func() {
		if begun {
			all = append(all, token{text: word.String()})
		}
		word.Reset()
		begun = false
	}
	quote, previous := rune(0), rune(0)
	escaped, parameter := false, false
	for _, c := range line {
		switch c {
		case hash:
			c = '#'
		case bang:
			c = '!'
		}
		switch {
		case escaped:
			escaped = false
			if quote != 0 && c != quote && c != '\\' { // for the shell or a regular expression
				word.WriteByte('\\')
			}
			word.WriteRune(c)
		case c == '\\':
			escaped, begun = true, true
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(c)
		case c == '"' || c == '\'':
			quote, begun = c, true
		case c == ' ' || c == '\t' || c == '\r' || c == '\v' || c == '\f':
			end()
		case c == '{' && previous == '$':
			parameter = true
			word.WriteRune(c)
		case c == '}' && parameter:
			parameter = false
			word.WriteRune(c)
		case c == '{' || c == '}':
			end()
			all = append(all, token{string(c), true})
		default:
			begun = true
			word.WriteRune(c)
		}
		previous = c
	}
	end()
	return all
}
