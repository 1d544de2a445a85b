package expr

import (
	"fmt"
	"slices"
)

// maxDepth limits how deep brackets and negations nest, because the parser and the
// evaluation are recursive.
const maxDepth = 100

// Script is a parsed script. The zero value is never true.
type Script struct {
	lines []node // all must be true
	// Keepalived reports that it runs as the scripts of keepalived do: all lines at the same time,
	// and its programs in that manner. The text of a script does not have this.
	Keepalived bool
}

// Parse parses a script. The error is a *[ParseError] with all mistakes in names and
// arguments, and at most one syntax error for each line.
func Parse(src string) (*Script, error) { return (&parser{toks: lex(src)}).script() }

// ParseForBackends is Parse for a script that runs only through [Call.At]. So no check needs a port.
func ParseForBackends(src string) (*Script, error) {
	return (&parser{toks: lex(src), forBackends: true}).script()
}

func (p *parser) script() (*Script, error) {
	s := &Script{}
	for p.tok().kind != tEOF {
		if p.tok().kind == tSep {
			p.advance()
			continue
		}
		n, ok := p.statement()
		if ok {
			s.lines = append(s.lines, n)
			continue
		}
		for p.tok().kind != tSep && p.tok().kind != tEOF {
			p.advance()
		}
	}
	if len(s.lines) == 0 && len(p.errs) == 0 {
		p.fail(token{line: 1, col: 1}, "the script is empty; write a check such as `tcp_check 80`")
	}
	if len(p.errs) > 0 {
		slices.SortStableFunc(p.errs, func(a, b Error) int {
			if a.Line != b.Line {
				return a.Line - b.Line
			}
			return a.Column - b.Column
		})
		return nil, &ParseError{Errors: p.errs}
	}
	return s, nil
}

// node is an expression: a call, literal, negation or chain.
type node interface {
	eval(e *evaluation) (failure, timeout error)
	write(w *writer)
}

type literal bool

type negation struct{ of node }

// chain has terms joined by operators of equal precedence. It is flat, so that a long line
// does not make a deep tree.
type chain struct {
	first node
	rest  []link
}

type link struct {
	or   bool // false: and
	term node
}

type parser struct {
	toks  []token
	pos   int
	depth int
	errs  []Error

	forBackends bool
}

func (p *parser) tok() token { return p.toks[p.pos] }

func (p *parser) advance() token {
	t := p.toks[p.pos]
	if t.kind != tEOF {
		p.pos++
	}
	return t
}

// mistake adds an error. The caller continues to parse the line.
func (p *parser) mistake(at token, format string, args ...any) {
	p.errs = append(p.errs, Error{at.line, at.col, fmt.Sprintf(format, args...)})
}

// fail adds a syntax error. The caller skips the rest of the line. For an invalid token the
// message is that of the lexer.
func (p *parser) fail(at token, format string, args ...any) (node, bool) {
	if at.kind == tInvalid {
		p.mistake(at, "%s", at.text)
	} else {
		p.mistake(at, format, args...)
	}
	return nil, false
}

// found describes a token for an error message: "…, found …".
func (t token) found() string {
	switch {
	case t.kind == tEOF:
		return "the end of the script"
	case t.kind == tSep && t.text == "":
		return "the end of the line"
	case t.kind == tValue && t.text != "nil":
		return t.text
	case t.kind == tKey, t.kind == tName && lookup(t.text) == nil:
		return "an unquoted word" // not the word itself: it may be a password
	}
	return "`" + clip(t.text) + "`"
}

func (p *parser) statement() (node, bool) {
	p.depth = 0 // after a syntax error it is not back at 0
	switch t := p.tok(); t.kind {
	case tAnd, tOr, tAndAnd, tOrOr, tComma:
		return p.fail(t, "a line cannot begin with `%s`; put it at the end of the line above", t.text)
	}
	n, ok := p.line()
	if !ok {
		return nil, false
	}
	switch t := p.tok(); t.kind {
	case tSep, tEOF:
		return n, true
	case tClose, tCloseList:
		return p.fail(t, "`%s` has no opening bracket", t.text)
	default:
		return p.fail(t, "expected `and`, `or` or the end of the line, found %s", t.found())
	}
}

// deeper counts a level of nesting. It returns false after an error, if there are too many.
func (p *parser) deeper(at token) bool {
	if p.depth++; p.depth > maxDepth {
		p.fail(at, "brackets and negations nest deeper than %d", maxDepth)
		return false
	}
	return true
}

// line = term { ( "and" | "or" ) term }
func (p *parser) line() (node, bool) {
	first, ok := p.term()
	if !ok {
		return nil, false
	}
	var rest []link
	for p.tok().kind == tAnd || p.tok().kind == tOr {
		or := p.advance().kind == tOr
		n, ok := p.term()
		if !ok {
			return nil, false
		}
		rest = append(rest, link{or, n})
	}
	return chained(first, rest), true
}

func chained(first node, rest []link) node {
	if len(rest) == 0 {
		return first
	}
	return &chain{first, rest}
}

// isNotCall reports whether the next tokens are `not(`. In Ruby that negates only what is
// between the parentheses, while `not (` negates everything up to `and` or `or`.
func (p *parser) isNotCall() bool {
	return p.tok().kind == tNot && p.toks[p.pos+1].kind == tOpen && !p.toks[p.pos+1].afterBlank
}

// term = "not" term | disjunction
func (p *parser) term() (node, bool) {
	if p.tok().kind != tNot || p.isNotCall() {
		return p.disjunction()
	}
	if !p.deeper(p.advance()) {
		return nil, false
	}
	defer func() { p.depth-- }()
	n, ok := p.term()
	return &negation{n}, ok
}

// disjunction = conjunction { "||" conjunction }
func (p *parser) disjunction() (node, bool) {
	n, _, ok := p.joined(tOrOr, func() (node, string, bool) {
		return p.joined(tAndAnd, p.operand)
	})
	return n, ok
}

// joined parses operands that are joined by op, which is && or ||. If an operand ends with a
// call without parentheses, bare is the name of that check. In Ruby such a call takes && and
// what follows as its argument, and it is not allowed after && at all.
func (p *parser) joined(op kind, operand func() (_ node, bare string, ok bool)) (_ node, bare string, ok bool) {
	first, bare, ok := operand()
	if !ok {
		return nil, "", false
	}
	var rest []link
	for p.tok().kind == op {
		t := p.tok()
		if bare != "" {
			p.fail(t, "`%s` would belong to the argument of %s; write %s(…) %s …, or use `%s`", t.text, bare, bare, t.text, word(op))
			return nil, "", false
		}
		p.advance()
		at := p.tok()
		var n node
		n, bare, ok = operand()
		if !ok {
			return nil, "", false
		}
		if bare != "" {
			p.fail(at, "after `%s` a check needs parentheses; write %s(…), or use `%s`", t.text, bare, word(op))
			return nil, "", false
		}
		rest = append(rest, link{op == tOrOr, n})
	}
	return chained(first, rest), bare, true
}

func word(op kind) string {
	if op == tOrOr {
		return "or"
	}
	return "and"
}

// operand = "!" operand | "(" line ")" | "not(" line ")" | "true" | "false" | call | program
func (p *parser) operand() (_ node, bare string, ok bool) {
	switch t := p.tok(); {
	case t.kind == tBang:
		p.advance()
		if !p.deeper(t) {
			return nil, "", false
		}
		defer func() { p.depth-- }()
		n, bare, ok := p.operand()
		return &negation{n}, bare, ok
	case t.kind == tOpen:
		n, ok := p.group()
		return n, "", ok
	case p.isNotCall():
		p.advance()
		n, ok := p.group()
		return &negation{n}, "", ok
	case t.kind == tNot:
		p.fail(t, "`not` is not allowed here; write `!` between calls with parentheses")
	case t.kind == tBool:
		p.advance()
		return literal(t.val.(bool)), "", true
	case t.kind == tName:
		return p.call()
	case t.kind == tProgram:
		p.advance()
		argv := t.val.([]string)
		return Call{Name: argv[0], argv: argv, line: t.line, col: t.col}, "", true
	case t.kind == tValue || t.kind == tOpenList:
		what := t.found()
		if t.kind == tOpenList {
			what = "an array"
		}
		p.fail(t, "%s is neither true nor false; write a check such as `tcp_check 80`", what)
	default:
		p.fail(t, "expected a check, found %s", t.found())
	}
	return nil, "", false
}

// group = "(" line ")"
func (p *parser) group() (node, bool) {
	open := p.advance()
	if !p.deeper(open) {
		return nil, false
	}
	defer func() { p.depth-- }()
	n, ok := p.line()
	if !ok {
		return nil, false
	}
	return n, p.closing(open, tClose, "`and`, `or`")
}

// closing consumes the bracket that closes open.
func (p *parser) closing(open token, k kind, others string) bool {
	t := p.tok()
	switch {
	case t.kind == k:
		p.advance()
		return true
	case t.kind == tEOF:
		p.fail(open, "this `%s` is not closed", open.text)
	default:
		closer := ")"
		if k == tCloseList {
			closer = "]"
		}
		p.fail(t, "expected %s or `%s` for the `%s` at line %d, column %d, found %s",
			others, closer, open.text, open.line, open.col, t.found())
	}
	return false
}

// argument is a value with its position.
type argument struct {
	at  token
	key string // "" if it has no name
	val any
}

// call = name [ "(" values ")" | values ]
func (p *parser) call() (_ node, bare string, ok bool) {
	name := p.advance()
	sig := lookup(name.text)
	if t := p.tok(); t.kind == tInvalid && t.val == (assignment{}) {
		p.fail(t, "")
		return nil, "", false
	}
	if sig == nil {
		p.mistake(name, "%s", unknown(name.text))
	}
	var args []argument
	switch t := p.tok(); {
	case t.kind == tOpen:
		if t.afterBlank {
			// In Ruby, `f (1) && x` means `f((1) && x)`.
			bare = name.text
		}
		p.advance()
		args, ok = p.values(tClose)
		ok = ok && p.closing(t, tClose, "`,`")
	case startsValue(t.kind):
		bare = name.text
		args, ok = p.values(tSep)
	default:
		ok = true
	}
	if !ok {
		return nil, "", false
	}
	if sig == nil {
		return literal(false), bare, true // a placeholder: Parse fails
	}
	return p.bind(name, sig, args), bare, true
}

// startsValue reports whether a call without parentheses continues here. Names, ! and invalid
// tokens are not values, but [parser.value] has the better error message for them.
func startsValue(k kind) bool {
	switch k {
	case tValue, tBool, tOpenList, tKey, tName, tBang, tInvalid:
		return true
	}
	return false
}

// values parses values up to the closing token, but does not consume it. For a call without
// parentheses end is tSep.
func (p *parser) values(end kind) ([]argument, bool) {
	var args []argument
	for end == tSep || p.tok().kind != end {
		at, key := p.tok(), ""
		if at.kind == tKey && end != tCloseList {
			key = p.advance().text
		}
		v, ok := p.value()
		if !ok {
			return nil, false
		}
		args = append(args, argument{at, key, v})
		if p.tok().kind != tComma {
			break
		}
		p.advance()
	}
	return args, true
}

// value = string | integer | range | "[" values "]" | "nil" | "true" | "false"
func (p *parser) value() (any, bool) {
	t := p.advance()
	switch t.kind {
	case tValue, tBool:
		return t.val, true
	case tOpenList:
		if !p.deeper(t) {
			return nil, false
		}
		defer func() { p.depth-- }()
		args, ok := p.values(tCloseList)
		if !ok || !p.closing(t, tCloseList, "`,`") {
			return nil, false
		}
		list := make([]any, len(args))
		for i, a := range args {
			list[i] = a.val
		}
		return list, true
	case tName:
		if next := p.tok(); next.kind == tInvalid && !next.afterBlank {
			t = next // the lexer has its own error for `name:` and `name.method`
		}
		// Without the word: it may be a password.
		p.fail(t, "expected a value, found an unquoted word; write strings in quotes")
	case tAndAnd, tOrOr, tBang, tNot, tOpen:
		p.fail(t, "expected a value, found `%s`; an argument is a plain value, not an expression", t.text)
	default:
		p.fail(t, "expected a value, found %s", t.found())
	}
	return nil, false
}
