package metrics

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/golden"
)

// drainedNode is a node whose drain explains a failed check.
type drainedNode struct{ *fakeNode }

func (n drainedNode) Assess(ctx context.Context) doctor.Assessment {
	a := n.fakeNode.Assess(ctx)
	a.Excuses = []doctor.Excuse{{What: doctor.ExcusedCheck, Host: self, Alias: "mysql"}}
	return a
}

// withEverySeries returns metrics that have a series of each name. Only a series shows the type.
func withEverySeries(t *testing.T) *Metrics {
	mysql := alias("mysql").WithCandidate(catalog.Candidate{Single: true, Healthy: true, PerSite: true}).WithSite("fra")
	mysql.Duty = catalog.DutyInactive
	n := newFakeNode(t, mysql)
	n.problems = []problem.Problem{problem.DiskFull.With(problem.Space{Directory: "/a"}).Because(problem.Faults{{Code: "data-disk-full"}})}
	j := journal.New(journal.Options{})
	node := drainedNode{n}
	m := New(node, node, j)
	j.Add(journal.Entry{Event: journal.Healthy, Alias: "mysql"})
	j.Add(journal.Entry{Event: journal.HookEnded, Alias: "mysql"})
	m.begin()
	return m
}

// TestMetricsPage: the manual has all metrics. The text before the comment is written by hand.
func TestMetricsPage(t *testing.T) {
	families, err := withEverySeries(t).registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	table.WriteString("\n| name | type | labels | meaning |\n| --- | --- | --- | --- |\n")
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "murakumo_") {
			continue
		}
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, "`"+l.GetName()+"`")
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", f.GetName(), strings.ToLower(f.GetType().String()), strings.Join(labels, ", "), f.GetHelp())
	}
	for _, name := range namesIn(t, "*.go", `(?:\bmetric\("|Name: "murakumo_)(\w+)"`) {
		if !strings.Contains(table.String(), "`murakumo_"+name+"`") {
			t.Errorf("withEverySeries has no series of murakumo_%s", name)
		}
	}
	golden.Files(t, "../../../docs/reference/metrics.md", func(t *testing.T, text string) string {
		byHand, _, _ := strings.Cut(text, "-->\n")
		for _, name := range namesIn(t, "../../../packaging/prometheus/murakumo.rules.yml", `- alert: (\w+)`) {
			if !strings.Contains(byHand, "| `"+name+"` |") {
				t.Errorf("add %s to the table of alerts", name)
			}
		}
		return byHand + "-->\n" + table.String()
	})
}

// namesIn returns the first group of each match of an expression in some files.
func namesIn(t *testing.T, pattern, expression string) (names []string) {
	t.Helper()
	files, _ := filepath.Glob(pattern) // the patterns are valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range regexp.MustCompile(expression).FindAllSubmatch(text, -1) {
			names = append(names, string(found[1]))
		}
	}
	if len(names) == 0 {
		t.Fatalf("nothing in %s matches %s", pattern, expression)
	}
	return names
}
