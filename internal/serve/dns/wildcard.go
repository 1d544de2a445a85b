package dns

import (
	"strings"

	"github.com/miekg/dns"

	"murakumo/internal/core/catalog"
)

// wildcard returns the wildcard that answers for a name, nil if none does. That is the one directly
// below the closest name that exists (RFC 4592 §3.3.1). bare and under are from splitDomain.
func (r *Rules) wildcard(v *catalog.View, bare string, under bool) *catalog.Name {
	exists := func(name string) bool {
		// The wildcard of the domain is stored with it, and that makes no names below the domain.
		ofDomain := under && (name == r.Domain || strings.HasSuffix(r.Domain, "."+name))
		isItself := under && strings.TrimPrefix(name, "*.") == r.Domain && name != r.Domain
		return v.Name(name) != nil && !isItself || v.Below(name) && !ofDomain
	}
	if bare == "" || exists(bare) || !r.isServed(bare) {
		return nil
	}
	encloser := ""
	for at, end := dns.NextLabel(bare, 0); !end; at, end = dns.NextLabel(bare, at) {
		if exists(bare[at:]) {
			encloser = bare[at:]
			break
		}
	}
	switch {
	case under && encloser == "":
		encloser = r.Domain
	case !under && r.Domain != "" && !strings.Contains(encloser, "."):
		return nil // *.dev is meant for the domain, and must not hide a top-level domain
	}
	if source := catalog.WildcardOf(encloser); r.isServed(source) {
		return v.Name(source)
	}
	return nil
}

// hasOwnName reports whether a record has a name that a PTR record can point to.
func hasOwnName(e catalog.Entry) bool { return !catalog.IsWildcard(e.Name) }

// WildcardFor returns the name of the wildcard that answers for a name below the domain, "" if none
// does. The name has the form of the table.
func (r *Rules) WildcardFor(v *catalog.View, bare string) string {
	return r.wildcard(v, bare, r.Domain != "").Name()
}
