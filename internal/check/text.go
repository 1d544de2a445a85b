package check

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// What a server sends can have the value of a row, or repeat a password. So a check says
// everything twice: in words for the log, the page and other hosts, and with the server's
// answer for `mrkmctl check`. Only constants, numbers and values of type own become words.

// own is a text of the daemon or of its configuration. Never convert what a server has sent.
type own string

// text is something that a check reports. The zero value says nothing.
type text struct {
	words string // may be published
	raw   string // the same with what the server has sent
}

// textf is like [fmt.Sprintf]. The words leave out each argument that is not known to be safe.
func textf(format own, args ...any) text {
	words, raw := make([]any, len(args)), make([]any, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case own, bool, int, uint16, uint64, float64:
			words[i], raw[i] = arg, arg
		case text:
			words[i], raw[i] = arg.words, arg.raw
		case error:
			t := textOf(arg)
			words[i], raw[i] = t.words, t.raw
		default:
			words[i], raw[i] = "…", arg
		}
	}
	return text{fmt.Sprintf(string(format), words...), fmt.Sprintf(string(format), raw...)}
}

func (t text) isEmpty() bool { return t == text{} }

// with appends a server's answer to the raw text.
func (t text) with(answer string) text {
	if answer != "" {
		t.raw += ": " + shorten(answer)
	}
	return t
}

// insteadOf returns the words as the substitute for a server's answer.
func (t text) insteadOf(answer string) text { return text{t.words, shorten(answer)} }

// oneOf returns a server's keyword. The words have it only if it is a known one.
func oneOf(keyword string, known []own, otherwise own) text {
	if i := slices.Index(known, own(keyword)); i >= 0 {
		otherwise = known[i]
	}
	return textf("%s", otherwise).insteadOf(keyword)
}

// otherHost returns a host that a server names, and its port unless that is "". The words have
// only an IP address: a name can be any text.
func otherHost(host, port string) text {
	if host == "" {
		return text{}
	}
	t := text{"another host", shorten(host)}
	addr, err := netip.ParseAddr(host)
	if err == nil {
		addr = addr.WithZone("")
		t.words = addr.String()
	}
	if number, err := strconv.ParseUint(port, 10, 16); err == nil {
		t.raw = hostPort(t.raw, int(number))
		if addr.IsValid() {
			t.words = hostPort(t.words, int(number))
		}
	}
	return t
}

// printable replaces control characters, line breaks and marks that turn a text around by blanks.
func printable(s string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "?")))
}

// shorten makes a text printable and cuts it after 300 characters.
func shorten(s string) string {
	const limit = 300
	s = printable(s)
	if r := []rune(s); len(r) > limit {
		return string(r[:limit]) + "…"
	}
	return s
}

// excerpt quotes the first 80 bytes of a response.
func excerpt(b []byte) string {
	const limit = 80
	if len(b) > limit {
		return strconv.Quote(string(b[:limit])) + "…"
	}
	return strconv.Quote(string(b))
}
