// Package textfile reads text that people write. Editors and Windows save it with a byte order mark, as UTF-16, or
// with other line ends. Word processors and web pages replace quotes, hyphens and blanks with characters that only
// look like them.
package textfile

import (
	"bytes"
	"errors"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrZeroByte is the mistake of a text that has a zero byte after [Decode].
var ErrZeroByte = errors.New("has a zero byte, as in UTF-16 without a byte order mark: save the file as UTF-8")

// Decode returns a text in UTF-8, without a byte order mark, and with \n at the end of each line.
// Only the mark selects UTF-16. Without it the bytes stay as they are, so that the caller can name
// the place of one that is no text.
func Decode(data []byte) []byte {
	data, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), data) // these decoders accept all input
	data = bytes.TrimSuffix(data, []byte("\x1a"))                          // the end of a file of DOS
	switch {
	case bytes.IndexByte(data, '\r') < 0:
		return data
	case bytes.IndexByte(data, '\n') < 0:
		return bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	}
	return bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
}

// Encoding describes the byte order mark of a file that is used without [Decode], such as a script
// or a key. It returns "" if there is none.
func Encoding(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), bytes.HasPrefix(data, []byte("\xfe\xff")):
		return "as UTF-16"
	case bytes.HasPrefix(data, []byte("\ufeff")):
		return "with a byte order mark"
	}
	return ""
}
