package gossip

import (
	"errors"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/catalog/wire"
)

// heartbeat is what the candidates of an alias with one active node send each other, several
// times a second. It travels in a packet of its own, which the gate handles at once: neither a
// full inbox nor a large merge delays it. To memberlist it is an empty compound message, so
// earlier releases ignore it without a log line.
//
//	message Heartbeat {
//	  bytes   from = 1;
//	  fixed64 process = 2;          // random, chosen at the start of the sender
//	  uint64  number = 3;           // rises with each heartbeat of a process
//	  uint64  age = 4;              // milliseconds since the start of the sender
//	  Held    set = 5;              // the sender's own record set
//	  repeated Process hears = 6;   // the processes that the sender hears at the receiver's address
//	  uint64  pause = 7;            // milliseconds that the sender may be silent, because it restarts
//	  uint64  every = 8;            // milliseconds between the sender's heartbeats to the receiver
//	  bool    answer = 9;           // the sender wants no heartbeats from the receiver
//	  uint64  echo = 10;            // the number of the latest heartbeat of the first process in hears
//	  bool    undecided = 11;       // the sender may yet release duties because of the receiver; see handshake.go
//	  uint64  serial = 12;          // rises by one with each heartbeat to the receiver; 0: not counted
//	}
//	message Process {
//	  fixed64 process = 1;
//	  uint64  age = 2;
//	}
type heartbeat struct {
	from    catalog.Owner
	process process
	number  uint64
	set     setInfo
	hears   []process
	pause   time.Duration
	every   time.Duration
	answer  bool

	echo      uint64
	undecided bool
	serial    uint64
}

// process is one run of a daemon. Its age shows which of two started first, without comparing
// the clocks of two hosts.
type process struct {
	id  uint64
	age time.Duration
}

// heartbeatHeader starts a heartbeat: a compound message of memberlist's with no parts.
const heartbeatHeader = "\x07\x00"

func (h heartbeat) encode() []byte {
	b := append(make([]byte, 0, 192), heartbeatHeader...)
	b = wire.AppendAddr(b, 1, h.from)
	b = wire.AppendFixed64(b, 2, h.process.id)
	b = wire.AppendUint(b, 3, h.number)
	b = wire.AppendUint(b, 4, milliseconds(h.process.age))
	b = wire.AppendBytes(b, 5, appendSetInfo(nil, h.set))
	for _, p := range h.hears {
		e := wire.AppendFixed64(nil, 1, p.id)
		b = wire.AppendBytes(b, 6, wire.AppendUint(e, 2, milliseconds(p.age)))
	}
	b = wire.AppendUint(b, 7, milliseconds(h.pause))
	b = wire.AppendUint(b, 8, milliseconds(h.every))
	if h.answer {
		b = wire.AppendUint(b, 9, 1)
	}
	b = wire.AppendUint(b, 10, h.echo)
	if h.undecided {
		b = wire.AppendUint(b, 11, 1)
	}
	return wire.AppendUint(b, 12, h.serial)
}

func milliseconds(age time.Duration) uint64 { return uint64(min(age, maxAge).Milliseconds()) }

// decodeHeartbeat parses what follows the header. Fields of later releases are skipped.
func decodeHeartbeat(b []byte) (heartbeat, error) {
	var h heartbeat
	err := wire.Fields(b, 12, func(n protowire.Number) bool { return n == 6 }, func(f wire.Field) error {
		var err error
		var v []byte
		switch f.Number {
		case 1:
			h.from, err = nodeAddr(f)
		case 2:
			h.process.id, err = f.Fixed64()
		case 3:
			h.number, err = f.Uint(math.MaxInt64)
		case 4:
			h.process.age, err = age(f)
		case 5:
			if v, err = f.Data(maxPacket); err == nil {
				h.set, err = decodeSetInfo(v)
			}
		case 6:
			var p process
			if v, err = f.Data(maxPacket); err == nil {
				p, err = decodeProcess(v)
			}
			h.hears = append(h.hears, p)
		case 7:
			h.pause, err = age(f)
		case 8:
			h.every, err = age(f)
		case 9:
			var v uint64
			v, err = f.Uint(1)
			h.answer = v == 1
		case 10:
			h.echo, err = f.Uint(math.MaxInt64)
		case 11:
			var v uint64
			v, err = f.Uint(1)
			h.undecided = v == 1
		case 12:
			h.serial, err = f.Uint(math.MaxInt64)
		}
		return err
	})
	if err == nil && (!h.from.IsValid() || h.set.owner != h.from) {
		err = errors.New("a heartbeat has no sender, or the record set of another node")
	}
	return h, err
}

func decodeProcess(b []byte) (process, error) {
	var p process
	err := wire.Fields(b, 2, wire.Once, func(f wire.Field) error {
		var err error
		switch f.Number {
		case 1:
			p.id, err = f.Fixed64()
		case 2:
			p.age, err = age(f)
		}
		return err
	})
	return p, err
}
