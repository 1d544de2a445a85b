package check

import (
	"fmt"

	"murakumo/internal/check/expr"
)

// databaseLogin is how a check logs in to PostgreSQL, MariaDB or MySQL, beside its user and password.
type databaseLogin struct {
	db    string // "": the default
	plain bool   // no TLS, even if the server offers it
}

// clientLogin returns that of postgres_check and mysql_check, which can log in as the application does.
func clientLogin(c expr.Call) databaseLogin {
	return databaseLogin{db: c.Text("db"), plain: c.Bool("plain")}
}

// driverPanic returns the failure for the value with which the driver of a database has panicked.
func driverPanic(value any) error {
	return failure{text: textf("the driver failed on a response").with(fmt.Sprint(value))}
}
