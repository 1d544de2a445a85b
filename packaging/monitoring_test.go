package packaging

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// promtool runs Prometheus' own checks, and returns what they print.
func promtool(t *testing.T, args ...string) string {
	t.Helper()
	out, err := needs.Command(needs.Program(t, "promtool", "prometheus"), args...).CombinedOutput()
	if err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// The alerts are valid, and fire when they should.
func TestAlerts(t *testing.T) {
	promtool(t, "check", "rules", "prometheus/murakumo.rules.yml")
	promtool(t, "test", "rules", "prometheus/test.yml")
}

// Prometheus accepts the prometheus.yml of the manual. It loads the alerts, and has the job that they select.
func TestPrometheusFileOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../docs/operate/monitoring.md")
	rules, err2 := os.ReadFile("prometheus/murakumo.rules.yml")
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	file := regexp.MustCompile("(?s)```yml\n(.*?)```").FindSubmatch(page)
	job := regexp.MustCompile(`job="(\w+)"`).FindSubmatch(rules)
	if file == nil || job == nil {
		t.Fatal("docs/operate/monitoring.md has no block of yml, or no alert selects a job")
	}
	if !regexp.MustCompile(`job_name: ` + string(job[1]) + `\s`).Match(file[1]) {
		t.Errorf("the alerts select the job %s, which the file lacks", job[1])
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "prometheus.yml")
	if err := errors.Join(os.WriteFile(path, file[1], 0o600), os.WriteFile(filepath.Join(dir, "murakumo.rules.yml"), rules, 0o600)); err != nil {
		t.Fatal(err)
	}
	const loaded = "SUCCESS: 1 rule files found"
	if out := promtool(t, "check", "config", path); !strings.Contains(out, loaded) {
		t.Errorf("promtool does not print %q:\n%s", loaded, out)
	}
}

// dashboardQueries returns the queries of the Grafana dashboard.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	text, err := os.ReadFile("grafana/murakumo.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	if len(queries) < 10 {
		t.Errorf("only %d queries", len(queries))
	}
	return queries
}

// The queries of the dashboard are valid: as rules, promtool can check them.
func TestDashboard(t *testing.T) {
	var rules strings.Builder
	rules.WriteString("groups:\n- name: dashboard\n  rules:\n")
	for i, q := range dashboardQueries(t) {
		q = strings.ReplaceAll(q, "$__rate_interval", "1m")
		fmt.Fprintf(&rules, "  - {record: 'query:%d', expr: %q}\n", i, q)
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, []byte(rules.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}

// Alerts and dashboard use only metrics that exist.
func TestMetricsExist(t *testing.T) {
	var code strings.Builder
	files, _ := filepath.Glob("../internal/node/metrics/*.go")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		code.Write(text)
	}
	rules, err := os.ReadFile("prometheus/murakumo.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`\bmurakumo_[a-z_]+\b`).FindAllString(string(rules)+strings.Join(dashboardQueries(t), "\n"), -1)
	for _, name := range used {
		name = strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_count")
		if !strings.Contains(code.String(), `"`+name+`"`) && !strings.Contains(code.String(), `metric("`+strings.TrimPrefix(name, "murakumo_")+`"`) {
			t.Errorf("no metric %s", name)
		}
	}
	if len(used) < 20 {
		t.Errorf("only %d metrics are used", len(used))
	}
}
