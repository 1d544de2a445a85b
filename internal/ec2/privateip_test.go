package ec2_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/ec2"
	"murakumo/internal/ec2/ec2test"
)

var secondary = netip.MustParseAddr("10.0.0.200")

// worldWithSecondary has the secondary address on eni-old, with the Elastic IP on it.
func worldWithSecondary() ec2test.World {
	w := world()
	w.Interfaces[0].Addresses = append(w.Interfaces[0].Addresses, secondary.String())
	w.Addresses[0].Private = secondary.String()
	return w
}

// A host has read that the address is free, and another host assigns it first. That host keeps it.
func TestFreeAddressHasLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := ec2test.New(world(), ec2test.Options{})
		f.Set(ec2test.Options{Fault: func(r ec2test.Request) ec2test.Fault {
			if r.Action == "AssignPrivateIpAddresses" && r.N == 0 {
				f.Change(func(w *ec2test.World) { *w = worldWithSecondary() })
			}
			return ec2test.Fault{}
		}})
		r := ec2.NewPrivateIP(secondary, destination(t, f, "eni-new"))
		report := client(f, "AKIANEW").Move(within(t, time.Minute), r, ec2.Rules{Expect: new("")})
		if holder := f.World().Addresses[0].Interface; report.Outcome != ec2.Lost || holder != "eni-old" {
			t.Errorf("%s: %v; %s has it", report, report.Err, holder)
		}
	})
}
