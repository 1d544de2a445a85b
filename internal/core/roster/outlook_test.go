package roster

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
)

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

// cluster returns a service on the hosts h1, h2 and so on, and the drained hosts. Each host is
// described by words with + between them; one without a role is no candidate.
func cluster(t *testing.T, hosts string) (s Service, drained []netip.Addr) {
	for i, words := range strings.Fields(hosts) {
		h := Host{Address: address(i + 1), Name: "h" + strconv.Itoa(i+1), Status: catalog.Alive}
		c := Candidate{Form: Single, Turn: i}
		isCandidate, isVoter := false, false
		follows := true
		for word := range strings.SplitSeq(words, "+") {
			switch word {
			case "active":
				isCandidate, c.Role, c.Healthy = true, Active, true
			case "standby":
				isCandidate, c.Role, c.Healthy = true, Standby, true
			case "broken":
				isCandidate, c.Broken = true, true
			case "reserved":
				isCandidate, c.Reserved = true, true
			case "each":
				c.Form = Each
			case "unready":
				c.Failed = true
			case "voter":
				isVoter = true
			case "stopped":
				h.Status = catalog.Left
			case "drained":
				h.AllDrained, c.Drained, drained = true, true, append(drained, h.Address)
				if c.Role == Standby {
					c.Role, c.Healthy = Inactive, false
				}
			case "only-copy":
				s.Data.OnlyCopy = true
			case "awaited":
				s.Data.Awaited = append(s.Data.Awaited, h)
			case "strict":
				s.Data.StrictAcks = 1
			case "unfollowing":
				c.Failed, follows = true, false
			case "unreached":
				c.ServesNobody = true
			case "unhealthy":
				isCandidate = true
			case "stopping":
				isCandidate, c.Role, c.HoldsUp, s.Blocked = true, Stopping, true, true
			case "stuck":
				s.Stuck = true
			case "other":
			default:
				t.Fatalf("what is %q?", word)
			}
		}
		c.Host = h
		c.Readiness = c.TableReadiness()
		if isCandidate {
			s.Candidates = append(s.Candidates, c)
		}
		if isCandidate && follows && c.Role != Active {
			s.Data.Confirming = append(s.Data.Confirming, h.Address)
		}
		if isVoter {
			s.Quorum = append(s.Quorum, Voter{Host: h, Votes: h.IsAlive()})
		}
	}
	return s, drained
}

func TestFailover(t *testing.T) {
	for hosts, want := range map[string]string{
		"active+voter standby+voter voter":                     "would fail over to h2",
		"active+voter standby+voter voter+stopped":             "would have no quorum (h3 stopped)",
		"active+voter standby+voter voter+drained":             "would fail over to h2",
		"active standby+voter voter voter+stopped":             "would fail over to h2",
		"active standby+voter voter+stopped voter+stopped":     "would have no quorum (h3 stopped, h4 stopped)",
		"active+voter standby+voter voter voter voter+stopped": "would fail over to h2",
		"active+voter standby+voter+stopped voter":             "would have no working host",
		"active+only-copy standby":                             "would have no host with all transactions",
		"active standby+unready":                               "would have only h2, which is not ready",
		"active standby+unready standby+unready":               "would fail over to h2, which is not ready",
		"active+strict standby":                                "would accept no writes (strict: too few replicas)",
		"active+strict standby reserved":                       "would fail over to h2",
	} {
		s, _ := cluster(t, hosts)
		if got := s.Failover().Text(); got != want {
			t.Errorf("%s: it %s, want: it %s", hosts, got, want)
		}
	}
}

// TestNeeds: may an operator stop h1?
func TestNeeds(t *testing.T) {
	const may = ""
	for hosts, want := range map[string]string{
		"standby+voter active+voter voter":                         may,
		"standby+voter active+voter voter+stopped":                 "would have no quorum (h3 stopped)",
		"standby+voter active+voter voter+drained":                 "would have no quorum (h3 drained)",
		"standby+voter+drained active+voter voter":                 may,
		"voter active+voter standby+voter+drained":                 "would have no quorum (h3 drained)",
		"voter active voter voter+stopped":                         "would have no quorum (h4 stopped)",
		"standby active+voter voter voter+stopped":                 may,
		"standby active+voter voter+stopped voter+stopped":         "would have no quorum (h3 stopped, h4 stopped)",
		"other active+voter voter+stopped voter+stopped":           may,
		"active+voter voter voter+stopped":                         may, // it has no other candidate
		"active":                                                   may,
		"active reserved":                                          may,
		"active standby":                                           may,
		"active broken":                                            "would have no working host",
		"active standby+drained":                                   "would have no working host",
		"active standby+unready":                                   "would have only h2, which is not ready",
		"active+only-copy standby":                                 "would have no host with all transactions",
		"active standby broken+awaited":                            "would wait for h3, which may have transactions that the other replicas lack",
		"broken+awaited active standby":                            may,
		"standby+drained active+drained":                           "would have only hosts that are drained or have not answered",
		"standby+drained broken":                                   "would have no working host",
		"broken+drained broken":                                    may,
		"stopping+drained standby standby":                         "would have no working host",
		"active stopping standby":                                  "would have no working host",
		"standby stopping standby":                                 may,
		"standby stopping":                                         "would have no working host",
		"standby stopping+stuck standby":                           "would have no working host",
		"standby active+unreached":                                 "would have no working host",
		"standby active+unreached standby":                         may,
		"standby active+unreached standby+unready standby+unready": "would have h3 as its next standby, which is not ready",
		"active+each active+each+unreached":                        "would have no working host",
		"active+each active+each":                                  may,
		"active+each broken+each":                                  "would have no working host",
		"active+each active+each+drained":                          "would have only hosts that are drained or have not answered",
		"standby active+strict":                                    "would accept no writes (strict: too few replicas)",
		"standby active+strict standby+unfollowing":                "would accept no writes (strict: too few replicas)",
		"standby+unfollowing active+strict standby":                may,
		"unhealthy active+strict":                                  "would accept no writes (strict: too few replicas)",
		"standby active+strict standby":                            may,
		"standby active+strict standby+drained":                    "would accept no writes (strict: too few replicas)",
	} {
		s, drained := cluster(t, hosts)
		got := may
		if o, needs := s.Needs(address(1), drained); needs {
			got = o.Text()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", hosts, got, want)
		}
	}
}
