package check

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
)

// messageValidator is a connection that passes the messages of a PostgreSQL server on to
// the driver one by one, if they are complete and not too long. The driver (v5.12.0)
// accepts any length, and any number of SCRAM iterations, which can take seconds.
type messageValidator struct {
	net.Conn
	unconsumed []byte // rest of a valid message
	err        error  // a validationError
}

// validationError marks an error of messageValidator, to find it in an error of the
// driver.
type validationError struct{ error }

func (e validationError) Unwrap() error { return e.error }

// maxMessage is far above the size of an error or of a row that the checks read.
const maxMessage = 16 << 10

func (v *messageValidator) Read(p []byte) (int, error) {
	if v.err != nil {
		return 0, v.err
	}
	if len(v.unconsumed) == 0 {
		message, err := v.readMessage()
		if err != nil {
			v.err = validationError{err}
			return 0, v.err
		}
		v.unconsumed = message
	}
	n := copy(p, v.unconsumed)
	v.unconsumed = v.unconsumed[n:]
	return n, nil
}

func (v *messageValidator) readMessage() ([]byte, error) {
	// The header has a letter for the kind, and the length, which includes its own four
	// bytes.
	message := make([]byte, 5)
	if _, err := io.ReadFull(v.Conn, message); err != nil {
		return nil, failf("reading the response: %s", err)
	}
	size := binary.BigEndian.Uint32(message[1:])
	if kind := message[0]; (kind < 'A' || kind > 'Z') && (kind < 'a' || kind > 'z') && (kind < '0' || kind > '9') || size < 4 || size > maxMessage {
		return nil, failf("the response is not from a PostgreSQL server").quoting(message)
	}
	message = append(message, make([]byte, size-4)...)
	if _, err := io.ReadFull(v.Conn, message[5:]); err != nil {
		return nil, failf("reading the response: %s", err)
	}
	// R with 11 is AuthenticationSASLContinue.
	if body := message[5:]; message[0] == 'R' && bytes.HasPrefix(body, []byte{0, 0, 0, 11}) {
		if err := checkIterations(body[4:]); err != nil {
			return nil, err
		}
	}
	return message, nil
}
