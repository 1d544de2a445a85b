package tree

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"murakumo/internal/lib/textfile"
)

// Parse parses a source into a tree. If the text is not one YAML document with a mapping, it reports a problem and
// returns nil. An empty text is an empty mapping.
func (r *Report) Parse(src *Source) *Node {
	if !r.checkText(src) {
		return nil
	}
	if at, ok := src.Find(markdown); ok {
		r.Problem(at, "", "``` is Markdown: delete this line and the one at the end")
		return nil
	}
	tokens := joinColons(lexer.Tokenize(src.text))
	if !r.checkTokens(src, tokens) || !r.checkCost(src, tokens) {
		return nil
	}
	file, err := parseTokens(tokens)
	if err != nil {
		at, message := syntaxError(src, err)
		r.Problem(at, "", "%s", Own(message))
		return nil
	}
	top := &Node{Place: Place{src, 1, 1}, Kind: Mapping}
	file.Docs = slices.DeleteFunc(file.Docs, func(d *ast.DocumentNode) bool { return d.Body == nil || d.Body.Type() == ast.DirectiveType })
	if len(file.Docs) == 0 {
		return top
	}
	b := &builder{Report: r, Source: src, anchors: map[string]*Node{}}
	root := b.build(file.Docs[0].Body, "")
	switch root.Kind {
	case Mapping:
		return root
	case Null:
		return top
	case Scalar, Sequence:
		r.Problem(root.Place, "", "expected keys with values (port: 53), found %s", root.what())
	}
	return nil
}

// markdown matches what people copy together with an example.
var markdown = regexp.MustCompile("\\A\\s*```")

// checkText refuses other encodings than UTF-8, and control characters, which would get into names, commands
// and log lines.
func (r *Report) checkText(src *Source) bool {
	line, col := 1, 1
	for i := 0; i < len(src.text); {
		c, size := utf8.DecodeRuneInString(src.text[i:])
		at := Place{src, line, col}
		switch {
		case c == utf8.RuneError && size == 1:
			r.Problem(at, "", "not UTF-8 (byte 0x%02x): save the file as UTF-8", src.text[i])
			return false
		case c == 0:
			r.Problem(at, "", "%s", Own(textfile.ErrZeroByte.Error()))
			return false
		case c == '\n':
			line, col = line+1, 0
		case c == '\t':
		case c < ' ', c >= 0x7f && c < 0xa0, c == '\u2028', c == '\u2029', c == '\ufeff':
			r.Problem(at, "", "control character %U is not allowed", c)
			return false
		}
		col++
		i += size
	}
	return true
}

// parseTokens calls the parser and turns panics into errors: an invalid file must never end a daemon that
// reloads it.
func parseTokens(tokens token.Tokens) (file *ast.File, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the YAML parser failed: %v", p)
		}
	}()
	return parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
}

// positioned is implemented by the errors of the parser.
type positioned interface {
	error
	GetToken() *token.Token
	GetMessage() string
}

// syntaxError returns the place and the message for an error of the parser. The message contains the key on the
// line, but not the value, which may be a secret.
func syntaxError(src *Source, err error) (Place, string) {
	at, raw := Place{src, 1, 1}, ""
	// Its method Error would print an excerpt of the text.
	if p, ok := errors.AsType[positioned](err); ok {
		raw = p.GetMessage()
		if t := p.GetToken(); t != nil && t.Position != nil {
			at.line, at.column = t.Position.Line, t.Position.Column
		}
	}
	message := "not valid YAML"
	for _, w := range wordings {
		if strings.Contains(raw, w.parser) {
			message = w.message
			break
		}
	}
	if strings.Contains(raw, "mapping value is not allowed") {
		at, message = secondColon(src, at, message)
	}
	// Such a character is the reason more often than the parser's.
	if offset, advice := textfile.Lookalike(src.line(at.line)); offset >= 0 {
		at.column = 1 + utf8.RuneCountInString(src.line(at.line)[:offset])
		return at, advice
	}
	if place, advice, ok := gluedKey(src, at.line); ok {
		return place, advice
	}
	if m := keyOnLine.FindStringSubmatch(src.line(at.line)); m != nil {
		message += fmt.Sprintf(" (at %q)", m[1]+" …")
	}
	return at, message
}

// gluedKey looks for a key above a line whose colon has a special space after it. With it, key and value are one text, and the
// parser notices that at the next key.
func gluedKey(src *Source, line int) (at Place, advice string, ok bool) {
	for n := line - 1; n > 0; n-- {
		text := src.line(n)
		if before := strings.TrimSpace(text); before == "" || before[0] == '#' {
			continue
		}
		colon := strings.IndexByte(text, ':') + 1
		offset, advice := textfile.Lookalike(text[colon:])
		return Place{src, n, utf8.RuneCountInString(text[:colon]) + 1}, advice, colon > 0 && offset == 0
	}
	return at, "", false
}

// secondColon looks for the colon that the parser did not expect. The parser reports the line of the value before
// it. But if a key is indented too far, the mistake is on the next line.
func secondColon(src *Source, at Place, message string) (Place, string) {
	rest := from(src.line(at.line), at.column)
	if strings.Contains(rest, ": ") || strings.HasSuffix(rest, ":") {
		return at, message
	}
	for n := at.line + 1; n <= len(src.lines); n++ {
		line := src.line(n)
		if keyOnLine.MatchString(line) {
			indent := len(line) - len(strings.TrimLeft(line, " "))
			return Place{src, n, indent + 1}, fmt.Sprintf("indented further than line %d, which has a value", at.line)
		}
		if strings.TrimSpace(line) != "" {
			break
		}
	}
	return at, message
}

// keyOnLine matches the first key of a line, after dashes.
var keyOnLine = regexp.MustCompile(`^[\s-]*([A-Za-z0-9_.-]{1,64}:)(?:\s|$)`)

// wordings has a message for each message of the parser. The first one whose text it contains applies.
var wordings = []struct{ parser, message string }{
	{"cannot start any token", "a tab cannot indent: use spaces"},
	{"tab character", "a tab is not allowed here: use spaces"},
	{"could not find end character of single-quoted", "the text that begins here with ' has no closing '"},
	{"could not find end character of double-quoted", `the text that begins here with " has no closing "`},
	{"unknown escape character", `unknown escape after \: in "…" a backslash is written \\, in '…' it has no meaning`},
	{"escape character", `invalid escape after \: in "…" a backslash is written \\, in '…' it has no meaning`},
	{"sequence end token ']'", "the list that begins here with [ has no closing ]"},
	{"',' or ']'", "expected , or ] in the list"},
	{"expected sequence element", "a comma without a value before it in the list"},
	{"flow mapping end token '}'", "the mapping that begins here with { has no closing }"},
	{"',' or '}'", "expected , or } in the mapping"},
	{"corresponding to", "a closing bracket without an opening one"},
	{"flow map content", "the mapping in { } is not complete"},
	{"reserved character", "a value cannot begin with this character: put it in quotes"},
	{"directive", "a value cannot begin with %: put it in quotes"},
	{"mapping value is not allowed", "a second colon: put a value with a colon and a blank in quotes"},
	{"block sequence entries are not allowed", "a list with - must begin on its own line"},
	{"non-map value", "a line without a colon: expected key: value"},
	{"map key-value is pre-defined", "the key above has a value already: is this line indented too far?"},
	{"map key-value delimiter", "expected a colon and a blank after the key"},
	{"could not find value for mapping key", "a key without a colon: expected key: value"},
	{"unexpected key name", "a line without a colon: expected key: value"},
	{"implicit line break", "a key cannot have two lines"},
	{"anchor", "an anchor (&) is not allowed here, or has no name: put a value that begins with & in quotes"},
	{"alias", "an alias (*) is not allowed here, or has no name: put a value that begins with * in quotes"},
	{"tag", "a tag (!) is not allowed here: put a value that begins with ! in quotes"},
	{"multi-line header", "the lines of the block are not indented as | or > requires"},
	{"indent", "the lines of the block are not indented as | or > requires"},
	{"header option", "unknown character after | or >"},
	{"invalid key for this map", "a key in brackets: expected key: value; put a value such as [fd00::1]:80 in quotes"},
	{"merge key", "<<: is not allowed here"},
	{"document separator", "--- must be alone on its line and cannot be in a value"},
	{"YAML version", "unknown version of YAML"},
	{"value is not allowed in this context", "a value is not allowed here: is the line indented like its neighbours?"},
	{"unexpected", "this is not expected here: is the line indented like its neighbours?"},
}
