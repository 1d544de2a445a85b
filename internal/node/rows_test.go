package node_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/golden"
)

// The tests of the whole table of problems are here, because this package links all rows.

// kinds has what the manual says about each kind.
var kinds = map[problem.Kind]string{
	problem.KindArbiter:       "The voters or the leases of [exclusive aliases](../services/exclusive.md).",
	problem.KindConfiguration: "The file of a host, or a program or file that it names.",
	problem.KindContested:     "Another machine has a virtual IP or the address of a host, too.",
	problem.KindDaemon:        "A part of the daemon does not work.",
	problem.KindDatabase:      "A [replicated database](../databases/databases.md).",
	problem.KindDead:          "A host does not respond.",
	problem.KindDiskFull:      "A disk has no space left.",
	problem.KindDiskSlow:      "Writes to a disk take over 0.5 s, and a database or leases wait for them.",
	problem.KindFlapping:      "A service left a host three times in 15 minutes, and that may go on.",
	problem.KindHeld:          "An [order](commands.md#planned-work) of an operator. An order with an end is a problem only if it harms a service.",
	problem.KindIgnored:       "A host publishes a name that belongs to other hosts.",
	problem.KindListener:      "A listener of the [load balancer](../services/load-balancer.md).",
	problem.KindNoDNS:         "The DNS server of a host.",
	problem.KindOutside:       "A host takes no part in the cluster.",
	problem.KindService:       "A service is down, has no standby, or does not work on one host.",
	problem.KindSettings:      "Hosts differ.",
	problem.KindStopped:       "A daemon was stopped.",
	problem.KindUnknown:       "Something could not be asked, so it may be wrong.",
	problem.KindUnreachable:   "The network between hosts.",
	problem.KindUpstream:      "The DNS servers for names outside the cluster.",
}

const faultsHeading = `
## Faults of databases

A fault is the precise cause of a problem of a database. Its reason is part of the problem's reason. Its remedy, if it has one, replaces the problem's remedy.
The code, the severity and the alert of the problem stay the same. [The API](api.md#get-v1problems) and the journal have the faults beside that code, and
[the metrics](../operate/monitoring.md) have a series for each.

| fault | meaning | reason | what to do |
| --- | --- | --- | --- |
`

// TestProblemsPage: the manual has all rows. The text before the first kind is written by hand.
func TestProblemsPage(t *testing.T) {
	golden.Files(t, "../../docs/reference/problems.md", func(_ *testing.T, text string) string {
		introduction, _, _ := strings.Cut(text, "\n## ")
		cell := strings.NewReplacer("|", `\|`, "<", `\<`, "*", `\*`, "[", `\[`, "\n", " ").Replace
		remedy := func(row problem.Row) string {
			if row.TryMove {
				return row.Remedy + " Or try another host."
			}
			return row.Remedy
		}
		var page strings.Builder
		var kind problem.Kind
		for _, row := range problem.Table() {
			if row.Kind != kind {
				kind = row.Kind
				fmt.Fprintf(&page, "\n## %s\n\n%s\n\n| code | severity | what is wrong | what to do |\n| --- | --- | --- | --- |\n", kind, kinds[kind])
			}
			wrong := problem.Words{Title: row.Title, Reason: row.Reason}.Text()
			severity := fmt.Sprint(row.Severity)
			if row.OtherSeverity != "" {
				severity += "; " + row.OtherSeverity
			}
			fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", row.Code, severity, cell(wrong), cell(remedy(row)))
			for _, v := range row.Variants() {
				condition := "if " + v.If
				if v.Title != row.Title {
					condition += ": " + v.Title
				}
				fmt.Fprintf(&page, "| | | %s | %s |\n", cell(condition), cell(remedy(v.Row)))
			}
		}
		page.WriteString(faultsHeading)
		for _, row := range problem.FaultTable() {
			fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", row.Code, cell(row.Title), cell(row.Reason), cell(row.Remedy))
		}
		return introduction + page.String()
	})
}

// TestRows: all that a row names exists.
func TestRows(t *testing.T) {
	rules, err := os.ReadFile(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range problem.Table() {
		for _, code := range append([]problem.Code{row.Reverse}, row.Explains...) {
			if _, known := problem.Lookup(code); !known && code != "" {
				t.Errorf("%s names the row %s, which does not exist", row.Code, code)
			}
		}
		if kinds[row.Kind] == "" {
			t.Errorf("%s: add the kind %s to kinds in this file", row.Code, row.Kind)
		}
		if row.Alert != "" && !strings.Contains(string(rules), "- alert: "+row.Alert+"\n") {
			t.Errorf("%s names the alert %s, which does not exist", row.Code, row.Alert)
		}
		expectPlaceholders(t, row.Code, row.Title+row.Reason+row.Remedy+row.Besides)
	}
	for _, row := range problem.FaultTable() {
		expectPlaceholders(t, row.Code, row.Reason+row.Remedy)
	}
}

func expectPlaceholders(t *testing.T, code problem.Code, texts string) {
	if rest := placeholder.ReplaceAllString(texts, ""); strings.ContainsAny(rest, "{}") {
		t.Errorf("%s has braces that are no placeholder, which has only lower-case letters", code)
	}
}

// TestAllRowsAreLinked: no package has a row that these tests do not see.
func TestAllRowsAreLinked(t *testing.T) {
	definition, found := regexp.MustCompile(`Define(?:Fault)?\[.*Row\{\s*Code: +"([^"]+)"`), 0
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, row := range definition.FindAllSubmatch(source, -1) {
			found++
			code := problem.Code(row[1])
			_, isProblem := problem.Lookup(code)
			isFault := slices.ContainsFunc(problem.FaultTable(), func(r problem.FaultRow) bool { return r.Code == code })
			if !isProblem && !isFault {
				t.Errorf("%s has the row %s: import its package here", path, row[1])
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("%d rows in the source: %v", found, err)
	}
}
