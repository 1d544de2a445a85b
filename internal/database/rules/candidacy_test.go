package rules

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/database"
)

func (n *node) expectObstacle(want Obstacle, cfg Config, c Candidacy) {
	n.Helper()
	cfg.Self = addrOf(0)
	if got := n.Obstacle(cfg, n.now, c); got != want {
		n.Errorf("obstacle %d, want %d", got, want)
	}
}

// A replica outside of the sync group lets a member go first. It does not wait for ever, nor against
// an operator's order.
func TestHeadStart(t *testing.T) {
	n := newNode(t)
	n.AsReplica.Topology = topologyOf(1, 3, 6, database.SyncGroup{Hosts: three.Hosts[1:], Acks: 1})
	c := Candidacy{Rivals: n.at.Hosts}
	n.expectObstacle(NoObstacle, Config{}, c) // it streams, so it can be the target of a planned move
	n.pollReplica(interrupted)
	n.now = n.now.Add(headStart - time.Second)
	n.expectObstacle(ObstacleOutsideSyncGroup, Config{}, c)

	promoted := *n
	promoted.step(PromotionOrdered{})
	promoted.expectObstacle(NoObstacle, Config{}, c)

	n.now = n.now.Add(time.Second)
	n.expectObstacle(NoObstacle, Config{}, c)
}

func TestReservedHost(t *testing.T) {
	n, reserved := newNode(t), Config{ManualPromotionOnly: true}
	other, own := Candidacy{Topology: topologyOf(1, 3, 6)}, Candidacy{Topology: topologyOf(0, 3, 6)}
	n.expectObstacle(ObstacleManualPromotion, reserved, other)
	n.expectObstacle(NoObstacle, reserved, own)

	n.step(PromotionOrdered{})
	n.expectObstacle(NoObstacle, reserved, other)
	n.step(PromotionCanceled{})
	n.expectObstacle(ObstacleManualPromotion, reserved, other)

	n.step(PromotionOrdered{})
	n.now = n.now.Add(promotionTimeout) // without a step
	n.expectObstacle(ObstacleManualPromotion, reserved, other)
}

// No host takes a new database before its data are adopted. Then even a reserved host does.
func TestAdoptionAllowsTakeover(t *testing.T) {
	n := &node{T: t, now: time.Unix(1e9, 0)}
	n.poll()
	n.expectObstacle(ObstacleNotAdopted, Config{}, Candidacy{})
	n.step(Adopted{})
	n.expectObstacle(NoObstacle, Config{ManualPromotionOnly: true}, Candidacy{})

	n.step(Take{Token: 1, TransitionID: 1})
	n.step(n.done(TaskDone{}))
	n.expectObstacle(ObstacleManualPromotion, Config{ManualPromotionOnly: true}, Candidacy{Topology: topologyOf(1, 4, 2)})
}

func TestWhilePaused(t *testing.T) {
	self := netip.MustParseAddr("10.0.0.1")
	server := func(writable bool, timeline uint64) (s State) {
		s.Polls.HasStatus, s.Server.Writable, s.Server.Timeline = true, writable, timeline
		return s
	}
	for name, c := range map[string]struct {
		state        State
		takes, keeps bool
	}{
		"the primary of the topology": {server(true, 2), true, true},
		"promoted by hand":            {server(true, 3), false, false},
		"a replica, or stopped":       {server(false, 2), false, false},
		"not polled yet":              {State{}, false, true},
	} {
		cfg, paused := Config{Self: self}, Candidacy{Topology: Topology{Primary: self, Timeline: 2}, Paused: true}
		obstacle, mustRelease := c.state.Obstacle(cfg, time.Time{}, paused), c.state.MustRelease(cfg, paused)
		if (obstacle != ObstaclePaused) != c.takes || mustRelease == c.keeps {
			t.Errorf("%s: obstacle %d, must release: %t", name, obstacle, mustRelease)
		}
	}
}

// An operator who adopts a restored backup wants its host to take over, whatever its file says.
func TestAdoptedBackupAllowsTakeover(t *testing.T) {
	n := newNode(t)
	n.pollReplica(interrupted)
	n.step(Adopted{Backup: true})
	n.expectObstacle(NoObstacle, Config{ManualPromotionOnly: true}, Candidacy{Topology: topologyOf(1, 3, 6)})
}
