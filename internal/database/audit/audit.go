package audit

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
)

// Query is a constant statement that changes nothing. It returns the columns of a [Row].
type Query struct {
	SQL string
	// InEachDatabase reports that a session sees only the catalog of its own database.
	InEachDatabase bool
}

// Row is one result of a query. The users of the server have chosen its text.
type Row [3]string

// Server is a running server that can be audited.
type Server struct {
	Product Product
	Ask     func(context.Context, Query) ([]Row, error)
}

// limit ends each query. A report names fewer findings anyway.
const limit = " LIMIT 100"

// finding is a table, an account or a role that violates a reliance.
type finding struct {
	name      string // for a sentence
	database  string // in which the statement has to run, for a sentence; "": any
	statement shell.Trusted
}

// findings are the arguments of a fault.
type findings struct {
	Names, Database string
	Statements      shell.Trusted
}

// Faults returns one fault for each reliance that the server violates.
func (s Server) Faults(ctx context.Context) (problem.Faults, error) {
	return s.check(ctx, func(reliance) bool { return true })
}

// RefuseAdoption returns why the data must not be adopted as they are, or nil.
func (s Server) RefuseAdoption(ctx context.Context) error {
	all, err := s.check(ctx, func(r reliance) bool { return r.refusesAdoption })
	if all.Any() {
		return fmt.Errorf("nothing was adopted: %w", all.Err())
	}
	return err
}

func (s Server) check(ctx context.Context, applies func(reliance) bool) (all problem.Faults, failed error) {
	for _, r := range table {
		if r.product != s.Product || !applies(r) {
			continue
		}
		rows, err := s.Ask(ctx, r.query)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("look whether %s: %w", r.fault.Title, err))
		} else if len(rows) > 0 {
			all = append(all, r.fault.With(summarize(rows, r.describe))...)
		}
	}
	return all, failed
}

// maxStatements is how many bytes of statements a fault has. A fault cuts a longer argument off.
const maxStatements = 900

// summarize returns the first findings whose statements can be pasted together. The next audit has
// the others.
func summarize(rows []Row, describe func(Row) finding) findings {
	first := describe(rows[0])
	names, statements := []string{first.name}, first.statement
	for _, row := range rows[1:] {
		next := describe(row)
		if next.database != first.database || len(statements)+len(next.statement) > maxStatements {
			names = append(names, "and more")
			break
		}
		names = append(names, next.name)
		statements += "; " + next.statement
	}
	return findings{Names: strings.Join(names, ", "), Database: first.database, Statements: statements}
}
