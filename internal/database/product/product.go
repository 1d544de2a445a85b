// Package product has the table of the database servers that an alias can have.
package product

import (
	"context"
	"os"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/mysql"
	"murakumo/internal/database/postgres"
	"murakumo/internal/database/program"
	"murakumo/internal/database/redis"
)

// Server is a server of any product. Its driver needs less of it than operators do.
type Server interface {
	database.Server
	// Ready returns why other hosts could not follow the server as it runs, nil if they can. An operator is about to choose
	// its data.
	Ready(ctx context.Context) error
	// Examine looks for what is wrong with a running server without anybody noticing.
	Examine(ctx context.Context) (database.Examination, error)
	// Problems returns what fails in the background. primary reports that this host is the primary.
	Problems(primary bool) []problem.Problem
	// Discarded returns how many transactions repairs have removed since the daemon started.
	Discarded() uint64
	// Close ends what goes on in the background. The server itself goes on.
	Close()
}

// Product is a kind of database server.
type Product struct {
	Key  string // in the configuration, and as a flag of `murakumo init`
	Name string // for people
	// Create is how to make data where there are none; "": a server begins without.
	Create string
	// Find returns the paths of the servers that packages have set up on this host. Path is what they are, for people.
	Find func() []string
	Path string
	New  func(database.ServerOptions) Server
	// Overwrites reports that a copy deletes the data of a host, and does not keep them aside.
	Overwrites bool
	// Places is what the places in its log count; "": nothing that people know.
	Places database.Unit
	// Review returns the product's own problems on one host, and Compare those between hosts. Both may be nil.
	Review  func(alias string, h database.Host) []problem.Problem
	Compare func(alias string, hosts database.Hosts) []problem.Problem
}

// All are the products.
var All = []Product{
	{
		Key: "postgres", Name: "PostgreSQL", Create: "create them with initdb", Find: postgres.Folders, Path: "data folder", Places: database.Bytes,
		New: func(o database.ServerOptions) Server { return postgres.New(o) }, Review: postgres.Review, Compare: postgres.Compare,
	},
	{
		Key: "mysql", Name: "MariaDB or MySQL", Create: "create them as for a new server", Find: mysqlFolders, Path: "data folder", Places: database.Transactions,
		New: func(o database.ServerOptions) Server { return mysql.New(o) }, Review: mysql.Review,
	},
	{
		Key: "redis", Name: "Redis or Valkey", Find: redis.Configs, Path: "configuration file",
		New: func(o database.ServerOptions) Server { return redis.New(o) }, Overwrites: true, Compare: redis.Compare,
	},
	{Key: "program", Find: func() []string { return nil }, New: newProgram, Overwrites: true},
}

// newProgram returns the server that a program controls. It does not start the program for Redis, whose code the daemon has itself.
func newProgram(o database.ServerOptions) Server {
	if config, ok := redis.ConfigOf(o.Command); ok {
		o.ConfigFile = config
		return redis.New(o)
	}
	return program.New(o)
}

// KeyOf returns the key of the product that a key of the configuration and its command stand for.
func KeyOf(key string, command []string) string {
	if len(command) > 0 {
		if _, ok := redis.ConfigOf(command); ok {
			return "redis"
		}
	}
	return key
}

// Of returns the product with this key. The configuration has no others.
func Of(key string) Product {
	for _, p := range All {
		if p.Key == key {
			return p
		}
	}
	return Product{}
}

// mysqlFolders returns where the packages of MariaDB and MySQL have their data.
func mysqlFolders() []string {
	const folder = "/var/lib/mysql"
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		return nil
	}
	return []string{folder}
}
