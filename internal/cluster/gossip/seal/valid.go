package seal

import (
	"encoding/binary"
	"math"
	"time"
)

// memberlist trusts the lengths and counts in its messages: bad ones make it
// panic or allocate gigabytes. So it gets only messages of the form that
// memberlist itself writes (v0.7.0, net.go), and no kinds that murakumo never
// sends, such as compressed ones.
const (
	pingMessage = iota
	indirectPingMessage
	ackMessage
	suspectMessage
	aliveMessage
	deadMessage
	pushPullMessage
	CompoundMessage
	UserMessage
	_ // compressed
	_ // encrypted
	nackMessage
	checksummedMessage
	errorMessage
)

// Busy is an error message for a member that waits for a response and gets none.
const Busy = "\x0d\x81\xa5Error\xa4busy"

// IsState reports whether a stream's message has the state of its sender: all nodes that it knows, and the versions of
// their records.
func IsState(message []byte) bool { return message[0] == pushPullMessage }

// UserState returns the daemon's own part of a state that ReadFrame has returned, nil for another message.
func UserState(message []byte) []byte {
	if len(message) == 0 || !IsState(message) {
		return nil
	}
	sizes := map[string]uint64{"UserStateLen": 0}
	skipFields(message[1:], math.MaxUint32, sizes)
	return message[len(message)-int(sizes["UserStateLen"]):]
}

// IsNews reports whether a message of a packet is memberlist's news of a node, which all nodes pass on.
func IsNews(message []byte) bool {
	return message[0] == aliveMessage || message[0] == suspectMessage || message[0] == deadMessage
}

// ExpectsResponse reports whether the sender of a stream's message waits for a response.
func ExpectsResponse(message []byte) bool {
	return message[0] == pingMessage || message[0] == pushPullMessage
}

// minNode is less than the smallest description of a node in a push/pull: the
// names of its fields alone are longer. memberlist needs 112 bytes of memory for
// each.
const minNode = 32

// maxIncarnation returns the highest incarnation that a node accepts at a time:
// the seconds since 1970.
//
// A living node refutes a claim that it is dead with a higher incarnation. It
// cannot refute the highest possible number, which would keep it dead. Real
// incarnations start at 1 and rise with each false claim, so they stay far
// below this limit. The limit rises by itself: one second later the node is
// back.
func maxIncarnation(now time.Time) uint32 {
	return uint32(min(max(1<<20, now.Unix()), math.MaxUint32-1))
}

// validPacket reports whether memberlist can handle the content of a packet. It
// lowers incarnations above the limit.
func validPacket(b []byte, incarnation uint32) bool {
	if len(b) < 2 || b[0] != CompoundMessage {
		return validPart(b, incarnation)
	}
	count, lengths := int(b[1]), b[2:]
	if len(lengths) < 2*count {
		return false
	}
	for rest := lengths[2*count:]; count > 0; count-- {
		size := int(binary.BigEndian.Uint16(lengths))
		if lengths = lengths[2:]; size > len(rest) || !validPart(rest[:size], incarnation) {
			return false
		}
		rest = rest[size:]
	}
	return true
}

// validPart reports whether b is one message of a packet.
func validPart(b []byte, incarnation uint32) bool {
	if len(b) == 0 {
		return false
	}
	switch b[0] {
	case UserMessage:
		return true
	case pingMessage, indirectPingMessage, ackMessage, nackMessage, suspectMessage, aliveMessage, deadMessage:
		_, ok := skipFields(b[1:], incarnation, nil)
		return ok
	}
	return false
}

// validStream reports whether memberlist can handle the message of a stream. It
// lowers incarnations above the limit instead of refusing the message, because
// a peer may hold such numbers and pass them on.
func validStream(b []byte, incarnation uint32) bool {
	if len(b) == 0 {
		return false
	}
	sizes := map[string]uint64{"Nodes": 0, "UserStateLen": 0, "UserMsgLen": 0}
	rest, ok := skipFields(b[1:], incarnation, sizes)
	if !ok {
		return false
	}
	switch b[0] {
	case pingMessage, ackMessage, errorMessage:
		return len(rest) == 0
	case UserMessage:
		return sizes["UserMsgLen"] == uint64(len(rest))
	case pushPullMessage:
		if sizes["Nodes"] > uint64(len(rest)/minNode) {
			return false
		}
		for range sizes["Nodes"] {
			if rest, ok = skipFields(rest, incarnation, nil); !ok {
				return false
			}
		}
		return sizes["UserStateLen"] == uint64(len(rest))
	}
	return false
}

// skipFields skips a struct in MessagePack and returns what follows it. All
// structs of memberlist are maps from names to numbers, booleans and strings;
// it refuses lists and maps inside. It stores the numbers that numbers has a
// key for, and lowers an incarnation above the limit.
func skipFields(b []byte, incarnation uint32, numbers map[string]uint64) (rest []byte, ok bool) {
	count, b, ok := mapLength(b)
	for ; ok && count > 0; count-- {
		var name []byte
		if name, b, ok = cutString(b); !ok {
			break
		}
		if number, after, isNumber := cutNumber(b); isNumber {
			if _, wanted := numbers[string(name)]; wanted {
				numbers[string(name)] = number
			}
			if string(name) == "Incarnation" && number > uint64(incarnation) {
				digits := b[1 : len(b)-len(after)]
				if len(digits) < 4 {
					return nil, false // negative
				}
				clear(digits)
				binary.BigEndian.PutUint32(digits[len(digits)-4:], incarnation)
			}
			b = after
			continue
		}
		_, b, ok = cutString(b)
	}
	return b, ok
}

func mapLength(b []byte) (count int, rest []byte, ok bool) {
	switch {
	case len(b) >= 1 && b[0]&0xf0 == 0x80:
		return int(b[0] & 0x0f), b[1:], true
	case len(b) >= 3 && b[0] == 0xde:
		return int(binary.BigEndian.Uint16(b[1:])), b[3:], true
	}
	return 0, nil, false
}

// cutNumber reads a number, boolean or nil. A negative number becomes one that
// is larger than every length.
func cutNumber(b []byte) (number uint64, rest []byte, ok bool) {
	if len(b) == 0 {
		return 0, nil, false
	}
	width := 0
	switch kind := b[0]; {
	case kind < 0x80, kind >= 0xe0: // in the byte itself
		return uint64(int64(int8(kind))), b[1:], true
	case kind == 0xc0, kind == 0xc2, kind == 0xc3: // nil, false, true
		return uint64(kind & 1), b[1:], true
	case kind >= 0xcc && kind <= 0xd3: // 1, 2, 4, 8 bytes, unsigned and signed
		width = 1 << (kind & 3)
	default:
		return 0, nil, false
	}
	if len(b) < 1+width {
		return 0, nil, false
	}
	if signed := b[0] >= 0xd0; signed && b[1] >= 0x80 {
		number = 1<<64 - 1
	}
	for _, d := range b[1 : 1+width] {
		number = number<<8 | uint64(d)
	}
	return number, b[1+width:], true
}

func cutString(b []byte) (text, rest []byte, ok bool) {
	if len(b) == 0 {
		return nil, nil, false
	}
	size, head := uint64(0), 1
	switch kind := b[0]; {
	case kind&0xe0 == 0xa0:
		size = uint64(kind & 0x1f)
	case kind == 0xc4 || kind == 0xd9:
		head = 2
	case kind == 0xc5 || kind == 0xda:
		head = 3
	case kind == 0xc6 || kind == 0xdb:
		head = 5
	default:
		return nil, nil, false
	}
	if len(b) < head {
		return nil, nil, false
	}
	for _, d := range b[1:head] {
		size = size<<8 | uint64(d)
	}
	if size > uint64(len(b)-head) {
		return nil, nil, false
	}
	return b[head : head+int(size)], b[head+int(size):], true
}
