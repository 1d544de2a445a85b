// Package pglogin reads the errors of logins to PostgreSQL, for the check and for the driver.
package pglogin

import (
	"cmp"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// Cause returns why a login to one server has failed, and any other error as it is. pgconn wraps the
// cause in the host of its configuration, which repeats the address, or is not what was dialled.
func Cause(err error) error {
	attempts, ok := errors.AsType[interface {
		error
		Unwrap() []error
	}](err)
	if _, isLogin := errors.AsType[*pgconn.ConnectError](err); !isLogin || !ok || len(attempts.Unwrap()) != 1 {
		return err
	}
	attempt := attempts.Unwrap()[0]
	return cmp.Or(errors.Unwrap(attempt), attempt)
}
