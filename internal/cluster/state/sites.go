package state

import (
	"maps"
	"net/netip"
)

// Sites returns the sites of the nodes that the last run had in its table. The caller must not change the map.
func (s *File) Sites() map[netip.Addr]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Sites
}

// SetSites saves the sites of the nodes of [File.SetHosts]. siteOf returns "" for a node without one.
func (s *File) SetSites(siteOf func(netip.Addr) string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sites := map[netip.Addr]string{}
	for host := range s.data.Hosts {
		if site := siteOf(host); site != "" {
			sites[host] = site
		}
	}
	if !maps.Equal(sites, s.data.Sites) {
		s.data.Sites = sites
		s.save()
	}
}
