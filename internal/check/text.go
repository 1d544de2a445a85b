package check

import (
	"bytes"
	"strconv"
	"strings"
	"unicode"
)

// printable replaces control characters, line breaks and marks that turn a text around by blanks.
func printable(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "?")))
}

// shorten makes a text printable and cuts it after 300 characters.
func shorten(text string) string {
	const limit = 300
	text = printable(text)
	if r := []rune(text); len(r) > limit {
		return string(r[:limit]) + "…"
	}
	return text
}

// excerpt quotes the first 80 bytes of a response.
func excerpt(b []byte) string {
	const limit = 80
	if len(b) > limit {
		return strconv.Quote(string(b[:limit])) + "…"
	}
	return strconv.Quote(string(b))
}

// hideSent replaces what was sent, which may contain a password, in a response
// that repeats it.
func hideSent(response []byte, sent string) []byte {
	if sent == "" {
		return response
	}
	return bytes.ReplaceAll(response, []byte(sent), []byte("***"))
}
