package control

import (
	"fmt"
	"net/netip"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/why"
)

// Ending is an alias that loses its active host, because an operator removes that host.
type Ending struct {
	Alias string `json:"alias"`
	Host  string `json:"host"`
	Next  string `json:"next,omitempty"` // the host that takes over; "": none can
}

// String returns the ending for people.
func (e Ending) String() string {
	if e.Next == "" {
		return fmt.Sprintf("%s was active for %s, and no other host can take over: mrkmctl why %s", e.Host, e.Alias, shell.Word(e.Alias))
	}
	return fmt.Sprintf("%s was active for %s; %s is next to take over", e.Host, e.Alias, e.Next)
}

// removedResponse is the response to the removal of hosts.
type removedResponse struct {
	Ends []Ending `json:"ends,omitempty"`
}

// RecordSpec is a valid request for a record of this node.
type RecordSpec struct {
	Name     string           // lower case, perhaps with the domain
	TTL      uint32           // seconds, 0 … 2³¹−1
	Priority catalog.Priority // Master, Secondary or Backup
	Weight   uint16           // 1 … 65535
}

// Record is one record of the table, as the API shows it.
type Record struct {
	Owner   netip.Addr `json:"owner"` // the node that publishes it
	Own     bool       `json:"own"`   // whether that is the node that responds
	Address netip.Addr `json:"address"`
	Name    string     `json:"name"`
	TTL     uint32     `json:"ttl"` // seconds
	// Priority is master, secondary, backup or origin.
	Priority string `json:"priority"`
	// Weight is 1 … 65535. An origin has none.
	Weight uint16 `json:"weight,omitempty"`
	// Activity is active or inactive.
	Activity string `json:"activity"`
	// Duty is undefined, active or inactive. Transition is the number of the transition
	// that led to it. The number rises for each alias of a node.
	Duty       string `json:"duty"`
	Transition uint64 `json:"transition"`
	// State, Health and HookFailed belong to aliases with one active node. Address is what
	// DNS answers then, which can be a virtual IP.
	//
	// State is active, starting or stopping while a hook runs, standby, inactive or failed. It
	// is silent if the node was active and another one had to take over.
	State State `json:"state,omitempty"`
	// Health is healthy or unhealthy.
	Health Health `json:"health,omitempty"`
	// HookFailed reports that on-activate failed lately, so other nodes are preferred.
	HookFailed bool `json:"hook_failed,omitempty"`
	// Refused reports that the arbiter does not let the node become active for an exclusive alias.
	Refused bool `json:"refused,omitempty"`
	// Unready reports that an attempt to take over would probably fail there, so other nodes are preferred.
	Unready bool `json:"unready,omitempty"`
	// NeverTakesOver reports that the host becomes the primary of the database only when an operator promotes it.
	NeverTakesOver bool `json:"never_takes_over,omitempty"`
	// Ignored reports that the record does not count, because the name belongs to another host, or to hosts of which
	// one is active. Other hosts cause it, so events do not have it.
	Ignored bool `json:"ignored,omitempty"`
	// Drained reports that an operator took the alias off its node, or all aliases if this is an origin.
	Drained bool `json:"drained,omitempty"`
	// Frozen reports that an operator wants the duty to stay where it is.
	Frozen bool `json:"frozen,omitempty"`
	// Paused reports that the owner leaves the server of its database alone, because an operator wants that.
	Paused bool `json:"paused,omitempty"`
	// Database is what the owner has of a replicated database. Only the table has it, and only if the owner answers.
	Database *why.Database `json:"database,omitempty"`
	// Static marks the name of a machine that runs no daemon.
	Static bool `json:"static,omitempty"`
	// Port is the port of the service, Text has the strings of the TXT record, and CNAME
	// is the name that this alias points to. A CNAME with a final dot is a full name,
	// otherwise it is a name of the cluster.
	Port  uint16   `json:"port,omitempty"`
	Text  []string `json:"txt,omitempty"`
	CNAME string   `json:"cname,omitempty"`
}

// Member is one member of the cluster, as the node that responds sees it.
type Member struct {
	Address netip.Addr `json:"address"`
	Own     bool       `json:"own"`
	// Name is the host name, empty until a record set of this member has arrived.
	Name string `json:"name,omitempty"`
	// Status is unknown, alive, dead, left or removed.
	Status string `json:"status"`
	// Since is when this node learned the status, by its own clock.
	Since time.Time `json:"since,omitzero"`
	// Records is the number of records that it published last, even if they are hidden
	// now.
	Records int `json:"records"`
}

// Label returns the address of the member, followed by its name if that is known.
func (m Member) Label() string {
	if m.Name == "" {
		return m.Address.String()
	}
	return m.Address.String() + " " + m.Name
}
