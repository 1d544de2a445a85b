package state

import (
	"net/netip"
	"reflect"
)

// RecoveryHost is a host of databases with sites: disaster-recovery. After a power cut of this site,
// no table has the hosts of the other one.
type RecoveryHost struct {
	Site      string   `json:"site,omitempty"`
	Databases []string `json:"databases"`
}

// RecoveryHosts returns what NoteRecoveryHosts has saved. Callers must not change it.
func (s *File) RecoveryHosts() map[netip.Addr]RecoveryHost {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.RecoveryHosts
}

// NoteRecoveryHosts saves those hosts.
func (s *File) NoteRecoveryHosts(hosts map[netip.Addr]RecoveryHost) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(hosts)+len(s.data.RecoveryHosts) > 0 && !reflect.DeepEqual(hosts, s.data.RecoveryHosts) {
		s.data.RecoveryHosts = hosts
		s.save()
	}
}
