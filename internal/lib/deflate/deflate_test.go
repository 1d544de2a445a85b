package deflate

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

// Packets keeps all items in their order, and only an item that is too long by itself makes a long packet.
func TestPackets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var items [][]byte
		for i, size := range rapid.SliceOfN(rapid.IntRange(1, 2*PacketSize), 0, 100).Draw(t, "sizes") {
			items = append(items, bytes.Repeat([]byte{byte(i)}, size))
		}
		packets := Packets(items, func(part [][]byte) []byte { return bytes.Join(part, nil) })
		for _, p := range packets {
			if len(p) > PacketSize && p[0] != p[len(p)-1] {
				t.Fatalf("a packet of %d bytes has several items", len(p))
			}
		}
		all, err := Expand(Append(nil, bytes.Join(packets, nil)))
		if err != nil || !bytes.Equal(all, bytes.Join(items, nil)) {
			t.Fatalf("items are lost or reordered (%v)", err)
		}
	})
}
