package sim_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"murakumo/internal/database/modelserver"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/sim"
)

// databaseFaults are the lines of a random story. Each is about one running host.
var databaseFaults = []string{
	"%d dies",
	"%d is cut off",
	"the daemon of %d is killed",
	"the daemon of %d stops",
	"the daemon of %d restarts",
	"the server of %d dies",
	"the server of %d lags",
	"the server of %d is disconnected",
	"the server of %d works",
	"on %[1]d: move to %[1]d",
}

// TestDatabaseChaos runs a database through random faults, none of which destroys data. No
// confirmed commit is lost. Afterwards one host confirms commits, and the other hosts follow it.
func TestDatabaseChaos(t *testing.T) {
	randomStories(t, needs.Size(1, 1, 50), func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := newDatabaseStory(t, sim.NewSeededCluster(t, 3, seed))
		defer s.end()
		tell := func(format string, args ...any) {
			s.place = fmt.Sprintf(format, args...)
			t.Log(time.Now().Format("15:04:05.000"), s.place)
			s.tell(s.place)
		}
		if random.IntN(2) == 0 {
			tell("commits are strict")
		}
		tell("the database runs")
		for end := time.Now().Add(time.Minute); time.Now().Before(end); {
			switch i := random.IntN(len(s.Hosts)); {
			case !s.Hosts[i].Running():
				tell("%d starts", i+1)
			case random.IntN(5) == 0:
				tell("the network heals")
			default:
				tell(databaseFaults[random.IntN(len(databaseFaults))], i+1)
			}
			tell("wait %dms", random.IntN(6000))
		}
		tell("the network heals")
		for i := range s.Hosts {
			tell("the server of %d works", i+1)
		}
		tell("the daemons start")
		s.Within(time.Minute, "the database works again", s.works)
	})
}

// works returns "" if a host has just confirmed a commit, and all other hosts follow it.
func (s *databaseStory) works() (wrong string) {
	confirmers := s.Database.Confirmers(time.Now().Add(-time.Second))
	if len(confirmers) == 0 {
		return "no commit is confirmed"
	}
	primary := s.Hosts[modelserver.HostOf(confirmers[len(confirmers)-1])]
	for _, h := range s.Hosts {
		if h != primary {
			wrong += s.follows(h, primary)
		}
	}
	return wrong
}
