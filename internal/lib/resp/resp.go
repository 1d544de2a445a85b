// Package resp implements as much of RESP 2, the protocol of Redis, as a client needs:
// https://redis.io/docs/latest/develop/reference/protocol-spec
//
// What a server sends is untrusted input. A line is limited by the buffer of the reader, and a
// bulk string by an argument of [Read]. The caller limits arrays and the sum of all replies.
// No error has text of the server.
package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Encode returns a command as a client sends it, and as a primary passes it on.
func Encode(words ...string) []byte {
	out := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(word), word)
	}
	return out
}

// Kind is the type of a [Value].
type Kind int

// The kinds of values.
const (
	String    Kind = iota + 1 // a simple string or a bulk string
	Integer                   // Text has the digits, unchecked
	Refusal                   // an error that the server has sent
	NullBulk                  // in place of a string
	NullArray                 // in place of an array
	Array                     // its elements are the next values
)

// Value is a reply, or an element of an array.
type Value struct {
	Kind Kind
	Text string
	// Length is the number of elements of an array.
	Length int
	// Line is the first line as the server has sent it.
	Line string
}

// ErrMalformed is returned for a line that is not RESP 2, or is longer than the reader's buffer.
var ErrMalformed = errors.New("the reply is not RESP")

// TooLongError is returned for a bulk string above the limit.
type TooLongError struct{ Size int }

func (e TooLongError) Error() string { return fmt.Sprintf("the reply has %d bytes", e.Size) }

// Read reads one value. Of an array, it reads only the length. maxBulk is the limit of a bulk
// string in bytes. If the first line is malformed or incomplete, Read returns that Line with the
// error.
func Read(in *bufio.Reader, maxBulk int) (Value, error) {
	line, err := in.ReadSlice('\n')
	v := Value{Line: string(line)}
	if err == bufio.ErrBufferFull {
		return v, ErrMalformed
	}
	if err != nil {
		return v, err
	}
	marker := v.Line[0]
	rest := strings.TrimRight(v.Line[1:], "\r\n")
	switch marker {
	case '+':
		return Value{Kind: String, Text: rest, Line: v.Line}, nil
	case ':':
		return Value{Kind: Integer, Text: rest, Line: v.Line}, nil
	case '-':
		return Value{Kind: Refusal, Text: rest, Line: v.Line}, nil
	}
	const null = -1
	length, err := strconv.Atoi(rest)
	switch {
	case err != nil, length < null:
		return v, ErrMalformed
	case marker == '*' && length == null:
		v.Kind = NullArray
	case marker == '*':
		v.Kind = Array
		v.Length = length
	case marker != '$':
		return v, ErrMalformed
	case length == null:
		v.Kind = NullBulk
	case length > maxBulk:
		return v, TooLongError{length}
	default:
		bulk := make([]byte, length+len("\r\n"))
		if _, err := io.ReadFull(in, bulk); err != nil {
			return Value{}, err
		}
		v.Kind = String
		v.Text = string(bulk[:length])
	}
	return v, nil
}
