package database

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// This file decides which server restarts next when settings or new programs wait for that.

// Restartable is a server that the daemon can start again with new settings or a new program.
type Restartable interface {
	// RestartDue returns what waits for a restart of the running server, "" if nothing does.
	RestartDue(ctx context.Context) (string, error)
	// Shutdown ends a replica in the orderly way, and returns when no process is left.
	Shutdown(ctx context.Context) error
}

// Member is a living data host during a restart of the servers.
type Member struct {
	Host netip.Addr `json:"-"`
	Name string     `json:"-"`
	Summary
	Run string `json:"run,omitempty"`
	// Mistake is why its server would not start again; "": nothing is known against it.
	Mistake string `json:"mistake,omitempty"`
	// Lowered is [Examination.Lowered] of a primary.
	Lowered []string `json:"lowered,omitempty"`
	// Manual reports that the daemon does not start its server.
	Manual bool `json:"manual,omitempty"`
}

// Members are all living data hosts.
type Members []Member

// primary returns the member that accepts writes.
func (all Members) primary() (Member, bool) {
	if i := slices.IndexFunc(all, func(m Member) bool { return m.Role == RolePrimary }); i >= 0 {
		return all[i], true
	}
	return Member{}, false
}

// Due returns the members that wait for a restart, in their order: the primary is the last one.
func (all Members) Due() Members {
	var replicas, primary Members
	for _, m := range all {
		switch {
		case m.RestartDue == "":
		case m.Role == RolePrimary:
			primary = append(primary, m)
		default:
			replicas = append(replicas, m)
		}
	}
	return append(replicas, primary...)
}

// Unsettled returns why no server may stop now, "" if all do what they should.
func (all Members) Unsettled() string {
	for _, m := range all {
		switch {
		case m.Role.Is(RolePrimary, RoleReplica):
		case m.Why != "":
			return fmt.Sprintf("%s follows no primary: %s", m.Name, m.Why)
		default:
			return m.Name + " follows no primary"
		}
	}
	switch p, found := all.primary(); {
	case !found:
		return "there is no primary"
	case p.Needed:
		return "no replica has all transactions of " + p.Name
	default:
		return p.Waits()
	}
}

// Cost returns what clients or data would lose if the server of a member stopped now, "" if nothing.
// The primary moves first.
func (all Members) Cost(m Member) string {
	p, _ := all.primary()
	switch {
	case m.Mistake != "":
		return m.Name + " would not come back: " + m.Mistake
	case p.Lowered != nil:
		return fmt.Sprintf("%s is lower than on the primary %s, which has to restart first. mrkmctl doctor has the steps", strings.Join(p.Lowered, ", "), p.Name)
	case slices.Contains(p.Confirming, m.Host) && len(p.Confirming) <= p.Acks:
		return fmt.Sprintf("commits would wait while %s restarts, because no other replica can confirm them", m.Name)
	}
	return ""
}
