package dbreport

import (
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// OneSite is the problem of a primary that goes on without a replica in another site.
var OneSite = Define[problem.OfAlias](problem.Row{
	Code: "one-site", Severity: problem.Warning, After: problem.OnlyCopy.After,
	Title:  "no other site confirms the commits of {alias} on {host}, so the loss of that site can lose rows",
	Remedy: "Start or repair a replica in another site. Each data host needs the key site. To let commits wait for such a replica, write strict: true.",
})

// HasShape reports whether a primary keeps a shape.
func (d Summary) HasShape(shape catalog.Shape) bool {
	return d.Role == RolePrimary && d.Shape == shape.String()
}

// MissesZones reports whether the commits of a primary should wait for another site, and do not.
func (d Summary) MissesZones() bool { return d.HasShape(catalog.Zones) && !d.SpansSites }
