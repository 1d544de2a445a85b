package ec2

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
)

type route struct {
	table  string
	prefix netip.Prefix
	to     *Destination
}

// NewRoute returns the route of a prefix in a route table. Take makes it lead to this
// interface. EC2 replaces any route without a condition, so there is no lock.
func NewRoute(table string, prefix netip.Prefix, to *Destination) Resource {
	return &route{table, prefix.Masked(), to}
}

func (r *route) Kind() Kind {
	return Kind{Taken: "routed", Released: "taken", Preposition: "to", ReadAction: "DescribeRouteTables", Vacant: "there was none", Unlocked: true}
}
func (r *route) Name() string     { return r.prefix.String() + " in " + r.table }
func (r *route) Target() string   { return r.to.ID }
func (r *route) Tagged() []string { return []string{r.table} }

// routeTargets are the fields that can have the target of a route. A route to an instance
// also has its interface, so that comes first.
var routeTargets = []string{
	"networkInterfaceId", "gatewayId", "natGatewayId", "transitGatewayId", "vpcPeeringConnectionId", "localGatewayId",
	"carrierGatewayId", "egressOnlyInternetGatewayId", "coreNetworkArn", "odbNetworkArn", "instanceId",
}

func (r *route) Read(ctx context.Context, c *Client) (Holding, error) {
	table, err := c.readOne(ctx, r.Kind().ReadAction, "routeTableSet", Params{"RouteTableId.1": r.table})
	if err != nil {
		return Holding{}, err
	}
	return r.holdingIn(table), nil
}

func (r *route) holdingIn(table *Node) Holding {
	if vpc := table.Str("vpcId"); vpc != r.to.VPC {
		return Holding{Phase: Held, ID: r.table, Immovable: fmt.Sprintf("%s is in %s, and %s in %s", r.table, vpc, r.to.ID, r.to.VPC)}
	}
	for _, item := range table.Items("routeSet") {
		p, err := netip.ParsePrefix(cmp.Or(item.Str("destinationCidrBlock"), item.Str("destinationIpv6CidrBlock")))
		if err != nil || p != r.prefix {
			continue
		}
		h := Holding{Phase: Held, Owner: item.Str("instanceId")}
		for _, field := range routeTargets {
			h.ID = cmp.Or(h.ID, item.Str(field))
		}
		h.Ours = h.ID == r.to.ID
		switch {
		case h.ID == "local":
			h.Immovable = fmt.Sprintf("%s is the VPC's own local route", r.prefix)
		case item.Str("origin") == "EnableVgwRoutePropagation":
			h.Immovable = fmt.Sprintf("%s in %s is propagated by %s, and not in the table itself", r.prefix, r.table, h.ID)
		}
		h.ID = cmp.Or(h.ID, "an unknown target")
		return h
	}
	return Holding{}
}

func (r *route) Check(context.Context, *Client) error { return nil }

func (r *route) Take(from string) Call {
	action, param := "ReplaceRoute", "DestinationCidrBlock"
	if from == "" {
		action = "CreateRoute"
	}
	if r.prefix.Addr().Is6() {
		param = "DestinationIpv6CidrBlock"
	}
	return Call{Action: action, Params: Params{"RouteTableId": r.table, "NetworkInterfaceId": r.to.ID, param: r.prefix.String()}, Retry: Never}
}

// Release is never used: a route is replaced.
func (r *route) Release(string, bool) Call { return Call{} }
