package control

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/why"
)

// Table returns the visible records of a view in the order that operators see: those of
// this node first, then by address, name and owner. Addresses are sorted as numbers,
// IPv4 before IPv6. A virtual IP stands where its node does.
func Table(v *catalog.View) []Record {
	table := []Record{}
	for e := range v.Entries() {
		table = append(table, RecordOf(v, e))
	}
	slices.SortFunc(table, compareRecords)
	return table
}

// WithDatabases adds what hosts have of replicated databases to their records, and returns these.
func WithDatabases(records []Record, databases map[netip.Addr]map[string]*why.Database) []Record {
	for i := range records {
		if r := &records[i]; r.State != "" {
			r.Database = databases[r.Owner][r.Name]
		}
	}
	return records
}

// Named returns the visible records of one name, in the order of Table.
func Named(v *catalog.View, name string) []Record {
	var records []Record
	if n := v.Name(name); n != nil {
		for _, e := range n.Entries() {
			records = append(records, RecordOf(v, e))
		}
	}
	slices.SortFunc(records, compareRecords)
	return records
}

// RecordOf returns a record of a view as the API shows it.
func RecordOf(v *catalog.View, e catalog.Entry) Record {
	r := recordOf(v.Self(), e.Owner, e.Record)
	n := v.Name(e.Name)
	if active, ok := n.In(e.ActiveIn()).ActiveNode(); r.State == Active && ok && active != e.Owner {
		r.State = Silent // another node took over, and this one has published nothing since
	}
	r.Ignored = n.IsStray(e)
	return r
}

// MemberOf returns a member of a view. It is zero for an unknown one.
func MemberOf(v *catalog.View, owner catalog.Owner) Member {
	m, ok := v.Member(owner)
	if !ok {
		return Member{}
	}
	return memberOf(v, m)
}

func compareRecords(a, b Record) int {
	return cmp.Or(
		compareBool(b.Own, a.Own),
		a.node().Compare(b.node()),
		cmp.Compare(a.Name, b.Name),
		a.Owner.Compare(b.Owner),
		a.Address.Compare(b.Address),
	)
}

// node returns the address under which operators know the node of a record.
func (r *Record) node() netip.Addr {
	if r.State != "" {
		return r.Owner
	}
	return r.Address
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// Members returns the members of a view, sorted by address.
func Members(v *catalog.View) []Member {
	members := []Member{}
	for m := range v.Members() {
		members = append(members, memberOf(v, m))
	}
	slices.SortFunc(members, func(a, b Member) int { return a.Address.Compare(b.Address) })
	return members
}

func recordOf(self, owner catalog.Owner, r catalog.Record) Record {
	activity := "inactive"
	if r.Active {
		activity = "active"
	}
	out := Record{
		Owner: owner, Own: owner == self,
		Address: r.Addr, Name: r.Name, TTL: r.TTL,
		Priority: strings.ToLower(r.Priority.String()), Weight: r.Weight,
		Activity: activity, Duty: r.Duty.String(), Transition: r.Transition, Drained: r.Drained, Static: r.Static,
		Port: r.Port, Text: r.Text().Strings(), CNAME: r.Target(),
	}
	if c := r.Candidate(); c.Single {
		out.State, out.Health, out.HookFailed = State(roster.RoleOf(r).String()), Unhealthy, c.HookFailed()
		out.Frozen, out.Paused, out.Refused, out.Unready, out.NeverTakesOver = c.Frozen, c.Paused, c.Refused, c.Unready, c.Reserved
		if c.Healthy || out.State == Standby { // with follow, a standby does not pass
			out.Health = Healthy
		}
	}
	return out
}

func memberOf(v *catalog.View, m catalog.Member) Member {
	out := Member{Address: m.Owner, Own: m.Owner == v.Self(), Name: roster.HostOf(v, m.Owner, nil).Name, Status: m.Status.String(), Since: m.Since}
	if m.Set != nil {
		out.Records = m.Set.Len()
	}
	return out
}
