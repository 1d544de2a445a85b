package redis

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/resp"
)

// This file reads from the running server what hosts compare: settings, limits, modules and users.

// comparedSettings are the settings that clients notice, and whose defaults are the same in all tested
// versions. Each has a number or keywords as its value.
var comparedSettings = []string{
	"appendfsync", "appendonly", "client-query-buffer-limit", "databases", "maxclients", "maxmemory",
	"maxmemory-policy", "notify-keyspace-events", "proto-max-bulk-len", "timeout",
}

// describeCommands returns the commands for the settings, and then for the sections of INFO.
func describeCommands() (all []command) {
	for _, name := range comparedSettings {
		all = append(all, command{"CONFIG", "GET", name})
	}
	return append(all, command{"INFO", "memory"}, command{"INFO", "clients"}, command{"INFO", "modules"})
}

// Describe is part of [program.Builtin].
func (c *controller) Describe(ctx context.Context, key string, x *dbreport.Examination) error {
	s, err := c.config.read(ctx)
	if err != nil {
		return err
	}
	return c.server.withSession(ctx, s, func(conn *session) error {
		replies, err := conn.query(describeCommands()...)
		if err == nil {
			err = firstRefusal(replies)
		}
		if err != nil {
			return err
		}
		values := map[string]dbreport.Choice{}
		for i, name := range comparedSettings {
			values[name] = dbreport.Choice{Setting: dbreport.Setting{Value: replies[i].text}, Typed: true}
		}
		var info strings.Builder
		for _, r := range replies[len(comparedSettings):] {
			info.WriteString(r.text)
		}
		x.Settings = dbreport.NewSettings(key, values)
		x.Supplies.Limits = parseLimits(info.String(), values["maxclients"].Value)
		x.Supplies.Loaded = parseModules(info.String())
		lines, err := conn.listUsers()
		if err == nil {
			x.Supplies.Users = parseUsers(lines, key)
		}
		return err
	})
}

// parseLimits returns the limits of a server, given its response to INFO.
func parseLimits(info, maxClients string) map[string]dbreport.Limit {
	var memory, clients dbreport.Limit
	memory.Allowed, _ = parseNumber(firstField(info, "maxmemory"))
	used, _ := parseNumber(firstField(info, "used_memory"))
	buffers, _ := parseNumber(firstField(info, "mem_not_counted_for_evict"))
	memory.Used = used - min(used, buffers)
	clients.Allowed, _ = parseNumber(maxClients)
	clients.Used, _ = parseNumber(firstField(info, "connected_clients"))
	return map[string]dbreport.Limit{"maxmemory": memory, "maxclients": clients}
}

var moduleLine = regexp.MustCompile(`(?m)^module:name=([\w.-]{1,64}),`)

// parseModules returns the modules of a server, given its response to INFO. A module exists for its
// commands, so clients depend on each one.
func parseModules(info string) map[string]bool {
	lines := moduleLine.FindAllStringSubmatch(info, dbreport.MaxSupplies+1)
	if len(lines) > dbreport.MaxSupplies {
		return nil
	}
	all := map[string]bool{}
	for _, line := range lines {
		all["the module "+line[1]] = true
	}
	return all
}

// listUsers returns the response to ACL LIST. No takeover needs that command, so operators may forbid it.
func (conn *session) listUsers() (lines []string, err error) {
	list := command{"ACL", "LIST"}
	if _, err := conn.socket.Write(list.encode()); err != nil {
		return nil, errClosed
	}
	v, err := resp.Read(conn.in, maxReceived/2)
	switch {
	case err == nil && v.Kind == resp.Refusal:
		return nil, refusalOf(list, v.Text)
	case err != nil, v.Kind != resp.Array, v.Length > dbreport.MaxSupplies:
		return nil, errNotRedis
	}
	for range v.Length {
		line, err := conn.read(list, 0)
		if err != nil {
			return nil, errNotRedis
		}
		lines = append(lines, line.text)
	}
	return lines, nil
}

// isUserName reports whether a name may leave this host, and fits into may-differ.
var isUserName = regexp.MustCompile(`^[\w./@+-]{1,100}$`).MatchString

// maxPasswords bounds the messages between hosts. A user has two during a change of its password.
const maxPasswords = 8

// parseUsers returns the users that may log in, given lines such as "user app on #5e88 ~app:* +@all".
func parseUsers(lines []string, key string) map[string][]string {
	all := map[string][]string{}
	for _, line := range lines {
		words := strings.Fields(line)
		if len(words) < 3 || !isUserName(words[1]) || !slices.Contains(words[2:], "on") {
			continue
		}
		name := words[1]
		var passwords []string
		for _, rule := range words[2:] {
			if rule == "nopass" {
				passwords = append(passwords, dbreport.AnyPassword)
			} else if strings.HasPrefix(rule, "#") {
				passwords = append(passwords, dbreport.Hash(key, name+rule))
			}
		}
		if len(passwords) > maxPasswords {
			return nil
		}
		slices.Sort(passwords)
		all[name] = passwords
	}
	return all
}
