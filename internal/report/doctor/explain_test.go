package doctor

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/core/problem"
)

// An alert on the fault of a replica fires although the full disk of its host explains that problem.
func TestFindingKeepsExplainedFaults(t *testing.T) {
	host := netip.MustParseAddr("10.0.0.2")
	unready := problem.Unready.With(problem.AliasDetail{Alias: "db"}).Because(problem.Faults{{Code: "data-disk-full"}})
	full := problem.DiskFull.With(problem.Space{Directory: "/var", Left: "3 MB"})
	x := search{found: []*fault{{Problem: unready.At(host)}, {Problem: full.At(host)}}}
	x.explain()
	x.merge()
	all, _ := x.findings(x.found)
	if len(all) != 1 || all[0].Code != full.Code || !slices.Equal(all[0].Faults.Codes(), unready.Faults.Codes()) {
		t.Errorf("got %+v", all)
	}
}
