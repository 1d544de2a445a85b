package modelserver

import "murakumo/internal/database"

// This file has what only a server does whose driver never kills it, see [Product.KeepsMemory].

// Demote makes a server a halted replica. It keeps running, with all its data.
func (c *Cluster) Demote(host int) error {
	s := c.Servers[host]
	if s.Hung {
		return database.ErrHung
	}
	if s.Primary {
		s.Primary = false
		s.Applied = s.Log.Len
		s.forgetReplicas()
	}
	return nil
}

// BeginLoad lets a replica receive all data of its primary as a new copy. It loads them until
// Loading is cleared.
func (c *Cluster) BeginLoad(host int) {
	s := c.Servers[host]
	if s.Source == Nobody || !s.canSend() || !c.isStreaming(host) {
		return
	}
	p := c.Servers[s.Source]
	if p.IsWritable() && p.canSend() && c.acknowledges(s, p) {
		s.Log = p.Log
		s.Applied = s.Log.Len
		s.Loading = true
	}
}

func (s *Server) canServe() bool { return s.Up && s.Refusal() == nil }

// Refusal returns why a running server carries out no call now, or nil.
func (s *Server) Refusal() error {
	switch {
	case s.Hung:
		return database.ErrHung
	case s.Loading:
		return ErrFailed
	}
	return nil
}
