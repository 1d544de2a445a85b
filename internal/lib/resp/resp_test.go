package resp

import (
	"bufio"
	"io"
	"strings"
	"testing"
)

func reader(text string) *bufio.Reader { return bufio.NewReaderSize(strings.NewReader(text), 32) }

func TestRead(t *testing.T) {
	const maxBulk = 4
	long := strings.Repeat("+", 32)
	for text, want := range map[string]struct {
		value Value
		err   error
	}{
		"+OK\r\n":          {value: Value{Kind: String, Text: "OK", Line: "+OK\r\n"}},
		":7\r\n":           {value: Value{Kind: Integer, Text: "7", Line: ":7\r\n"}},
		"-ERR no\r\n":      {value: Value{Kind: Refusal, Text: "ERR no", Line: "-ERR no\r\n"}},
		"$4\r\na\r\nb\r\n": {value: Value{Kind: String, Text: "a\r\nb", Line: "$4\r\n"}},
		"$-1\r\n":          {value: Value{Kind: NullBulk, Line: "$-1\r\n"}},
		"*-1\r\n":          {value: Value{Kind: NullArray, Line: "*-1\r\n"}},
		"*2\r\n:1\r\n":     {value: Value{Kind: Array, Length: 2, Line: "*2\r\n"}},
		"$5\r\nabcde\r\n":  {Value{Line: "$5\r\n"}, TooLongError{5}},
		"$-2\r\n":          {Value{Line: "$-2\r\n"}, ErrMalformed},
		"*x\r\n":           {Value{Line: "*x\r\n"}, ErrMalformed},
		"%1\r\n":           {Value{Line: "%1\r\n"}, ErrMalformed},
		"\n":               {Value{Line: "\n"}, ErrMalformed},
		long + "\r\n":      {Value{Line: long}, ErrMalformed},
		"SSH-2.0":          {Value{Line: "SSH-2.0"}, io.EOF},
		"":                 {err: io.EOF},
		"$4\r\n":           {err: io.EOF},
		"$4\r\nab":         {err: io.ErrUnexpectedEOF},
	} {
		if got, err := Read(reader(text), maxBulk); got != want.value || err != want.err {
			t.Errorf("%q: got %+v, %v, want %+v, %v", text, got, err, want.value, want.err)
		}
	}
}

// FuzzRead: an encoded word is read as it was, and no input yields a text above the limits.
func FuzzRead(f *testing.F) {
	f.Add("$3\r\nabc\r\n")
	f.Fuzz(func(t *testing.T, word string) {
		if v, _ := Read(reader(word), 32); len(v.Text) > 32 || v.Length < 0 {
			t.Errorf("got %+v", v)
		}
		in := reader(string(Encode(word)))
		if v, err := Read(in, 0); err != nil || v.Length != 1 {
			t.Fatalf("the array: %+v, %v", v, err)
		}
		if v, err := Read(in, len(word)); err != nil || v.Text != word {
			t.Errorf("its element: %+v, %v", v, err)
		}
	})
}
