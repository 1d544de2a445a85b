// Package deflate compresses messages, and divides lists among packets.
package deflate

import (
	"bytes"
	"compress/flate"
	"io"
	"slices"
	"sync"
)

const (
	// PacketSize is the length of a message that fits the smallest MTU, 1280 bytes, with all headers.
	PacketSize = 1100
	// maxExpanded is the length at which Expand cuts a message.
	maxExpanded = 8 << 20
	// perPacket is how many items Packets tries to put into one packet.
	perPacket = 40
)

// writers are kept for later messages, because a new one takes a megabyte of memory.
var writers = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.DefaultCompression) // the level is valid
	return w
}}

// Append appends b in compressed form.
func Append(to, b []byte) []byte {
	out := bytes.NewBuffer(to)
	w := writers.Get().(*flate.Writer)
	defer writers.Put(w)
	w.Reset(out)
	_, _ = w.Write(b) // a buffer takes everything
	_ = w.Close()
	return out.Bytes()
}

// Expand returns what Append has compressed.
func Expand(b []byte) ([]byte, error) {
	return io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(b)), maxExpanded))
}

// Packets encodes items in their order, many in each packet. Only a packet with a single item can be longer than PacketSize.
func Packets[T any](items []T, encode func([]T) []byte) [][]byte {
	return divide(items, perPacket, encode)
}

func divide[T any](items []T, each int, encode func([]T) []byte) (packets [][]byte) {
	for part := range slices.Chunk(items, each) {
		if b := encode(part); len(b) <= PacketSize || len(part) == 1 {
			packets = append(packets, b)
		} else {
			packets = append(packets, divide(part, (len(part)+1)/2, encode)...)
		}
	}
	return packets
}
