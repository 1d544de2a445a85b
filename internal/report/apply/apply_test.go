package apply

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"murakumo/internal/config/part"
	"murakumo/internal/report/apply/agent"
	"murakumo/internal/report/apply/plan"
)

// script is three hosts that note their requests, and fail some. test/e2e/guides has real ones.
type script struct {
	mu       sync.Mutex
	requests []string
	fails    []string
	resumes  bool
	active   int         // of hosts
	stores   []plan.Host // the hosts that have the record of a change
}

var hosts = []plan.Host{
	{Name: "a", Address: netip.MustParseAddr("10.0.0.1")},
	{Name: "b", Address: netip.MustParseAddr("10.0.0.2")},
	{Name: "c", Address: netip.MustParseAddr("10.0.0.3")},
}

type scripted struct {
	*script
	host plan.Host
}

func (scripted) Close() {}

func (s scripted) Ask(_ context.Context, r agent.Request) (agent.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := string(r.Action) + " " + s.host.Name
	if s.requests = append(s.requests, request); slices.Contains(s.fails, request) {
		return agent.Reply{}, errors.New("it fails")
	}
	web := plan.Placement{Hosts: []netip.Addr{hosts[0].Address, hosts[1].Address, hosts[2].Address}, Active: []netip.Addr{hosts[s.active].Address}}
	trial := &plan.Trial{Host: s.host, Rewrites: true}
	if s.resumes {
		trial.Unfinished = &plan.Change{Files: []string{"web.yml"}, Hosts: web.Hosts}
	}
	if slices.Contains(s.fails, "name "+s.host.Name) {
		trial.Host = hosts[0]
	}
	if slices.Contains(s.fails, "file "+s.host.Name) {
		trial.Mistakes = []string{"a mistake"}
	}
	cluster := &plan.Cluster{Self: s.host.Address, Hosts: hosts, Services: map[string]plan.Placement{"web": web}}
	reply := agent.Reply{Cluster: cluster, Trial: trial, File: &part.File{Text: []byte("loaded")}}
	if slices.Contains(s.stores, s.host) && !r.Settled {
		reply.Change, reply.File.Text = &plan.Change{Hosts: web.Hosts}, []byte("unfinished")
		cluster.Own.Unfinished = reply.Change
	}
	return reply, nil
}

func (all *script) open(t *testing.T) *Session {
	t.Helper()
	s := &Session{Say: func(string) {}, Dial: func(_ context.Context, h plan.Host) (Link, error) {
		return scripted{all, hosts[max(0, slices.Index(hosts, h))]}, nil
	}}
	if err := s.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

var webWish = plan.Wish{Files: []part.File{{Name: "web.yml", Text: []byte("alias: web\n")}}}

func TestServiceMovesDuringEdit(t *testing.T) {
	all := &script{}
	s := all.open(t)
	all.active = 1
	if p, err := s.Plan(t.Context(), webWish); err != nil || p.Steps[2].Name != "b" {
		t.Errorf("the active host b is not the last one: %+v, %v", p.Steps, err)
	}
}

func TestEditOpensNoEndedChange(t *testing.T) {
	for _, c := range []struct {
		all  *script
		want string
	}{
		{&script{stores: hosts}, "unfinished"},
		{&script{stores: hosts[:2]}, "loaded"},
		{&script{stores: hosts[:2], fails: []string{"describe c"}}, "unfinished"},
	} {
		if f, err := c.all.open(t).Definition(t.Context(), "web"); err != nil || string(f.Text) != c.want {
			t.Errorf("%v store it, %v fails: got %s, %v", c.all.stores, c.all.fails, f.Text, err)
		}
	}
}

// TestAllOrNone: a is active. want has the requests that change files, and whether the earlier ones are dropped.
func TestAllOrNone(t *testing.T) {
	for _, c := range []struct {
		fails   string
		resumes bool
		want    string
		outcome Outcome
	}{
		{want: "install b, install c, install a, finish", outcome: Applied},
		{fails: "try c", outcome: Refused},
		{fails: "name c", outcome: Refused},
		{fails: "file c", outcome: Refused},
		{fails: "lock c", outcome: Refused},
		{fails: "store a", outcome: Refused},
		{fails: "install c", want: "install b, install c, restore c, restore b, finish", outcome: Undone},
		{fails: "await b", want: "install b, install c, install a, restore a, restore c, restore b, finish", outcome: Undone},
		{fails: "install b", resumes: true, want: "install b, restore b, restore a, restore c, finish", outcome: Undone},
		{fails: "install c,restore c", want: "install b, install c, restore c, restore b", outcome: Unfinished},
	} {
		all := &script{fails: strings.Split(c.fails, ","), resumes: c.resumes}
		s := all.open(t)
		outcome := Refused
		p, err := s.Plan(t.Context(), webWish)
		if err == nil {
			outcome, err = s.Apply(t.Context(), p)
		}
		var got []string
		for _, r := range all.requests {
			switch action, _, _ := strings.Cut(r, " "); agent.Action(action) {
			case agent.Install, agent.Restore:
				got = append(got, r)
			case agent.Finish:
				got = append(got, action)
			}
		}
		if got := strings.Join(slices.Compact(got), ", "); got != c.want || outcome != c.outcome || (err == nil) != (outcome == Applied) {
			t.Errorf("%+v: got %q, %s, %v", c, got, outcome, err)
		}
	}
}

// TestSSHGetsNoTextOfOthers: a host chooses its own name, and ssh can pass that to a shell.
func TestSSHGetsNoTextOfOthers(t *testing.T) {
	for name, want := range map[string]string{"web-2": "web-2", "-oProxyCommand=x": "10.0.0.2", "a`id`": "10.0.0.2", "root@b": "10.0.0.2"} {
		if got := destination(plan.Host{Name: name, Address: hosts[1].Address}); got != want {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
