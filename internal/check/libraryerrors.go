package check

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/textproto"
	"os"
	"regexp"
	"syscall"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// constantErrors are errors of libraries whose text never changes.
var constantErrors = []error{
	context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, net.ErrClosed,
	mysql.ErrInvalidConn, mysql.ErrMalformPkt, mysql.ErrPktSync, mysql.ErrPktSyncMul,
	mysql.ErrCleartextPassword, mysql.ErrOldPassword, mysql.ErrOldProtocol, mysql.ErrUnknownPlugin,
}

// libraryWords returns the words for the error of a library. It reads no text that a server can choose.
func libraryWords(err error) text {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return withMeaning(textf("error %d", e.Number), mysqlErrors[e.Number])
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && sqlState.MatchString(e.Code) {
		return withMeaning(textf("SQLSTATE %s", own(e.Code)), postgresErrors[e.Code])
	}
	if e, ok := errors.AsType[*textproto.Error](err); ok {
		return textf("status %d", e.Code)
	}
	if t := tlsWords(err); !t.isEmpty() {
		return t
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return socketWords(*e)
	}
	if e, ok := errors.AsType[*os.SyscallError](err); ok {
		return textf("%s: %s", own(e.Syscall), e.Err)
	}
	if e, ok := errors.AsType[syscall.Errno](err); ok {
		return textf("%s", own(e.Error()))
	}
	for _, constant := range constantErrors {
		if errors.Is(err, constant) {
			return textf("%s", own(constant.Error()))
		}
	}
	return textf("unexpected response")
}

// socketWords returns the operation, its addresses and the words for its error.
func socketWords(e net.OpError) text {
	// With these operations, crypto/tls reports an alert: a number, and its name from a table.
	if e.Op != "remote error" && e.Op != "local error" {
		e.Err = failf("%s", e.Err)
	}
	return textf("%s", own(e.Error()))
}

// tlsWords returns the words for an error of TLS, if it is one. Those of the library have names from the certificate.
func tlsWords(err error) text {
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		return textf("the certificate is not valid for %s", own(e.Host))
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return textf("the certificate is signed by an unknown authority")
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Reason == x509.Expired {
		return textf("the certificate has expired or is not yet valid")
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return textf("the certificate is not valid")
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return textf("the response does not look like TLS")
	}
	return text{}
}

// withMeaning appends the meaning of an error number, if that is known.
func withMeaning(number text, meaning own) text {
	if meaning == "" {
		return number
	}
	return textf("%s: %s", number, meaning)
}

// mysqlErrors explains the errors that checks of MariaDB and MySQL meet most often.
var mysqlErrors = map[uint16]own{
	1032: "a row is missing",
	1040: "too many connections",
	1044: "access to the database is denied",
	1045: "access denied",
	1049: "unknown database",
	1053: "the server shuts down",
	1062: "duplicate key",
	1129: "this host is blocked after many connection errors",
	1130: "this host is not allowed to connect",
	1142: "the user lacks a privilege",
	1203: "the user has too many connections",
	1226: "the user has exceeded a limit",
	1227: "the user lacks a privilege",
	1236: "the source cannot send its binary log",
	1698: "access denied",
	1820: "the password has expired",
	1862: "the password has expired",
	2003: "cannot connect",
	3118: "the account is locked",
	3159: "the server requires TLS",
	4151: "the account is locked",
}

// sqlState matches the error numbers of PostgreSQL.
var sqlState = regexp.MustCompile(`^([0-9][0-9A-Z]|F0|HV|P0|XX)[0-9P][0-9A-Z]{2}$`)

// postgresErrors explains the errors that checks of PostgreSQL meet most often.
var postgresErrors = map[string]own{
	"08P01": "a violation of the protocol, or any refusal by PgBouncer, whose log has the reason",
	"28000": "pg_hba.conf or the role does not allow this login",
	"28P01": "password authentication failed",
	"3D000": "the database or its directory does not exist",
	"42501": "permission denied",
	"53100": "the disk is full",
	"53300": "too many connections",
	"57P01": "the server has ended the session",
	"57P03": "the server starts, recovers or shuts down",
}
