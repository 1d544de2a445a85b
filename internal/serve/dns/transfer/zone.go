package transfer

import (
	"iter"

	"github.com/miekg/dns"

	"murakumo/internal/core/catalog"
	local "murakumo/internal/serve/dns"
)

// recordSets returns the record sets that a name of the table can have in the zone, as names without the domain and
// types.
func recordSets(n *catalog.Name) iter.Seq2[string, uint16] {
	return func(yield func(string, uint16) bool) {
		for _, t := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeTXT, dns.TypeCNAME} {
			if !yield(n.Name(), t) {
				return
			}
		}
		if n.Serves() {
			_ = yield(catalog.ServiceName(n.Name(), "_tcp"), dns.TypeSRV) &&
				yield(catalog.ServiceName(n.Name(), "_udp"), dns.TypeSRV)
		}
	}
}

func zoneRules(r *local.Rules) *local.Rules {
	z := *r
	// Last-good records are left out, because a secondary server cannot know when they expire.
	z.LastGood = nil
	z.AllSites = true
	return &z
}

// zone returns all records of the domain. Records that we only forward are not part of it. The SOA comes first and last
// (RFC 5936 §2.2).
func zone(r *local.Rules, v *catalog.View) iter.Seq[dns.RR] {
	r = zoneRules(r)
	return func(yield func(dns.RR) bool) {
		soa := r.SOA(v)
		if !yield(soa) || !yield(r.NS()) {
			return
		}
		for n := range v.Names() {
			for rr := range records(r, v, n) {
				if !yield(rr) {
					return
				}
			}
		}
		yield(soa)
	}
}

// records returns the records of one name of the table, by zoneRules.
func records(r *local.Rules, v *catalog.View, n *catalog.Name) iter.Seq[dns.RR] {
	return func(yield func(dns.RR) bool) {
		for name, qtype := range recordSets(n) {
			if !r.Fits(name) { // it does not exist with the domain
				continue
			}
			q := dns.Question{Name: r.FullName(name), Qtype: qtype, Qclass: dns.ClassINET}
			for _, rr := range local.Answer(v, r, q, local.NoUpstream).Answer {
				// The answer to a CNAME includes the records of its target, which have a name of their own.
				if h := rr.Header(); h.Rrtype == qtype && h.Name == q.Name && !yield(rr) {
					return
				}
			}
		}
	}
}
