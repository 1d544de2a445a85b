package main

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/database/product"
	"murakumo/internal/lib/terminal"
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

// inspectDatabase finds the data folder of the service, and the voters.
func (c *commandLine) inspectDatabase(h *setup.Host, old *config.Config, std stdio) (err error) {
	h.Service.Database, h.Service.Data = c.Init.database()
	if h.Service.Chosen = h.Service.Data != ""; h.Service.Database != "" && !h.Service.Chosen {
		p := product.Of(h.Service.Database)
		if h.Service.Data, err = onlyFolder(p, p.Discover()); err != nil {
			return err
		}
	}
	known := slices.ContainsFunc(h.Parts, func(f setup.File) bool { return hasArbiter.MatchString(f.Text) })
	switch {
	case c.Init.Voters != "":
		h.Voters, err = parseVoters(c.Init.Voters)
	case old != nil && old.Arbiter != nil:
		h.Voters = old.Arbiter.Voters
	case h.Service.Database == "" || known:
	case terminal.Is(std.in):
		fmt.Fprintf(std.out, "Three hosts decide together which one may write. One of them can be without a database.\naddresses of the two others, besides %v: ", h.Address)
		text, err := terminal.ReadLine(std.in, false)
		if err != nil {
			return fmt.Errorf("read the addresses: %w", err)
		}
		h.Voters, err = parseVoters(h.Address.String() + " " + text)
		return err
	default:
		return errors.New("--voters is missing: the addresses of three hosts that decide together which one may write, such as --voters 10.0.0.1,10.0.0.2,10.0.0.3; one of them can be without a database")
	}
	return err
}

var hasArbiter = regexp.MustCompile(`(?m)^arbiter:`)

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

// parseVoters reads addresses that are separated by commas or spaces. How many there have to be, the configuration knows.
func parseVoters(text string) (all []netip.Addr, err error) {
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' }) {
		a, err := netip.ParseAddr(word)
		if err != nil {
			return nil, fmt.Errorf("--voters: expected the address of a host, found %q", word)
		}
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all, nil
}
