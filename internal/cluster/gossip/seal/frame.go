// Package seal encrypts the packets and streams between nodes, and decrypts and checks those that arrive.
package seal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"time"
)

// The encrypted packets and streams between nodes. The format is that of
// memberlist's own encryption, which hosts of 0.12 expect:
//
//	packet: LabelHeader sealed
//	stream: LabelHeader (only from the node that dials), then one frame in each direction
//	frame:  encryptedFrame, the length of sealed (4 bytes, big endian), sealed
//	sealed: sealVersion, nonce (12 bytes), ciphertext, tag (16 bytes)
//
// The label is authenticated with a packet, the frame's header and the label
// with a frame.
const (
	// Label marks all packets and streams and is authenticated with them. So another program that uses
	// memberlist with the same key is not taken for a peer.
	Label = "murakumo"
	// LabelHeader begins each packet, and each stream of the node that dials.
	LabelHeader    = "\xf4" + "\x08" + Label
	encryptedFrame = 10
	frameHeader    = 5
	sealVersion    = 1
	// Overhead is what encryption adds, in bytes.
	Overhead = 1 + 12 + 16
)

// MaxFrame is the largest frame in bytes, as in memberlist.
const MaxFrame = 20 << 20

// Reasons to refuse a message.
var (
	ErrForeign = errors.New("it does not come from a murakumo node")
	ErrKey     = errors.New("none of this node's auth-keys could decrypt it")
	ErrDamaged = errors.New("a member sent something that murakumo does not send")
)

// seal appends the encrypted message to dst.
func (k Keyring) seal(dst, message, authenticated []byte) []byte {
	return k[0].Seal(append(dst, sealVersion), nil, message, authenticated)
}

// open returns the decrypted message. It tries all keys.
func (k Keyring) open(sealed, authenticated []byte) ([]byte, error) {
	if len(sealed) < Overhead || sealed[0] != sealVersion {
		return nil, ErrForeign
	}
	for _, c := range k {
		// Not in place: the wrong key would overwrite the message.
		if message, err := c.Open(nil, nil, sealed[1:], authenticated); err == nil {
			return message, nil
		}
	}
	return nil, ErrKey
}

// SealPacket returns the encrypted packet of a message.
func (k Keyring) SealPacket(message []byte) []byte {
	b := make([]byte, 0, len(LabelHeader)+Overhead+len(message))
	return k.seal(append(b, LabelHeader...), message, []byte(Label))
}

// OpenPacket returns the message of a packet that memberlist can handle.
func (k Keyring) OpenPacket(b []byte) ([]byte, error) {
	sealed, ok := bytes.CutPrefix(b, []byte(LabelHeader))
	if !ok {
		return nil, ErrForeign
	}
	message, err := k.open(sealed, []byte(Label))
	if len(message) >= 5 && message[0] == checksummedMessage {
		message = message[5:] // the encryption is authenticated, so the checksum is not needed
	}
	if err == nil && !validPacket(message, maxIncarnation(time.Now())) {
		err = ErrDamaged
	}
	return message, err
}

// SealFrame returns the encrypted frame of a message.
func (k Keyring) SealFrame(message []byte) []byte {
	b := make([]byte, frameHeader, frameHeader+Overhead+len(message))
	b[0] = encryptedFrame
	binary.BigEndian.PutUint32(b[1:], uint32(Overhead+len(message)))
	return k.seal(b, message, append(b[:frameHeader:frameHeader], Label...))
}

// ReadFrame reads a prefix and one frame, and returns the decrypted message. It
// allocates memory as data arrives, whatever length the peer announces, and
// calls grown with each increase in bytes.
func (k Keyring) ReadFrame(r io.Reader, prefix string, grown func(int)) ([]byte, error) {
	head := make([]byte, len(prefix)+frameHeader)
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, err
	}
	header, ok := bytes.CutPrefix(head, []byte(prefix))
	if !ok || header[0] != encryptedFrame {
		return nil, ErrForeign
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > MaxFrame {
		return nil, ErrForeign
	}
	var sealed []byte
	for len(sealed) < int(size) {
		if len(sealed) == cap(sealed) {
			larger := min(int(size), max(4<<10, 2*cap(sealed)))
			grown(larger - cap(sealed))
			sealed = append(make([]byte, 0, larger), sealed...)
		}
		n, err := r.Read(sealed[len(sealed):cap(sealed)])
		sealed = sealed[:len(sealed)+n]
		switch {
		case len(sealed) == int(size):
		case errors.Is(err, io.EOF): // unlike the end before the frame
			return nil, io.ErrUnexpectedEOF
		case err != nil:
			return nil, err
		}
	}
	message, err := k.open(sealed, append(header, Label...))
	if err == nil && !validStream(message, maxIncarnation(time.Now())) {
		err = ErrDamaged
	}
	return message, err
}
