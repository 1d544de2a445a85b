package roster

import (
	"strings"

	"murakumo/internal/core/catalog"
)

// Word returns the state of a host as the terminal and the page show it: alive, stopped, dead,
// silent, heard, unknown or removed.
func (h Host) Word() string {
	switch {
	case h.Contact == Deaf:
		return "heard"
	case h.Contact == Silent:
		return "silent"
	case h.Status == catalog.Left:
		return "stopped"
	}
	return h.Status.String()
}

// Word returns what a host does for a service, or why it does nothing.
func (c Candidate) Word() string {
	switch {
	case !c.IsAlive():
		return c.Host.Word()
	case c.Role != Inactive && c.Role != Standby:
		return c.Role.String()
	case c.Paused:
		return "paused"
	case c.Drained:
		return "drained"
	case c.HeldBack && !c.Broken:
		return "held for move"
	case c.Remote && c.Role == Inactive:
		return "other site"
	case c.Reserved && c.Role == Inactive:
		return "never takes over"
	case c.Frozen:
		return "frozen"
	case c.IsStandingBy() && c.Readiness != Ready:
		return "not ready"
	}
	return c.Role.String()
}

// Word returns why a voter is missing.
func (v Voter) Word() string {
	switch {
	case v.Status == catalog.Unknown && v.Name == "":
		return "not in the cluster"
	case v.IsSilent() && v.Status == catalog.Dead:
		return "dead or cut off"
	case !v.IsAlive():
		return v.Host.Word()
	case v.AllDrained:
		return "drained"
	}
	return "not voting"
}

// MissingVoters returns the voters with the reason why each is missing: "srv1 drained, srv3 stopped".
func MissingVoters(all []Voter) string {
	var words []string
	for _, v := range all {
		words = append(words, v.Label()+" "+v.Word())
	}
	return strings.Join(words, ", ")
}

// Text returns what becomes of a service, as the end of a sentence that begins with its name.
func (o Outlook) Text() string {
	next, _ := o.Next()
	turn := "would fail over to " + next.Label()
	if o.ActiveStays {
		turn = "would have " + next.Label() + " as its next standby"
	}
	switch {
	case o.Outcome == NoQuorum && len(o.Missing) > 0:
		return "would have no quorum (" + MissingVoters(o.Missing) + ")"
	case o.Outcome == NoQuorum:
		return "would have no quorum"
	case o.Uncounted:
		return "would have only hosts that are drained or have not answered"
	case o.NeedsPromote:
		return "would need mrkmctl promote in another site"
	case o.Outcome == NoHost:
		return "would have no working host"
	case o.Outcome == OnlyCopy:
		return "would have no host with all transactions"
	case o.Outcome == Waits:
		return "would wait for " + o.awaited() + ", which may have transactions that the other replicas lack"
	case o.Outcome == Attempt:
		if len(o.Successors) > 1 {
			return turn + ", which is not ready"
		}
		return "would have only " + next.Label() + ", which is not ready"
	case o.WritesWait:
		return "would accept no writes (strict: too few replicas)"
	case o.Outcome == Takeover:
		return turn
	case o.Outcome == Follows:
		return "would follow the next primary, if the other tool chooses one"
	}
	return "would stay up"
}

// Brief returns the outlook of a failover in the few words of a table.
func (o Outlook) Brief() string {
	next, _ := o.Next()
	switch {
	case o.Outcome == NoQuorum:
		return "no quorum"
	case o.NeedsPromote:
		return "needs promote"
	case o.Outcome == NoHost:
		return "no host"
	case o.Outcome == OnlyCopy:
		return "only copy"
	case o.Outcome == Waits:
		return "waits for " + o.awaited()
	case o.Outcome == Attempt:
		return "doubtful"
	case o.WritesWait:
		return "to " + next.Label() + ", no writes"
	case o.Outcome == Takeover:
		return "to " + next.Label()
	case o.Outcome == Follows:
		return "follows"
	}
	return "not needed"
}

func (o Outlook) awaited() string {
	var names []string
	for _, h := range o.Awaited {
		names = append(names, h.Label())
	}
	return strings.Join(names, " or ")
}
