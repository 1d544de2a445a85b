package arbiter

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"

	"murakumo/internal/lib/deflate"
)

// message is what voters and clients send to each other. It has one kind of content.
type message struct {
	// Arbiter is the one that the sender knows, zero if it knows none.
	Arbiter  Identity  `json:"arbiter,omitzero"`
	Raft     []byte    `json:"raft,omitempty"`
	Greeting *greeting `json:"greeting,omitempty"`
	Request  *request  `json:"request,omitempty"`
	Response *response `json:"response,omitempty"`
	// Bundle has many requests or responses.
	Bundle []message `json:"bundle,omitempty"`
}

// greeting introduces a voter.
type greeting struct {
	ID     uint64       `json:"id"`
	Voters []netip.Addr `json:"voters"` // as configured
	// Agreed is the arbiter that the voter agreed to start.
	Agreed Identity `json:"agreed,omitzero"`
	// Members are the voters of the sender's arbiter after the entry with this index.
	Members []Member `json:"members,omitempty"`
	Index   uint64   `json:"index,omitempty"`
	// Answer reports that the greeting answers another one.
	Answer bool `json:"answer,omitempty"`
	// Invites reports that the sender leads, and wants the receiver to vote.
	Invites bool    `json:"invites,omitempty"`
	Seating Seating `json:"seating,omitzero"`
}

// request asks a voter for something. The client repeats it with the same number.
type request struct {
	Client uint64 `json:"client"`
	Number uint64 `json:"number"`

	Read    string       `json:"read,omitempty"`
	Swap    *swap        `json:"swap,omitempty"`
	Status  bool         `json:"status,omitempty"`
	Brief   bool         `json:"brief,omitempty"`   // the status needs no leases
	Replace []netip.Addr `json:"replace,omitempty"` // old and new voter
	Recover bool         `json:"recover,omitempty"` // only from the voter's own host
	Resign  bool         `json:"resign,omitempty"`  // without a response, too

	// Away and Known belong to Recover, see [Arbiter.RecoverAway].
	Away  bool             `json:"away,omitempty"`
	Known map[string]Lease `json:"known,omitempty"`
}

// response answers the request with the same number.
type response struct {
	Number uint64 `json:"number"`
	// Leader names the voter to ask instead. Then this is not an answer.
	Leader netip.Addr `json:"leader,omitzero"`
	Lease  Lease      `json:"lease,omitzero"`
	// Applied is the entry of the log up to which a Read knows all changes.
	Applied uint64      `json:"applied,omitempty"`
	Swapped bool        `json:"swapped,omitempty"`
	Voter   *VoterState `json:"voter,omitempty"`
	Error   string      `json:"error,omitempty"`
	// Unwritable reports that the voter could store no change now.
	Unwritable bool `json:"unwritable,omitempty"`
}

// VoterState is what one voter knows of its arbiter.
type VoterState struct {
	Arbiter Identity   `json:"arbiter"`
	ID      uint64     `json:"id"`
	Leader  netip.Addr `json:"leader,omitzero"` // invalid if there is none
	Members []Member   `json:"members"`         // none if its database is new
	// Leases are those on its disk. Perhaps no other voter has the last changes.
	Leases map[string]Lease `json:"leases"`
	End    LogEnd           `json:"end,omitzero"`
	// Problem is why the voter cannot vote, "" if it can.
	Problem string `json:"problem,omitempty"`
}

// Votes reports whether the voter counts for a majority.
func (s VoterState) Votes() bool { return s.Problem == "" }

// KnowsMore reports whether a recovery should begin with this voter, and not with another one.
func (s VoterState) KnowsMore(than VoterState) bool {
	return s.End.compare(than.End) > 0
}

// KnowsMost returns the voter with which a recovery should begin. It can have another address than the others have stored.
func KnowsMost(answers map[netip.Addr]VoterState) (best netip.Addr) {
	for _, at := range slices.SortedFunc(maps.Keys(answers), netip.Addr.Compare) {
		if !best.IsValid() || answers[at].KnowsMore(answers[best]) {
			best = at
		}
	}
	return best
}

// Voting returns the hosts that vote, as those know that answered. After a change of the configuration, other hosts vote than it
// lists, until an operator has replaced them.
func Voting(answers map[netip.Addr]VoterState) (all []netip.Addr) {
	for _, s := range answers {
		for _, m := range s.Members {
			all = append(all, m.Address)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// packed is the first byte of a compressed message. What is sent has to be shorter than 60,000 bytes, which is enough for a
// thousand leases.
const packed = 'z'

// pack encodes a message.
func pack(m message) []byte {
	b := encode(m)
	if len(b) <= deflate.PacketSize {
		return b
	}
	return deflate.Append([]byte{packed}, b)
}

// unpack decodes a message.
func unpack(b []byte) (m message, err error) {
	if len(b) > 0 && b[0] == packed {
		if b, err = deflate.Expand(b[1:]); err != nil {
			return m, err
		}
	}
	return m, json.Unmarshal(b, &m)
}

// parts returns the messages in a bundle, or else the message itself.
func (m message) parts() []message {
	if len(m.Bundle) == 0 {
		return []message{m}
	}
	all := slices.Clone(m.Bundle)
	for i := range all {
		all[i].Arbiter = m.Arbiter
	}
	return all
}

// packet is a message with the address that it goes to.
type packet struct {
	to netip.Addr
	message
}
