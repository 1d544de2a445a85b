package control

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
)

// Arbiter is what the voters know of the leases of exclusive aliases.
type Arbiter struct {
	Voters []Voter `json:"voters"`
	Leases []Lease `json:"leases"`
	// Advice is what to do if most voters are lost, otherwise empty.
	Advice string `json:"advice,omitempty"`
}

// Voter is a host that stores leases.
type Voter struct {
	Address netip.Addr `json:"address"`
	State   VoterState `json:"state"`
	Problem string     `json:"problem,omitempty"` // why it waits
}

// Lease describes which node may be active for an exclusive alias.
type Lease struct {
	Name string `json:"name"`
	// Holder is the node that may act, invalid if there is none or it is not in the table.
	Holder netip.Addr `json:"holder,omitzero"`
	Token  uint64     `json:"token"`
	// Next are the other nodes that could take over now, the first one first.
	Next []netip.Addr `json:"next"`
	// Obstacle is why none can.
	Obstacle string `json:"obstacle,omitempty"`
}

// ArbiterText describes the arbiter for people.
func ArbiterText(a Arbiter) string {
	var b strings.Builder
	for _, v := range a.Voters {
		state := string(v.State)
		if v.State == VoterSilent {
			state = "does not answer"
		}
		if v.Problem != "" {
			state += ": " + v.Problem
		}
		fmt.Fprintf(&b, "%-15s  %s\n", v.Address, state)
	}
	for _, l := range a.Leases {
		fmt.Fprintf(&b, "%s: ", l.Name)
		if l.Holder.IsValid() {
			fmt.Fprintf(&b, "%s may act (token %d). If it dies, ", l.Holder, l.Token)
		} else {
			b.WriteString("no host may act. Now ")
		}
		if l.Obstacle != "" {
			fmt.Fprintf(&b, "no host can take over: %s.\n", l.Obstacle)
		} else {
			fmt.Fprintf(&b, "%s can take over.\n", l.Next[0])
		}
	}
	if len(a.Leases) == 0 {
		b.WriteString("no alias is exclusive\n")
	}
	if a.Advice != "" {
		fmt.Fprintf(&b, "\n%s\n", a.Advice)
	}
	return b.String()
}

func (h *handler) arbiter(_ http.ResponseWriter, r *http.Request) (any, error) {
	return h.node.Survey.Arbiter(r.Context())
}

// votersBody is the body of POST /v1/arbiter/voters.
type votersBody struct {
	Old netip.Addr `json:"old"`
	New netip.Addr `json:"new"`
}

func (h *handler) replaceVoter(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body votersBody
	if err := readJSON(r, &body); err != nil {
		return nil, err
	}
	if !body.Old.IsValid() || !body.New.IsValid() {
		return nil, Errorf(Invalid, "old and new must be addresses of hosts")
	}
	return struct{}{}, h.node.Voters.ReplaceVoter(r.Context(), body.Old, body.New)
}

// lostBody is the body of POST /v1/arbiter/recover.
type lostBody struct {
	Lost []netip.Addr `json:"lost"`
}

// parseLost reads the addresses of hosts, with commas between them. kind is what they are, for people.
func parseLost(text, kind string) (b lostBody, err error) {
	for text := range strings.SplitSeq(text, ",") {
		a, err := netip.ParseAddr(text)
		if err != nil {
			return b, Errorf(Invalid, "expected the addresses of the %s that are lost for good, such as 10.0.0.55,10.0.0.77", kind)
		}
		b.Lost = append(b.Lost, a)
	}
	return b, nil
}

func (h *handler) recoverArbiter(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body lostBody
	if err := readJSON(r, &body); err != nil {
		return nil, err
	}
	return struct{}{}, h.node.Voters.RecoverArbiter(r.Context(), body.Lost)
}

// leaseBody is the body of POST /v1/arbiter/release.
type leaseBody struct {
	Alias string       `json:"alias"`
	Lost  []netip.Addr `json:"lost,omitempty"`
}

func (h *handler) releaseLease(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body leaseBody
	if err := readJSON(r, &body); err != nil {
		return nil, err
	}
	return struct{}{}, h.node.Voters.ReleaseLease(r.Context(), body.Alias, body.Lost)
}

// Arbiter returns what the voters know.
func (c *Client) Arbiter(ctx context.Context) (Arbiter, error) {
	var a Arbiter
	err := c.call(ctx, readTimeout, http.MethodGet, "/v1/arbiter", nil, &a)
	return a, err
}

// ReplaceVoter makes the second host a voter in place of the first one.
func (c *Client) ReplaceVoter(ctx context.Context, old, next string) error {
	var body votersBody
	var err1, err2 error
	body.Old, err1 = netip.ParseAddr(old)
	body.New, err2 = netip.ParseAddr(next)
	if err1 != nil || err2 != nil {
		return Errorf(Invalid, "expected the addresses of the old and the new voter, such as 10.0.0.77,10.0.0.78")
	}
	return c.call(ctx, changeTimeout, http.MethodPost, "/v1/arbiter/voters", body, nil)
}

// RecoverArbiter starts a new arbiter from what the voter on this host knows.
func (c *Client) RecoverArbiter(ctx context.Context, lost string) error {
	body, err := parseLost(lost, "voters")
	if err != nil {
		return err
	}
	return c.call(ctx, changeTimeout, http.MethodPost, "/v1/arbiter/recover", body, nil)
}

// ReleaseLease lets every node take the lease of an alias. lost has the addresses of the hosts that could, with commas; "": none is known.
func (c *Client) ReleaseLease(ctx context.Context, alias, lost string) error {
	body := leaseBody{Alias: alias}
	if lost != "" {
		hosts, err := parseLost(lost, "hosts")
		if err != nil {
			return err
		}
		body.Lost = hosts.Lost
	}
	return c.call(ctx, changeTimeout, http.MethodPost, "/v1/arbiter/release", body, nil)
}
