package ec2test

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A World is the part of an account in one region that the fake simulates. It can be read from JSON.
type World struct {
	Region      string
	Keys        map[string]string   // access key id to secret
	Allowed     []string            // the actions of the policy; nil means all
	Denied      []string            // actions without permission
	DeniedTo    map[string][]string // access key id to actions without permission
	Subnets     map[string]string   // id to IPv4 prefix; other subnets accept any address
	Subnets6    map[string]string   // id to IPv6 prefix
	VPCs        map[string][]string // id to prefixes, IPv4 and IPv6
	Instances   []Instance
	Interfaces  []Interface
	Addresses   []Address
	RouteTables []RouteTable
	Tags        map[string]map[string]string // resource id to its tags

	remaps []remap
}

// An Instance of the world.
type Instance struct {
	ID    string
	State string // default: running
	VPC   string
	Zone  string
	// The limits of the instance's type; the defaults are 4 and 10.
	MaxInterfaces, MaxAddresses int
	Cards                       int // network cards; the default is 1
	// Hung instances release an interface only by force.
	Hung   bool
	Role   string // the metadata service has its credentials
	Events []Event
}

// An Event is scheduled for an instance.
type Event struct {
	ID, Code, Description string
	NotBefore, NotAfter   time.Time
}

// An Interface of the world.
type Interface struct {
	ID, Subnet, VPC, Zone, MAC string
	Addresses                  []string // IPv4, the primary one first
	Public                     string   // the public address that EC2 assigned to the primary one
	IPv6                       []string
	PrimaryIPv6                bool   // the first one of IPv6 is a primary address
	Managed                    string // the AWS service that it belongs to
	NoSourceDestCheck          bool
	Attachment                 *Attachment

	hadPublic bool // EC2 released Public for an Elastic IP
}

// An Attachment of an interface.
type Attachment struct {
	ID       string
	Instance string
	Card     int // the network card
	Index    int // of the device; each card has its own
	Since    time.Time
	Status   string // attaching, attached, detaching; default: attached
	// Until is the end of attaching or detaching; zero is never.
	Until time.Time
}

// An Address is an Elastic IP.
type Address struct {
	Allocation, Public              string
	Association, Interface, Private string
}

// A remap is a reassignment that is not complete. The API shows the address at its new interface,
// while the packets and the metadata are still at the old one.
type remap struct {
	address, from string
	until         time.Time
}

// Delivered returns the private IPv4 addresses for which an interface gets packets. Its metadata lists them.
func (w *World) Delivered(n *Interface) []string {
	all := slices.Clone(n.Addresses)
	for _, r := range w.remaps {
		if all = slices.DeleteFunc(all, func(a string) bool { return a == r.address }); r.from == n.ID {
			all = append(all, r.address)
		}
	}
	return all
}

// A RouteTable of the world.
type RouteTable struct {
	ID, VPC string
	Routes  []Route
}

// A Route leads to an interface, or to a Target such as local or the id of a gateway.
type Route struct {
	Prefix     string
	Interface  string
	Target     string
	Propagated bool
}

func (w *World) clone() *World {
	c := *w
	c.Tags = map[string]map[string]string{}
	for id, tags := range w.Tags {
		c.Tags[id] = maps.Clone(tags)
	}
	c.Keys = maps.Clone(w.Keys)
	c.Instances = slices.Clone(w.Instances)
	c.Interfaces = slices.Clone(w.Interfaces)
	for i := range c.Interfaces {
		n := &c.Interfaces[i]
		n.Addresses, n.IPv6 = slices.Clone(n.Addresses), slices.Clone(n.IPv6)
		if n.Attachment != nil {
			a := *n.Attachment
			n.Attachment = &a
		}
	}
	c.Addresses, c.remaps = slices.Clone(w.Addresses), slices.Clone(w.remaps)
	c.RouteTables = slices.Clone(w.RouteTables)
	for i := range c.RouteTables {
		c.RouteTables[i].Routes = slices.Clone(c.RouteTables[i].Routes)
	}
	return &c
}

// find returns the element with this id, nil if there is none.
func find[T any](list []T, id string, idOf func(*T) string) *T {
	for i := range list {
		if idOf(&list[i]) == id {
			return &list[i]
		}
	}
	return nil
}

func (w *World) instance(id string) *Instance {
	return find(w.Instances, id, func(i *Instance) string { return i.ID })
}

func (w *World) iface(id string) *Interface {
	return find(w.Interfaces, id, func(n *Interface) string { return n.ID })
}

func (w *World) table(id string) *RouteTable {
	return find(w.RouteTables, id, func(t *RouteTable) string { return t.ID })
}

func (w *World) address(allocation string) *Address {
	return find(w.Addresses, allocation, func(a *Address) string { return a.Allocation })
}

// isPrimary reports whether this is the primary interface of an instance (API
// API_AttachNetworkInterface.html: it is on the network card 0).
func (a *Attachment) isPrimary() bool { return a.Card == 0 && a.Index == 0 }

// attached returns the interfaces of an instance, the primary one first.
func (w *World) attached(instance string) []*Interface {
	var all []*Interface
	for i := range w.Interfaces {
		if a := w.Interfaces[i].Attachment; a != nil && a.Instance == instance {
			all = append(all, &w.Interfaces[i])
		}
	}
	slices.SortFunc(all, func(a, b *Interface) int {
		return cmp.Or(a.Attachment.Card-b.Attachment.Card, a.Attachment.Index-b.Attachment.Index)
	})
	return all
}

// A Change is the attachment or detachment of an interface.
type Change struct {
	Attached  bool
	Interface string
	Instance  string
	Index     int
}

// settle ends what was attaching or detaching until now (API API_NetworkInterfaceAttachment: attaching,
// attached, detaching, detached), and the remaps that are complete.
func (w *World) settle(now time.Time) (changes []Change) {
	w.remaps = slices.DeleteFunc(w.remaps, func(r remap) bool { return !now.Before(r.until) })
	for i := range w.Interfaces {
		n := &w.Interfaces[i]
		a := n.Attachment
		if a == nil || a.Until.IsZero() || now.Before(a.Until) {
			continue
		}
		switch a.Status {
		case "attaching":
			a.Status, a.Until = "attached", time.Time{}
			changes = append(changes, Change{true, n.ID, a.Instance, a.Index})
		case "detaching":
			n.Attachment = nil
			changes = append(changes, Change{false, n.ID, a.Instance, a.Index})
		}
	}
	return changes
}
