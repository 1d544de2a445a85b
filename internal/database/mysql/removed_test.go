package mysql

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func eventOf(kind byte, server uint32, body []byte) []byte {
	event := append(make([]byte, 19), body...)
	event[4] = kind
	binary.LittleEndian.PutUint32(event[5:], server)
	binary.LittleEndian.PutUint32(event[9:], uint32(len(event)))
	return event
}

func TestExtractRemoved(t *testing.T) {
	format, rotate := eventOf(formatEvent, 1, []byte("format")), eventOf(rotateEvent, 1, []byte("next"))
	query := eventOf(queryEvent, 1, bytes.Repeat([]byte("INSERT "), 20000))
	maria := func(server uint32, number uint64) []byte {
		id := binary.LittleEndian.AppendUint64(nil, number)
		return append(eventOf(gtidEvent, server, append(id, make([]byte, 5)...)), query...)
	}
	mysql := func(number uint64) []byte {
		id := binary.LittleEndian.AppendUint64(append([]byte{0}, bytes.Repeat([]byte{0xab}, 16)...), number)
		return append(eventOf(mySQLGTIDEvent, 1, id), query...)
	}
	log := func(events ...[]byte) []byte {
		return slices.Concat([]byte(logMagic), format, slices.Concat(events...))
	}
	for name, c := range map[string]struct {
		files    [][]byte
		primary  string
		expected uint64
		want     []byte // nil: an error
	}{
		"several files, and a torn end": {
			files:    [][]byte{[]byte("unread"), log(maria(1, 7), maria(1, 8), rotate), log(maria(1, 9), query[:30]), log()},
			primary:  "0-1-7,0-2-20",
			expected: 2,
			want:     log(maria(1, 8), format, maria(1, 9)),
		},
		"MySQL": {
			files:    [][]byte{log(mysql(6), mysql(8), mysql(7))},
			primary:  "abababab-abab-abab-abab-abababababab:1-7",
			expected: 1,
			want:     log(mysql(8)),
		},
		"a file was purged": {files: [][]byte{log(maria(1, 9))}, primary: "0-1-7,0-2-20", expected: 2},
		"the primary has used the numbers again": {
			files:    [][]byte{log(maria(1, 7), maria(1, 8))},
			primary:  "0-2-20,0-1-30",
			expected: 1,
		},
		"an encrypted file": {
			files:    [][]byte{log(maria(1, 7), maria(1, 8)), log(eventOf(startEncryptionEvent, 1, nil), query)},
			primary:  "0-1-7",
			expected: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var files []string
			for i, content := range c.files {
				files = append(files, filepath.Join(t.TempDir(), fmt.Sprint("log.", i)))
				if err := os.WriteFile(files[i], content, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var got bytes.Buffer
			err := extractRemoved(&got, files, c.primary, c.expected)
			if (err != nil) != (c.want == nil) || !bytes.Equal(got.Bytes(), c.want) {
				t.Errorf("%d bytes, want %d: %v", got.Len(), len(c.want), err)
			}
		})
	}
}
