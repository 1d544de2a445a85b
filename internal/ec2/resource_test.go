package ec2_test

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/ec2"
	"murakumo/internal/ec2/ec2test"
)

func moves(t *testing.T, f *ec2test.Fake, r ec2.Resource) {
	t.Helper()
	if report := client(f, "AKIANEW").Move(within(t, time.Minute), r, ec2.Rules{ForceAfter: time.Minute}); report.Outcome != ec2.Taken {
		t.Fatalf("%s: %v", report, report.Err)
	}
}

// An instance with a public address that EC2 assigned takes an Elastic IP, each time again: EC2 releases
// the address, and assigns another one when the Elastic IP has left.
func TestElasticIPReplacesAssignedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := world()
		target := slices.IndexFunc(w.Interfaces, func(n ec2test.Interface) bool { return n.ID == "eni-new" })
		w.Interfaces[target].Public = "198.51.100.250"
		f := ec2test.New(w, ec2test.Options{})
		for _, c := range []struct{ to, assigned string }{{"eni-new", ""}, {"eni-old", "198.51.100.2"}, {"eni-new", ""}} {
			r, err := ec2.NewElasticIP("eipalloc-1", "", destination(t, f, c.to), "")
			if err != nil {
				t.Fatal(err)
			}
			moves(t, f, r)
			now := f.World()
			if now.Addresses[0].Interface != c.to || now.Interfaces[target].Public != c.assigned {
				t.Errorf("the Elastic IP is at %s, and eni-new has the assigned address %q, want %s and %q", now.Addresses[0].Interface, now.Interfaces[target].Public, c.to, c.assigned)
			}
		}
	})
}

// Each network card has its own device indexes. Only index 0 on card 0 is the primary interface.
func TestNetworkCards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := world()
		for i := range w.Instances {
			w.Instances[i].Cards = 2
		}
		second := func(id string, index int, addr string) ec2test.Interface {
			return ec2test.Interface{ID: id, Subnet: "subnet-a", VPC: "vpc-1", Zone: "a", Addresses: []string{addr},
				Attachment: &ec2test.Attachment{ID: "eni-attach-" + id[4:], Instance: "i-new", Card: 1, Index: index}}
		}
		w.Interfaces = slices.Concat([]ec2test.Interface{second("eni-c0", 0, "10.0.0.50"), second("eni-c1", 1, "10.0.0.51")}, w.Interfaces)
		f := ec2test.New(w, ec2test.Options{})

		d, err := (&ec2.Session{EC2: client(f, "AKIANEW")}).Destination(t.Context(), "", "i-new")
		if err != nil || d.ID != "eni-new" {
			t.Errorf("the primary interface is %+v, %v", d, err)
		}
		moves(t, f, ec2.NewInterface("eni-move", "i-new", 1)) // eni-c1 has index 1 on the other card
		moves(t, f, ec2.NewInterface("eni-c0", "i-third", 1))
	})
}

// An action without a dry run is not tested, and that is no reason to leave the address where it is.
func TestNoDryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := world()
		w.Interfaces[0].IPv6 = []string{"2001:db8::200"}
		f := ec2test.New(w, ec2test.Options{NoDryRun: []string{"AssignIpv6Addresses"}})
		r := ec2.NewPrivateIP(netip.MustParseAddr("2001:db8::200"), destination(t, f, "eni-new"))
		var got []string
		for _, p := range client(f, "AKIANEW").Permissions(t.Context(), r, "") {
			if p.Err != nil {
				t.Error(p.Name, p.Err)
			}
			if p.Untested != "" {
				got = append(got, p.Name+": "+p.Untested)
			}
		}
		if want := []string{"ec2:AssignIpv6Addresses: EC2 has no dry run for it"}; !slices.Equal(got, want) {
			t.Errorf("not tested: %q, want %q", got, want)
		}
		moves(t, f, r)
	})
}
