package doctor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/definition"
	"murakumo/internal/core/hindrance"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/testkit/golden"
)

// TestStories reads testdata/stories/*.txt. Each paragraph is a story in a cluster of five hosts:
// web-1, web-2 and web-3, db-1 and db-2, which looks. web-1, web-2 and db-1 are voters. The lines
// with > are what an operator reads; -update writes them. The other lines are:
//
//	service NAME HOST:STATE …     in place of the usual one; STATE is a role, unhealthy, drained or frozen. Before it, rounds-: activity-check;
//	                              follow-: it follows another tool, and STATE can be chosen
//	exclusive NAME …
//	dead|stopped|removed|silent|deaf HOST …
//	rare-beats HOST…              their heartbeats are 6 s apart
//	heard HOST DURATION           its last heartbeat came so long before it was missing
//	watched HOST …                the host that looks had its heartbeats
//	drained HOST …                its last records say so
//	refuses HOST …                its machine refuses connections to the gossip port
//	untold HOST …                 it was not asked
//	voteless HOST …               its daemon runs, and does not vote
//	site NAME HOST …
//	own HOST                      it looks
//	raise HOST CODE key=value…    a problem; peer is a name, since a time of day, if the condition of a variant
//	fails HOST SERVICE …          their clients would meet its latest problem, if it has one, and it has published its verdict
//	file HOST YAML                the keys of its file, on one line
//	facts HOST JSON               more facts, or what it has measured
func TestStories(t *testing.T) {
	time.Local = time.UTC
	golden.Files(t, "testdata/stories/*.txt", func(t *testing.T, text string) string {
		var stories []string
		for story := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
			c, told := newStory(t), ""
			for line := range strings.Lines(story + "\n") {
				if !strings.HasPrefix(line, ">") {
					c.read(strings.TrimSpace(line))
					told += line
				}
			}
			stories = append(stories, told+c.outcome())
		}
		return strings.Join(stories, "\n")
	})
}

type story struct {
	Cluster
	t testing.TB
}

func newStory(t testing.TB) *story {
	s := &story{Cluster{Port: 10870, Now: time.Date(2026, 3, 1, 3, 30, 0, 0, time.UTC)}, t}
	for i, name := range []string{"web-1", "web-2", "web-3", "db-1", "db-2"} {
		h := roster.Host{Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), Name: name, Status: catalog.Alive, Own: name == "db-2"}
		s.Hosts = append(s.Hosts, Host{Host: h})
	}
	for i := range s.Hosts {
		s.Hosts[i].Facts.Voters = []netip.Addr{s.host("web-1").Address, s.host("web-2").Address, s.host("db-1").Address}
	}
	s.Voting = s.Hosts[0].Facts.Voters
	s.read("service db db-1:active db-2:standby web-3:standby")
	s.read("service queue web-1:active web-2:standby web-3:standby")
	s.read("service shop web-1:active web-2:standby")
	return s
}

func (s *story) host(name string) *Host {
	i := slices.IndexFunc(s.Hosts, func(h Host) bool { return h.Name == name })
	if i < 0 {
		s.t.Fatalf("no host %s", name)
	}
	return &s.Hosts[i]
}

var pair = regexp.MustCompile(`([a-z]+)=("[^"]*"|\S+)`)

func (s *story) read(line string) {
	words := strings.Fields(line)
	each := func(change func(*Host)) {
		for _, name := range words[1:] {
			change(s.host(name))
		}
	}
	began := time.Date(2026, 3, 1, 3, 12, 5, 0, time.UTC)
	switch words[0] {
	case "#":
	case "service":
		s.service(words[1], words[2:])
	case "exclusive":
		for _, service := range s.Services {
			if slices.Contains(words, service.Name) {
				service.Candidates[0].Lease = 1
			}
		}
	case "dead":
		each(func(h *Host) { h.Status, h.Since = catalog.Dead, began })
	case "stopped":
		each(func(h *Host) { h.Status, h.Since = catalog.Left, began })
	case "removed":
		each(func(h *Host) { h.Status, h.Since = catalog.Removed, began })
	case "silent":
		each(func(h *Host) { h.Contact = roster.Silent })
	case "deaf":
		each(func(h *Host) { h.Contact, h.Untold = roster.Deaf, &problem.NoReport })
	case "heard":
		before, err := time.ParseDuration(words[2])
		if err != nil {
			s.t.Fatalf("%s: %v", line, err)
		}
		s.host(words[1]).Heard = began.Add(-before)
	case "rare-beats":
		each(func(h *Host) { h.BeatsEvery = 6 * time.Second })
	case "refuses":
		each(func(h *Host) { h.Machine = Refuses })
	case "untold":
		each(func(h *Host) { h.Untold = &problem.NotAsked })
	case "watched":
		each(func(h *Host) { h.Watched = true })
	case "voteless":
		each(func(h *Host) {
			s.Voting = slices.DeleteFunc(slices.Clone(s.Voting), func(a netip.Addr) bool { return a == h.Address })
		})
	case "drained":
		each(func(h *Host) { h.AllDrained = true })
	case "site":
		for _, name := range words[2:] {
			s.host(name).Site = words[1]
		}
	case "own":
		s.host("db-2").Own, s.host(words[1]).Own = false, true
	case "raise":
		s.raise(s.host(words[1]), problem.Code(words[2]), line)
	case "fails":
		s.failClients(s.host(words[1]), words[2:])
	case "file":
		s.define(s.host(words[1]), strings.Join(words[2:], " "))
	case "facts":
		r := Report{Facts: s.host(words[1]).Facts}
		if err := json.Unmarshal([]byte(strings.Join(words[2:], " ")), &r); err != nil {
			s.t.Fatalf("%s: %v", line, err)
		}
		r.Problems = append(r.Problems, r.Measured(s.Port, "the working directory")...)
		s.host(words[1]).Facts = r.Facts
	default:
		s.t.Fatalf("what is %q?", line)
	}
}

func (s *story) define(h *Host, keys string) {
	text := fmt.Sprintf("{auth-key: a key for the stories, host: '%v, %s', arbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.4]}, %s}", h.Address, h.Name, keys)
	cfg, err := config.Parse(h.Name, []byte(text), config.Options{})
	if err != nil {
		s.t.Fatal(err)
	}
	h.Facts.Definitions = map[string]definition.Definition{"": cfg.ClusterDefinition()}
	for _, a := range cfg.Aliases {
		h.Facts.Definitions[a.Name] = cfg.Definition(a)
	}
}

func (s *story) raise(h *Host, code problem.Code, line string) {
	row, known := problem.Lookup(code)
	if !known {
		s.t.Fatalf("no row %s", code)
	}
	p := problem.Problem{Row: row, Arguments: map[string]string{"port": "10870"}}
	for _, m := range pair.FindAllStringSubmatch(line, -1) {
		value, err := strconv.Unquote(m[2])
		if err != nil {
			value = m[2]
		}
		switch m[1] {
		case "alias":
			p.Alias = value
		case "peer":
			p.Peers = append(p.Peers, s.host(value).Address)
		case "since":
			if p.Since, err = time.Parse(time.DateTime, "2026-03-01 "+value); err != nil {
				s.t.Fatalf("%s: %v", line, err)
			}
		case "if":
			i := slices.IndexFunc(row.Variants(), func(v problem.Variant) bool { return v.If == value })
			if i < 0 {
				s.t.Fatalf("%s: no such variant", line)
			}
			p = p.As(row.Variants()[i].Row)
		case "at":
			p.Host = s.host(value).Address
		default:
			p.Arguments[m[1]] = value
		}
	}
	h.Facts.Problems = append(h.Facts.Problems, p)
}

func (s *story) failClients(h *Host, aliases []string) {
	if raised := h.Facts.Problems; len(raised) > 0 {
		raised[len(raised)-1].Fails = aliases
	}
	for _, service := range s.Services {
		for i, c := range service.Candidates {
			if c.Address == h.Address && slices.Contains(aliases, service.Name) {
				service.Candidates[i].FailsClients = true
			}
		}
	}
}

// publishVerdict lets a candidate that would fail clients go last, as its host would.
func publishVerdict(service roster.Service, c *roster.Candidate) {
	facts := hindrance.Case{Alias: service.Name, IsActive: c.HasDuty()}
	for _, rival := range service.Candidates {
		facts.Rivals = append(facts.Rivals, hindrance.Rival{Candidate: rival.Candidate})
	}
	if c.FailsClients && hindrance.Judge([]problem.Problem{{Fails: []string{service.Name}}}, facts).GoesLast {
		c.Failed = true
		c.Unready = true
		c.Role = roster.Inactive
	}
}

func (s *story) service(name string, hosts []string) {
	service := roster.Service{Name: name}
	for turn, word := range hosts {
		host, state, _ := strings.Cut(word, ":")
		c := roster.Candidate{Host: s.host(host).Host, Form: roster.Single, Turn: turn, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")}}
		state, follows := strings.CutPrefix(state, "follow-")
		if rest, is := strings.CutPrefix(state, "rounds-"); is {
			c.Form, state = roster.Rounds, rest
		}
		for role := range roster.Replaced + 1 {
			if role.String() == state {
				c.Role, c.Healthy, c.Failed = role, role != roster.Inactive, role == roster.Failed
			}
		}
		if c.Drained, c.Frozen = state == "drained", state == "frozen"; state == "unhealthy" {
			c.Role = roster.Active
		}
		if c.Follows = follows; follows {
			c.Chosen, c.Able = state == "active" || state == "chosen", true
			if c.Healthy = c.Chosen; c.Role != roster.Active {
				c.Role = roster.Standby
			}
		}
		service.Candidates = append(service.Candidates, c)
	}
	s.Services = append(slices.DeleteFunc(s.Services, func(o roster.Service) bool { return o.Name == name }), service)
}

// outcome returns the findings, and the services without a standby that is ready.
func (s *story) outcome() (text string) {
	for _, service := range s.Services {
		for i := range service.Candidates {
			c := &service.Candidates[i]
			c.Host = s.host(c.Name).Host
			publishVerdict(service, c)
			c.Readiness = c.TableReadiness()
		}
	}
	a := Assess(s.Cluster)
	for _, f := range a.Findings() {
		text += fmt.Sprintf("> %-8v  %s\n", f.Severity(), f.Text)
		if f.EndsOutage {
			text += fmt.Sprintf("> %-8v  %s\n", "", f.Remedy)
		}
	}
	for _, service := range a.Services {
		if next, found := service.Next(); found && next.Readiness == roster.Doubtful {
			text += fmt.Sprintf("> %s would only try to take over %s\n", next.Name, service.Name)
		}
	}
	return cmp.Or(text, "> nothing\n")
}

// Programs go through the lists, also when nothing is wrong and when a host does not respond.
func TestDiagnosisWithoutFindings(t *testing.T) {
	d := NewDiagnosis(nil, []Node{{Address: netip.MustParseAddr("10.0.0.1"), Name: "a"}})
	if text, err := json.Marshal(d); err != nil || strings.Contains(string(text), "null") {
		t.Errorf("%s %v", text, err)
	}
	if want := "Nothing is wrong.\n\nShortest time of a packet and its response; - if none came:\n  from         a\n  a            .\n"; d.Text() != want {
		t.Errorf("%q", d.Text())
	}
}

func TestLongListsAreBounded(t *testing.T) {
	s := newStory(t)
	for i := range 1000 {
		s.service(fmt.Sprint("s", i), []string{"web-1:inactive"})
		s.read(fmt.Sprintf("raise web-1 check-fails alias=s%d detail=port-%[1]d", i))
	}
	all := Assess(s.Cluster).Findings()
	if last := all[len(all)-1]; len(all) != maxFindings || last.Code != problem.More.Code || !last.Down {
		t.Errorf("%d findings, the last one %+v", len(all), last)
	}
}
