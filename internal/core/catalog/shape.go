package catalog

// Shape is how a database uses sites, relative to the site of its primary: the key sites.
type Shape uint8

// The shapes. Their numbers are on the wire and in the arbiter.
const (
	NoShape          Shape = iota // sites do not matter
	Zones                         // commits wait for a replica in another site
	DisasterRecovery              // commits wait within the primary's site, and only an operator lets the primary leave it
)

// String returns the value of the key, or "" for NoShape.
func (s Shape) String() string {
	switch s {
	case Zones:
		return "zones"
	case DisasterRecovery:
		return "disaster-recovery"
	}
	return ""
}
