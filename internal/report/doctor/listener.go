package doctor

import "net/netip"

// Listener is a listener of the load balancer, as its host tells the others.
type Listener struct {
	Name    string         `json:"name"`
	Network string         `json:"network"`
	Listen  netip.AddrPort `json:"listen"`
	To      string         `json:"to,omitempty"`    // the alias and port of the backends
	Error   string         `json:"error,omitempty"` // why it does not listen
	Open    int64          `json:"open,omitempty"`
	// Backends lacks the Omitted ones, for which the facts had no room.
	Backends []Backend `json:"backends,omitempty"`
	Omitted  int       `json:"omitted,omitempty"`
}

// Backend is a backend of a listener. Its fields are those of mrkmctl proxies.
type Backend struct {
	Address netip.AddrPort `json:"address"`
	Name    string         `json:"name,omitempty"`
	Backup  bool           `json:"backup,omitempty"`
	Status  string         `json:"status"`
	Error   string         `json:"error,omitempty"`
	Open    int64          `json:"open,omitempty"`
}
