package modelserver

// This file starts and ends servers.

const (
	maxReplay  = 30 // entries since the last checkpoint
	maxUnsaved = 10 // entries since the last save of a volatile server
)

// Start starts a server if it can start, as systemd does after a crash. The server always begins
// as a replica (rule 11).
func (c *Cluster) Start(host int) {
	s := c.Servers[host]
	canStart := s.Member && s.hasData() && !s.ruined
	if s.Up || !canStart {
		return
	}
	s.Up = true
	s.Run++
	s.Primary = c.Flaw == StartsAsPrimary && s.Source == Nobody && s.Primary
	s.Confirmed = 0
	s.forgetReplicas()
	if c.Flaw == FollowsAgain && s.Source == Nobody {
		s.Source = s.sourceBeforeHalt
	}
	if c.Product.Volatile && s.Log.Len > 1 {
		s.Log.Len -= c.World.IntN(min(s.Log.Len, maxUnsaved))
		s.Source = Nobody
	}
	if !s.hasUnsyncedLog {
		s.Applied = s.Log.Len - c.World.IntN(min(s.Log.Len, maxReplay))
	}
}

// LosePower ends a server, which loses a part of what it has not synced.
func (c *Cluster) LosePower(host int) {
	c.Kill(host)
	if s := c.Servers[host]; s.hasUnsyncedLog {
		s.Log.Len -= c.World.IntN(s.Log.Len - s.Applied + 1)
		s.UnprovenAcks = true
		s.Source = Nobody
	}
}

// StartAsReplica ends a primary, and starts a server that does not run.
func (c *Cluster) StartAsReplica(host int) error {
	s := c.Servers[host]
	if err := s.Refusal(); err != nil {
		return err
	}
	c.endPrimary(host)
	c.Start(host)
	if !s.Up {
		return ErrFailed
	}
	return nil
}

// endPrimary makes a server refuse writes. It must not hang.
func (c *Cluster) endPrimary(host int) {
	switch {
	case c.Product.KeepsMemory:
		_ = c.Demote(host) // only a server that hangs fails
	case c.Servers[host].Primary:
		c.Kill(host)
	}
}

// Kill ends a server at once.
func (c *Cluster) Kill(host int) {
	s := c.Servers[host]
	s.Up = false
	s.Hung = false
	s.Loading = false
	if c.Flaw != StartsAsPrimary {
		s.Primary = false
	}
}

// Crash is the end of one process of a server. All other processes end with it.
func (c *Cluster) Crash(host int) {
	if s := c.Servers[host]; c.Flaw == RestartsInPlace && s.Primary {
		s.Run++
		c.confirmUpTo(host, s.Log.Len)
		return
	}
	c.Kill(host)
}

// Stop ends a primary in the planned way: the replicas that it reaches get everything first.
func (c *Cluster) Stop(host int) {
	for replica, r := range c.Servers {
		if int(r.Source) != host {
			continue
		}
		for range MaxLog {
			c.Stream(replica)
		}
	}
	if c.Product.KeepsMemory {
		c.endPrimary(host)
	} else {
		c.Kill(host)
	}
}
