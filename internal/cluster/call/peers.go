package call

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/proof"
)

// Peers carries the requests of this host to other hosts, and passes theirs to the handlers.
type Peers struct {
	*Calls
	view     func() *catalog.View
	handlers map[string]handler // by the name of the request; not changed after Run begins
	keys     Keys
	heard    sync.Map // when the last request came from each address
}

// handler is a [Handler] that takes and returns JSON.
type handler struct {
	route  Route
	serve  func(ctx context.Context, from netip.Addr, m message) []byte
	served *atomic.Int64 // how many requests it has had
}

// message is a request as it travels: a JSON object with a field that has the name of the request,
// and its arguments as the value. All releases skip other fields.
type message struct {
	name string
	args json.RawMessage
	// sender is the host for which a relay sends the request. It is invalid in all other messages.
	sender netip.Addr
	// seal is zero unless the request is guarded, and the caller has a key for it.
	seal seal
}

// senderField is the name of message.sender in JSON.
const senderField = "from"

// null is the reply to a request that is unknown or malformed.
var null = json.RawMessage("null")

// NewPeers returns the peers of a daemon. See [New] for send.
func NewPeers(send func(to netip.Addr, b []byte), view func() *catalog.View) *Peers {
	p := &Peers{view: view, handlers: map[string]handler{}, keys: func(string) map[string]proof.Keyring { return nil }}
	p.Calls = New(send, func(ctx context.Context, source netip.Addr, request []byte) []byte {
		p.heard.Store(source, time.Now())
		return p.dispatch(ctx, source, request)
	})
	relayRequest.Handle(p, p.relay)
	return p
}

// Handles reports whether a request has a handler on this host.
func (p *Peers) Handles(d Declaration) bool {
	_, handled := p.handlers[d.Name]
	return handled
}

// Forget removes the handler of a request, so that a test can play a host whose release lacks it.
func (p *Peers) Forget(name string) { delete(p.handlers, name) }

// Served returns how many requests of each name this host has had, so that a test can count the cost of a command.
func (p *Peers) Served() map[string]int {
	counts := map[string]int{}
	for name, h := range p.handlers {
		counts[name] = int(h.served.Load())
	}
	return counts
}

// Heard returns the nodes from which a request has come since a time. Of a relayed request, that is
// the relay.
func (p *Peers) Heard(since time.Time) []netip.Addr {
	all := []netip.Addr{}
	for from, at := range p.heard.Range {
		if at.(time.Time).After(since) {
			all = append(all, from.(netip.Addr))
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// exchange sends an encoded request to a host, which can be this one, and returns the encoded reply.
func (p *Peers) exchange(ctx context.Context, to netip.Addr, request []byte) (json.RawMessage, error) {
	if to == p.view().Self() {
		return p.dispatch(ctx, to, request), nil
	}
	return p.Do(ctx, to, request)
}

// dispatch passes an encoded request to its handler, and returns the encoded reply.
func (p *Peers) dispatch(ctx context.Context, source netip.Addr, request []byte) json.RawMessage {
	m, known := p.parse(request)
	if !known {
		return null
	}
	h := p.handlers[m.name]
	h.served.Add(1)
	if h.route == Relayable && m.sender.IsValid() {
		return h.serve(ctx, m.sender, m)
	}
	return h.serve(ctx, source, m)
}

// parse decodes a request. known is false if it is malformed, or if this host has no handler for it.
func (p *Peers) parse(request []byte) (m message, known bool) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(request, &fields) // malformed JSON has no fields
	var sender netip.Addr
	_ = json.Unmarshal(fields[senderField], &sender) // only a relay adds it
	var proved seal
	_ = json.Unmarshal(fields[sealField], &proved) // most requests have none
	for name, args := range fields {
		if _, handled := p.handlers[name]; handled {
			return message{name: name, args: args, sender: sender, seal: proved}, true
		}
	}
	return message{}, false
}

func (m message) encode() []byte {
	fields := map[string]json.RawMessage{m.name: m.args}
	if m.sender.IsValid() {
		fields[senderField] = encode(m.sender)
	}
	if m.seal.Proof != nil {
		fields[sealField] = encode(m.seal)
	}
	return encode(fields)
}

// encode returns the JSON of a value. It is empty for a value that JSON cannot have, such as NaN.
func encode[T any](value T) json.RawMessage {
	b, _ := json.Marshal(value)
	return b
}
