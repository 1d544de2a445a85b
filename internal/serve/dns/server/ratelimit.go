package server

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
	"murakumo/internal/serve/dns/wire"
)

const (
	// The accounts of a limiter are a table of limiterSets × limiterWays: 65,536 of 24 bytes each.
	limiterSets = 1 << 14
	limiterWays = 4
	// limiterLocks is the number of locks, each for an equal share of the sets.
	limiterLocks = 64
)

// limiter limits how many equal responses a network gets per second over UDP. UDP source addresses can be forged: an
// attacker can have our responses sent to a victim. A network is a /24, or a /56 for IPv6. It has an account for each
// response, which fills with rate responses per second and holds as many.
type limiter struct {
	rate, slip int
	seed       maphash.Seed
	locks      [limiterLocks]sync.Mutex
	sets       [limiterSets][limiterWays]account

	// raised has the problem of dropped responses, which ends with the limit. raising spares its lock in a flood.
	raised  problem.Set
	raising loglimit.Limit
}

// account is how often a network may still get a response.
type account struct {
	key      uint64
	at       int64   // time of the last use in Unix nanoseconds; 0: never
	left     float32 // responses, at that time
	exceeded uint32  // responses since none were left
}

// decision is what to do with a response.
type decision uint8

const (
	send     decision = iota
	truncate          // send it without records and with TC, so that real clients retry over TCP
	drop
)

func newLimiter(rate, slip int) *limiter {
	return &limiter{rate: rate, slip: slip, seed: maphash.MakeSeed()}
}

// decide returns what to do with a response to a client.
func (l *limiter) decide(client netip.Addr, response []byte, now time.Time) decision {
	key := l.key(client, response)
	n := key % limiterSets
	lock := &l.locks[n%limiterLocks]
	lock.Lock()
	defer lock.Unlock()
	a := l.account(&l.sets[n], key, now)
	if a.left >= 1 {
		a.left--
		a.exceeded = 0
		return send
	}
	a.exceeded++
	if l.slip > 0 && a.exceeded%uint32(l.slip) == 0 {
		return truncate
	}
	return drop
}

// account returns the account of a key, filled up to the present. A new account replaces the fullest one of the set, so
// networks that reached the limit are not forgotten.
func (l *limiter) account(set *[limiterWays]account, key uint64, now time.Time) *account {
	rate, at := float32(l.rate), now.UnixNano()
	fullest := &set[0]
	for i := range set {
		a := &set[i]
		if a.at == 0 {
			a.left = rate
		} else if d := at - a.at; d > 0 { // the clock may have been set back
			a.left = float32(math.Min(float64(rate), float64(a.left)+float64(d)/float64(time.Second)*float64(rate)))
		}
		a.at = at
		if a.key == key {
			return a
		}
		if a.left > fullest.left {
			fullest = a
		}
	}
	*fullest = account{key: key, at: at, left: rate}
	return fullest
}

// key returns the account of a response. Responses to a network count together if they have the same records, or the same
// name without records, or the same error. NXDOMAIN counts by zone, because an attacker can invent any number of names.
func (l *limiter) key(client netip.Addr, response []byte) uint64 {
	bits := 24
	if client = client.Unmap().WithZone(""); client.Is6() {
		bits = 56
	}
	network, _ := client.Prefix(bits) // cannot fail for these lengths
	address := network.Addr().As16()

	var h maphash.Hash
	h.SetSeed(l.seed)
	h.Write(address[:])
	rcode := response[3] & 0xF
	h.WriteByte(rcode)
	question, end := foldQuestion(response)
	answers := binary.BigEndian.Uint16(response[6:]) > 0
	switch {
	case rcode == dns.RcodeSuccess && answers:
		h.Write(question[:end])
	case rcode == dns.RcodeSuccess:
		h.WriteByte(0)
		h.Write(question[:max(0, end-4)]) // without type and class
	case rcode == dns.RcodeNameError && !answers && binary.BigEndian.Uint16(response[8:]) > 0:
		// The owner of the SOA is the zone.
		zone, _, _ := dns.UnpackDomainName(response, wire.HeaderSize+end)
		h.WriteString(dns.CanonicalName(zone))
	}
	return h.Sum64()
}

// foldQuestion returns the question of a response in lower case and its length, 0 if there is none.
func foldQuestion(response []byte) (question [wire.MaxName + 4]byte, n int) {
	if binary.BigEndian.Uint16(response[4:]) != 1 {
		return question, 0
	}
	end, ok := wire.EndOfName(response, wire.HeaderSize)
	if n = end + 4 - wire.HeaderSize; !ok || wire.HeaderSize+n > len(response) {
		return question, 0
	}
	for i, c := range response[wire.HeaderSize : wire.HeaderSize+n] {
		if 'A' <= c && c <= 'Z' && i < n-4 {
			c += 'a' - 'A' // lengths of labels are lower than letters
		}
		question[i] = c
	}
	return question, n
}

// truncated returns a response without its records and with TC. It changes response.
func truncated(response []byte) []byte {
	_, n := foldQuestion(response)
	opt := findOPT(response)
	out := response[:wire.HeaderSize+n]
	out[2] = out[2]&^(wire.FlagAA>>8) | wire.FlagTC>>8
	out[3] &^= wire.FlagAD
	clear(out[6:wire.HeaderSize])
	if opt >= 0 {
		out = append(out, response[opt:opt+wire.OPTSize]...)
		clear(out[len(out)-2:]) // without options
		out[11] = 1
	}
	return out
}

// limit returns what to send over UDP instead of a response, nil for nothing. Clients on this host are exempt, because
// their address cannot be forged from outside. So are clients with a valid cookie (RFC 7873 §6).
func (s *Server) limit(l *limiter, response []byte, client netip.Addr, hasCookie bool) []byte {
	if l == nil || hasCookie || client.Unmap().IsLoopback() {
		return response
	}
	d := l.decide(client, response, time.Now())
	if d != send && s.limited.Allow() {
		s.log.Warn("rate-limit: a network repeats the same queries too often over UDP", "client", client)
	}
	switch d {
	case truncate:
		return truncated(response)
	case drop:
		if l.raising.Allow() {
			l.raised.Raise(problem.RateLimited.With(problem.Excess{Client: client.Unmap(), Limit: l.rate}))
		}
		return nil
	}
	return response
}
