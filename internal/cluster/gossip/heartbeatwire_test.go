package gossip

import (
	"reflect"
	"testing"
	"time"

	"murakumo/internal/cluster/gossip/seal"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/catalog/wire"
)

func TestHeartbeatWire(t *testing.T) {
	ring, err := seal.NewKeyring([]string{"onion"})
	if err != nil {
		t.Fatal(err)
	}
	from := addr("2001:db8::2")
	for _, h := range []heartbeat{
		{from: from, set: setInfo{owner: from}},
		{
			from: from, process: process{1 << 63, time.Hour}, number: 7,
			set:   setInfo{owner: from, version: 7, hash: 1, digest: catalog.Digest{1, 31: 2}},
			hears: []process{{3, time.Minute}, {4, 0}}, pause: time.Second, every: time.Second / 10, answer: true, echo: 5,
		},
	} {
		b := h.encode()
		got, err := decodeHeartbeat(b[len(heartbeatHeader):])
		if err != nil || !reflect.DeepEqual(got, h) {
			t.Errorf("got %+v, %v, want %+v", got, err, h)
		}
		if _, err := ring.OpenPacket(ring.SealPacket(b)); err != nil {
			t.Error("earlier releases would not ignore it")
		}
		later := wire.AppendUint(b[len(heartbeatHeader):], 100, 1)
		if got, err := decodeHeartbeat(later); err != nil || !reflect.DeepEqual(got, h) {
			t.Errorf("with a field of a later release: %+v, %v, want %+v", got, err, h)
		}
	}
	if _, err := decodeHeartbeat(heartbeat{from: from, set: setInfo{owner: addr("10.0.0.1")}}.encode()[len(heartbeatHeader):]); err == nil {
		t.Error("no error about a heartbeat with the record set of another node")
	}
}

// A recorded heartbeat does not keep a dead node alive.
func TestRecordedHeartbeat(t *testing.T) {
	a, b, now := addr("10.0.0.1"), addr("10.0.0.2"), time.Now()
	h := newHeartbeats(a, now)
	first := heartbeat{from: b, process: process{id: 1}, number: 1}
	second := heartbeat{from: b, process: process{id: 1}, number: 2}
	for i, tt := range []struct {
		heartbeat
		changed bool
		last    time.Duration
	}{
		{first, true, 0}, {second, false, 1}, {second, false, 1}, {first, false, 1},
		{heartbeat{from: b, process: process{id: 2}, number: 1}, false, 4}, // restarted
	} {
		at := now.Add(time.Duration(i))
		if changed := h.receive(tt.heartbeat, at); changed != tt.changed || h.life(b).Last.Sub(now) != tt.last {
			t.Errorf("heartbeat %d: changed %v, last heard after %v; want %v and %v", i+1, changed, h.life(b).Last.Sub(now), tt.changed, tt.last)
		}
	}
}

func FuzzHeartbeat(f *testing.F) {
	f.Add(heartbeat{from: addr("10.0.0.1"), set: setInfo{owner: addr("10.0.0.1")}, hears: []process{{1, 1}}}.encode()[len(heartbeatHeader):])
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := decodeHeartbeat(b)
		if err != nil {
			return
		}
		if again, err := decodeHeartbeat(h.encode()[len(heartbeatHeader):]); err != nil || !reflect.DeepEqual(again, h) {
			t.Errorf("%+v became %+v, %v", h, again, err)
		}
	})
}
