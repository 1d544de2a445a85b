package dns

import (
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
)

// Tier describes the records of one priority in a response.
type Tier struct {
	Weights []uint16 // one for each record
	Fixed   int      // how many of the first records keep their place; the others are in random order
	Max     int      // the most records in a response
}

// IsRandom reports whether Balance needs random numbers: the records or their order differ between responses.
func (response *Response) IsRandom() bool {
	return slices.ContainsFunc(response.Tiers, func(t Tier) bool { return len(t.Weights) > 1 && t.Fixed < min(t.Max, len(t.Weights)) })
}

// Balance selects and orders the records of each tier for one response.
func (response *Response) Balance(rng balance.Rand) {
	if len(response.Tiers) == 0 {
		return
	}
	first := len(response.Answer)
	for _, t := range response.Tiers {
		first -= len(t.Weights)
	}
	all := response.Answer[first:]
	response.Answer = response.Answer[:first:first]
	for _, t := range response.Tiers {
		cs := make([]balance.Candidate, len(t.Weights))
		for i, w := range t.Weights {
			cs[i] = balance.CandidateOf(w, uint32(i))
		}
		for _, c := range balance.Choose(cs, t.Fixed, t.Max, rng) {
			response.Answer = append(response.Answer, all[c.Number()])
		}
		all = all[len(t.Weights):]
	}
	response.Tiers = nil
	// The addresses of hosts that are no longer in the answer.
	response.Additional = slices.DeleteFunc(response.Additional, func(host dns.RR) bool {
		return !slices.ContainsFunc(response.Answer, func(rr dns.RR) bool {
			srv, ok := rr.(*dns.SRV)
			return ok && srv.Target == host.Header().Name
		})
	})
}

// addresses answers with the A or AAAA records of these priorities. All have the lowest TTL among them: a set of
// records has one TTL (RFC 2181 §5.2).
func (r *Rules) addresses(v *catalog.View, n *catalog.Name, es []catalog.Entry, priorities []catalog.Priority, q dns.Question) Response {
	rule, most := r.balancing(n.Name())
	response := Response{Authoritative: true}
	hdr := r.header(q.Name, q.Qtype, catalog.MaxTTL)
	seen := map[netip.Addr]bool{}
	for _, priority := range priorities {
		var tier []*catalog.Entry
		for i := range es {
			e := &es[i]
			if !e.Active || e.Priority != priority || e.Addr.Is4() != (q.Qtype == dns.TypeA) || e.Target() != "" {
				continue
			}
			hdr.Ttl = min(hdr.Ttl, e.TTL)
			// Several owners may publish an address, but a set has no duplicates (RFC 2181 §5).
			if !seen[e.Addr] {
				seen[e.Addr] = true
				tier = append(tier, e)
			}
		}
		if len(tier) == 0 {
			continue
		}
		fixed := 0
		if rule != nil && rule.Algorithm.BySource() && len(tier) > 1 {
			var at balance.Place
			at, response.Sources = placeOf(v, rule.Sources, sharingSite(r.site(v), tier))
			response.BySource = rule
			fixed = balance.Arrange(rule.Algorithm, tier, at)
		}
		t := Tier{Fixed: fixed, Max: most}
		for _, e := range tier {
			t.Weights = append(t.Weights, e.Weight)
			response.Answer = append(response.Answer, addressRecord(hdr, e.Addr))
		}
		response.Tiers = append(response.Tiers, t)
	}
	for _, rr := range response.Answer {
		rr.Header().Ttl = hdr.Ttl
	}
	if len(response.Answer) == len(response.Tiers) { // one record of each priority
		response.Tiers = nil
	}
	return response
}

// addressRecord returns an A or AAAA record. The family of the address decides its type.
func addressRecord(hdr dns.RR_Header, a netip.Addr) dns.RR {
	if a.Is4() {
		hdr.Rrtype = dns.TypeA
		return &dns.A{Hdr: hdr, A: a.AsSlice()}
	}
	hdr.Rrtype = dns.TypeAAAA
	return &dns.AAAA{Hdr: hdr, AAAA: a.AsSlice()}
}

// balancing returns the rule of balancing for a name, nil for none, and the most records of one priority in a response.
func (r *Rules) balancing(name string) (rule *config.Balance, most int) {
	for i := range r.Balancing {
		if rule := &r.Balancing[i]; rule.Destination.MatchString(name) {
			if rule.MaxIPNum > 0 {
				return rule, rule.MaxIPNum
			}
			return rule, r.MaxIPNum
		}
	}
	return nil, r.MaxIPNum
}

// Sources is whether this node has a place among the sources of a rule. Without one, the order is random.
type Sources uint8

const (
	HasPlace       Sources = iota + 1 // this node is one of them
	NoActiveSource                    // no source has an active record
	NotASource                        // this node is none of them
)

// HasActiveSource reports whether one of the sources of a rule has an active record.
func HasActiveSource(v *catalog.View, sources []string) bool {
	_, state := placeOf(v, sources, "")
	return state != NoActiveSource
}

// sharingSite returns the site if a tier has a record there: then the sources of other sites have other records. Else it returns "".
func sharingSite(site string, tier []*catalog.Entry) string {
	if slices.ContainsFunc(tier, func(e *catalog.Entry) bool { return e.Site() == site }) {
		return site
	}
	return ""
}

// placeOf returns the place of this node among the sources, which are names of the table. A host counts once, also with
// several addresses. A static record belongs to no node and counts with its own address. Sources that are far from
// a site do not count.
func placeOf(v *catalog.View, sources []string, site string) (balance.Place, Sources) {
	var addrs []netip.Addr
	for _, source := range sources {
		for _, e := range v.Name(source).Answers() {
			switch {
			case !e.Active || e.Priority > catalog.Origin, balance.DistanceOf(site, e.Site()) == balance.Far:
			case e.Static:
				addrs = append(addrs, e.Addr)
			default:
				addrs = append(addrs, e.Owner)
			}
		}
	}
	place := balance.PlaceOf(v.Self(), addrs)
	switch {
	case place.Known():
		return place, HasPlace
	case len(addrs) == 0:
		return place, NoActiveSource
	}
	return place, NotASource
}
