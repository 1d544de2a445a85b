package ec2_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/ec2"
	"murakumo/internal/ec2/ec2test"
	"murakumo/internal/testkit/needs"
)

// rounds is the number of races for the interface. Other resources share its decisions and get a
// quarter of that.
func rounds() int { return needs.Size(20, 200, 1000) }

// A barrier holds n hosts after their first reading, so that all of them have read the same holding
// before one of them ends it.
type barrier struct {
	mu   sync.Mutex
	left int
	open chan struct{}
}

func newBarrier(n int) *barrier { return &barrier{left: n, open: make(chan struct{})} }

func (b *barrier) wait() {
	b.mu.Lock()
	if b.left--; b.left == 0 {
		close(b.open)
	}
	b.mu.Unlock()
	<-b.open
}

// randomFaults returns delays, throttling, errors of the server, and answers that are lost after the
// request was carried out.
func randomFaults(r *rand.Rand, reads string) func(ec2test.Request) ec2test.Fault {
	var mu sync.Mutex // guards r
	return func(q ec2test.Request) ec2test.Fault {
		if q.Action == reads && q.N == 0 {
			return ec2test.Fault{} // the barrier comes after the reading
		}
		mu.Lock()
		dice, delay := r.IntN(100), time.Duration(r.IntN(400))*time.Millisecond
		mu.Unlock()
		f := ec2test.Fault{Delay: delay}
		switch change := !strings.HasPrefix(q.Action, "Describe") && q.Params["DryRun"] == ""; {
		case dice < 12:
			f.Code = "RequestLimitExceeded"
		case dice < 16:
			f.Code, f.Status = "InternalError", 500
		case dice < 26:
			f.Lose = true
		case dice < 30 && change:
			f.Delay = 15 * time.Second // longer than the client waits; it is carried out afterwards
		case dice < 32:
			f.Cut = true
		}
		return f
	}
}

// synchronized waits at the barrier after its first reading.
type synchronized struct {
	ec2.Resource
	b    *barrier
	once sync.Once
}

func (s *synchronized) Read(ctx context.Context, c *ec2.Client) (ec2.Holding, error) {
	h, err := s.Resource.Read(ctx, c)
	if err == nil {
		s.once.Do(s.b.wait)
	}
	return h, err
}

// A raceCase is a kind of resource that two hosts take at the same time.
type raceCase struct {
	name     string
	reads    string // the action that reads the holding
	resource func(t *testing.T, f *ec2test.Fake, host string) ec2.Resource
	// holder returns the owner and the ID of the holding.
	holder func(w ec2test.World) (host, holding string)
	// ends returns the holding that a request ended, "" if none.
	ends func(e ec2test.Entry) string
}

var raceCases = []raceCase{
	{"interface", "DescribeNetworkInterfaces",
		func(_ *testing.T, f *ec2test.Fake, host string) ec2.Resource {
			return ec2.NewInterface("eni-move", "i-"+host, 1)
		},
		func(w ec2test.World) (string, string) {
			a := w.Interfaces[4].Attachment
			if a == nil {
				return "", ""
			}
			return strings.TrimPrefix(a.Instance, "i-"), a.ID
		},
		func(e ec2test.Entry) string {
			if e.Action == "DetachNetworkInterface" && e.Code == "" {
				return e.Params["AttachmentId"]
			}
			return ""
		}},
	{"elastic IP", "DescribeAddresses",
		func(t *testing.T, f *ec2test.Fake, host string) ec2.Resource {
			r, err := ec2.NewElasticIP("eipalloc-1", "", destination(t, f, "eni-"+host), "")
			if err != nil {
				t.Fatal(err)
			}
			return r
		},
		func(w ec2test.World) (string, string) {
			a := w.Addresses[0]
			return strings.TrimPrefix(a.Interface, "eni-"), a.Association
		},
		func(e ec2test.Entry) string {
			if e.Action == "DisassociateAddress" && e.Code == "" {
				return e.Params["AssociationId"]
			}
			return ""
		}},
	{"IPv6 address", "DescribeNetworkInterfaces",
		func(t *testing.T, f *ec2test.Fake, host string) ec2.Resource {
			return ec2.NewPrivateIP(netip.MustParseAddr("2001:db8::200"), destination(t, f, "eni-"+host))
		},
		func(w ec2test.World) (string, string) {
			for _, n := range w.Interfaces {
				if slices.Contains(n.IPv6, "2001:db8::200") {
					return strings.TrimPrefix(n.ID, "eni-"), n.ID
				}
			}
			return "", ""
		},
		func(e ec2test.Entry) string {
			if e.Action == "UnassignIpv6Addresses" && e.Code == "" {
				return e.Params["NetworkInterfaceId"]
			}
			return ""
		}},
}

func key(host string) string { return "AKIA" + strings.ToUpper(host) }

func destination(t *testing.T, f *ec2test.Fake, iface string) *ec2.Destination {
	t.Helper()
	s := &ec2.Session{EC2: client(f, "AKIAOLD")}
	w, err := s.Destination(within(t, time.Minute), iface, "")
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// Two hosts read the same holding and take the resource at the same time, while answers are late,
// throttled or lost. One of them gets it, the other one reports that it has lost and does not end the
// winner's holding.
func TestRace(t *testing.T) {
	for _, c := range raceCases {
		t.Run(c.name, func(t *testing.T) {
			forced, lost, rounds := 0, 0, rounds()
			if c.name != "interface" {
				rounds /= 4
			}
			first := needs.Seed(t)
			for seed := first; seed < first+uint64(rounds); seed++ {
				synctest.Test(t, func(t *testing.T) {
					f, l := race(t, c, seed)
					forced, lost = forced+f, lost+l
				})
				if t.Failed() {
					t.Fatalf("in round %d", seed)
				}
			}
			if lost != rounds {
				t.Errorf("%d lost races in %d rounds", lost, rounds)
			}
			t.Logf("%d rounds, by force in %d", rounds, forced)
		})
	}
}

func race(t *testing.T, c raceCase, seed uint64) (forced, lost int) {
	r := rand.New(rand.NewPCG(seed, 1))
	w := world()
	w.Interfaces[0].IPv6 = []string{"2001:db8::200"}
	w.Instances[0].Hung = r.IntN(4) == 0 // then only force helps
	o := ec2test.Options{
		AttachDelay: time.Second, DetachDelay: 2 * time.Second, Jitter: 3 * time.Second,
		Lag: time.Duration(r.IntN(3000)+1) * time.Millisecond,
	}
	f := ec2test.New(w, o)
	start, first := c.holder(f.World())
	hosts := []string{"new", "third"}
	resources := map[string]*synchronized{}
	b := newBarrier(len(hosts))
	for _, h := range hosts {
		resources[h] = &synchronized{Resource: c.resource(t, f, h), b: b}
	}
	o.Fault = randomFaults(r, c.reads)
	f.Set(o)

	reports := make([]ec2.Report, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() {
			reports[i] = client(f, key(h)).Move(within(t, 5*time.Minute), resources[h], ec2.Rules{ForceAfter: 5 * time.Second})
		})
	}
	wg.Wait()
	time.Sleep(20 * time.Second) // requests without an answer are carried out

	owner, holding := c.holder(f.World())
	result := fmt.Sprintf("held by %s (%s) before, by %s (%s) after", start, first, owner, holding)
	winners := 0
	for i, rep := range reports {
		switch {
		case rep.Outcome == ec2.Taken && hosts[i] == owner:
			winners++
			if rep.Forced {
				forced++
			}
		case rep.Outcome == ec2.Lost && hosts[i] != owner:
			lost++
		default:
			t.Errorf("%s: %s %v; %s", hosts[i], rep.Outcome, rep.Err, result)
		}
	}
	if winners != 1 {
		t.Errorf("%d winners; %s", winners, result)
	}
	for _, e := range f.Journal() {
		if id := c.ends(e); id != "" && id != first && !e.DryRun {
			t.Errorf("%s ended %s, which is not the holding that it had read; %s", e.Key, id, result)
		}
	}
	if t.Failed() {
		for _, e := range f.Journal() {
			t.Logf("%s %s %s %v %s", e.At.Format("05.000"), e.Key, e.Action, e.Params, e.Code)
		}
	}
	return forced, lost
}

// A route and an IPv4 address have no lock. Two hosts take one at the same time, and the last one keeps it.
// The other one notices, unless requests are delayed.
func TestUnlockedRace(t *testing.T) {
	t.Run("route", func(t *testing.T) {
		unlockedRace(t, "DescribeRouteTables",
			func(to *ec2.Destination) ec2.Resource {
				return ec2.NewRoute("rtb-1", netip.MustParsePrefix("10.9.0.0/24"), to)
			},
			func(w ec2test.World) string { return w.RouteTables[0].Routes[1].Interface })
	})
	t.Run("IPv4 address", func(t *testing.T) {
		unlockedRace(t, "DescribeNetworkInterfaces",
			func(to *ec2.Destination) ec2.Resource { return ec2.NewPrivateIP(secondary, to) },
			func(w ec2test.World) string { return w.Addresses[0].Interface }) // its Elastic IP is never lost
	})
}

func unlockedRace(t *testing.T, reads string, resource func(*ec2.Destination) ec2.Resource, holder func(ec2test.World) string) {
	lost, first, rounds := 0, needs.Seed(t), rounds()
	for seed := first; seed < first+uint64(rounds); seed++ {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 2))
			o := ec2test.Options{Lag: time.Duration(r.IntN(500)+1) * time.Millisecond}
			f := ec2test.New(worldWithSecondary(), o)
			b := newBarrier(2)
			hosts := []string{"new", "third"}
			resources := map[string]*synchronized{}
			for _, h := range hosts {
				resources[h] = &synchronized{Resource: resource(destination(t, f, "eni-"+h)), b: b}
			}
			hasFaults := seed%2 == 1
			o.Fault = func(ec2test.Request) ec2test.Fault { return ec2test.Fault{} }
			if hasFaults {
				o.Fault = randomFaults(r, reads)
			}
			f.Set(o)
			reports := make([]ec2.Report, 2)
			var wg sync.WaitGroup
			for i, h := range hosts {
				wg.Go(func() { reports[i] = client(f, key(h)).Move(within(t, 5*time.Minute), resources[h], ec2.Rules{}) })
			}
			wg.Wait()
			time.Sleep(20 * time.Second)
			owner := strings.TrimPrefix(holder(f.World()), "eni-")
			if !slices.Contains(hosts, owner) {
				t.Errorf("round %d: %q has it", seed, owner)
			}
			for i, rep := range reports {
				switch {
				case rep.Outcome == ec2.Taken && (hosts[i] == owner || hasFaults):
				case rep.Outcome == ec2.Lost && (hosts[i] != owner || hasFaults):
					lost++
				default:
					t.Errorf("round %d: %s: %s %v; %s has it", seed, hosts[i], rep.Outcome, rep.Err, owner)
				}
			}
			if reports[0].Outcome == ec2.Lost && reports[1].Outcome == ec2.Lost {
				t.Errorf("round %d: both have lost to each other", seed)
			}
		})
	}
	if lost < rounds/2 {
		t.Errorf("%d lost races in %d rounds", lost, rounds)
	}
}
