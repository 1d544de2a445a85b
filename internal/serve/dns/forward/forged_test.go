package forward

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/serve/dns/wire"
	"murakumo/internal/testkit/needs"
)

// TestManyForgedResponses sends thousands of forged responses to the sockets of open queries. The attacker knows the port
// and the question, and guesses the identifier and the case of letters, or only the case. All are ignored, and the
// client gets the true response over TCP.
func TestManyForgedResponses(t *testing.T) {
	const queries = 200
	forgeries := needs.Size(50, 250, 2500) // for each socket
	waiting := make(chan struct{}, queries)
	var mu sync.Mutex
	overTCP := 0
	s := newServer(true, discard, dnstest.Resolvers(dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) {
		if w.LocalAddr().Network() == "udp" {
			waiting <- struct{}{} // and never responds
			return
		}
		mu.Lock()
		overTCP++
		mu.Unlock()
		dnstest.AnswerA(w, r, "192.0.2.1")
	}))...)
	addr := s.start(t)
	rng := rand.New(rand.NewPCG(needs.Seed(t), 2))
	pool := s.routes.fallback.upstreams[0].udp
	for i := range queries {
		c := dnstest.Dial(t, "udp", addr)
		name := fmt.Sprintf("a-name-with-many-letters-%d.example.org.", i)
		dnstest.Send(t, c, question(name))
		<-waiting
		for socket, id := range pool.openIDs() {
			raw := dnstest.Pack(t, dnstest.WithA(question(name), "203.0.113.66"))
			packed := raw[wire.HeaderSize : wire.HeaderSize+len(name)+1]
			lowered := bytes.Clone(packed) // the name has no capital letters
			for range forgeries {
				// In half of the queries, the attacker knows the identifier.
				if i%2 == 0 {
					id = uint16(rng.Uint32())
				}
				binary.BigEndian.PutUint16(raw, id)
				guess := randomSpelling(lowered, rng.Uint64())
				copy(packed, lowered)
				guess.apply(packed)
				socket.received(bytes.Clone(raw))
			}
		}
		r := dnstest.Receive(t, c)
		if got, want := dnstest.Lines(r.Answer), dnstest.Text(name+" 77 IN A 192.0.2.1"); got != want {
			t.Fatalf("%s: got %s", name, got)
		}
	}
	if overTCP != queries {
		t.Errorf("%d of %d queries were repeated over TCP", overTCP, queries)
	}
}

// openIDs returns the sockets with open queries, and the identifier of the first query.
func (p *pool) openIDs() map[*socket]uint16 {
	open := map[*socket]uint16{}
	for _, s := range p.sockets() {
		s.mu.Lock()
		if len(s.open) > 0 {
			open[s] = s.open[0].id
		}
		s.mu.Unlock()
	}
	return open
}

// TestForgedCase: an attacker who knows everything but the case of letters has to guess that.
func TestForgedCase(t *testing.T) {
	key := keyOf(question("a-name-with-more-letters-than-anybody-guesses.example.org."))
	rng := rand.New(rand.NewPCG(needs.Seed(t), 4))
	spelled := randomSpelling(key.name(), rng.Uint64())
	sent := appendQuery(nil, key, spelled, false)
	open := newPending(attemptRef{}, sent, 0)
	raw := bytes.Clone(sent)
	raw[2] |= wire.FlagQR >> 8
	if open.compare(raw) != matching {
		t.Fatal("the true response is ignored")
	}
	for range needs.Size(10_000, 100_000, 1_000_000) {
		guess := randomSpelling(key.name(), rng.Uint64())
		if guess == spelled {
			continue
		}
		copy(raw[wire.HeaderSize:], key.name())
		guess.apply(raw[wire.HeaderSize:])
		if got := open.compare(raw); got != otherCase {
			t.Fatalf("%q: %d", raw, got)
		}
	}
}

// TestForgedBits: each bit of the question counts, and so do those of the header that make it a response.
func TestForgedBits(t *testing.T) {
	q := question("example.org.")
	q.SetEdns0(1232, false)
	key := keyOf(q)
	sent := appendQuery(nil, key, randomSpelling(key.name(), 0x5a5a), false)
	open := newPending(attemptRef{}, sent, 0)
	valid := bytes.Clone(sent)
	valid[2] |= wire.FlagQR >> 8
	for bit := range 8 * (wire.HeaderSize + int(open.length)) {
		raw := bytes.Clone(valid)
		raw[bit/8] ^= 0x80 >> (bit % 8)
		free := bit < 16 || bit >= 21 && bit < 32 || bit >= 48 && bit < 96 // identifier, other flags, other counts
		if got := open.compare(raw); (got == matching) != free {
			t.Errorf("bit %d: %d", bit, got)
		}
	}
}

// TestForgedSource: packets from other addresses than the upstream's do not arrive, because the sockets are connected.
func TestForgedSource(t *testing.T) {
	queries := make(chan *dns.Msg, 1)
	from := make(chan net.Addr, 1)
	release := make(chan struct{})
	upstream := dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) {
		queries <- r
		from <- w.RemoteAddr()
		<-release
		dnstest.AnswerA(w, r, "192.0.2.1")
	})
	c := dnstest.Dial(t, "udp", serve(t, upstream))
	dnstest.Send(t, c, question("example.org."))
	raw := dnstest.Pack(t, dnstest.WithA(<-queries, "203.0.113.66")) // everything is right but the source
	to := (<-from).(*net.UDPAddr)
	for _, source := range []*net.UDPAddr{{IP: net.IPv4(127, 0, 0, 1)}, {IP: net.IPv4(127, 0, 0, 66), Port: int(upstream.Port())}} {
		forger, err := net.DialUDP("udp", source, to)
		dnstest.Fatal(t, err)
		for range 1000 {
			forger.Write(raw)
		}
		forger.Close()
	}
	close(release)
	if got, want := dnstest.Lines(dnstest.Receive(t, c).Answer), dnstest.Text("example.org. 77 IN A 192.0.2.1"); got != want {
		t.Errorf("got %s", got)
	}
}

// TestErrorWithoutQuestion: some errors come as a bare header. An answer never counts without its question.
func TestErrorWithoutQuestion(t *testing.T) {
	q := question("example.org.")
	p := newPending(attemptRef{}, dnstest.Pack(t, q), 0)
	for rcode, want := range map[int]match{
		dns.RcodeFormatError: matching, dns.RcodeNotImplemented: matching, dns.RcodeRefused: matching,
		dns.RcodeSuccess: foreign, dns.RcodeNameError: foreign,
	} {
		header := dnstest.Pack(t, &dns.Msg{MsgHdr: dns.MsgHdr{Id: q.Id, Response: true, Rcode: rcode}})
		if got := p.compare(p.addQuestion(header)); got != want {
			t.Errorf("%s: %v, want %v", dns.RcodeToString[rcode], got, want)
		}
	}
}
