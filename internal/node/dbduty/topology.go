package dbduty

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"murakumo/internal/core/lease"
	"murakumo/internal/database/rules"
)

// topologyStore implements [runner.TopologyStore] with the lease of the alias.
type topologyStore struct{ *dbBase }

// Read returns the newest topology through the leader of the arbiter.
func (s topologyStore) Read(ctx context.Context) (t rules.Topology, token, version uint64, err error) {
	value, number, err := s.Leases.Arbiter.ReadNewest(ctx, s.name)
	if err == nil {
		t, err = decodeTopology(value.Data)
	}
	return t, value.Token, uint64(number), err
}

// Write stores a topology, if this host still holds the lease with its token.
func (s topologyStore) Write(ctx context.Context, t rules.Topology) error {
	held := s.Leases.Get(s.name)
	if held == nil {
		return errors.New("this host does not hold the lease")
	}
	if value, _ := held.Value(); value.Token != t.Token { // this process stood still, and has the lease again
		return errors.New("the topology belongs to an earlier lease")
	}
	data, err := encodeTopology(t)
	if err != nil {
		return err
	}
	return held.Write(ctx, data)
}

// cached returns the newest topology that this host has heard of without asking the arbiter.
func (s topologyStore) cached() (t rules.Topology) {
	if known := s.Leases.Get(s.name); known != nil {
		value, _ := known.Value()
		t, _ = decodeTopology(value.Data)
	}
	return t
}

// encodeTopology returns the value of the lease for a topology. The floor is left out if there is no
// room for it: takeovers and sync groups must not depend on it.
func encodeTopology(t rules.Topology) ([]byte, error) {
	data, err := json.Marshal(t)
	if len(data) <= lease.MaxData {
		return data, err
	}
	t.Floor = rules.Floor{}
	if data, err = json.Marshal(t); len(data) <= lease.MaxData {
		return data, err
	}
	t.Promise.From = netip.IPv6Unspecified() // then only an order lowers a promise that a successor keeps
	return json.Marshal(t)
}

// decodeTopology returns the topology in the value of a lease.
func decodeTopology(data []byte) (t rules.Topology, err error) {
	if len(data) == 0 {
		return t, nil
	}
	if err := json.Unmarshal(data, &t); err != nil {
		return t, fmt.Errorf("the arbiter stores a description of the database that this release cannot read: %w", err)
	}
	return t, nil
}

// DataHosts returns the data hosts that the arbiter knows. A host that has been silent since this
// daemon started is in no other list.
func (db *Database) DataHosts() []netip.Addr {
	t := topologyStore{db.dbBase}.cached()
	all := slices.Clone(t.DataHosts)
	for _, group := range t.SyncGroups {
		all = append(all, group.Hosts...)
	}
	return all
}
