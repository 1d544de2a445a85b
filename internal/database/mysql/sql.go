package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// This file sends SQL. Only templates are translated for MariaDB, and only templates appear in
// errors. The values go in last.

// template is SQL in the dialect of MySQL 8, with ? for each value. It is made of constants: the
// compiler refuses a string variable in its place.
type template string

// statement is a template with its values.
type statement struct {
	template
	values []any
}

func (t template) with(values ...any) statement { return statement{template: t, values: values} }

// times returns a comma-separated list of n copies of the template.
func (t template) times(n int) template {
	return template(strings.Join(slices.Repeat([]string{string(t)}, n), ", "))
}

// secret is a value that the server must not write into its logs.
type secret string

// number parses a number that the server has sent as text. It returns 0 for any other text.
func number(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}

// either returns the template for this server.
func (c *session) either(mariaDB, mySQL template) template { return choose(c.maria, mariaDB, mySQL) }

// retriesOfMySQL is a part of CHANGE REPLICATION SOURCE. MariaDB lacks it, and its default is similar.
const retriesOfMySQL = ", SOURCE_RETRY_COUNT = 86400"

// inMariaDB translates from the dialect of MySQL 8 to the dialect of MariaDB.
var inMariaDB = strings.NewReplacer(
	"rpl_semi_sync_source_wait_no_replica", "rpl_semi_sync_master_wait_no_slave",
	"rpl_semi_sync_source_", "rpl_semi_sync_master_",
	"rpl_semi_sync_replica_", "rpl_semi_sync_slave_",
	"Rpl_semi_sync_source_", "Rpl_semi_sync_master_",
	"replica_net_timeout", "slave_net_timeout", "CHANGE REPLICATION SOURCE TO", "CHANGE MASTER TO",
	"SOURCE_AUTO_POSITION = 1", "MASTER_USE_GTID = slave_pos", "SOURCE_AUTO_POSITION = 0", "MASTER_USE_GTID = no",
	", GET_SOURCE_PUBLIC_KEY = 1", "", retriesOfMySQL, "", "SOURCE_", "MASTER_")

func (c *session) translate(t template) string {
	if c.maria {
		return inMariaDB.Replace(string(t))
	}
	return string(t)
}

// exec runs statements without values, one after the other.
func (c *session) exec(ctx context.Context, templates ...template) error {
	for _, t := range templates {
		if err := c.run(ctx, t.with()); err != nil {
			return err
		}
	}
	return nil
}

// run runs statements one after the other.
func (c *session) run(ctx context.Context, statements ...statement) error {
	for _, x := range statements {
		if slices.ContainsFunc(x.values, isSecret) {
			if err := c.stopLogs(ctx); err != nil {
				return err
			}
		}
		_, err := c.conn.ExecContext(ctx, c.translate(x.template), x.values...)
		if isError(err, syntaxError) { // its message repeats the statement, with the values
			err = withoutMessage(err)
		} else if isError(err, accountFailed) { // the reason is in a warning, for example from a password policy
			if _, all, _ := c.query(ctx, "SHOW WARNINGS"); len(all) > 1 {
				err = fmt.Errorf("%w: %s", err, all[0][2])
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", x.template, c.explain(err))
		}
	}
	return nil
}

func isSecret(value any) bool {
	_, is := value.(secret)
	return is
}

// stopLogs keeps the next statements of this connection out of the general log and the slow log. A
// hash instead of the password would not work: servers with a password policy refuse it, and a
// replica needs the password itself.
func (c *session) stopLogs(ctx context.Context) error {
	return c.exec(ctx, "SET SESSION sql_log_off = 1, "+c.either("slow_query_log = 0", "long_query_time = 31536000"))
}

// withoutMessage strips a server error down to its number. The message can repeat what a client has
// written.
func withoutMessage(err error) error {
	if my, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return &mysql.MySQLError{Number: my.Number, SQLState: my.SQLState, Message: "the server refuses it"}
	}
	return err
}

// kill ends a connection, if it has not ended yet.
func (c *session) kill(ctx context.Context, id string) {
	_ = c.run(ctx, template("KILL ?").with(number(id)))
}

// maxResult limits the bytes of a result. Clients decide how many events and connections there are.
const maxResult = 16 << 20

// query returns the column names and the rows.
func (c *session) query(ctx context.Context, query template, values ...any) (names []string, all [][]string, err error) {
	size := 0
	names, err = c.scan(ctx, query.with(values...), func(row []string) error {
		for _, field := range row {
			size += len(field) + 16 // an empty field needs memory, too
		}
		if size > maxResult {
			return fmt.Errorf("the answer to %s has more than %d MB", query, maxResult>>20)
		}
		all = append(all, row)
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return names, all, nil
}

// scan passes each row to use, and returns the column names.
func (c *session) scan(ctx context.Context, query statement, use func(row []string) error) (names []string, err error) {
	rows, err := c.conn.QueryContext(ctx, c.translate(query.template), query.values...)
	if err != nil {
		return nil, c.explain(err)
	}
	defer rows.Close()
	names, err = rows.Columns()
	if err != nil {
		return nil, err
	}
	fields := make([]sql.NullString, len(names))
	to := make([]any, len(names))
	for i := range fields {
		to[i] = &fields[i]
	}
	for rows.Next() {
		if err := rows.Scan(to...); err != nil {
			return nil, err
		}
		row := make([]string, len(fields))
		for i, v := range fields {
			row[i] = v.String
		}
		if err := use(row); err != nil {
			return nil, err
		}
	}
	return names, rows.Err()
}

// row returns the first row of a query.
func (c *session) row(ctx context.Context, query template, values ...any) ([]string, error) {
	_, all, err := c.query(ctx, query, values...)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("the answer to %s has no row", query)
	}
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// value returns the last column of the first row: the only column, or the value of SHOW STATUS.
func (c *session) value(ctx context.Context, query template, values ...any) (string, error) {
	row, err := c.row(ctx, query, values...)
	if err != nil {
		return "", err
	}
	return row[len(row)-1], nil
}

// listOf returns a comma-separated list for people.
func listOf[T fmt.Stringer](all []T) string {
	var words []string
	for _, x := range all {
		words = append(words, x.String())
	}
	return strings.Join(words, ", ")
}
