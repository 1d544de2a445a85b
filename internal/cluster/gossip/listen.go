package gossip

import "murakumo/internal/cluster/gossip/sockets"

// Listen opens the sockets, so that a port in use is reported before anything
// else starts. Without it, Run opens them. The caller must call Run or Close
// afterwards.
func (g *Gossip) Listen() (err error) {
	if g.cfg.Transport == nil && g.bound == nil {
		g.bound, err = sockets.Listen(g.cfg.Self, g.cfg.Port, g.log)
	}
	return err
}

// Close closes the sockets from Listen if Run is not called.
func (g *Gossip) Close() error {
	if g.bound == nil {
		return nil
	}
	return g.bound.Shutdown()
}

// CheckLocks takes and releases the locks that all messages and changes need.
// If it does not return, gossip hangs.
func (g *Gossip) CheckLocks() {
	g.mu.Lock()
	s := g.session
	g.mu.Unlock()
	if s != nil {
		s.list.NumMembers()
	}
	g.peers.aliveCount()
}
