package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/database/product"
)

// dataFolder is a flag whose value is optional and comes after an equals sign.
type dataFolder struct {
	given bool
	path  string // "": the only one of this host
}

// IsBool makes kong not use the next word as the value.
func (*dataFolder) IsBool() bool { return true }

// Decode takes a value only after an equals sign.
func (d *dataFolder) Decode(ctx *kong.DecodeContext) error {
	d.given = true
	if ctx.Scan.Peek().Type == kong.FlagValueToken {
		d.path = fmt.Sprint(ctx.Scan.Pop().Value)
	}
	return nil
}

// database returns the key of the database that the flags name, "" for none, and its data folder, configuration file or program.
func (c *initCommand) database() (key, data string) {
	flags := map[string]dataFolder{"postgres": c.Postgres, "mysql": c.MySQL, "redis": c.Redis, "program": {c.Program != "", c.Program}}
	for _, p := range product.All {
		if flags[p.Key].given {
			return p.Key, flags[p.Key].path
		}
	}
	return "", ""
}

// service returns the service that the flags describe. has is the database that this host has under that name, nil for none.
func (c *initCommand) service(has *config.Database) (s setup.Service, err error) {
	s = setup.Service{Name: c.Service, VIP: c.VIP, Cloud: c.Cloud, Check: c.Check, Follow: c.Follow, Units: c.units(), Fence: c.Fence != ""}
	s.Database, s.Data = c.database()
	switch s.Chosen = s.Data != ""; {
	case s.Database == "" || s.Chosen:
	case has != nil && has.Kind == s.Database:
		s.Data = cmp.Or(has.Config, has.Data)
	default:
		p := product.Of(s.Database)
		s.Data, err = onlyFolder(p, p.Discover())
	}
	return s, err
}

// onlyFolder returns the data folder, or the configuration file, of the server on this host.
func onlyFolder(p product.Product, found []string) (string, error) {
	switch len(found) {
	case 0:
		return "", fmt.Errorf("no server of %s was found on this host: install its package, or name the %s with --%s=PATH", p.Name, p.Path, p.Key)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("this host has several servers of %s: choose one with --%s=PATH, of %s", p.Name, p.Key, strings.Join(found, ", "))
}
