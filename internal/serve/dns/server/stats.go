package server

import (
	"context"
	"encoding/binary"
	"sync/atomic"

	"github.com/miekg/dns"

	"murakumo/internal/lib/histogram"
	"murakumo/internal/serve/dns/forward"
	"murakumo/internal/serve/dns/wire"
)

// protocol is how a query came.
type protocol uint8

const (
	overUDP protocol = iota
	overTCP
	overTLS
	protocols
)

func (p protocol) String() string { return [...]string{"udp", "tcp", "tls"}[p] }

// counters count the responses of one worker, or those of all connections. Workers do not share them, so that their
// CPUs do not wait for each other.
type counters struct {
	responses [protocols][len(countedTypes)][results]atomic.Uint64
	// durations are those of responses without an upstream.
	durations  histogram.Histogram
	unresolved func(question []byte) // see Config
}

// countedTypes are the types of questions that are counted by themselves. The first stands for all others.
var countedTypes = [...]uint16{
	0, dns.TypeA, dns.TypeAAAA, dns.TypePTR, dns.TypeSRV, dns.TypeTXT, dns.TypeCNAME, dns.TypeHTTPS, dns.TypeMX, dns.TypeNS, dns.TypeSOA, dns.TypeANY,
}

// typeIndex has the index in countedTypes of each type below 256.
var typeIndex = func() (index [256]uint8) {
	for i, t := range countedTypes {
		index[t] = uint8(i)
	}
	index[0] = 0
	return index
}()

// resultKind is what a response says.
type resultKind uint8

const (
	answered resultKind = iota
	noData
	cut
	noName
	serverFailure
	refused
	otherResult
	results
)

func (r resultKind) String() string {
	return [...]string{"answer", "nodata", "truncated", "nxdomain", "servfail", "refused", "other"}[r]
}

func (c *counters) count(p protocol, response []byte) {
	result := resultOf(response)
	c.responses[p][typeOf(response)][result].Add(1)
	if noName <= result && result <= refused && c.unresolved != nil {
		c.unresolved(response[wire.HeaderSize:])
	}
}

func typeOf(response []byte) uint8 {
	at := wire.HeaderSize
	for at < len(response) && response[at] != 0 {
		at += int(response[at]) + 1
	}
	if at+2 >= len(response) || response[5] == 0 || response[at+1] != 0 {
		return 0
	}
	return typeIndex[response[at+2]]
}

func resultOf(response []byte) resultKind {
	switch response[3] & 0xF {
	case dns.RcodeSuccess:
		switch {
		case response[2]&(wire.FlagTC>>8) != 0:
			return cut
		case binary.BigEndian.Uint16(response[6:]) == 0:
			return noData
		}
		return answered
	case dns.RcodeNameError:
		return noName
	case dns.RcodeServerFailure:
		return serverFailure
	case dns.RcodeRefused:
		return refused
	}
	return otherResult
}

// newCounters returns counters that Stats includes.
func (s *Server) newCounters() *counters {
	s.countersMu.Lock()
	defer s.countersMu.Unlock()
	c := &counters{unresolved: s.cfg.Unresolved}
	s.counters = append(s.counters, c)
	return c
}

// Stats are the counters of a server since its start.
type Stats struct {
	Responses []ResponseCount
	// Durations are the response times of queries that needed no upstream.
	Durations   histogram.Totals
	Connections int // open over TCP and TLS
	Forwarder   forward.Stats
}

// ResponseCount is the number of responses of one kind. There are some dozens of kinds.
type ResponseCount struct {
	Protocol, Type, Result string
	Count                  uint64
}

// Stats returns the present counters.
func (s *Server) Stats() Stats {
	s.countersMu.Lock()
	all := s.counters
	s.countersMu.Unlock()
	stats := Stats{Connections: s.conns.count() + s.refused.count(), Forwarder: s.forwarder.Stats(s.policy.Load().routes)}
	durations := make([]*histogram.Histogram, len(all))
	for i, c := range all {
		durations[i] = &c.durations
	}
	stats.Durations = histogram.Sum(durations...)
	for p := range protocols {
		for t, qtype := range countedTypes {
			for r := range results {
				n := ResponseCount{Protocol: p.String(), Type: "other", Result: r.String()}
				if qtype != 0 {
					n.Type = dns.TypeToString[qtype]
				}
				for _, c := range all {
					n.Count += c.responses[p][t][r].Load()
				}
				if n.Count > 0 {
					stats.Responses = append(stats.Responses, n)
				}
			}
		}
	}
	return stats
}

// TestUpstreams queries the servers for other names, and returns when they have responded, or the time for that is over.
func (s *Server) TestUpstreams(ctx context.Context) { s.forwarder.Test(ctx) }
