package keepalived

import (
	"regexp"
	"strconv"
	"strings"
)

// escape matches what follows a backslash: a number in hexadecimal or octal, a control character, or any one byte.
var escape = regexp.MustCompile(`^(?s:x[[:xdigit:]]+|[0-7]{1,3}|c.|.)`)

// namedEscapes are the letters that stand for another character after a backslash.
var namedEscapes = map[byte]byte{'a': '\a', 'b': '\b', 'E': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// unescape returns the bytes for a match of escape.
func unescape(text string) string {
	digits, base := text, 8
	switch {
	case text[0] == 'x' && len(text) > 1:
		digits, base = text[max(1, len(text)-2):], 16 // only the lowest byte counts
	case text[0] == 'c' && len(text) > 1:
		return string([]byte{text[1] & 0x1f}) + text[2:]
	case namedEscapes[text[0]] != 0:
		return string([]byte{namedEscapes[text[0]]})
	}
	if n, err := strconv.ParseUint(digits, base, 16); err == nil {
		return string([]byte{byte(n)})
	}
	return text
}

// split splits a text into words as keepalived 2 does. Quotes keep blanks together, and a backslash escapes also within them.
// No other character has a meaning. It returns nil if a quote or an escape does not end.
func split(text string) (words []string) {
	var word strings.Builder
	quote, begun := byte(0), false
	end := func() {
		if begun {
			words = append(words, word.String())
		}
		word.Reset()
		begun = false
	}
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			escaped := escape.FindString(text[i+1:])
			if escaped == "" {
				return nil
			}
			word.WriteString(unescape(escaped))
			i, begun = i+len(escaped), true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote, begun = c, true
		case quote == 0 && strings.IndexByte(" \t\n\r\f\v", c) >= 0:
			end()
		default:
			word.WriteByte(c)
			begun = true
		}
	}
	if quote != 0 {
		return nil
	}
	end()
	return words
}

// scriptText returns the first argument of a statement as the text of a script. keepalived splits twice, the line and then this
// text, and resolves escapes both times.
func (s *Statement) scriptText() string {
	words := split(strings.NewReplacer(string(hash), "#", string(bang), "!").Replace(s.line))
	if len(words) == len(s.Words) && len(words) > 1 && words[0] == s.Words[0] {
		return words[1]
	}
	return s.peek(1) // it shares its line with braces
}
