package main

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"murakumo/internal/ec2"
)

// A selection is the part of a command line that names resources and where they are wanted.
type selection interface {
	// validate returns mistakes that can be seen before anything is sent.
	validate() error
	resources(context.Context, *ec2.Session) ([]ec2.Resource, error)
}

// validateID returns a usage error for an ID without its prefix.
func validateID(flag, id, prefix string) error {
	if err := ec2.CheckID(id, prefix); err != nil {
		return usagef("%s: %w", flag, err)
	}
	return nil
}

// instanceFlag selects an instance.
type instanceFlag struct {
	Instance string `short:"i" name:"instance-id" placeholder:"ID" help:"The instance; otherwise this one."`
}

func (f instanceFlag) validate() error {
	if f.Instance == "" {
		return nil
	}
	return validateID("-i", f.Instance, "i-")
}

func (f instanceFlag) id(ctx context.Context, s *ec2.Session) (string, error) {
	if f.Instance != "" {
		return f.Instance, nil
	}
	return s.Metadata.InstanceID(ctx)
}

// destinationFlags select the interface that a resource is moved to.
type destinationFlags struct {
	Interface string `short:"n" name:"interface" placeholder:"ENI" help:"The interface to move it to; otherwise the primary one of the instance."`
	instanceFlag
}

func (f destinationFlags) validate() error {
	switch {
	case f.Interface == "":
		return f.instanceFlag.validate()
	case f.Instance != "":
		return usagef("-n and -i: use one of them")
	}
	return validateID("-n", f.Interface, "eni-")
}

func (f destinationFlags) destination(ctx context.Context, s *ec2.Session) (*ec2.Destination, error) {
	return s.Destination(ctx, f.Interface, f.Instance)
}

type interfaceFlags struct {
	Interface string `short:"n" name:"network-if-id" aliases:"interface" required:"" placeholder:"ENI" help:"The interface."`
	Index     int    `short:"d" name:"device-index" default:"1" placeholder:"INDEX" help:"Its device index here, 1 or more."`
	instanceFlag
}

func (f interfaceFlags) validate() error {
	if f.Index < 1 {
		return usagef("-d %d: expected 1 or more; 0 is an instance's primary interface", f.Index)
	}
	if err := f.instanceFlag.validate(); err != nil {
		return err
	}
	return validateID("-n", f.Interface, "eni-")
}

func (f interfaceFlags) resources(ctx context.Context, s *ec2.Session) ([]ec2.Resource, error) {
	id, err := f.id(ctx, s)
	return []ec2.Resource{ec2.NewInterface(f.Interface, id, f.Index)}, err
}

type attachInterface struct {
	interfaceFlags
	ForceAfter patience `default:"5s" placeholder:"DURATION|never" help:"Detach by force if the detachment takes longer than this (${default})."`
	releaseFlags
	moveFlags
}

func (attachInterface) Help() string {
	return `Reads where the interface is attached, detaches that attachment and no other, attaches the interface here, and waits until it is attached. It can run twice, also on two hosts at once: one of them gets the interface. If the interface is here, nothing is done. If it cannot be attached here (another zone, an index that is taken, a missing permission), it stays where it is.

    $ murakumo-ec2 attach-interface -n eni-0a1b2c3d
    eni-0a1b2c3d: attached to i-1 as eni-attach-2, detached from eni-attach-1 of i-0, in 7.4s

Permissions: ec2:DescribeNetworkInterfaces, ec2:AttachNetworkInterface, ec2:DetachNetworkInterface.
` + hookHelp
}

func (c *attachInterface) Run(ctx context.Context, e *env) error {
	return c.move(ctx, e, c, moveOptions{
		holdingPrefix: "eni-attach-", release: c.DetachOnInactive, forceAfter: time.Duration(c.ForceAfter),
		afterwards: func() {
			if warning := ec2.MetadataRoute(); c.Instance == "" && warning != "" {
				e.warn(warning)
			}
		},
	})
}

type elasticIPFlags struct {
	Allocation string     `name:"allocation-id" placeholder:"EIPALLOC" xor:"eip" required:"" help:"The Elastic IP, by the id of its allocation."`
	Public     netip.Addr `name:"public-ip" placeholder:"ADDRESS" xor:"eip" required:"" help:"The Elastic IP, by its address."`
	Private    netip.Addr `name:"private-ip" placeholder:"ADDRESS" help:"The private address of the interface to associate it with; otherwise the primary one."`
	destinationFlags
}

func (f elasticIPFlags) validate() error {
	if f.Allocation != "" {
		if err := validateID("--allocation-id", f.Allocation, "eipalloc-"); err != nil {
			return err
		}
	}
	return f.destinationFlags.validate()
}

func (f elasticIPFlags) resources(ctx context.Context, s *ec2.Session) ([]ec2.Resource, error) {
	to, err := f.destination(ctx, s)
	if err != nil {
		return nil, err
	}
	text := func(a netip.Addr) string {
		if !a.IsValid() {
			return ""
		}
		return a.String()
	}
	r, err := ec2.NewElasticIP(f.Allocation, text(f.Public), to, text(f.Private))
	return []ec2.Resource{r}, err
}

type associateAddress struct {
	elasticIPFlags
	releaseFlags
	moveFlags
}

func (associateAddress) Help() string {
	return `Reads the association of the Elastic IP, ends that one and no other, and associates the address here. EC2 refuses the second of two hosts.

    $ murakumo-ec2 associate-address --public-ip 203.0.113.7
    203.0.113.7: associated with eni-1 as eipassoc-2, disassociated from eipassoc-1 of eni-0, in 1.1s

Permissions: ec2:DescribeAddresses, ec2:AssociateAddress, ec2:DisassociateAddress, ec2:DescribeNetworkInterfaces.
` + hookHelp
}

func (c *associateAddress) Run(ctx context.Context, e *env) error {
	return c.move(ctx, e, c, moveOptions{holdingPrefix: "eipassoc-", release: c.DetachOnInactive})
}

type privateIPFlags struct {
	IP netip.Addr `name:"ip" required:"" placeholder:"ADDRESS" help:"The address, IPv4 or IPv6, of the interface's subnet."`
	destinationFlags
}

func (f privateIPFlags) resources(ctx context.Context, s *ec2.Session) ([]ec2.Resource, error) {
	to, err := f.destination(ctx, s)
	return []ec2.Resource{ec2.NewPrivateIP(f.IP, to)}, err
}

type assignPrivateIP struct {
	privateIPFlags
	releaseFlags
	moveFlags
}

func (assignPrivateIP) Help() string {
	return `Moves the address from the interface that has it to ours. The address must be configured on this host as well (ip addr add).

An IPv4 address moves in one request, with its Elastic IP. Without -n and -i, the command waits until the metadata of this instance lists the address. EC2 has no lock for that: of two hosts the last one keeps it. So each host reads again a second later, and the other host ends with exit status 4. --detach-on-inactive does not release an address with an Elastic IP.

An IPv6 address is unassigned and then assigned. EC2 refuses the second of two hosts.

    $ murakumo-ec2 assign-private-ip --ip 10.0.0.200
    10.0.0.200: assigned to eni-1, unassigned from eni-0 of i-0, in 1.5s

Permissions: ec2:DescribeNetworkInterfaces, ec2:AssignPrivateIpAddresses; for --detach-on-inactive ec2:UnassignPrivateIpAddresses; for IPv6 ec2:AssignIpv6Addresses, ec2:UnassignIpv6Addresses.
` + hookHelp
}

func (c *assignPrivateIP) Run(ctx context.Context, e *env) error {
	return c.move(ctx, e, c, moveOptions{holdingPrefix: "eni-", release: c.DetachOnInactive})
}

type routeFlags struct {
	Prefix netip.Prefix `required:"" placeholder:"PREFIX" help:"The destination, IPv4 or IPv6."`
	Table  []string     `required:"" placeholder:"RTB" help:"The route table; may be repeated."`
	destinationFlags
	to *ec2.Destination // set by resources
}

func (f *routeFlags) validate() error {
	if f.Prefix != f.Prefix.Masked() {
		return usagef("--prefix %s: expected %s", f.Prefix, f.Prefix.Masked())
	}
	seen := map[string]bool{}
	for _, t := range f.Table {
		if err := validateID("--table", t, "rtb-"); err != nil {
			return err
		}
		if seen[t] {
			return usagef("--table %s is given twice", t)
		}
		seen[t] = true
	}
	return f.destinationFlags.validate()
}

func (f *routeFlags) resources(ctx context.Context, s *ec2.Session) (all []ec2.Resource, err error) {
	if f.to, err = f.destination(ctx, s); err != nil {
		return nil, err
	}
	for _, t := range f.Table {
		all = append(all, ec2.NewRoute(t, f.Prefix, f.to))
	}
	return all, nil
}

type replaceRoute struct {
	routeFlags
	moveFlags
}

func (replaceRoute) Help() string {
	return `Routes the prefix to our interface in each of the tables, and creates the route where there is none. EC2 has no lock for a route: of two hosts the last one keeps it. So each host reads the route again a second later, and the other host ends with exit status 4. A route that another host took in the meantime is never replaced.

    $ murakumo-ec2 replace-route --prefix 10.9.0.0/24 --table rtb-1 --table rtb-2
    10.9.0.0/24 in rtb-1: routed to eni-1, taken from eni-0 of i-0, in 1.5s
    10.9.0.0/24 in rtb-2: routed to eni-1, taken from eni-0 of i-0, in 1.5s

The interface must have its source/destination check off. Permissions: ec2:DescribeRouteTables, ec2:ReplaceRoute, ec2:CreateRoute, ec2:DescribeNetworkInterfaces.
` + hookHelp
}

func (c *replaceRoute) Run(ctx context.Context, e *env) error {
	return c.move(ctx, e, c, moveOptions{isList: true, afterwards: func() {
		if !c.to.Forwards {
			e.warn(fmt.Sprintf("%s has its source/destination check on, and drops the packets of the route: aws ec2 modify-network-interface-attribute --network-interface-id %s --no-source-dest-check", c.to.ID, c.to.ID))
		}
	}})
}
