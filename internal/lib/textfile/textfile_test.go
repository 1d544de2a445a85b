package textfile

import (
	"encoding/binary"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestDecode(t *testing.T) {
	const want = "host: a\nport: 53\n"
	for name, saved := range map[string]string{
		"UTF-8":                    want,
		"byte order mark":          "\xef\xbb\xbfhost: a\nport: 53\n",
		"Windows":                  "host: a\r\nport: 53\r\n",
		"Windows, byte order mark": "\xef\xbb\xbfhost: a\r\nport: 53\r\n",
		"old Macintosh":            "host: a\rport: 53\r",
		"end of file of DOS":       "host: a\r\nport: 53\r\n\x1a",
		"UTF-16LE":                 encode(binary.LittleEndian, "\ufeffhost: a\r\nport: 53\r\n"),
		"UTF-16BE":                 encode(binary.BigEndian, "\ufeffhost: a\nport: 53\n"),
	} {
		if got := string(Decode([]byte(saved))); got != want {
			t.Errorf("%s: got %q", name, got)
		}
	}
	for _, other := range []string{"", "caf\xe9\n", "\x00\x00\x00\x00", encode(binary.LittleEndian, want), encode(binary.BigEndian, want)} {
		if got := string(Decode([]byte(other))); got != other {
			t.Errorf("%q: got %q", other, got)
		}
	}
}

// Every text that an editor saves as UTF-16 is the same text.
func TestDecodeUTF16(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`[a-zé“😀 \n]{0,20}`).Draw(t, "text")
		order := rapid.SampledFrom([]binary.ByteOrder{binary.LittleEndian, binary.BigEndian}).Draw(t, "order")
		saved := encode(order, "\ufeff"+text+"\n")
		if got := string(Decode([]byte(saved))); got != text+"\n" || !utf8.ValidString(got) {
			t.Fatalf("%q: got %q", text, got)
		}
		if Encoding([]byte(saved)) != "as UTF-16" {
			t.Fatalf("%q: not recognized", text)
		}
	})
}

func encode(order binary.ByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = append(data, 0, 0)
		order.PutUint16(data[len(data)-2:], unit)
	}
	return string(data)
}

func TestExplain(t *testing.T) {
	for message, want := range map[string]string{
		`found "x"`:                         `found "x"`,
		`found "“x”"`:                       `found "“x”" (“ is a typographic quote: write ' or ")`,
		`found "10.0.0.1\u00a0"`:            `found "10.0.0.1\u00a0" (U+00A0 is a special space: type an ordinary one)`,
		`found "a\u0007\u200bb"`:            `found "a\u0007\u200bb" (U+200B is invisible: delete it, or type the word again)`,
		`found "１０，"`:                       `found "１０，" (１ has the width of a Chinese character: write 1)`,
		`found "–x"`:                        `found "–x" (– is a dash: write -)`,
		`1:2: “ is a typographic quote; x`:  `1:2: “ is a typographic quote; x`,
		`found "\u"`:                        `found "\u"`,
		`a whole number 1…65535, found "é"`: `a whole number 1…65535, found "é"`,
	} {
		if got := Explain(message); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", message, got, want)
		}
	}
}

func TestInQuotes(t *testing.T) {
	for text, want := range map[string]bool{
		"“secret”": true, " „geheim“ ": true, "‘x’": true, "«x»": true,
		"": false, "“": false, "secret": false, "a “b”": false, "“a” b": false, `"x"`: false,
	} {
		if got := InQuotes(text); got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
