package keepalived

import (
	"regexp"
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
	mistake *Remark      // the first brace that is wrong
}

func (b *builder) block() *Statement {
	if len(b.open) == 0 {
		return &b.top
	}
	return b.open[len(b.open)-1]
}

// maxOpen is how many blocks may be within each other. keepalived needs five.
const maxOpen = 50

// password matches a line whose braces belong to a password.
var password = regexp.MustCompile(`^auth_pass\s+\S+$`)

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
	all := tokens(line)
	if password.MatchString(line) {
		all = []token{{text: "auth_pass"}, {text: "…"}}
	}
	for _, t := range all {
		switch {
		case !t.brace:
			words = append(words, t.text)
		case t.text == "{":
			end()
			if b.last == nil || b.last.hasBlock {
				b.fail(at, "", "this { has no statement before it")
				return
			}
			if len(b.open) == maxOpen {
				b.fail(at, "", "too many blocks are within each other, so a } is missing above")
				return
			}
			b.last.hasBlock = true
			b.open = append(b.open, b.last)
			b.last = nil
		default:
			end()
			b.last = nil
			if len(b.open) == 0 {
				b.fail(at, "", "this } closes no block, so it or one above is too many, or a { is missing")
				return
			}
			b.open = b.open[:len(b.open)-1]
		}
	}
	end()
}

// fail notes a wrong brace. keepalived reads on after one, but which block a statement then belongs to is a guess.
func (b *builder) fail(at Place, statement, text string) {
	b.mistake = &Remark{Place: at, Statement: statement, Blocks: true,
		Text: text + ": correct the braces. keepalived only logs this mistake, and may ignore statements near it"}
}

// finish returns the statements, or else the wrong brace.
func (b *builder) finish() ([]*Statement, *Remark) {
	if s := b.block(); b.mistake == nil && len(b.open) > 0 {
		b.fail(s.At, s.Words[0], "this block or one within it has no }")
	}
	return b.top.Block, b.mistake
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
