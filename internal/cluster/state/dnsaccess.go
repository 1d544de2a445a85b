package state

import (
	"net/netip"
	"reflect"
)

// DNSAccess has the settings that decide whether a client of the DNS server gets an answer. The next daemon
// compares them with its own, as a reload does. A nil list is the default of its key, and an empty one admits nobody.
type DNSAccess struct {
	Domain         string         `json:"domain"`
	AllowQuery     []netip.Prefix `json:"allow_query"`
	AllowRecursion []netip.Prefix `json:"allow_recursion"`
	// Forwarded are the suffixes that have an upstream.
	Forwarded []string `json:"forwarded,omitempty"`
}

// SwapDNSAccess saves the settings, and returns those before. These are the same if the file had none.
func (s *File) SwapDNSAccess(next DNSAccess) (before DNSAccess) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before = next; s.data.DNSAccess != nil {
		before = *s.data.DNSAccess
	}
	if !reflect.DeepEqual(s.data.DNSAccess, &next) {
		s.data.DNSAccess = &next
		s.save()
	}
	return before
}
