package expr

import (
	"fmt"
	"log/slog"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// String returns the call for logs and errors: without parentheses and defaults, and with
// *** for secrets.
func (c Call) String() string {
	w := writer{hideSecrets: true}
	c.write(&w)
	return w.String()
}

// String returns the script in its canonical form, which parses to the same script. It
// contains the passwords, so use it only for files. To log a script, pass the script itself:
// see [Script.LogValue].
func (s *Script) String() string {
	var w writer
	s.write(&w)
	return w.String()
}

// LogValue returns the canonical form with *** for secrets.
func (s *Script) LogValue() slog.Value {
	w := writer{hideSecrets: true}
	s.write(&w)
	return slog.StringValue(w.String())
}

// Lines returns each line as a script of its own.
func (s *Script) Lines() (all []*Script) {
	for _, n := range s.lines {
		line := *s
		line.lines = []node{n}
		all = append(all, &line)
	}
	return all
}

func (s *Script) write(w *writer) {
	for i, n := range s.lines {
		if i > 0 {
			w.WriteByte('\n')
		}
		n.write(w)
	}
}

// writer collects the canonical form.
type writer struct {
	strings.Builder
	hideSecrets bool
	respell     func(string) string // set only by Comparable
}

// operand writes an operand of and, or or not, in parentheses if it needs them.
func (w *writer) operand(n node) {
	if _, ok := n.(*chain); !ok {
		n.write(w)
		return
	}
	w.WriteByte('(')
	n.write(w)
	w.WriteByte(')')
}

func (b literal) write(w *writer) { w.WriteString(strconv.FormatBool(bool(b))) }

func (n *negation) write(w *writer) {
	// The blank is significant: `not(x) && y` means something else than `not (x) && y`.
	w.WriteString("not ")
	w.operand(n.of)
}

func (c *chain) write(w *writer) {
	w.operand(c.first)
	for _, l := range c.rest {
		if l.or {
			w.WriteString(" or ")
		} else {
			w.WriteString(" and ")
		}
		w.operand(l.term)
	}
}

func (c Call) write(w *writer) {
	if w.respell != nil {
		c = c.respelled(w.respell)
	}
	if c.argv != nil {
		writeProgram(w, c.argv)
		return
	}
	w.WriteString(c.Name)
	isDefault := func(i int) bool {
		return !c.sig.Params[i].Required && i+1 != c.port && reflect.DeepEqual(c.args[i], c.sig.Params[i].Default)
	}
	// A port that the script leaves out stays out: it is that of a backend. What follows it has names.
	inOrder := 0
	for i, p := range c.sig.Params {
		if p.Named || p.isPort() && isDefault(i) {
			break
		}
		if !isDefault(i) {
			inOrder = i + 1
		}
	}
	separator := " "
	for i, v := range c.args {
		if i >= inOrder && isDefault(i) {
			continue
		}
		w.WriteString(separator)
		separator = ", "
		if i >= inOrder {
			w.WriteString(c.sig.Params[i].Name + "=")
		}
		if w.hideSecrets {
			v, _ = c.hide(i)
		}
		writeValue(&w.Builder, v)
	}
}

func writeValue(b *strings.Builder, v any) {
	switch v := v.(type) {
	case nil:
		b.WriteString("nil")
	case bool:
		b.WriteString(strconv.FormatBool(v))
	case int:
		b.WriteString(strconv.Itoa(v))
	case Range:
		fmt.Fprintf(b, "%d..%d", v.First, v.Last)
	case string:
		writeString(b, v)
	case []any:
		b.WriteByte('[')
		for i, one := range v {
			if i > 0 {
				b.WriteString(", ")
			}
			writeValue(b, one)
		}
		b.WriteByte(']')
	}
}

// escapeSingle escapes the text of a string in single quotes.
var escapeSingle = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// needsEscape reports whether a character must be written as an escape. Invalid UTF-8 is
// utf8.RuneError with size 1.
func needsEscape(r rune, size int) bool {
	return unicode.IsControl(r) || r == utf8.RuneError && size == 1
}

// writeString uses single quotes if possible. Only double quotes support escapes.
func writeString(b *strings.Builder, s string) {
	plain := true
	for i := 0; i < len(s) && plain; {
		r, size := utf8.DecodeRuneInString(s[i:])
		plain = !needsEscape(r, size)
		i += size
	}
	if plain {
		b.WriteString(`'` + escapeSingle.Replace(s) + `'`)
		return
	}
	b.WriteByte('"')
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == '\\' || r == '"' || r == '#':
			b.WriteString(`\` + string(r))
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case needsEscape(r, size):
			for _, c := range []byte(s[i : i+size]) {
				fmt.Fprintf(b, `\x%02x`, c)
			}
		default:
			b.WriteRune(r)
		}
		i += size
	}
	b.WriteByte('"')
}
