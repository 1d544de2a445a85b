package redis

import (
	"context"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
)

// This file finds the Sentinels that command the server. They take a planned move for a failure of
// their master, and promote another server.

var sentinelCommands = problem.DefineFault[sentinels](problem.FaultRow{
	Code: "redis-sentinel", Title: "a Sentinel commands Redis",
	Reason: "Sentinel commands this server{from}, and would undo each move and failover",
	Remedy: "Stop and disable each Sentinel, or let it forget this master with SENTINEL REMOVE. " +
		"/usr/share/doc/murakumo/start/sentinel.md has the steps, also for clients that ask Sentinel.",
})

// sentinels has in From the words that name their addresses, or "" if these are not known.
type sentinels struct{ From string }

// helloChannel is where each Sentinel listens for other Sentinels, on its master and on all replicas.
const helloChannel = "__sentinel__:hello"

// maxSentinels is how many addresses a fault names.
const maxSentinels = 9

// sentinelClient matches the line of a Sentinel in the response to CLIENT LIST, with its address.
var sentinelClient = regexp.MustCompile(`(?m)^id=\d+ addr=(\S+) .* name=sentinel-`)

// OtherManager is part of [program.Builtin].
func (c *controller) OtherManager(ctx context.Context) (found problem.Faults, err error) {
	s, err := c.config.read(ctx)
	if err != nil {
		return nil, err
	}
	err = c.server.withSession(ctx, s, func(conn *session) (err error) {
		found, err = conn.findSentinels()
		return err
	})
	return found, err
}

// findSentinels returns the fault of a server that Sentinels command. It finds none if the server
// refuses PUBSUB: no takeover needs that command, so operators may forbid it.
func (conn *session) findSentinels() (problem.Faults, error) {
	replies, err := conn.query(command{"PUBSUB", "NUMSUB", helloChannel})
	if err != nil {
		return nil, err
	}
	if subscribers, _ := parseNumber(replies[0].text); subscribers == 0 {
		return nil, nil
	}
	var found sentinels
	// With thousands of subscribers, their list is too long for a session.
	if replies, err := conn.query(command{"CLIENT", "LIST", "TYPE", "pubsub"}); err == nil {
		found = parseSentinels(replies[0].text)
	}
	return sentinelCommands.With(found), nil
}

// parseSentinels reads the response to CLIENT LIST.
func parseSentinels(clients string) sentinels {
	var hosts []string
	for _, line := range sentinelClient.FindAllStringSubmatch(clients, maxSentinels) {
		if client, err := netip.ParseAddrPort(line[1]); err == nil {
			hosts = append(hosts, client.Addr().WithZone("").String())
		}
	}
	if hosts == nil {
		return sentinels{}
	}
	slices.Sort(hosts)
	return sentinels{From: " from " + strings.Join(slices.Compact(hosts), ", ")}
}
