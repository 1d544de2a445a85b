package main

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/ec2/cloudtest"
)

// stories are the suite that every driver passes.
var stories = []struct {
	name     string
	tell     func(*site)
	anywhere bool   // it needs no fake
	only     string // the beginning of the kinds that it applies to
}{
	{name: "back and forth", tell: backAndForth, anywhere: true},
	{name: "two take at once", tell: twoTakeAtOnce, anywhere: true},
	{name: "unknown address", tell: unknownAddress, anywhere: true},
	{name: "free", tell: free},
	{name: "stopped machine", tell: stoppedMachine},
	{name: "slow", tell: takesDespite(cloudtest.Faults{Delay: 1500 * time.Millisecond})},
	{name: "locked", tell: takesDespite(cloudtest.Faults{Locked: true})},
	{name: "conflict", tell: takesDespite(cloudtest.Faults{Conflict: true})},
	{name: "short outage", tell: takesDespite(cloudtest.Faults{Outage: 2})},
	{name: "lost responses", tell: lostResponses},
	{name: "pages", tell: pages},
	{name: "throttled", tell: throttled},
	{name: "API down", tell: apiDown},
	{name: "expired token", tell: refusedToken(cloudtest.Faults{Expired: true}, "is wrong")},
	{name: "read-only token", tell: refusedToken(cloudtest.Faults{ReadOnly: true}, "permission")},
	{name: "obstacles", tell: obstacles},
	{name: "another host is faster", tell: anotherHostIsFaster},
	{name: "requests", tell: requests},
	{name: "Elastic IP moves along", tell: elasticIPMovesAlong, only: "aws-private"},
	{name: "slow remapping", tell: takesDespite(cloudtest.Faults{Delay: 4 * time.Second, Remap: true}), only: "aws-private"},
	{name: "endless remapping", tell: endlessRemapping, only: "aws-private"},
	{name: "policy", tell: policy, only: "aws"},
	{name: "no way to the API", tell: noWayToAPI, only: "aws-elastic"},
	{name: "input first", tell: inputFirst},
	{name: "token file", tell: tokenFile, only: "hetzner"},
	{name: "token file", tell: tokenFile, only: "digitalocean"},
	{name: "failed action", tell: takesDespite(cloudtest.Faults{FailActions: 1}), only: "hetzner"},
	{name: "no reassignment", tell: takesDespite(cloudtest.Faults{NoReassign: true}), only: "hetzner-floating"},
	{name: "few requests left", tell: fewRequestsLeft, only: "hetzner-floating"},
	{name: "two addresses at once", tell: twoAddressesAtOnce, only: "hetzner-alias"},
}

func backAndForth(s *site) {
	for _, to := range []int{1, 0} {
		from := 1 - to
		s.changesNothing(func() {
			s.want(to, "ready", "ok")
			s.want(to, "where", "elsewhere")
			s.want(from, "where", "here")
		})
		s.take(to)
	}
	s.changesNothing(func() {
		s.take(0)
		s.want(0, "ready", "ok")
	})
}

// twoTakeAtOnce: the last two machines take at the same time. Each gets the address or loses to the
// other, and the next take repairs whatever they have left.
func twoTakeAtOnce(s *site) {
	last := len(s.commands) - 1
	var wg sync.WaitGroup
	for _, machine := range []int{last - 1, last} {
		wg.Go(func() {
			// Of two real machines one is the holder. EC2 does not show that it has taken the address back.
			if r := s.call(machine, "take", s.address); s.fake != nil && r.status != 0 && !strings.Contains(r.errors, "lost to another host") {
				s.Errorf("take on machine %d: %s", machine, r)
			}
		})
	}
	wg.Wait()
	s.take(last)
	s.want(last-1, "where", "elsewhere")
}

func unknownAddress(s *site) {
	s.address = "192.0.2.1" // RFC 5737: no cloud has it
	s.changesNothing(func() {
		s.want(1, "ready", "unready", s.address, "correct the address")
		s.want(1, "take", "failed")
		s.want(1, "where", "unknown")
	})
}

func free(s *site) {
	s.fake.Give(cloudtest.Nobody)
	s.changesNothing(func() {
		s.want(0, "where", "free")
		s.want(0, "ready", "ok")
	})
	s.take(0)
}

func stoppedMachine(s *site) {
	s.fake.Stop(0)
	s.want(1, "where", "free")
	s.take(1)
}

func takesDespite(faults cloudtest.Faults) func(*site) {
	return func(s *site) {
		s.fake.Set(faults)
		s.take(1)
	}
}

// lostResponses: the driver reads the result, and repeats no change.
func lostResponses(s *site) {
	changes := func(faults cloudtest.Faults, to int) int {
		before := len(s.fake.Requests())
		s.fake.Set(faults)
		s.take(to)
		return len(slices.DeleteFunc(s.fake.Requests()[before:], func(r cloudtest.Request) bool { return !r.Change }))
	}
	if usual, got := changes(cloudtest.Faults{}, 1), changes(cloudtest.Faults{Lose: true}, 2); got != usual {
		s.Errorf("%d changes, and %d without lost responses", got, usual)
	}
}

func pages(s *site) {
	s.fake.Set(cloudtest.Faults{PageSize: 1})
	s.want(2, "where", "elsewhere")
	s.take(2)
}

func throttled(s *site) {
	const always = 1000
	pause := fmt.Sprintf("retry-after %.0f\n", cloudtest.ThrottledFor.Seconds())
	namesPause := s.fake.Kind.Cloud() != "aws"
	if !namesPause {
		pause = "retry-after 5\n"
	}
	s.fake.Set(cloudtest.Faults{Throttle: always})
	for _, verb := range []string{"where", "ready"} {
		if r := s.want(1, verb, "unknown"); r.out != pause {
			s.Errorf("%s: want %q, got %s", verb, pause, r)
		}
	}
	before := len(s.fake.Requests())
	if before > 4 {
		s.Errorf("two throttled calls have sent %d requests", before)
	}
	s.fake.Set(cloudtest.Faults{Throttle: 1})
	s.take(1)
	sent := s.fake.Requests()[before:]
	if waited := sent[1].At.Sub(sent[0].At); namesPause && waited < cloudtest.ThrottledFor {
		s.Errorf("take has waited only %s", waited)
	}
}

// apiDown: an outage is no answer, and no reason to call a host unready.
func apiDown(s *site) {
	s.fake.Set(cloudtest.Faults{Down: true})
	s.want(1, "where", "unknown")
	s.want(1, "ready", "unknown")
	if r := s.call(0, "where", s.address); r.answer("where") != "here" && r.answer("where") != "unknown" {
		s.Errorf("where on the holder: %s", r)
	}
}

func refusedToken(faults cloudtest.Faults, remedy string) func(*site) {
	return func(s *site) {
		s.fake.Set(faults)
		s.want(1, "ready", "unready", remedy)
		s.want(1, "take", "failed", remedy)
		if faults.Expired {
			s.want(1, "where", "unknown", remedy)
		}
		s.wantHolder(0)
	}
}

// remedies match what a driver has to say about an obstacle.
var remedies = map[cloudtest.Obstacle]string{
	cloudtest.OtherZone:    "an address of one (zone|region)",
	cloudtest.OtherSubnet:  "an address of one subnet|use an Elastic IP",
	cloudtest.OtherNetwork: "attach the server to that network|create-route",
	cloudtest.OtherAccount: "write a token of its",
	cloudtest.OtherAddress: "only one.* Another service may use .*: give each",
	cloudtest.SourceCheck:  "--no-source-dest-check",
	cloudtest.MainAddress:  "choose an",
	cloudtest.Blocked:      "contact its support",
	cloudtest.NoAssign:     "need the permission ec2:(Ass|Replace)",
	cloudtest.NoUnassign:   "need the permission ec2:(Unass|Disass)",
}

// obstacles: ready names the remedy, and take leaves the address where it is.
func obstacles(outer *site) {
	for _, o := range outer.fake.Obstacles() {
		outer.Run(string(o), func(t *testing.T) {
			s := newSite(t, cloudtest.Config{Kind: outer.fake.Kind, Address: outer.fake.Address})
			s.fake.Give(0)
			s.fake.Obstruct(1, o)
			s.changesNothing(func() {
				if r := s.want(1, "ready", "unready"); remedies[o] == "" || !regexp.MustCompile(remedies[o]).MatchString(r.out) {
					t.Errorf("want the remedy %q, got %s", remedies[o], r)
				}
				s.want(1, "take", "failed")
			})
		})
	}
}

// anotherHostIsFaster: machine 2 gets the address after machine 1 has read the holder. Machine 1
// must not take it from there: two hosts would take it from each other for minutes.
func anotherHostIsFaster(s *site) {
	s.fake.Set(cloudtest.Faults{GiveInstead: new(2)})
	s.want(1, "take", "failed", "lost to another host")
	s.wantHolder(2)
}

// requests compares the table of docs/reference/cloud-program.md.
func requests(s *site) {
	count := func(machine int, verb, answer string) int {
		before := len(s.fake.Requests())
		s.want(machine, verb, answer)
		return len(s.fake.Requests()) - before
	}
	const wheresPerHour, readiesPerHour = 360, 12
	here, away, ready := count(0, "where", "here"), count(1, "where", "elsewhere"), count(1, "ready", "ok")
	family := map[bool]string{true: "IPv4", false: "IPv6"}[s.fake.Address.Is4()]
	row := fmt.Sprintf("| %s | %d | %d | %d | %d | %d |\n", map[cloudtest.Kind]string{
		cloudtest.AWSPrivate: "AWS, secondary " + family + " address", cloudtest.AWSElastic: "AWS, Elastic IP", cloudtest.AWSRoute: "AWS, routes in two tables",
		cloudtest.HetznerFloating: "Hetzner, floating IP", cloudtest.HetznerAlias: "Hetzner, alias address", cloudtest.DigitalOcean: "DigitalOcean",
	}[s.fake.Kind], here, away, ready, here*wheresPerHour, ready*readiesPerHour)
	if doc, err := os.ReadFile("../../docs/reference/cloud-program.md"); err != nil || !strings.Contains(string(doc), row) {
		s.Errorf("docs/reference/cloud-program.md lacks the row %s%v", row, err)
	}
}

// elasticIPMovesAlong: the Elastic IP on a secondary address follows it, and the address is never free.
func elasticIPMovesAlong(s *site) {
	for _, to := range []int{1, 0} {
		before := len(s.fake.Requests())
		s.take(to)
		if holder := s.fake.HolderOf(cloudtest.ElasticIP); holder != to {
			s.Fatalf("machine %d has the Elastic IP, want %d", holder, to)
		}
		if n := len(slices.DeleteFunc(s.fake.Requests()[before:], func(r cloudtest.Request) bool { return !r.Change })); n != 1 {
			s.Errorf("the move took %d changes", n)
		}
	}
}

// endlessRemapping: the API shows the address here, and it does not arrive. A second take sees that, too.
func endlessRemapping(s *site) {
	s.fake.Set(cloudtest.Faults{Delay: time.Hour, Remap: true})
	s.commands[1] = append(s.commands[1], "--timeout", "2s")
	s.want(1, "take", "failed")
	s.want(1, "take", "failed")
	s.wantHolder(0)
}

// policy: the policy of docs/services/clouds.md is enough, and so is the policy that earlier releases asked for.
func policy(s *site) {
	doc, err := os.ReadFile("../../docs/services/clouds.md")
	if err != nil {
		s.Fatal(err)
	}
	present := []string{}
	for _, m := range regexp.MustCompile(`"ec2:(\w+)"`).FindAllSubmatch(doc, -1) {
		present = append(present, string(m[1]))
	}
	earlier := strings.Fields(`DescribeAddresses DescribeInstances DescribeNetworkInterfaces DescribeRouteTables
		AssignPrivateIpAddresses UnassignPrivateIpAddresses AssignIpv6Addresses UnassignIpv6Addresses
		AssociateAddress DisassociateAddress ReplaceRoute`)
	for i, actions := range [][]string{present, earlier} {
		s.fake.Allow(actions)
		s.want(i+1, "ready", "ok")
		s.want(i+1, "where", "elsewhere")
		s.take(i + 1)
	}
	s.fake.Allow([]string{})
	s.want(0, "ready", "unready", "need the permission")
}

// noWayToAPI: the Elastic IP is the only public address, so only its holder reaches the API. A standby
// cannot tell that from an outage, and names what it may lack.
func noWayToAPI(s *site) {
	s.fake.Set(cloudtest.Faults{NoNAT: true})
	s.want(0, "ready", "ok")
	s.want(1, "ready", "unknown", "has no public IPv4 address", "NAT gateway")
	s.want(1, "where", "unknown", "NAT gateway")
}

// inputFirst is a limit in docs/reference/cloud-program.md. If a cloud checks the input before the permission, only a dry
// run shows that the permission is missing. The move then fails, and the address stays where it is.
func inputFirst(s *site) {
	s.fake.Set(cloudtest.Faults{ReadOnly: true, InputFirst: true})
	if hasDryRun := s.fake.Kind == cloudtest.AWSElastic || s.fake.Kind == cloudtest.AWSRoute; hasDryRun {
		s.want(1, "ready", "unready", "permission")
	} else {
		s.want(1, "ready", "ok")
	}
	s.want(1, "take", "failed", "permission")
	s.wantHolder(0)
}

func tokenFile(s *site) {
	file := filepath.Join(s.dirs[1], cloudtest.TokenFile)
	for _, c := range []struct {
		change func() error
		remedy string
	}{
		{func() error { return os.Chmod(file, 0o640) }, "chmod 600 " + file},
		{func() error { return os.Chmod(file, 0o604) }, "chmod 600 " + file},
		{func() error { return os.Remove(file) }, "mode 600"},
	} {
		if err := c.change(); err != nil {
			s.Fatal(err)
		}
		s.want(1, "ready", "unready", c.remedy)
		s.want(1, "take", "failed", c.remedy)
	}
	if sent := s.fake.Requests(); len(sent) > 0 {
		s.Errorf("%d requests were sent", len(sent))
	}
}

// fewRequestsLeft: routine readings pause, and a move still works.
func fewRequestsLeft(s *site) {
	s.fake.Set(cloudtest.Faults{Scarce: true})
	s.want(0, "where", "unknown", "retry-after 60\n", "another project")
	s.want(1, "where", "elsewhere")
	s.take(1)
}

// twoAddressesAtOnce: a second move on a host does not read the lists until the first has written them.
func twoAddressesAtOnce(s *site) {
	const second = "10.0.0.240" // an alias address of machine 0
	s.fake.Set(cloudtest.Faults{Delay: 500 * time.Millisecond})
	done := make(chan result)
	go func() { done <- s.call(1, "take", s.address) }()
	if results := [2]result{s.call(1, "take", second), <-done}; results[0].status != 0 || results[1].status != 0 {
		s.Fatal(results)
	}
	if holder := s.fake.HolderOf(netip.MustParseAddr(second)); holder != 1 {
		s.Errorf("machine %d has the second address", holder)
	}
	s.wantHolder(1)
	if n := len(slices.DeleteFunc(s.fake.Requests(), func(r cloudtest.Request) bool { return !r.DuringChange })); n > 0 {
		s.Errorf("%d requests came while a change was running: a list that was read then is out of date", n)
	}
	s.fake.Set(cloudtest.Faults{})
	if r := s.call(0, "take", second); r.status != 0 {
		s.Fatal(r)
	}
}
