package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/needs"
)

// TestAlertsOfScrapes: one Prometheus has what the nodes of three clusters export, each with the alias db. An alert fires for
// the cluster that has the fault, and for no other.
func TestAlertsOfScrapes(t *testing.T) {
	promtool := needs.Program(t, "promtool", "prometheus")
	rules, err := filepath.Abs("../../../packaging/prometheus/murakumo.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [%q]\ntests:\n- interval: 1m\n  input_series:\n", rules)
	for i, host := range []struct {
		cluster           string
		active, noBackend bool
	}{{"well", true, false}, {"well", false, false}, {"split", true, false}, {"split", true, false}, {"down", false, true}} {
		db := alias("db").WithCandidate(catalog.Candidate{Single: true, Healthy: true})
		db.Duty = map[bool]catalog.Duty{true: catalog.DutyActive, false: catalog.DutyInactive}[host.active]
		n := newFakeNode(t, db)
		if host.noBackend {
			n.proxies[0].Backends = nil // as with to: and no active record
		}
		// Many sites give each host labels of its own, such as its zone, or scrape the hosts of one cluster with several jobs.
		target := fmt.Sprintf(`cluster=%q,job="job-%d",instance="host-%[2]d",zone="zone-%[2]d"`, host.cluster, i)
		for line := range strings.Lines(scrape(t, New(n, n, journal.New(journal.Options{})))) {
			if !strings.HasPrefix(line, "murakumo_") {
				continue
			}
			end := strings.LastIndexByte(line, ' ')
			name, labels, _ := strings.Cut(strings.TrimSuffix(line[:end], "}"), "{")
			fmt.Fprintf(&test, "  - {series: '%s{%s,%s}', values: '%s+0x3'}\n", name, target, labels, strings.TrimSpace(line[end:]))
		}
	}
	test.WriteString(`  promql_expr_test:
  - expr: count by (alertname, cluster) (ALERTS{alertstate="firing",alertname=~"Murakumo(NoActiveNode|SeveralActiveNodes|NoBackend)"})
    eval_time: 2m
    exp_samples:
    - {labels: '{alertname="MurakumoSeveralActiveNodes",cluster="split"}', value: 1}
    - {labels: '{alertname="MurakumoNoActiveNode",cluster="down"}', value: 1}
    - {labels: '{alertname="MurakumoNoBackend",cluster="down"}', value: 1}
  - expr: count by (alertname, cluster, kind, name) (ALERTS{alertstate="firing",severity="critical",cluster="down"})
    eval_time: 3m
    exp_samples:
    - {labels: '{alertname="MurakumoOutage",cluster="down",kind="service",name="db"}', value: 1}
  - expr: ALERTS{cluster=""}
    eval_time: 2m
`)
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, []byte(test.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := needs.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
