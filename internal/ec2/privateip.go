package ec2

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
)

type privateIP struct {
	addr netip.Addr
	to   *Destination
}

// NewPrivateIP returns the secondary address, IPv4 or IPv6, wanted at an interface of its
// subnet. Its holding has no ID in EC2, so the ID is that of the interface.
//
// An IPv4 address is reassigned in one request, because unassigning it would disassociate its
// Elastic IP. That request has no lock. EC2 cannot reassign an IPv6 address.
func NewPrivateIP(addr netip.Addr, to *Destination) Resource {
	return &privateIP{addr.Unmap(), to}
}

func (a *privateIP) Kind() Kind {
	return Kind{Taken: "assigned", Released: "unassigned", Preposition: "to", ReadAction: "DescribeNetworkInterfaces", Unlocked: a.addr.Is4()}
}
func (a *privateIP) Name() string     { return a.addr.String() }
func (a *privateIP) Target() string   { return a.to.ID }
func (a *privateIP) Tagged() []string { return []string{a.to.ID} }

func (a *privateIP) Read(ctx context.Context, c *Client) (Holding, error) {
	filter, set, field, primary := "addresses.private-ip-address", "privateIpAddressesSet", "privateIpAddress", "primary"
	if a.addr.Is6() {
		filter, set, field, primary = "ipv6-addresses.ipv6-address", "ipv6AddressesSet", "ipv6Address", "isPrimaryIpv6"
	}
	items, err := c.list(ctx, a.Kind().ReadAction, "networkInterfaceSet", Params{
		"Filter.1.Name": filter, "Filter.1.Value.1": a.addr.String(),
		// Another VPC may have the same address.
		"Filter.2.Name": "subnet-id", "Filter.2.Value.1": a.to.Subnet,
	})
	if err != nil || len(items) == 0 {
		return Holding{}, err
	}
	item := items[0]
	h := Holding{ID: item.Str("networkInterfaceId"), Owner: item.Str("attachment", "instanceId"), Phase: Held}
	h.Ours = h.ID == a.to.ID
	for _, address := range item.Items(set) {
		if address.Str(field) != a.addr.String() {
			continue
		}
		if address.Str(primary) == "true" {
			h.Immovable = fmt.Sprintf("%s is the primary address of %s, which cannot be unassigned", a.addr, h.ID)
		}
		if public := elasticIPOf(address.Get("association")); public != "" {
			h.ReleaseHarm = "it would lose its Elastic IP " + public
		}
	}
	if item.Str("requesterManaged") == "true" {
		h.Immovable = fmt.Sprintf("%s is used by an AWS service (%s)", a.addr, cmp.Or(item.Str("description"), h.ID))
	}
	if h.Ours && a.addr.Is4() {
		return a.withArrival(ctx, h)
	}
	return h, nil
}

// withArrival marks our holding as coming until the metadata lists the address. A reassignment is
// asynchronous, and EC2's reference names that list as the sign of its end. Only an instance itself
// can read its metadata.
func (a *privateIP) withArrival(ctx context.Context, h Holding) (Holding, error) {
	if a.to.metadata == nil {
		return h, nil
	}
	arrived, err := metadataList(ctx, a.to.metadata, a.to.metadataPath+"local-ipv4s", netip.ParseAddr)
	if !slices.Contains(arrived, a.addr) {
		h.Phase, h.Progress = Coming, fmt.Sprintf("EC2 has assigned it to %s, but the metadata of this instance does not list it yet", h.ID)
	}
	return h, err
}

func (a *privateIP) Check(context.Context, *Client) error { return nil }

// Take allows a reassignment only if the address has an owner. So of two hosts that take a free
// address, EC2 refuses the second one.
func (a *privateIP) Take(from string) Call {
	call := a.call("Assign", a.to.ID)
	if a.addr.Is4() && from != "" {
		call.Params["AllowReassignment"] = "true"
	}
	return call
}

func (a *privateIP) Release(holding string, _ bool) Call { return a.call("Unassign", holding) }

func (a *privateIP) call(verb, id string) Call {
	action, param := verb+"PrivateIpAddresses", "PrivateIpAddress.1"
	if a.addr.Is6() {
		action, param = verb+"Ipv6Addresses", "Ipv6Addresses.1"
	}
	return Call{Action: action, Params: Params{"NetworkInterfaceId": id, param: a.addr.String()}, Retry: Never}
}
