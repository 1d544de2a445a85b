package ec2test

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

// attachNetworkInterface (API API_AttachNetworkInterface.html). The codes are
// those of API errors-overview.html.
func attachNetworkInterface(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	if bad := missing(p, "NetworkInterfaceId", "InstanceId", "DeviceIndex"); bad != nil {
		return nil, bad
	}
	n, in := w.iface(p["NetworkInterfaceId"]), w.instance(p["InstanceId"])
	index, err := strconv.Atoi(p["DeviceIndex"])
	if err != nil || index < 0 {
		return nil, fail("InvalidParameterValue", "Value (%s) for parameter deviceIndex is invalid", p["DeviceIndex"])
	}
	card, err := strconv.Atoi(cmp.Or(p["NetworkCardIndex"], "0"))
	if err != nil || card < 0 {
		return nil, fail("InvalidParameterValue", "Value (%s) for parameter networkCardIndex is invalid", p["NetworkCardIndex"])
	}
	if bad := malformed(p["NetworkInterfaceId"], "eni-", "InvalidNetworkInterfaceId.Malformed"); bad != nil {
		return nil, bad
	}
	switch {
	case n == nil:
		return nil, fail("InvalidNetworkInterfaceID.NotFound", "The networkInterface ID '%s' does not exist", p["NetworkInterfaceId"])
	case in == nil:
		return nil, fail("InvalidInstanceID.NotFound", "The instance ID '%s' does not exist", p["InstanceId"])
	case n.Managed != "":
		return nil, fail("OperationNotPermitted", "The network interface %s is managed by %s", n.ID, n.Managed)
	// An interface is in use until it is detached.
	case n.Attachment != nil:
		return nil, fail("InvalidNetworkInterface.InUse", "Interface: [%s] in use.", n.ID)
	// Guide using-eni.html.
	case in.State != "running" && in.State != "stopped":
		return nil, fail("IncorrectInstanceState", "Instance %s is not 'running' or 'stopped'", in.ID)
	// Guide using-eni.html: the subnets may differ, the zones may not.
	case n.Zone != in.Zone:
		return nil, fail("InvalidParameterCombination", "You may not attach a network interface to an instance if they are not in the same availability zone")
	// The code is a guess.
	case card >= in.Cards:
		return nil, fail("InvalidParameterValue", "Instance '%s' has no network card %d", in.ID, card)
	}
	there := w.attached(in.ID)
	// Guide AvailableIpPerENI.html.
	if len(there) >= in.MaxInterfaces {
		return nil, fail("AttachmentLimitExceeded", "Interface count %d exceeds the limit for the instance type", len(there)+1)
	}
	// Guide efa-acc-inst-types.html: the same device indexes on each card.
	for _, o := range there {
		if o.Attachment.Card == card && o.Attachment.Index == index {
			return nil, fail("InvalidParameterValue", "Instance '%s' already has an interface attached at device index '%d'.", in.ID, index)
		}
	}
	n.Attachment = &Attachment{ID: f.id("eni-attach-"), Instance: in.ID, Card: card, Index: index, Since: time.Now(), Status: "attaching", Until: f.later(f.opts.AttachDelay)}
	return []element{leaf("attachmentId", n.Attachment.ID), leaf("networkCardIndex", strconv.Itoa(card))}, nil
}

// detachNetworkInterface (API API_DetachNetworkInterface.html).
func detachNetworkInterface(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	if bad := missing(p, "AttachmentId"); bad != nil {
		return nil, bad
	}
	if bad := malformed(p["AttachmentId"], "eni-attach-", "InvalidAttachmentID.Malformed"); bad != nil {
		return nil, bad
	}
	i := slices.IndexFunc(w.Interfaces, func(n Interface) bool { return n.Attachment != nil && n.Attachment.ID == p["AttachmentId"] })
	if i < 0 {
		return nil, fail("InvalidAttachmentID.NotFound", "The interface attachment '%s' does not exist.", p["AttachmentId"])
	}
	n := &w.Interfaces[i]
	a := n.Attachment
	force := p["Force"] == "true"
	switch {
	// Guide using-eni.html: the primary interface cannot be detached.
	case a.isPrimary():
		return nil, fail("OperationNotPermitted", "The network interface at device index 0 cannot be detached.")
	case n.Managed != "":
		return nil, fail("OperationNotPermitted", "You are not allowed to manage 'ela-attach' attachments.")
	// That these states are incorrect, and that Force helps against the second one only,
	// is a guess.
	case a.Status == "attaching":
		return nil, fail("IncorrectState", "The attachment %s is attaching", a.ID)
	case a.Status == "detaching" && !force:
		return nil, fail("IncorrectState", "The attachment %s is detaching", a.ID)
	}
	in := w.instance(a.Instance)
	a.Status = "detaching"
	switch {
	case force, in == nil:
		a.Until = f.later(f.opts.DetachDelay / 4)
	case in.Hung:
		a.Until = time.Time{} // until a request with Force
	default:
		a.Until = f.later(f.opts.DetachDelay)
	}
	return returnTrue, nil
}

// describeNetworkInterfaces (API API_DescribeNetworkInterfaces.html and
// API_NetworkInterface.html).
func describeNetworkInterfaces(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	ids := numbered(p, "NetworkInterfaceId")
	for _, id := range ids {
		if bad := malformed(id, "eni-", "InvalidNetworkInterfaceId.Malformed"); bad != nil {
			return nil, bad
		}
		if w.iface(id) == nil {
			return nil, fail("InvalidNetworkInterfaceID.NotFound", "The networkInterface ID '%s' does not exist", id)
		}
	}
	var all []element
	for i := range w.Interfaces {
		n := &w.Interfaces[i]
		a := cmp.Or(n.Attachment, &Attachment{})
		fits, bad := w.matches(p, n.ID, map[string][]string{
			"network-interface-id": {n.ID}, "subnet-id": {n.Subnet}, "vpc-id": {n.VPC}, "availability-zone": {n.Zone}, "status": {n.status()},
			"attachment.instance-id": {a.Instance}, "attachment.attachment-id": {a.ID}, "attachment.status": {a.Status},
			"addresses.private-ip-address": n.Addresses, "ipv6-addresses.ipv6-address": n.IPv6,
		})
		if bad != nil {
			return nil, bad
		}
		if fits && (len(ids) == 0 || slices.Contains(ids, n.ID)) {
			all = append(all, w.describeInterface(n))
		}
	}
	return f.page(p, "networkInterfaceSet", all, len(ids) > 0, 5, 1000)
}

func (n *Interface) status() string {
	switch a := n.Attachment; {
	case a == nil:
		return "available"
	case a.Status == "attached":
		return "in-use"
	default:
		return a.Status // attaching, detaching (API API_NetworkInterface.html)
	}
}

func (w *World) describeInterface(n *Interface) element {
	var addrs, ip6 []element
	for i, a := range n.Addresses {
		one := []element{leaf("privateIpAddress", a), leaf("primary", boolean(i == 0))}
		if e := w.associated(n.ID, a); e != nil {
			one = append(one, el("association", leaf("publicIp", e.Public), leaf("ipOwnerId", "111122223333"), leaf("allocationId", e.Allocation), leaf("associationId", e.Association)))
		} else if i == 0 && n.Public != "" {
			one = append(one, el("association", leaf("publicIp", n.Public), leaf("ipOwnerId", "amazon")))
		}
		addrs = append(addrs, el("item", one...))
	}
	for i, a := range n.IPv6 { // API API_NetworkInterfaceIpv6Address.html
		ip6 = append(ip6, el("item", leaf("ipv6Address", a), leaf("isPrimaryIpv6", boolean(i == 0 && n.PrimaryIPv6))))
	}
	e := el("item", leaf("networkInterfaceId", n.ID), leaf("subnetId", n.Subnet), leaf("vpcId", n.VPC), leaf("availabilityZone", n.Zone),
		leaf("description", n.Managed), leaf("ownerId", "111122223333"), leaf("requesterManaged", boolean(n.Managed != "")), leaf("status", n.status()),
		leaf("macAddress", n.MAC), leaf("privateIpAddress", first(n.Addresses)), leaf("sourceDestCheck", boolean(!n.NoSourceDestCheck)), el("groupSet"))
	if a := n.Attachment; a != nil {
		e.kids = append(e.kids, el("attachment", leaf("attachmentId", a.ID), leaf("instanceId", a.Instance), leaf("instanceOwnerId", "111122223333"),
			leaf("deviceIndex", strconv.Itoa(a.Index)), leaf("networkCardIndex", strconv.Itoa(a.Card)), leaf("status", a.Status), leaf("attachTime", a.Since.UTC().Format("2006-01-02T15:04:05.000Z")), leaf("deleteOnTermination", "false")))
	}
	e.kids = append(e.kids, el("tagSet", w.tagItems(n.ID)...), el("privateIpAddressesSet", addrs...), el("ipv6AddressesSet", ip6...), leaf("interfaceType", "interface"))
	return e
}

func boolean(b bool) string { return strconv.FormatBool(b) }

func first(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}

// assignPrivateIPAddresses (API API_AssignPrivateIpAddresses.html).
// With AllowReassignment an address is taken from its owner, with its Elastic IP. The default is false.
// The remapping is asynchronous, and the metadata shows when it is complete. That the API shows it
// at once is a guess.
func assignPrivateIPAddresses(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	n, bad := interfaceFor(w, p, "PrivateIpAddress")
	if bad != nil {
		return nil, bad
	}
	addrs := numbered(p, "PrivateIpAddress")
	for _, a := range addrs {
		if ip, err := netip.ParseAddr(a); err != nil || !ip.Is4() {
			return nil, fail("InvalidParameterValue", "Value (%s) for parameter privateIpAddress is invalid", a)
		}
		if bad := w.validateAddress(n.Subnet, a); bad != nil {
			return nil, bad
		}
		if o := w.interfaceWith(n.Subnet, a); o != nil && o.ID != n.ID {
			if p["AllowReassignment"] != "true" {
				return nil, fail("InvalidIPAddress.InUse", "Address %s is in use", a)
			}
			if o.Addresses[0] == a {
				return nil, fail("InvalidParameterValue", "%s is the primary address of %s", a, o.ID)
			}
		}
	}
	if limit := w.addressLimit(n); len(n.Addresses)+len(addrs) > limit {
		return nil, fail("PrivateIpAddressLimitExceeded", "Number of private addresses will exceed limit.")
	}
	var set []element
	for _, a := range addrs {
		if o := w.interfaceWith(n.Subnet, a); o != nil && o.ID != n.ID {
			o.Addresses = slices.DeleteFunc(o.Addresses, func(x string) bool { return x == a })
			if e := w.associated(o.ID, a); e != nil {
				e.Interface = n.ID
			}
			if f.opts.RemapDelay > 0 {
				// The newest remap comes first, so that the oldest one decides where the packets go.
				w.remaps = slices.Insert(w.remaps, 0, remap{a, o.ID, time.Now().Add(f.opts.RemapDelay)})
			}
		}
		if !slices.Contains(n.Addresses, a) {
			n.Addresses = append(n.Addresses, a)
		}
		set = append(set, el("item", leaf("privateIpAddress", a)))
	}
	return append([]element{leaf("networkInterfaceId", n.ID), el("assignedPrivateIpAddressesSet", set...)}, returnTrue...), nil
}

// validateAddress returns an error if an address cannot be assigned in a subnet (VPC User Guide
// subnet-sizing.html: the first four addresses and the last one are reserved).
func (w *World) validateAddress(subnet, addr string) *failure {
	a, prefixes := netip.MustParseAddr(addr), w.Subnets
	if a.Is6() {
		prefixes = w.Subnets6
	}
	p, err := netip.ParsePrefix(prefixes[subnet])
	if err != nil {
		return nil
	}
	if !p.Contains(a) {
		return fail("InvalidParameterValue", "Address %s does not fall within the subnet's address range", addr)
	}
	reserved := !p.Contains(a.Next())
	for i, r := 0, p.Masked().Addr(); i < 4; i, r = i+1, r.Next() {
		reserved = reserved || r == a
	}
	if reserved {
		return fail("InvalidParameterValue", "Address %s is in the subnet's reserved address range", addr)
	}
	return nil
}

// interfaceFor returns the interface of a request for at least one address.
func interfaceFor(w *World, p map[string]string, param string) (*Interface, *failure) {
	if bad := missing(p, "NetworkInterfaceId", param+".1"); bad != nil {
		return nil, bad
	}
	n := w.iface(p["NetworkInterfaceId"])
	if n == nil {
		return nil, fail("InvalidNetworkInterfaceID.NotFound", "The networkInterface ID '%s' does not exist", p["NetworkInterfaceId"])
	}
	return n, nil
}

// interfaceWith returns the interface of a subnet that has an address.
func (w *World) interfaceWith(subnet, addr string) *Interface {
	for i := range w.Interfaces {
		if n := &w.Interfaces[i]; n.Subnet == subnet && (slices.Contains(n.Addresses, addr) || slices.Contains(n.IPv6, addr)) {
			return n
		}
	}
	return nil
}

func (w *World) addressLimit(n *Interface) int {
	if n.Attachment != nil {
		if in := w.instance(n.Attachment.Instance); in != nil {
			return in.MaxAddresses
		}
	}
	return 10
}

// unassignPrivateIPAddresses (API API_UnassignPrivateIpAddresses.html) accepts secondary addresses only.
// It disassociates their Elastic IPs.
func unassignPrivateIPAddresses(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	n, bad := interfaceFor(w, p, "PrivateIpAddress")
	if bad != nil {
		return nil, bad
	}
	addrs := numbered(p, "PrivateIpAddress")
	for _, a := range addrs {
		switch i := slices.Index(n.Addresses, a); {
		case i < 0:
			return nil, fail("InvalidParameterValue", "Some of %v are not assigned to interface %s", addrs, n.ID)
		case i == 0:
			return nil, fail("InvalidParameterValue", "The primary address %s of %s cannot be unassigned", a, n.ID)
		}
	}
	for _, a := range addrs {
		if e := w.associated(n.ID, a); e != nil {
			e.Association, e.Interface, e.Private = "", "", ""
		}
		n.Addresses = slices.DeleteFunc(n.Addresses, func(x string) bool { return x == a })
	}
	return returnTrue, nil
}

// assignIPv6Addresses (API API_AssignIpv6Addresses.html) has no reassignment.
func assignIPv6Addresses(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	n, bad := interfaceFor(w, p, "Ipv6Addresses")
	if bad != nil {
		return nil, bad
	}
	var set []element
	for _, a := range numbered(p, "Ipv6Addresses") {
		if ip, err := netip.ParseAddr(a); err != nil || !ip.Is6() {
			return nil, fail("InvalidParameterValue", "invalid value for parameter ipv6-addresses: %s", a)
		}
		if bad := w.validateAddress(n.Subnet, a); bad != nil {
			return nil, bad
		}
		if o := w.interfaceWith(n.Subnet, a); o != nil && o.ID != n.ID {
			return nil, fail("InvalidIPAddress.InUse", "The address %s is in use", a)
		}
		if !slices.Contains(n.IPv6, a) {
			n.IPv6 = append(n.IPv6, a)
		}
		set = append(set, leaf("item", a))
	}
	return []element{leaf("networkInterfaceId", n.ID), el("assignedIpv6Addresses", set...)}, nil
}

// unassignIPv6Addresses (API API_UnassignIpv6Addresses.html). A primary address stays until the instance
// ends or the interface is detached (API API_NetworkInterfaceIpv6Address.html). The code is a guess.
func unassignIPv6Addresses(f *Fake, w *World, p map[string]string) ([]element, *failure) {
	n, bad := interfaceFor(w, p, "Ipv6Addresses")
	if bad != nil {
		return nil, bad
	}
	addrs := numbered(p, "Ipv6Addresses")
	for _, a := range addrs {
		if !slices.Contains(n.IPv6, a) {
			return nil, fail("InvalidParameterValue", "Some of %v are not assigned to interface %s", addrs, n.ID)
		}
		if n.PrimaryIPv6 && n.IPv6[0] == a {
			return nil, fail("InvalidParameterValue", "The primary IPv6 address %s of %s cannot be unassigned", a, n.ID)
		}
	}
	n.IPv6 = slices.DeleteFunc(n.IPv6, func(x string) bool { return slices.Contains(addrs, x) })
	return []element{leaf("networkInterfaceId", n.ID)}, nil
}
