package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config/address"
	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
)

// Resolver is an upstream DNS server.
type Resolver struct {
	// Suffix is the end of the names that are forwarded to this server, in lower case and
	// without dots at its ends; "" for all. The longest suffix that matches a name applies.
	Suffix string
	Addr   netip.AddrPort
	// TLS is for DNS over TLS (RFC 7858). The certificate must be valid for Name, or without a name for
	// the address. With Insecure, any certificate is accepted.
	TLS, Insecure bool
	Name          string
}

// String returns the suffix, if there is one, and the address.
func (r Resolver) String() string {
	if r.Suffix == "" {
		return r.address()
	}
	return r.Suffix + " " + r.address()
}

// address returns the resolver in the form of the file, without its suffix.
func (r Resolver) address() string {
	s := r.Addr.String()
	if r.TLS {
		s = overTLS + s
	}
	if r.Insecure {
		s += "#" + anyCertificate
	} else if r.Name != "" {
		s += "#" + r.Name
	}
	return s
}

// overTLS is the prefix of an upstream with DNS over TLS.
const overTLS = "tls://"

// anyCertificate is the word in place of a name that switches the verification off.
const anyCertificate = "insecure"

// aResolver is the form of an entry.
const aResolver = "an IP address, with :port if it is not 53, or tls://address:port#name"

// upstreams is a list of DNS servers, or a mapping from suffix to such a list.
var upstreams = form[Config]{
	read:   (*loader).resolver,
	print:  func(c *Config) *tree.Node { return tree.NotEmpty(resolverNode(c)) },
	schema: func() schema.Schema { return schema.Either(listSchema(), schema.Map(schema.OrNull(listSchema()))) },
	values: "addresses, `tls://address:port#name`, or a mapping from suffix to these",
}

// resolver reads a list, or a mapping from suffix to list.
func (l *loader) resolver(v tree.Value, c *Config) {
	if v.Kind != tree.Mapping {
		l.resolvers(v, "", c)
		return
	}
	seen := map[string]bool{}
	l.Each(v, "", func(name tree.Item, v tree.Value) {
		suffix := domainOf(name.Text)
		if err := catalog.ValidName(suffix); err != nil && name.Text != "." {
			l.Problem(name.Place, v.Key, "expected a domain, or . for all other names: %s", err)
			return
		}
		if seen[suffix] {
			l.Problem(name.Place, v.Key, "given twice: write its resolvers as one list")
			return
		}
		seen[suffix] = true
		before, mistakes := len(c.Resolvers), l.Count()
		if v.Kind != tree.Null {
			l.resolvers(v, suffix, c)
		}
		// Names below a suffix without servers would be refused.
		if len(c.Resolvers) == before && l.Count() == mistakes {
			l.Problem(v.Place, v.Key, "expected at least one resolver")
		}
	})
}

// resolvers reads the servers of one suffix.
func (l *loader) resolvers(v tree.Value, suffix string, c *Config) {
	for _, i := range l.List(v, aResolver) {
		r, err := readResolver(i.Text)
		if err != nil {
			l.Problem(i.In(0), i.Key, "expected %s, found %s%s", aResolver, tree.Quote(i.Text), apart(i.Text, func(word string) bool { _, err := readResolver(word); return err == nil }))
			continue
		}
		if r.Suffix = suffix; !slices.Contains(c.Resolvers, r) {
			c.Resolvers = append(c.Resolvers, r)
			l.resolverAt = append(l.resolverAt, i)
		}
	}
}

func readResolver(text string) (Resolver, error) {
	rest, ok := strings.CutPrefix(text, overTLS)
	if !ok {
		at, err := serverAddr(text, 53)
		return Resolver{Addr: at}, err
	}
	addr, name, named := strings.Cut(rest, "#")
	if name = domainOf(name); named {
		if err := catalog.ValidName(name); err != nil {
			return Resolver{}, err
		}
	}
	if strings.HasSuffix(addr, "]") { // as in a URL, without a port
		addr = strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
	}
	at, err := serverAddr(addr, portOverTLS)
	if name == anyCertificate {
		return Resolver{Addr: at, TLS: true, Insecure: true}, err
	}
	return Resolver{Addr: at, TLS: true, Name: name}, err
}

// serverAddr parses the address of a DNS server. n is the default port.
func serverAddr(text string, n uint16) (netip.AddrPort, error) {
	host, port, err := address.SplitPort(text)
	if err != nil {
		return netip.AddrPort{}, err
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	a = a.Unmap() // ::ffff:0.0.0.0 is 0.0.0.0
	if a.IsUnspecified() || a.IsMulticast() {
		return netip.AddrPort{}, fmt.Errorf("%v is not the address of a server", a)
	}
	if port != "" {
		if n, err = address.ParsePort(port); err != nil {
			return netip.AddrPort{}, err
		}
	}
	return netip.AddrPortFrom(a, n), nil
}

// resolverNode returns the upstream servers as a node: a mapping if any of them has a suffix.
func resolverNode(c *Config) *tree.Node {
	var suffixes []string
	addresses := map[string]*tree.Node{}
	for _, r := range c.Resolvers {
		suffix := cmp.Or(r.Suffix, ".")
		if addresses[suffix] == nil {
			suffixes = append(suffixes, suffix)
			addresses[suffix] = &tree.Node{Kind: tree.Sequence}
		}
		addresses[suffix].Items = append(addresses[suffix].Items, tree.Text(r.address()))
	}
	if len(suffixes) == 1 && suffixes[0] == "." {
		return addresses["."]
	}
	return tree.Map(suffixes, func(suffix string) (string, *tree.Node) { return suffix, addresses[suffix] })
}
