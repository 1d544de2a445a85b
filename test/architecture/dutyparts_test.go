package architecture

import (
	"slices"
	"strings"
	"testing"
)

// TestDutyPartsStayApart checks that a duty and its parts know each other only by the interfaces that
// they declare. Package node connects them.
func TestDutyPartsStayApart(t *testing.T) {
	// Each package has the subjects that the other packages in this table must not import.
	subjects := map[string][]string{
		"node/duty":      {"host/vip", "host/route"},
		"node/dbduty":    {"database"},
		"node/unitduty":  {"host/disk", "host/gate", "host/started", "host/watchdog"},
		"node/cloudduty": nil,
		"node/sitewatch": {"core/disaster"},
	}
	var packages []string
	for pkg := range subjects {
		packages = append(packages, "./internal/"+pkg)
	}
	for _, line := range goList(t, append([]string{"-f", `{{.ImportPath}} {{join .Imports " "}}`}, packages...)...) {
		imports := strings.Fields(strings.ReplaceAll(line, "murakumo/internal/", ""))
		pkg := imports[0]
		for _, used := range imports[1:] {
			isUsed := func(subject string) bool { return used == subject || strings.HasPrefix(used, subject+"/") }
			for owner, owned := range subjects {
				isOwned := isUsed(owner) || slices.ContainsFunc(owned, isUsed)
				if isOwned && owner != pkg {
					t.Errorf("%s imports %s, which belongs to %s: declare an interface, and connect it in package node", pkg, used, owner)
				}
			}
		}
	}
}
