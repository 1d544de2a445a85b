package metrics

import (
	"bytes"
	"context"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/histogram"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
	"murakumo/internal/serve/dns/forward"
	"murakumo/internal/serve/dns/server"
	"murakumo/internal/testkit/needs"
)

var self, peer = netip.MustParseAddr("10.0.0.133"), netip.MustParseAddr("10.0.0.55")

// fakeNode has something of everything.
type fakeNode struct {
	*catalog.Catalog
	proxies  []control.Proxy
	problems []problem.Problem
}

func newFakeNode(t *testing.T, records ...catalog.Record) *fakeNode {
	t.Helper()
	n := &fakeNode{Catalog: catalog.New(catalog.Options{Self: self})}
	n.Update(func(own *catalog.Edit) {
		for _, r := range records {
			if err := own.Put(r); err != nil {
				t.Fatal(err)
			}
		}
	})
	backend := control.ProxyBackend{Address: netip.AddrPortFrom(peer, 3306), Weight: 1, Status: "up", Open: 2, Total: 9, Sent: 1e6, Received: 2e6}
	n.proxies = []control.Proxy{{Name: "db", Open: 2, Total: 10, Rejected: 1, Backends: []control.ProxyBackend{backend}}}
	return n
}

func (n *fakeNode) Checks() []control.Check {
	return []control.Check{{Name: "mysql", Health: "healthy"}, {Name: "web", Health: "unhealthy"}, {Name: "new", Health: "unknown"}}
}

func (n *fakeNode) Proxies() []control.Proxy { return n.proxies }
func (n *fakeNode) Version() string          { return "1.2.3" }
func (n *fakeNode) OwnDatabases() map[string]*why.Database {
	return map[string]*why.Database{
		"orders": {Summary: dbreport.Summary{Role: "primary", Synchronous: 1, Confirming: []netip.Addr{peer}}, Discarded: 3},
		"bills":  {Paused: "paused by root", Summary: dbreport.Summary{Role: "replica", Synchronous: 1}, Lag: 0.2},
		"cache":  {Summary: dbreport.Summary{Role: "primary"}},
	}
}
func (n *fakeNode) Assess(context.Context) doctor.Assessment {
	own := doctor.Host{Host: roster.HostOf(n.View(), self, nil), Facts: doctor.Facts{Problems: n.problems}}
	other := doctor.Host{Host: roster.Host{Address: peer, Status: catalog.Alive}, Untold: &problem.NoReport}
	return doctor.Assess(doctor.Cluster{Hosts: []doctor.Host{own, other}, Services: roster.Services(n.View(), nil)})
}
func (n *fakeNode) Ignored() int       { return 2 }
func (n *fakeNode) Lag() time.Duration { return 1500 * time.Millisecond }

func (n *fakeNode) LongestSilences() map[catalog.Owner]time.Duration {
	return map[catalog.Owner]time.Duration{peer: 400 * time.Millisecond}
}

func (n *fakeNode) DNS() server.Stats {
	var h histogram.Histogram
	h.Add(time.Millisecond, 5)
	return server.Stats{
		Responses: []server.ResponseCount{{Protocol: "udp", Type: "A", Result: "answer", Count: 5}}, Durations: histogram.Sum(&h), Connections: 1,
		Forwarder: forward.Stats{
			Upstreams: []forward.UpstreamStats{{Upstream: "10.0.0.2", Up: true, Queries: 7, Responses: 6, Failures: 1, Mean: time.Millisecond}},
			Waiting:   1, Durations: histogram.Sum(&h), Entries: 3, Bytes: 900, Hits: 4, Misses: 6,
		},
	}
}

// scrape returns what Prometheus would get.
func scrape(t *testing.T, m *Metrics) string {
	t.Helper()
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 {
		t.Fatalf("%d: %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func alias(name string) catalog.Record {
	return catalog.Record{Name: name, Addr: self, TTL: 60, Priority: catalog.Master, Weight: 100, Active: true}
}

func TestMetrics(t *testing.T) {
	mysql := alias("mysql").WithCandidate(catalog.Candidate{Single: true, Healthy: true})
	mysql.Duty = catalog.DutyActive
	n := newFakeNode(t, catalog.Record{Name: "server-01", Addr: self, Priority: catalog.Origin, Active: true}, mysql, alias("web"), alias("plain"))
	n.problems = []problem.Problem{
		problem.ServiceDown.With(problem.OfAlias{Alias: "mysql"}), problem.DiskFull.With(problem.Space{Directory: "/a"}), problem.DiskFull.With(problem.Space{Directory: "/b"}),
	}
	j := journal.New(journal.Options{})
	m := New(n, n, j)
	for _, e := range []journal.Entry{
		{Event: journal.Unhealthy, Alias: "web"},
		{Event: journal.HookEnded, Alias: "mysql", Status: "active", Outcome: "failed", Seconds: 0.2},
		{Event: journal.Lost, Peer: peer},
		{Event: journal.Taking, Alias: "mysql", Cause: cause.Silent.By(peer)},
		{Event: journal.Active, Alias: "mysql", Cause: cause.Silent.By(peer)},
		{Event: journal.Inactive, Alias: "mysql", Reason: "manual"},
		{Event: journal.Reloaded, Error: "a mistake"},
	} {
		j.Add(e)
	}
	text := scrape(t, m)
	for _, want := range []string{
		`murakumo_build_info{goversion="go`, `version="1.2.3"} 1`,
		`murakumo_alias_healthy{alias="mysql"} 1`, `murakumo_alias_healthy{alias="web"} 0`,
		`murakumo_alias_active{alias="mysql"} 1`, `murakumo_alias_active_nodes{alias="mysql"} 1`, `murakumo_alias_standby_nodes{alias="mysql"} 0`,
		`murakumo_problem{alias="mysql",host="server-01",problem="service",severity="critical"} 1`, `murakumo_problem{alias="",host="server-01",problem="disk-full",severity="warning"} 1`,
		`murakumo_finding{alert="MurakumoNoActiveNode",alias="mysql",code="service-down",host="server-01",problem="service",severity="critical"} 1`,
		`murakumo_finding{alert="",alias="",code="no-report",host="10.0.0.55",problem="unknown",severity="unknown"} 1`,
		"murakumo_records_lag_seconds 1.5\n", "murakumo_ignored_names 2\n",
		`murakumo_peer_longest_silence_seconds{peer="10.0.0.55"} 0.4`,
		`murakumo_transitions_total{alias="web",status="unhealthy"} 1`,
		`murakumo_duty_losses_total{alias="mysql",fault="silent"} 1`,
		`murakumo_duty_losses_total{alias="mysql",fault="failed"} 0`, // otherwise Prometheus does not count the first one
		`murakumo_hooks_total{alias="mysql",outcome="failed",status="active"} 1`, `murakumo_hook_duration_seconds_bucket{le="0.5"} 1`,
		`murakumo_member_changes_total{change="lost"} 1`, `murakumo_config_last_reload_successful 0`,
		`murakumo_dns_responses_total{protocol="udp",result="answer",type="A"} 5`, `murakumo_dns_response_duration_seconds_bucket{source="local",le="0.001"} 5`,
		`murakumo_dns_upstream_failures_total{upstream="10.0.0.2"} 1`, `murakumo_dns_cache_lookups_total{result="hit"} 4`,
		`murakumo_proxy_backend_up{backend="10.0.0.55:3306",listener="db"} 1`,
		`murakumo_database_paused{alias="bills"} 1`, `murakumo_database_paused{alias="orders"} 0`,
		`murakumo_database_primary{alias="orders"} 1`, `murakumo_database_primary{alias="bills"} 0`, `murakumo_database_lag_seconds{alias="bills"} 0.2`,
		`murakumo_database_confirming_replicas{alias="orders"} 1`, `murakumo_database_discarded_transactions_total{alias="orders"} 3`,
		"process_resident_memory_bytes", "go_goroutines",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in\n%s", want, regexp.MustCompile(`(?m)^(#|go_|process_).*\n`).ReplaceAllString(text, ""))
		}
	}
	if strings.Contains(text, `murakumo_database_confirming_replicas{alias="cache"}`) {
		t.Error("a database whose commits wait for no replica has an alert about missing ones")
	}
	if strings.Contains(text, `murakumo_problem{alias="",host="10.0.0.55"`) {
		t.Error("what is not known counts as a problem")
	}
	if strings.Contains(text, `alias="plain"`) || strings.Contains(text, `murakumo_alias_active{alias="web"}`) {
		t.Error("an alias without a check has a series, or one without a duty")
	}
	// Names, units and help texts are as Prometheus wants them.
	check := needs.Command(needs.Program(t, "promtool", "prometheus"), "check", "metrics")
	check.Stdin = strings.NewReader(text)
	if out, err := check.CombinedOutput(); err != nil || len(bytes.TrimSpace(out)) > 0 {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}

// The number of series does not grow with the table.
func TestBoundedSeries(t *testing.T) {
	var records []catalog.Record
	for i := range 3000 {
		r := alias(fmt.Sprintf("alias-%d", i))
		r.Duty = catalog.DutyActive
		records = append(records, r)
	}
	n := newFakeNode(t, records...)
	for i := range 3000 {
		n.proxies = append(n.proxies, control.Proxy{Name: fmt.Sprint(i)})
	}
	j := journal.New(journal.Options{})
	m := New(n, n, j)
	for _, r := range records {
		j.Add(journal.Entry{Event: journal.Healthy, Alias: r.Name})
	}
	text := scrape(t, m)
	if n := strings.Count(text, "\nmurakumo_"); n > 14*maxLabels {
		t.Errorf("%d series", n)
	}
	if !strings.Contains(text, `murakumo_transitions_total{alias="other",status="healthy"} 2000`) {
		t.Error("the others are not counted together")
	}
}
