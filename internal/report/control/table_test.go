package control

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/why"
)

// lines returns a table in a short form for comparison.
func lines(table []Record) string {
	var b strings.Builder
	for _, r := range table {
		mark := " "
		if r.Own {
			mark = "*"
		}
		fmt.Fprintf(&b, "%s %s %s %s %d %s\n", mark, r.Address, r.Name, r.Priority, r.Weight, r.Activity)
	}
	return b.String()
}

func TestTableOrder(t *testing.T) {
	n := fourRecords(t)
	six := netip.MustParseAddr("fd00::9")
	nine := netip.MustParseAddr("10.0.0.9")
	n.mergePeer(t, nine,
		catalog.Record{Name: "zeta", Addr: nine, TTL: 60, Priority: catalog.Origin, Active: true},
		catalog.Record{Name: "zeta", Addr: six, TTL: 60, Priority: catalog.Origin, Active: true},
		catalog.Record{Name: "alpha", Addr: nine, TTL: 60, Priority: catalog.Secondary, Weight: 7})
	want := strings.TrimLeft(`
* 10.0.0.133 mysql-server master 100 active
* 10.0.0.133 server-01 origin 0 active
  10.0.0.9 alpha secondary 7 inactive
  10.0.0.9 zeta origin 0 active
  10.0.0.55 mysql-server backup 100 active
  10.0.0.55 server-02 origin 0 active
  fd00::9 zeta origin 0 active
`, "\n")
	if got := lines(Table(n.View())); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestRecordJSON(t *testing.T) {
	for _, c := range []struct {
		r    catalog.Record
		want string
	}{
		{catalog.Record{Name: "web", Addr: peer, TTL: 5, Priority: catalog.Backup, Weight: 3, Duty: catalog.DutyActive, Transition: 9},
			`{"owner":"10.0.0.55","own":false,"address":"10.0.0.55","name":"web","ttl":5,"priority":"backup","weight":3,"activity":"inactive","duty":"active","transition":9}`},
		{catalog.Record{Name: "server-02", Addr: peer, Priority: catalog.Origin, Active: true},
			`{"owner":"10.0.0.55","own":false,"address":"10.0.0.55","name":"server-02","ttl":0,"priority":"origin","activity":"active","duty":"undefined","transition":0}`},
	} {
		got, err := json.Marshal(recordOf(self, peer, c.r))
		if err != nil || string(got) != c.want {
			t.Errorf("got  %s, %v\nwant %s", got, err, c.want)
		}
	}
}

func TestMembers(t *testing.T) {
	n := fourRecords(t)
	dead := netip.MustParseAddr("10.0.0.7")
	at := time.Date(2026, 11, 23, 1, 2, 3, 0, time.UTC)
	n.SetStatus(dead, catalog.Dead, at)
	n.SetStatus(peer, catalog.Left, at)
	got, err := json.Marshal(Members(n.View()))
	want := `[{"address":"10.0.0.7","own":false,"status":"dead","since":"2026-11-23T01:02:03Z","records":0},` +
		`{"address":"10.0.0.55","own":false,"name":"server-02","status":"left","since":"2026-11-23T01:02:03Z","records":2},` +
		`{"address":"10.0.0.133","own":true,"name":"server-01","status":"alive","records":2}]`
	if err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

func TestPhrase(t *testing.T) {
	table := Table(fourRecords(t).View())
	for _, c := range []struct{ phrase, names string }{
		{"", "mysql-server server-01 mysql-server server-02"},
		{"mysql", "mysql-server mysql-server"},
		{"MySQL", "mysql-server mysql-server"},
		{"server", "server-01 server-02"},
		{"sql", ""},
		{"10.0.0.1", "mysql-server server-01"},
		{"0.0.0", ""},
		{"backup|master", "mysql-server mysql-server"},
		{"Origin$", "server-01 server-02"},
		{"active", "mysql-server server-01 mysql-server server-02"},
		{"inactive", ""},
		{"ctive", ""},
		{`\Qserver-0`, "server-01 server-02"},
		{".*02", "server-02"},
	} {
		p, err := ParsePhrase(c.phrase)
		if err != nil {
			t.Errorf("%q: %v", c.phrase, err)
			continue
		}
		var names []string
		for _, r := range table {
			if p.Match(r) {
				names = append(names, r.Name)
			}
		}
		if got := strings.Join(names, " "); got != c.names {
			t.Errorf("%q: got %q, want %q", c.phrase, got, c.names)
		}
	}
	for _, invalid := range []string{"(", "a)|(b", "*", "[", `\`, "a{2000}"} {
		if _, err := ParsePhrase(invalid); err == nil {
			t.Errorf("%q: accepted", invalid)
		} else if !strings.Contains(err.Error(), "is not a regular expression") {
			t.Errorf("%q: %v", invalid, err)
		}
	}
}

// The phrase active must not match inactive records.
func TestPhraseActiveIsNotInactive(t *testing.T) {
	p, err := ParsePhrase("active")
	if err != nil {
		t.Fatal(err)
	}
	r := recordOf(self, self, catalog.Record{Name: "web", Addr: self, Priority: catalog.Master, Weight: 1})
	if p.Match(r) {
		t.Error("active matched an inactive record")
	}
}

func TestTableText(t *testing.T) {
	want := strings.TrimLeft(`
  IP address       TTL     Priority   Weight  Activity  Hostname
  ---------------  ------  ---------  ------  --------  ----------
* 10.0.0.133           60  Master        100  Active    mysql-server
* 10.0.0.133           60  Origin          -  Active    server-01
  10.0.0.55            60  Backup        100  Active    mysql-server
  10.0.0.55            60  Origin          -  Active    server-02
`, "\n")
	if got := TableText(Table(fourRecords(t).View())); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	elsewhere := []Record{{Address: self, Own: true, Name: "www", TTL: 60, Priority: "master", Weight: 1, Activity: "active", CNAME: "web.example."}}
	if got, want := TableText(elsewhere), "* 10.0.0.133           60  Master          1  Active    www -> web.example.\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := TableText(nil); got != "No match\n" {
		t.Errorf("an empty table: %q", got)
	}
}

// The table shows the role of each host for a replicated database. The columns stay as they are.
func TestTableOfDatabases(t *testing.T) {
	n := newFakeNode(t)
	record := func(at netip.Addr, duty catalog.Duty) catalog.Record {
		return catalog.Record{Name: "db", Addr: at, TTL: 60, Priority: catalog.Master, Weight: 100, Active: true, Duty: duty}.
			WithCandidate(catalog.Candidate{Single: true, Healthy: true, Lease: 1})
	}
	n.put(t, record(self, catalog.DutyActive))
	n.mergePeer(t, peer, record(peer, catalog.DutyInactive))
	n.databases = map[netip.Addr]map[string]*why.Database{self: {"db": {Summary: dbreport.Summary{Role: "primary"}}}, peer: {"db": {Summary: dbreport.Summary{Role: "replica"}, Lag: 0.2}}}
	handler := newHandler(partsOf(n), noLog)
	for phrase, want := range map[string]string{
		"": "* 10.0.0.133           60  Master        100  Active    db (primary)\n* 10.0.0.133           60  Origin          -  Active    server-01\n" +
			"  10.0.0.55            60  Master        100  Standby   db (replica, 0.2 s)\n",
		"replica": "  10.0.0.55            60  Master        100  Standby   db (replica, 0.2 s)\n",
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "/v1/records?phrase="+phrase, nil))
		var found recordsResponse
		if err := json.Unmarshal(w.Body.Bytes(), &found); err != nil {
			t.Fatal(err)
		}
		if got := TableText(found.Records); !strings.HasSuffix(got, "----------\n"+want) {
			t.Errorf("%q: got\n%swant\n%s", phrase, got, want)
		}
	}
	waits := Record{Owner: self, Address: self, Name: "db", State: "failed", HookFailed: true, Database: &why.Database{Summary: dbreport.Summary{Role: "taking over", Missing: []netip.Addr{peer}}}}
	if got := TableText([]Record{waits}); !strings.Contains(got, "  Starting  db (taking over)\n") {
		t.Errorf("no hook has failed on a host that waits for the data of another one:\n%s", got)
	}
}

// For an alias with one active node, the table shows the state of each node next to its own
// address, and what DNS answers after the name.
func TestTableOfCandidates(t *testing.T) {
	vip, six := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("fd00::100")
	other := netip.MustParseAddr("10.0.0.77")
	record := func(name string, addr netip.Addr, p catalog.Priority, duty catalog.Duty, healthy, failed bool, transition, activated, acted uint64) catalog.Record {
		return catalog.Record{
			Name: name, Addr: addr, TTL: 60, Priority: p, Weight: 100, Active: true,
			Duty: duty, Transition: transition, Activated: activated, Acted: acted,
		}.WithCandidate(catalog.Candidate{Single: true, Healthy: healthy, Failed: failed})
	}
	const active, inactive = catalog.DutyActive, catalog.DutyInactive
	n := newFakeNode(t)
	n.put(t,
		record("db", vip, catalog.Master, active, true, false, 3, 3, 3),
		record("db", six, catalog.Master, active, true, false, 3, 3, 3),
		record("batch", self, catalog.Master, active, false, true, 1, 1, 1))
	n.mergePeer(t, peer,
		record("db", vip, catalog.Backup, inactive, true, false, 2, 1, 2),
		record("db", six, catalog.Backup, inactive, true, false, 2, 1, 2),
		record("batch", peer, catalog.Secondary, inactive, false, false, 2, 1, 2))
	n.mergePeer(t, other,
		record("a", vip, catalog.Master, inactive, true, true, 4, 3, 3),
		record("b", vip, catalog.Master, inactive, true, false, 4, 4, 3),
		record("c", vip, catalog.Master, inactive, true, false, 4, 3, 3),
		record("db", vip, catalog.Master, active, true, false, 2, 2, 2))
	want := strings.TrimLeft(`
  IP address       TTL     Priority   Weight  Activity  Hostname
  ---------------  ------  ---------  ------  --------  ----------
* 10.0.0.133           60  Master        100  Active    batch (unhealthy, hook failed)
* 10.0.0.133           60  Master        100  Active    db -> 10.0.0.100, fd00::100
* 10.0.0.133           60  Origin          -  Active    server-01
  10.0.0.55            60  Secondary     100  Inactive  batch
  10.0.0.55            60  Backup        100  Standby   db -> 10.0.0.100, fd00::100
  10.0.0.77            60  Master        100  Failed    a -> 10.0.0.100
  10.0.0.77            60  Master        100  Starting  b -> 10.0.0.100
  10.0.0.77            60  Master        100  Stopping  c -> 10.0.0.100
  10.0.0.77            60  Master        100  Silent    db -> 10.0.0.100
`, "\n")
	table := Table(n.View())
	if got := TableText(table); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	for _, c := range []struct {
		phrase string
		want   int
	}{{"active", 4}, {"standby", 2}, {"inactive", 1}, {"10.0.0.133", 4}, {"10.0.0.100", 6}} {
		p, err := ParsePhrase(c.phrase)
		if err != nil {
			t.Fatal(err)
		}
		got := 0
		for _, r := range table {
			if p.Match(r) {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%q matches %d records, want %d", c.phrase, got, c.want)
		}
	}
	text, err := json.Marshal(table[0])
	if want := `"duty":"active","transition":1,"state":"active","health":"unhealthy","hook_failed":true}`; err != nil || !strings.HasSuffix(string(text), want) {
		t.Errorf("%s, %v, want …%s", text, err, want)
	}
}
