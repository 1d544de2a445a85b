package why

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/golden"
)

// TestExplain reads the stories in testdata. The lines above the first empty line are the facts; what
// follows is what an operator reads, without "To do", which package doctor has. The first words of a line are:
//
//	now TIME
//	alias NAME
//	voters ADDRESS…                                of an exclusive alias
//	excluded why="…"                               this host is not in the cluster
//	earlier                                        the journals are of an earlier release, without references
//	node NAME ADDRESS PRIORITY STATE key=value…    as of now; with the priority -, it does not publish the alias
//	TIME NODE EVENT key=value…                     an entry of its journal; cause=CODE by=NODE detail="…" is why it happened
//
// As in a daemon, takeovers get rising numbers, and refer to the last takeover of the node in their cause.
func TestExplain(t *testing.T) {
	time.Local = time.UTC
	golden.Files(t, "testdata/*.txt", func(t *testing.T, text string) string {
		story, _, _ := strings.Cut(text, "\n\n")
		facts := parse(t, story).facts()
		answer := Explain(facts)
		if answer.Active == nil || answer.Summary == nil || answer.Problems == nil || answer.Findings == nil || answer.Events == nil || answer.Nodes == nil {
			t.Errorf("programs go through the lists, and null is none: %+v", answer)
		}
		if t.Name() == "TestExplain/service-died" {
			wantInManual(t, "$ mrkmctl why mysql\n"+answer.Text(facts.Now))
		}
		answer.Problems = nil
		return story + "\n\n" + answer.Text(facts.Now)
	})
}

func wantInManual(t *testing.T, text string) {
	t.Helper()
	if page, err := os.ReadFile("../../../docs/operate/paged.md"); err != nil || !strings.Contains(string(page), "```\n"+text+"```\n") {
		t.Errorf("docs/operate/paged.md shows another output: %v\n%s", err, text)
	}
}

// TestHistory reads what happened on all nodes, in the same form, and shows what mrkmctl why prints with --since and --story,
// and then the latest takeover of each alias.
func TestHistory(t *testing.T) {
	time.Local = time.UTC
	golden.Files(t, "testdata/past/*.txt", func(t *testing.T, text string) string {
		story, _, _ := strings.Cut(text, "\n\n")
		s := parse(t, story)
		h := Review(s.past())
		got := h.Text()
		if t.Name() == "TestHistory/hook-failed" {
			wantInManual(t, "$ mrkmctl why ledger --since 03:00\n"+h.List()+"One in full: mrkmctl why ledger --at \"2026-03-01 10:06:35\". For all of them, add --story.\n")
			wantInManual(t, "$ mrkmctl why ledger --at 10:06\n"+h.Incidents[0].Text())
		}
		taken := Chart(Inquiry{Past: Witnessed(new(sighting.Archive), s.Nodes, time.Time{}, s.Now), Nodes: s.Nodes}).Taken
		for _, alias := range slices.Sorted(maps.Keys(taken)) {
			got += fmt.Sprintf("\n%s: active on %s since %s, because %s\n", alias, taken[alias].Node, taken[alias].Time.Format(time.TimeOnly), taken[alias].Why)
		}
		return story + "\n\n" + got
	})
}

// TestOtherWords: no incident changes if each cause has another sentence in the journal.
func TestOtherWords(t *testing.T) {
	stories, err := filepath.Glob("testdata/past/*.txt")
	if err != nil || len(stories) == 0 {
		t.Fatal("no stories", err)
	}
	for _, path := range stories {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		story, _, _ := strings.Cut(string(text), "\n\n")
		s := parse(t, story)
		want := Review(s.past()).Text()
		for _, n := range s.Nodes {
			for i := range n.Journal {
				e := &n.Journal[i]
				isProblem := e.Event == journal.Trouble || e.Event == journal.Over || e.Cause.Is(cause.Unreached) && e.Event != journal.Inactive
				if e.Cause.String() != "" && !isProblem && !e.Cause.Is(cause.Superseded) {
					e.Why = "other words"
				}
			}
		}
		if got := Review(s.past()).Text(); got != want {
			t.Errorf("%s: with other words:\n%s\nwant:\n%s", path, got, want)
		}
	}
}

// script is a story that was read.
type script struct {
	Facts
	t       *testing.T
	hosts   []doctor.Host
	service roster.Service
	earlier bool
}

func (s *script) facts() Facts {
	s.hosts[0].Facts.Voters = s.Voters
	s.Assessment = doctor.Assess(doctor.Cluster{Hosts: s.hosts, Services: []roster.Service{s.service}, Voting: s.Voters})
	s.Past = Witnessed(new(sighting.Archive), s.Nodes, time.Time{}, s.Now)
	return s.Facts
}

func (s *script) past() Inquiry {
	p := Inquiry{Past: Witnessed(new(sighting.Archive), s.Nodes, s.at("03:00:00"), s.Now), Alias: s.Alias, Nodes: s.Nodes}
	if s.Alias != "" {
		p.Services = []roster.Service{s.service}
	}
	return p
}

// values are the key=value of a line.
type values map[string]string

func (v values) has(key string) bool { return v[key] != "" }

func (v values) number(key string) float64 {
	n, _ := strconv.ParseFloat(v[key], 64)
	return n
}

func (v values) addresses(key string) (all []netip.Addr) {
	for text := range strings.FieldsSeq(v[key]) {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

var pair = regexp.MustCompile(`([a-z-]+)=("[^"]*"|\S+)`)

func parse(t *testing.T, story string) *script {
	t.Helper()
	s := &script{t: t}
	for line := range strings.Lines(story) {
		v := values{}
		for _, m := range pair.FindAllStringSubmatch(line, -1) {
			v[m[1]] = strings.Trim(m[2], `"`)
		}
		switch words := strings.Fields(pair.ReplaceAllString(line, "")); words[0] {
		case "#":
		case "now":
			s.Now = s.at(words[1])
		case "alias":
			s.Alias, s.service.Name = words[1], words[1]
		case "earlier":
			s.earlier = true
		case "excluded":
			s.Excluded = v["why"]
		case "voters":
			s.Voters = values{"": strings.Join(words[1:], " ")}.addresses("")
		case "node":
			s.addNode(words[1], netip.MustParseAddr(words[2]), words[3], words[4], v)
		default:
			n := s.node(words[1])
			if n.Journal = append(n.Journal, s.entry(n, s.at(words[0]), journal.Event(words[2]), v)); n.Missing != 0 {
				t.Errorf("%s sends no journal: %s", n.Name, line)
			}
		}
	}
	own := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Missing == 0 })
	s.hosts[0], s.hosts[own] = s.hosts[own], s.hosts[0]
	if s.hosts[0].Own = true; !s.earlier {
		s.addReferences()
	}
	return s
}

func (s *script) at(clock string) time.Time {
	if clock == "" {
		return time.Time{}
	}
	moment, err := time.Parse(time.DateTime, "2026-03-01 "+clock)
	if err != nil {
		s.t.Fatal(err)
	}
	return moment
}

func (s *script) node(name string) *Node {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		s.t.Fatalf("no node %s", name)
	}
	return &s.Nodes[i]
}

func (s *script) addNode(name string, address netip.Addr, priority, state string, v values) {
	h := doctor.Host{Host: roster.Host{Address: address, Name: name, Since: s.at(v["since"])}}
	h.Heard, h.Watched = s.at(v["heard"]), v.has("heard")
	h.Status = map[string]catalog.Status{"": catalog.Alive, "dead": catalog.Dead, "left": catalog.Left, "removed": catalog.Removed}[v["status"]]
	n := Node{Address: address, Name: name, Via: v["via"], IsHeard: v.has("beats")}
	n.Missing = map[string]Missing{"dead": Silent, "left": Gone, "removed": Removed, "no response": NoResponse, "too many hosts to ask": NotAsked}[v["status"]+v["silent"]]
	if n.Missing == 0 {
		n.Report = s.report(v)
	}
	if v.has("unhealthy") {
		h.Facts.Problems = append(h.Facts.Problems, problem.CheckFails.With(problem.AliasDetail{Alias: s.Alias, Detail: v["unhealthy"]}))
	}
	if n.Database != nil {
		s.service.Blocked = s.service.Blocked || len(n.Database.Missing) > 0
		h.Facts.Standings = map[string]dbreport.Summary{s.Alias: n.Database.Summary}
	}
	if s.hosts, s.Nodes = append(s.hosts, h), append(s.Nodes, n); priority == "-" {
		return
	}
	c := roster.Candidate{Host: h.Host, Turn: len(s.Nodes), Form: map[string]roster.Form{"": roster.Single, "older": roster.Rounds, "each": roster.Each}[v["form"]]}
	c.Priority = map[string]catalog.Priority{"master": catalog.Master, "secondary": catalog.Secondary, "backup": catalog.Backup}[priority]
	for role := range roster.Replaced + 1 {
		if role.String() == state {
			c.Role = role
		}
	}
	c.Healthy, c.Refused, c.Unready = v["unhealthy"]+v["unchecked"]+v["obstacle"]+v["unreachable"] == "", v.has("refused"), v.has("unready")
	if c.Failed = c.Role == roster.Failed || c.Refused || c.Unready; v.has("exclusive") {
		c.Lease = 1
	}
	c.Addresses, c.Drained = v.addresses("vip"), v["hold"] == "drain"
	if v.has("ttl") {
		c.Addresses, c.TTL = []netip.Addr{c.Address}, seconds(v.number("ttl"))
	}
	c.Readiness = c.TableReadiness()
	s.service.Candidates = append(s.service.Candidates, c)
}

func (s *script) report(v values) Report {
	r := Report{
		Works: !v.has("unhealthy") && !v.has("unchecked"), CheckError: v["unhealthy"], Obstacle: v["obstacle"], Hold: cause.Order(v["hold"]), Preempt: v.number("preempt"),
		Unreachable: v["unreachable"], Holder: v["holder"], Links: strings.Fields(v["links"]),
	}
	if !v.has("form") {
		r.TakeoverAfter = 3
	}
	if v.has("contested") {
		r.Contested = []Contested{{netip.MustParseAddr("10.0.0.100"), v["contested"]}}
	}
	if v.has("activating") {
		r.Hook, r.HookSince = "active", s.at(v["activating"])
	}
	if v.has("data") {
		r.Database = &Database{Lag: v.number("lag"), Summary: dbreport.Summary{
			Newest: s.at(v["newest"]), Role: dbreport.Role(v["data"]), Why: v["waits"], Unready: v["unready"], Acks: int(v.number("need")),
			Synchronous: cmp.Or(int(v.number("synchronous")), 1), Strict: v.has("strict"), Needed: v.has("needed"),
			SyncReplicas: v.addresses("group"), Confirming: v.addresses("confirming"), Missing: v.addresses("missing"),
			Outsiders: int(v.number("outsiders")),
		}}
	}
	return r
}

func (s *script) entry(n *Node, at time.Time, event journal.Event, v values) journal.Entry {
	e := journal.Entry{
		Time: at, Event: event, Alias: cmp.Or(v["alias"], s.Alias), Why: v["why"], Reason: v["reason"], Order: cause.Order(v["order"]), Undelivered: v.has("undelivered"), Cut: v.has("cut"),
		Transition: uint64(v.number("number")), Unnoticed: v.number("unnoticed"), Status: v["status"], Outcome: v["outcome"], Seconds: v.number("took"),
		Note:     v["note"],
		Isolated: v.has("isolated"),
		Error:    v["error"], User: v["user"], Keys: strings.Fields(strings.ReplaceAll(v["keys"], ",", "")), Resumed: strings.Fields(v["resumed"]),
	}
	if v.has("cause") {
		e.Cause = cause.Cause{Code: v["cause"], Detail: v["detail"], Transition: uint64(v.number("follows"))}
		e.Cause.Node, _ = netip.ParseAddr(v["by"])
		e.Why = cmp.Or(e.Why, e.Cause.String())
	}
	if v.has("peer") {
		e.Peer = s.node(v["peer"]).Address
	}
	if v.has("target") {
		e.Target = s.node(v["target"]).Address
	}
	e.Names = strings.Fields(v["names"])
	switch event {
	case journal.State:
		e.Alias, e.Kind = "", availability.Kind(v["kind"])
		e.Vacant, e.Serves, e.Peers = v.has("vacant"), v.has("serves"), v.addresses("peers")
	case journal.Started, journal.Stopped, journal.Alive, journal.Unseen, journal.Reloaded, journal.Lost, journal.Joined, journal.Left, journal.Removed, journal.Replaced, journal.Missed, journal.Deaf:
		e.Alias, e.Records = "", event == journal.Started && !s.earlier
	case journal.Trouble, journal.Over, journal.ServerEnded:
		if e.Alias, e.Peers = v["alias"], v.addresses("peers"); v.has("problem") { // most are about the node
			e.Cause.Code, e.Arguments = v["problem"], v
			w := e.Problem().Words(n.Name, list(newTimeline(s.Nodes, at).names(e.Peers)))
			e.Why, e.Remedy = w.Text(), "The remedy of its row."
		}
	}
	return e
}

// addReferences numbers the takeovers, and lets each refer to the one that it follows.
func (s *script) addReferences() {
	type written struct {
		*journal.Entry
		by netip.Addr
	}
	var all []written
	for _, n := range s.Nodes {
		for i := range n.Journal {
			all = append(all, written{&n.Journal[i], n.Address})
		}
	}
	slices.SortStableFunc(all, func(a, b written) int { return a.Time.Compare(b.Time) })
	numbers, taking, highest := map[string]uint64{}, map[string]bool{}, uint64(0)
	for _, e := range all {
		own := fmt.Sprint(e.by, e.Alias)
		switch highest = max(highest, e.Transition); {
		case e.Event == journal.Seen && e.Status == "active":
			numbers[fmt.Sprint(e.Peer, e.Alias)] = e.Transition
		case e.Event == journal.Taking, e.Event == journal.Active && !taking[own] && e.Reason != "reassert":
			highest++
			e.Transition = cmp.Or(e.Transition, highest)
			numbers[own] = e.Transition
		}
		if e.Event == journal.Taking || e.Event == journal.Active {
			e.Cause.Transition, taking[own] = cmp.Or(e.Cause.Transition, numbers[fmt.Sprint(e.Cause.Node, e.Alias)]), e.Event == journal.Taking
		}
	}
}
