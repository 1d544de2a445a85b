package survey

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/golden"
)

// TestDatabaseStories reads testdata/databases/*.txt. Each paragraph is a story of the alias db,
// as a host without it sees it. The lines with > are what an operator reads; -update writes them.
//
//	db-N STATE JSON    a data host with its standing; STATE is active, standby, inactive, reserved, failing or dead
//	examined db-N JSON what differs from a good examination
//	raises db-N CODE JSON  that examination has raised a problem with these arguments; so has raises-unless-unready
//	state db-N JSON    the state of its rules, as far as the standing lacks it
//	full|paused db-N   a disk is full; an operator has paused the alias
//	young              all has just begun
func TestDatabaseStories(t *testing.T) {
	golden.Files(t, "testdata/databases/*.txt", func(t *testing.T, text string) string {
		var stories []string
		for story := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
			lines := slices.DeleteFunc(strings.Split(story, "\n"), func(line string) bool { return strings.HasPrefix(line, ">") })
			stories = append(stories, strings.Join(lines, "\n")+"\n"+outcome(doctor.Assess(storyCluster(t, lines))))
		}
		return strings.Join(stories, "\n")
	})
}

var storyTime = time.Date(2026, 3, 1, 3, 12, 5, 0, time.Local)

// storyExamination is an examination with the arguments of RaiseNoRoom.
type storyExamination struct {
	dbreport.Examination
	NoRoom       string         `json:"no_room"`
	NoRoomFaults problem.Faults `json:"no_room_faults"`
	CutCostsCopy bool           `json:"cut_costs_copy"`
}

func storyCluster(t *testing.T, lines []string) doctor.Cluster {
	address := func(n byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, n}) }
	c := doctor.Cluster{
		Hosts:    []doctor.Host{{Host: roster.Host{Address: address(9), Name: "web-1", Own: true, Status: catalog.Alive}}},
		Services: []roster.Service{{Name: "db"}}, Port: 10870,
	}
	standings := map[string]dbreport.Summary{}
	states := map[string]rules.State{}
	for _, line := range lines {
		words := append(strings.SplitN(line, " ", 3), "", "")
		decode := func(to any) {
			decoder := json.NewDecoder(strings.NewReader(cmp.Or(words[2], "{}")))
			decoder.DisallowUnknownFields()
			if err := decoder.Decode(to); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
		}
		f := &c.Hosts[max(0, slices.IndexFunc(c.Hosts, func(h doctor.Host) bool { return h.Name == words[1] }))].Facts
		switch words[0] {
		case "#", "young":
		case "examined":
			var x storyExamination
			x.Examination = dbreport.Examination{Alias: "db", Version: "17.2", Primary: standings[words[1]].Role == dbreport.RolePrimary, Free: 90 << 30, Size: 100 << 30}
			decode(&x)
			if x.NoRoom != "" {
				x.RaiseNoRoom(x.NoRoomFaults.AttachTo(errors.New(x.NoRoom)), x.CutCostsCopy)
			}
			f.Databases = dbreport.Examinations{x.Examination}
		case "raises", "raises-unless-unready":
			var code string
			code, words[2], _ = strings.Cut(words[2], " ")
			row, isKnown := problem.Lookup(problem.Code(code))
			if !isKnown {
				t.Fatalf("%s: no row has this code", line)
			}
			p := problem.Problem{Row: row, Alias: "db"}
			decode(&p.Arguments)
			x := &f.Databases[0]
			x.Problems.Add(words[0] == "raises", p)
			x.UnlessUnready.Add(words[0] != "raises", p)
		case "state":
			var s rules.State
			decode(&s)
			states[words[1]] = s
		case "full":
			f.Problems = append(f.Problems, problem.DiskFull.With(problem.Space{Directory: "/srv/db", Left: "0 MB"}))
		case "paused":
			f.Holds = []doctor.Hold{{Kind: "pause", Alias: "db", Why: "paused by alice"}}
		default:
			n, state := byte(len(c.Hosts)), words[1]
			h := doctor.Host{Host: roster.Host{Address: address(n), Name: words[0], Status: catalog.Alive}}
			d := dbreport.Summary{Kind: "postgres", Adopted: true, Synchronous: 1, Source: address(1), Others: []netip.Addr{address(n%3 + 1), address((n+1)%3 + 1)}}
			decode(&d)
			d.Newest = d.Newest.Add(storyTime.Sub(time.Date(2026, 3, 1, 3, 12, 5, 0, time.UTC))) // the stories have local times
			if len(d.Missing) == 0 {
				d.Newest = time.Time{}
			}
			switch standings[h.Name] = d; state {
			case "dead":
				h.Status, h.Since = catalog.Dead, storyTime
			case "failing":
				for _, alias := range strings.Fields("db " + d.Read) {
					h.Facts.Problems = append(h.Facts.Problems, problem.CheckFails.With(problem.AliasDetail{Alias: alias, Detail: "the server does not run"}))
				}
			}
			candidate := roster.Candidate{Host: h.Host, Form: roster.Single, Turn: int(n), Role: map[string]roster.Role{"active": roster.Active, "standby": roster.Standby}[state]}
			candidate.Reserved = state == "reserved"
			candidate.Healthy = candidate.Role != roster.Inactive || candidate.Reserved
			candidate.Readiness = candidate.TableReadiness()
			c.Hosts, c.Services[0].Candidates = append(c.Hosts, h), append(c.Services[0].Candidates, candidate)
		}
	}
	for i := range c.Hosts[1:] {
		h := &c.Hosts[i+1]
		h.Facts.Standings = map[string]dbreport.Summary{"db": standings[h.Name]}
		own := rules.Observation{Alias: "db", State: states[h.Name], Summary: standings[h.Name], Examined: h.Facts.Databases.Of("db")}
		own.Overwrites = product.Of(own.Summary.Kind).Overwrites
		h.Facts.Problems = append(h.Facts.Problems, own.Problems()...)
		h.Facts.Problems = slices.DeleteFunc(h.Facts.Problems, func(p problem.Problem) bool { return p.After > 0 && slices.Contains(lines, "young") })
	}
	compareDatabases(&c)
	return c
}

// outcome returns the findings with their remedies, and the host that would take over.
func outcome(a doctor.Assessment) (text string) {
	for _, f := range a.Findings() {
		text += fmt.Sprintf("> %-8v  %s\n>           %s\n", f.Severity(), f.Text, f.Remedy)
	}
	switch next, found := a.Services[0].Next(); {
	case !found:
		return text + "> no host would take over\n"
	case next.Readiness == roster.Doubtful:
		return text + "> " + next.Name + " would only try to take over\n"
	default:
		return text + "> " + next.Name + " would take over\n"
	}
}
