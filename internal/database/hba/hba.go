// Package hba compares the access rules of two PostgreSQL servers, as pg_hba.conf has them.
//
// Different lines prove nothing: a wider line can admit the same clients. So the package looks for
// one client that the first server certainly admits, and the second one certainly refuses. Where
// that depends on a resolver, on the members of a role or on a pattern, it finds none.
package hba

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// Rule is a line for clients on other hosts.
type Rule struct {
	Type      string   `json:"type"` // such as host or hostssl
	Databases []string `json:"databases"`
	Users     []string `json:"users"`
	// Address is a network such as 10.0.0.0/24, a host name, or a keyword such as all or samenet.
	Address string `json:"address"`
	// Rejects reports that the method is reject. Any other method counts as admitting.
	Rejects bool `json:"rejects,omitempty"`
	// Idle reports that the line is for TLS, which the server has turned off. It matches no client.
	Idle bool `json:"idle,omitempty"`
}

// String returns the line without its method.
func (r Rule) String() string {
	return fmt.Sprintf("%s %s %s %s", r.Type, strings.Join(r.Databases, ","), strings.Join(r.Users, ","), r.Address)
}

// Rules are all rules of a server, in their order: the first one that matches decides. They are nil
// if they are not known. Rules that are empty and not nil refuse everybody.
type Rules []Rule

// maxClients bounds the search. Files with hundreds of lines stay far below it.
const maxClients = 20000

// Refuse returns a rule by which another server admits a client that these rules refuse, and whether
// there is one. Connections for physical replication are no clients. Neither are the hosts of the
// servers, because often each file names only the other ones.
func (rules Rules) Refuse(other Rules, hosts []netip.Addr) (Rule, bool) {
	if rules == nil {
		return Rule{}, false
	}
	here, there := parse(rules.inForce()), parse(other.inForce())
	both, tried := slices.Concat(here, there), 0
	for _, r := range there {
		for c := range r.clients(both, hosts) {
			if tried++; tried > maxClients {
				return Rule{}, false
			}
			if isLockedOut(c, r, here, there) {
				return r.Rule, true
			}
		}
	}
	return Rule{}, false
}

// LackOnlyTLS reports whether these rules refuse a client of another server, and would refuse none with TLS turned on.
func (rules Rules) LackOnlyTLS(other Rules, hosts []netip.Addr) bool {
	withTLS := slices.Clone(rules)
	for i := range withTLS {
		withTLS[i].Idle = false
	}
	_, refuses := rules.Refuse(other, hosts)
	_, wouldRefuse := withTLS.Refuse(other, hosts)
	return refuses && !wouldRefuse
}

func (rules Rules) inForce() Rules {
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.Idle })
}

// isLockedOut reports whether a client of the rule r gets in there, and not here. Nobody knows its
// transport, so it has to be refused with each one that may work there.
func isLockedOut(c client, r line, here, there []line) bool {
	getsIn := false
	for _, c.transport = range transports["host"] {
		mayAdmit, mayRefuse := outcomes(there, c)
		if mayAdmitHere, _ := outcomes(here, c); mayAdmit && mayAdmitHere {
			return false
		}
		getsIn = getsIn || !mayRefuse && r.matchesTransport(c) == always
	}
	return getsIn
}

// outcomes returns what can happen to a client.
func outcomes(lines []line, c client) (mayAdmit, mayRefuse bool) {
	for _, l := range lines {
		m := l.matches(c)
		if m == never {
			continue
		}
		mayAdmit = mayAdmit || !l.Rejects
		mayRefuse = mayRefuse || l.Rejects
		if m == always {
			return mayAdmit, mayRefuse
		}
	}
	return mayAdmit, true
}

// client is a connection. Each of its words is one of a rule: "+staff" stands for a member of that
// role, and "all" for something that no rule names.
type client struct {
	transport      transport
	database, user string
	// origin is the word for its address if ip is not valid.
	origin string
	ip     netip.Addr
}

// clients returns clients of a rule that admits: one for each part into which lines cut that rule.
func (l line) clients(lines []line, hosts []netip.Addr) iter.Seq[client] {
	return func(yield func(client) bool) {
		if l.Rejects {
			return
		}
		databases, users := slices.Clone(l.Databases), slices.Clone(l.Users)
		for _, other := range lines {
			if other.Rejects && slices.Contains(l.Databases, all) {
				databases = append(databases, other.Databases...)
			}
			if other.Rejects && slices.Contains(l.Users, all) {
				users = append(users, other.Users...)
			}
		}
		databases = slices.DeleteFunc(databases, func(name string) bool { return name == replication })
		for _, c := range l.origins(lines, hosts) {
			for _, c.database = range databases {
				for _, c.user = range users {
					if !yield(c) {
						return
					}
				}
			}
		}
	}
}

// origins returns clients with only an address: those of the rule at which a network begins or has ended.
// In place of one of the hosts, it takes the next address.
func (l line) origins(lines []line, hosts []netip.Addr) (found []client) {
	if !l.network.IsValid() {
		found = append(found, client{origin: l.Address})
	}
	for _, other := range lines {
		if !other.network.IsValid() {
			continue
		}
		for _, ip := range []netip.Addr{other.network.Addr(), after(other.network)} {
			for ip.IsValid() && slices.Contains(hosts, ip) {
				ip = ip.Next()
			}
			isInside := l.network.Contains(ip) || l.Address == all && other.Rejects && other.network.Contains(ip)
			if c := (client{ip: ip}); isInside && !slices.Contains(found, c) {
				found = append(found, c)
			}
		}
	}
	return found
}

// after returns the first address after a network. It is not valid if there is none.
func after(network netip.Prefix) netip.Addr {
	bytes := network.Addr().AsSlice()
	for bit := network.Bits(); bit < 8*len(bytes); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes) // it has the length of an address
	return last.Next()
}
