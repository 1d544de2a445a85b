package ec2

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/ec2/driver"
)

// A Driver is the [driver.Driver] of AWS. It moves a secondary address of the subnet, an Elastic
// IP, or the routes that exist for an address outside of the VPC.
type Driver struct{ Settings Settings }

const (
	// readAttempts limits the retries of Where and Ready. The daemon calls them again anyway.
	readAttempts = 2
	// throttledPause refills EC2's bucket for reads, which has 100 tokens and gains 20 a second.
	throttledPause = 5 * time.Second
)

// A claim is a resource that delivers the address, with its holding.
type claim struct {
	Resource
	Holding
}

// A survey is what EC2 has for an address.
type survey struct {
	ec2    *Client
	own    []ownInterface
	to     *Destination
	subnet netip.Prefix // valid only for a secondary address
	routed bool
	claims []claim // several only for routes
}

// Where sends no request to EC2 if the metadata service lists the address.
func (d Driver) Where(ctx context.Context, addr netip.Addr) (at driver.Location, err error) {
	defer classify(&err)
	s, own, err := d.open(ctx, addr, readAttempts)
	if err != nil {
		return at, err
	}
	for _, n := range own {
		if slices.Contains(n.addresses, addr) {
			return driver.At(driver.Here, "on %s", n.id), nil
		}
	}
	v, err := s.survey(ctx, own, addr)
	if err != nil {
		return at, withWayOut(err, own)
	}
	at = driver.At(driver.Here, "on %s", v.to.ID)
	for _, c := range v.away() {
		if at, err = v.locate(ctx, c); err != nil || at.Place == driver.Elsewhere {
			break
		}
	}
	return at, err
}

// Take asks EC2 itself, because the metadata service can still list an address that has left.
func (d Driver) Take(ctx context.Context, addr netip.Addr) (err error) {
	defer classify(&err)
	v, err := d.prepare(ctx, addr, 0)
	if err != nil {
		return err
	}
	away := v.away()
	if v.subnet.IsValid() && addr.Is6() && len(away) > 0 {
		// Move has no dry run for it, and would unassign an address that it may not assign.
		err := v.probe(ctx, v.reserved().Take(""))
		if effectOf(err) == Denied {
			return err
		}
	}
	if v.claims[0].Phase == Coming {
		away = v.claims // an earlier reassignment has not arrived yet
	}
	errs := make([]error, len(away))
	var wg sync.WaitGroup
	for i, c := range away {
		wg.Go(func() {
			if r := v.ec2.move(ctx, c.Resource, Rules{}, &c.Holding); r.Err != nil {
				errs[i] = fmt.Errorf("%s: %w", r, r.Err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Ready tests each permission that Take and Where need.
func (d Driver) Ready(ctx context.Context, addr netip.Addr) (err error) {
	defer classify(&err)
	v, err := d.prepare(ctx, addr, readAttempts)
	if err != nil {
		return err
	}
	if err := v.ec2.dryRun(ctx, Call{Action: "DescribeInstances", Params: Params{}}); err != nil {
		return err
	}
	for _, c := range v.claims {
		r, test := c.Resource, v.ec2.dryRun
		if v.subnet.IsValid() {
			r, test = v.reserved(), v.probe
		}
		if err := test(ctx, r.Take(c.ID)); err != nil {
			return err
		}
		if c.ID != "" && !r.Kind().Unlocked {
			if err := test(ctx, r.Release(c.ID, false)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d Driver) open(ctx context.Context, addr netip.Addr, attempts int) (*Session, []ownInterface, error) {
	s, err := Open(ctx, d.Settings)
	if err != nil {
		return nil, nil, err
	}
	s.EC2.MaxAttempts = attempts
	own, err := s.Metadata.ownInterfaces(ctx, addr)
	return s, own, err
}

// prepare returns the survey of an address, unless something other than a permission is in the way.
func (d Driver) prepare(ctx context.Context, addr netip.Addr, attempts int) (*survey, error) {
	s, own, err := d.open(ctx, addr, attempts)
	if err != nil {
		return nil, err
	}
	v, err := s.survey(ctx, own, addr)
	if err != nil {
		return nil, withWayOut(err, own)
	}
	described, err := s.Destination(ctx, v.to.ID, "")
	if err != nil {
		return nil, err
	}
	v.to.Addresses, v.to.Forwards, v.to.VPC = described.Addresses, described.Forwards, described.VPC
	if v.routed && !v.to.Forwards {
		return nil, driver.Unreadyf("%s has its source/destination check on, and would drop the packets for %s: aws ec2 modify-network-interface-attribute --network-interface-id %[1]s --no-source-dest-check", v.to.ID, addr)
	}
	for _, c := range v.away() {
		if c.Immovable != "" {
			return nil, driver.Unreadyf("%s: choose another address", c.Immovable)
		}
	}
	if other := v.otherElasticIP(); other != "" {
		return nil, driver.Unreadyf("the primary address of %s has the Elastic IP %s, and can have only one. Another service may use %[2]s: give each Elastic IP its own hosts, or associate %s with a secondary address and make that the virtual IP", v.to.ID, other, addr)
	}
	return v, nil
}

// survey finds out what kind of address it is, and reads its holdings.
func (s *Session) survey(ctx context.Context, own []ownInterface, addr netip.Addr) (*survey, error) {
	v, n := &survey{ec2: s.EC2, own: own}, own[0]
	for _, candidate := range own {
		if subnet, ok := containing(candidate.subnets, addr); ok {
			n, v.subnet = candidate, subnet
			break
		}
	}
	var err error
	v.to = &Destination{ID: n.id, metadata: s.Metadata, metadataPath: n.path}
	if v.subnet.IsValid() {
		if v.to.Subnet, err = s.Metadata.Get(ctx, n.path+"subnet-id"); err != nil {
			return nil, err
		}
		return v, v.read(ctx, NewPrivateIP(addr, v.to))
	}
	prefixes, err := s.Metadata.vpcPrefixes(ctx, n, addr)
	if err != nil {
		return nil, err
	}
	if vpc, ok := containing(prefixes, addr); ok {
		return nil, driver.Unreadyf("%s is in the VPC (%s) but in no subnet of this instance, and cannot leave its subnet: for several zones, use an Elastic IP or an address outside of the VPC", addr, vpc)
	}
	if addr.Is4() && !addr.IsPrivate() {
		private, err := s.Metadata.Get(ctx, "local-ipv4")
		if err != nil {
			return nil, err
		}
		err = v.read(ctx, &elasticIP{public: addr.String(), to: v.to, address: private})
		if errorCode(err) != "InvalidAddress.NotFound" {
			return v, err
		}
	}
	if v.to.VPC, err = s.Metadata.Get(ctx, n.path+"vpc-id"); err != nil {
		return nil, err
	}
	return v, v.readRoutes(ctx, addr)
}

func (v *survey) read(ctx context.Context, r Resource) error {
	h, err := r.Read(ctx, v.ec2)
	if err == nil {
		v.claims = []claim{{r, h}}
	}
	return err
}

// readRoutes finds the routes for exactly this address that lead to an interface. Wider routes
// and routes to gateways have other purposes.
func (v *survey) readRoutes(ctx context.Context, addr netip.Addr) error {
	prefix, filter := netip.PrefixFrom(addr, addr.BitLen()), "route.destination-cidr-block"
	if addr.Is6() {
		filter = "route.destination-ipv6-cidr-block"
	}
	tables, err := v.ec2.list(ctx, "DescribeRouteTables", "routeTableSet", Params{
		"Filter.1.Name": "vpc-id", "Filter.1.Value.1": v.to.VPC,
		"Filter.2.Name": filter, "Filter.2.Value.1": prefix.String(),
	})
	if err != nil {
		return err
	}
	v.routed = true
	for _, table := range tables {
		r := &route{table.Str("routeTableId"), prefix, v.to}
		if h := r.holdingIn(table); strings.HasPrefix(h.ID, "eni-") {
			v.claims = append(v.claims, claim{r, h})
		}
	}
	if len(v.claims) == 0 {
		return driver.Unreadyf("%s is outside of %s, is no Elastic IP in %s, and has no route to an interface: correct the address, or run for each route table of the clients: aws ec2 create-route --route-table-id TABLE --%s %s --network-interface-id %s",
			addr, v.to.VPC, v.ec2.Region, strings.TrimPrefix(filter, "route."), prefix, v.to.ID)
	}
	return nil
}

// holder returns the interface that has the resource, "" if none.
func (c claim) holder() string {
	if _, ok := c.Resource.(*elasticIP); ok {
		return c.Owner
	}
	return c.ID
}

// away returns the claims that lead to no interface of this instance.
func (v *survey) away() []claim {
	return slices.DeleteFunc(slices.Clone(v.claims), func(c claim) bool {
		return slices.ContainsFunc(v.own, func(n ownInterface) bool { return n.id == c.holder() })
	})
}

// otherElasticIP returns the Elastic IP that is in the way of the wanted one, "" if none.
func (v *survey) otherElasticIP() string {
	wantsElasticIP := !v.routed && !v.subnet.IsValid() && len(v.away()) > 0
	if !wantsElasticIP || len(v.to.Addresses) == 0 || v.to.Addresses[0].ElasticIP == v.claims[0].Name() {
		return ""
	}
	return v.to.Addresses[0].ElasticIP
}

// locate returns the place of a claim that is away.
func (v *survey) locate(ctx context.Context, c claim) (driver.Location, error) {
	switch {
	case c.ID == "":
		return driver.At(driver.Free, "no interface has it"), nil
	case c.Immovable != "":
		return driver.At(driver.Elsewhere, "%s", c.Immovable), nil
	}
	instances, err := v.ec2.Instances(ctx, Params{"Filter.1.Name": "network-interface.network-interface-id", "Filter.1.Value.1": c.holder()})
	if err != nil {
		return driver.Location{}, err
	}
	if len(instances) == 0 {
		return driver.At(driver.Free, "on %s, which no instance has", c.holder()), nil
	}
	place, state := driver.Elsewhere, instances[0].Str("instanceState", "name")
	if state == "stopped" || state == "terminated" {
		place = driver.Free
	}
	return driver.At(place, "on %s of %s, which is %s", c.holder(), instances[0].Str("instanceId"), state), nil
}

// reserved returns the first address of the subnet, which no interface can have. EC2 has no dry run
// for secondary addresses, so the permissions are tested with this address.
func (v *survey) reserved() Resource { return NewPrivateIP(v.subnet.Masked().Addr(), v.to) }

// probe sends a request for the reserved address. It returns nil if EC2 objects only to the address.
func (v *survey) probe(ctx context.Context, call Call) error {
	call.Retry = Always
	_, err := v.ec2.Do(ctx, call)
	if errorCode(err) == "InvalidParameterValue" {
		return nil
	}
	return err
}

// withWayOut adds the likely cause if EC2 has not responded to an instance without a public address.
// It is no proof, so the host does not count as unready.
func withWayOut(err error, own []ownInterface) error {
	_, isSilent := errors.AsType[*SendError](err)
	if !isSilent || slices.ContainsFunc(own, func(n ownInterface) bool { return n.isPublic }) {
		return err
	}
	return fmt.Errorf("%w; this instance has no public IPv4 address: check that it has a NAT gateway or a VPC endpoint for EC2", err)
}

// classify marks the errors that the daemon treats specially.
func classify(err *error) {
	refusal, refused := errors.AsType[*APIError](*err)
	switch {
	case refused && refusal.isThrottled():
		*err = driver.Throttled{Err: *err, Pause: throttledPause}
	case refused && effectOf(refusal) == Denied, errors.Is(*err, errNoRole):
		*err = driver.Unready{Err: *err}
	}
}
