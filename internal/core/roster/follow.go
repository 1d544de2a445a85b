package roster

import "slices"

// This file is about services that follow the primary of another tool. A host that is not chosen is a standby:
// it would take over if the tool chose it. Whether the tool would is not known.

// Follows reports whether another tool chooses the active host.
func (s Service) Follows() bool {
	return slices.ContainsFunc(s.Candidates, func(c Candidate) bool { return c.Follows && !c.IsGone() })
}

// IsChosen reports whether follow passes on a living host. One whose file has check in its place only publishes its health.
func (c Candidate) IsChosen() bool { return c.IsAlive() && (c.Chosen || c.Healthy) }

// IsWell reports whether the host is healthy, or only lacks the choice of the other tool to take over.
func (c Candidate) IsWell() bool { return c.Healthy || c.Able && c.Role == Standby }

// HasStandby reports whether a host is ready to take over, also if it is not known which one would, or it would wait for data.
func (s Service) HasStandby() bool {
	_, has := s.Standby()
	return has || slices.Contains([]Outcome{Follows, Waits}, s.Failover().Outcome)
}
