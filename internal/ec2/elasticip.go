package ec2

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// A Destination is an interface that resources can be moved to.
type Destination struct {
	ID, Subnet, VPC string
	// Addresses are the private ones, IPv4 and IPv6, the primary one first.
	Addresses []DestinationAddress
	// Forwards is false while EC2 drops packets that are not addressed to the
	// interface itself (source/destination check).
	Forwards bool

	// Only for an interface that is known to be on this instance:
	metadata     *Metadata
	metadataPath string // with the last slash
}

// A DestinationAddress is a private address of an interface and the Elastic IP that is associated
// with it, "" if none.
type DestinationAddress struct{ Private, ElasticIP string }

// Destination describes the interface with this ID, or the primary one of this
// instance. Without both it is the primary interface of this host.
func (s *Session) Destination(ctx context.Context, id, instance string) (*Destination, error) {
	var item *Node
	var err error
	isLocal := id == "" && instance == ""
	if id == "" && instance != "" {
		item, err = s.EC2.primaryInterface(ctx, instance)
	} else {
		if isLocal {
			if id, err = s.Metadata.PrimaryInterface(ctx); err != nil {
				return nil, fmt.Errorf("cannot find this host's interface (-n names it): %w", err)
			}
		}
		item, err = s.EC2.describeInterface(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	d := &Destination{
		ID: item.Str("networkInterfaceId"), Subnet: item.Str("subnetId"), VPC: item.Str("vpcId"),
		Forwards: item.Str("sourceDestCheck") == "false",
	}
	if isLocal {
		d.metadata, d.metadataPath = s.Metadata, interfacesFolder+item.Str("macAddress")+"/"
	}
	for _, a := range item.Items("privateIpAddressesSet") {
		at := len(d.Addresses)
		if a.Str("primary") == "true" {
			at = 0
		}
		d.Addresses = slices.Insert(d.Addresses, at, DestinationAddress{a.Str("privateIpAddress"), elasticIPOf(a.Get("association"))})
	}
	for _, a := range item.Items("ipv6AddressesSet") {
		d.Addresses = append(d.Addresses, DestinationAddress{Private: a.Str("ipv6Address")})
	}
	return d, nil
}

// elasticIPOf returns the public address of an association, or "" if EC2 has assigned it by itself.
// Such an address belongs to no account, and EC2 releases it when an Elastic IP is associated.
func elasticIPOf(association *Node) string {
	if association.Str("ipOwnerId") == "amazon" && association.Str("allocationId") == "" {
		return ""
	}
	return association.Str("publicIp")
}

type elasticIP struct {
	allocation string // the caller sets this or public, Read finds the other
	public     string
	to         *Destination
	private    string // from the operator, "" for the primary address
	address    string // private, or the primary address
}

// NewElasticIP returns the Elastic IP with this allocation ID or public address, wanted
// at a private address of the interface; "" is the primary one.
func NewElasticIP(allocation, public string, to *Destination, private string) (Resource, error) {
	if len(to.Addresses) == 0 {
		return nil, fmt.Errorf("%s has no private address", to.ID)
	}
	return &elasticIP{allocation, public, to, private, cmp.Or(private, to.Addresses[0].Private)}, nil
}

func (e *elasticIP) Kind() Kind {
	return Kind{Taken: "associated", Released: "disassociated", Preposition: "with", ReadAction: "DescribeAddresses"}
}
func (e *elasticIP) Name() string     { return cmp.Or(e.public, e.allocation) }
func (e *elasticIP) Target() string   { return strings.TrimSpace(e.to.ID + " " + e.private) }
func (e *elasticIP) Tagged() []string { return []string{e.allocation} }

func (e *elasticIP) Read(ctx context.Context, c *Client) (Holding, error) {
	p := Params{"AllocationId.1": e.allocation}
	if e.allocation == "" {
		p = Params{"PublicIp.1": e.public}
	}
	a, err := c.readOne(ctx, e.Kind().ReadAction, "addressesSet", p)
	if err != nil {
		return Holding{}, err
	}
	e.allocation, e.public = a.Str("allocationId"), a.Str("publicIp")
	h := Holding{ID: a.Str("associationId"), Owner: cmp.Or(a.Str("networkInterfaceId"), a.Str("instanceId")), Phase: Held}
	if h.ID == "" {
		return Holding{}, nil
	}
	h.Ours = h.Owner == e.to.ID && a.Str("privateIpAddress") == e.address
	if owner := a.Str("networkInterfaceOwnerId"); a.Str("serviceManaged") != "" || strings.HasPrefix(owner, "amazon-") {
		h.Immovable = fmt.Sprintf("%s is used by an AWS service (%s), and only that service can move it", e.Name(), cmp.Or(a.Str("serviceManaged"), owner))
	}
	return h, nil
}

func (e *elasticIP) Check(context.Context, *Client) error {
	i := slices.IndexFunc(e.to.Addresses, func(a DestinationAddress) bool { return a.Private == e.address })
	if i < 0 {
		return fmt.Errorf("%s has no address %s", e.to.ID, e.address)
	}
	if other := e.to.Addresses[i].ElasticIP; other != "" && other != e.public {
		return fmt.Errorf("%s of %s has the Elastic IP %s, which another service may use: choose another private address with --private-ip", e.address, e.to.ID, other)
	}
	return nil
}

func (e *elasticIP) Take(string) Call {
	// Without AllowReassociation=false EC2 takes the address from any owner, also
	// from the winner of a race.
	p := Params{"AllocationId": e.allocation, "NetworkInterfaceId": e.to.ID, "AllowReassociation": "false"}
	if e.private != "" {
		p["PrivateIpAddress"] = e.private
	}
	return Call{Action: "AssociateAddress", Params: p, Retry: Never}
}

func (e *elasticIP) Release(holding string, _ bool) Call {
	return Call{Action: "DisassociateAddress", Params: Params{"AssociationId": holding}, Retry: Never}
}
