package ec2

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// interfacesFolder has the metadata of this instance's interfaces, by their MAC addresses.
const interfacesFolder = "network/interfaces/macs/"

// An ownInterface is an interface of this instance, as the metadata service describes it.
type ownInterface struct {
	id        string
	path      string         // of its metadata, with the last slash
	subnets   []netip.Prefix // in the family of the address that was asked for
	addresses []netip.Addr   // private and public
	isPublic  bool           // it has a public IPv4 address
}

// ownInterfaces returns the interfaces of this instance, the primary one first. It reads the subnets
// and private addresses only in the address family of addr.
func (m *Metadata) ownInterfaces(ctx context.Context, addr netip.Addr) ([]ownInterface, error) {
	primary, err := m.Get(ctx, "mac")
	if err != nil {
		return nil, err
	}
	listed, err := m.Get(ctx, interfacesFolder)
	if err != nil {
		return nil, err
	}
	macs := []string{primary}
	for mac := range strings.FieldsSeq(strings.ReplaceAll(listed, "/", " ")) {
		if mac != primary {
			macs = append(macs, mac)
		}
	}
	subnets, addresses := "subnet-ipv4-cidr-block", "local-ipv4s"
	if addr.Is6() {
		subnets, addresses = "subnet-ipv6-cidr-blocks", "ipv6s"
	}
	all := make([]ownInterface, len(macs))
	for i, mac := range macs {
		n := &all[i]
		n.path = interfacesFolder + mac + "/"
		if n.id, err = m.Get(ctx, n.path+"interface-id"); err != nil {
			return nil, err
		}
		if n.subnets, err = metadataList(ctx, m, n.path+subnets, netip.ParsePrefix); err != nil {
			return nil, err
		}
		if n.addresses, err = metadataList(ctx, m, n.path+addresses, netip.ParseAddr); err != nil {
			return nil, err
		}
		public, err := metadataList(ctx, m, n.path+"public-ipv4s", netip.ParseAddr)
		if err != nil {
			return nil, err
		}
		n.addresses, n.isPublic = append(n.addresses, public...), len(public) > 0
	}
	return all, nil
}

// vpcPrefixes returns the ranges of the interface's VPC, in the address family of addr.
func (m *Metadata) vpcPrefixes(ctx context.Context, n ownInterface, addr netip.Addr) ([]netip.Prefix, error) {
	name := "vpc-ipv4-cidr-blocks"
	if addr.Is6() {
		name = "vpc-ipv6-cidr-blocks"
	}
	return metadataList(ctx, m, n.path+name, netip.ParsePrefix)
}

// metadataList returns the lines at a path. The service has no path for an empty list.
func metadataList[T any](ctx context.Context, m *Metadata, path string, parse func(string) (T, error)) ([]T, error) {
	text, err := m.Get(ctx, path)
	if err != nil && !errors.Is(err, errNotFound) {
		return nil, err
	}
	var all []T
	for word := range strings.FieldsSeq(text) {
		value, err := parse(word)
		if err != nil {
			return nil, fmt.Errorf("metadata %s: %w", path, err)
		}
		all = append(all, value)
	}
	return all, nil
}

// containing returns the prefix that contains the address.
func containing(prefixes []netip.Prefix, addr netip.Addr) (netip.Prefix, bool) {
	i := slices.IndexFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(addr) })
	if i < 0 {
		return netip.Prefix{}, false
	}
	return prefixes[i], true
}
