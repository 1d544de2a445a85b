package availability

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
)

func TestClientCheckProblems(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	var (
		succeeds    = Test{Proven: true}
		failsOnce   = Test{Proven: true, Failures: 1, Since: at(9)}
		fails       = Test{Proven: true, Failures: 2, Since: at(8)}
		failsLong   = Test{Proven: true, Failures: 9, Since: at(1)}
		neverWorked = Test{Failures: 5, Since: at(5)}
		refuses     = Test{Refusal: "it has the address", Proven: true}
	)
	for name, c := range map[string]struct {
		tests []Test
		want  string // the code, the testers and the second at which it began
	}{
		"nobody has replied":                   {nil, ""},
		"all succeed":                          {[]Test{succeeds, succeeds}, ""},
		"all fail once":                        {[]Test{failsOnce, failsOnce}, ""},
		"down since the last one failed":       {[]Test{failsLong, fails}, "unreached [] 8"},
		"one is a test ahead":                  {[]Test{fails, failsOnce}, "unreached [] 9"},
		"degraded since the first one failed":  {[]Test{fails, succeeds, failsLong}, "partly-unreached [::1 ::3] 1"},
		"the only tester fails":                {[]Test{fails}, "partly-unreached [::1] 8"},
		"a refusal is no second tester":        {[]Test{refuses, fails}, "partly-unreached [::2] 8"},
		"a refusal is no success":              {[]Test{refuses, fails, fails}, "unreached [] 8"},
		"the check has never succeeded":        {[]Test{neverWorked, neverWorked}, "never-reached [::1 ::2] 5"},
		"a wrong check is no second tester":    {[]Test{fails, neverWorked}, "partly-unreached [::1] 8, never-reached [::2] 5"},
		"a wrong check beside one that worked": {[]Test{succeeds, neverWorked}, "never-reached [::2] 5"},
		"all refuse":                           {[]Test{refuses, refuses}, "no-tester [::1 ::2] 0"},
	} {
		for i := range c.tests {
			c.tests[i].Tester = netip.MustParseAddr(fmt.Sprint("::", i+1))
		}
		var got []string
		for _, p := range (ClientCheck{Alias: "web", Tests: c.tests}).Problems() {
			got = append(got, fmt.Sprintf("%s %v %d", p.Code, p.Peers, max(p.Since.Unix(), 0)))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The active host is a witness of its own listener. Only a test that succeeds refutes it.
func TestClientCheckOfListenerThatIsDown(t *testing.T) {
	succeeds, fails := Test{Proven: true}, Test{Proven: true, Failures: 2}
	for name, c := range map[string]struct {
		tests []Test
		want  State
	}{
		"no tester":             {nil, Down},
		"the only tester fails": {[]Test{fails}, Down},
		"one of two succeeds":   {[]Test{fails, succeeds}, Degraded},
		"clients are served":    {[]Test{succeeds}, Up},
	} {
		got := Up
		for _, p := range (ClientCheck{Alias: "web", Tests: c.tests, ListenerDown: true}).Problems() {
			got = After(p.Harm())
		}
		if got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A port without a socket explains no answer that has come from it.
func TestClientCheckOfUnboundPort(t *testing.T) {
	unbound := problem.DNSElsewhere.With(problem.DNSAddresses{})
	for _, answered := range []bool{false, true} {
		all := ClientCheck{Tests: []Test{{Proven: true, Failures: 2, Answered: answered}}, Unbound: unbound}.Problems()
		if len(all) != 1 || problem.DNSElsewhere.In(all[0].Faults) == answered {
			t.Errorf("answered %v: %+v", answered, all)
		}
	}
}

func TestSuccessDisprovesAnUnboundPort(t *testing.T) {
	tests := []Test{{Proven: true, Failures: 2}, {Proven: true}}
	all := ClientCheck{Tests: tests, Unbound: problem.DNSElsewhere.With(problem.DNSAddresses{})}.Problems()
	if len(all) != 1 || all[0].Faults.Any() {
		t.Errorf("the problems are %+v", all)
	}
}

// The first wrong answers through a listener can all be those of one broken backend. Silence is no such chance.
func TestWrongAnswersThroughListener(t *testing.T) {
	for name, c := range map[string]struct {
		test   Test
		isDown bool
	}{
		"three wrong answers": {Test{Proven: true, Failures: 3, Answered: true}, false},
		"four wrong answers":  {Test{Proven: true, Failures: 4, Answered: true}, true},
		"two timeouts":        {Test{Proven: true, Failures: 2}, true},
	} {
		tested := ClientCheck{Alias: "web", Listeners: []string{"front"}, Tests: []Test{c.test, c.test}}
		if tested.IsDown() != c.isDown || len(tested.Problems()) != 1 {
			t.Errorf("%s: the problems are %+v", name, tested.Problems())
		}
	}
}

// When all testers have met a broken backend lately, a longer run can be chance, too.
func TestRunOfWrongAnswers(t *testing.T) {
	front := []string{"front"}
	for name, c := range map[string]struct {
		listeners               []string
		failures, otherGlitches int
		isDown                  bool
	}{
		"seven":                           {front, 7, 1, false},
		"eight":                           {front, 8, 1, true},
		"four, after a fault of a tester": {front, 4, 0, true},
		"four, without a listener":        {nil, 4, 1, true},
	} {
		one := Test{Proven: true, Answered: true, Failures: c.failures, Glitches: 1}
		other := one
		other.Glitches = c.otherGlitches
		if tested := (ClientCheck{Alias: "web", Listeners: c.listeners, IsErratic: true, Tests: []Test{one, other}}); tested.IsDown() != c.isDown {
			t.Errorf("%s: the problems are %+v", name, tested.Problems())
		}
	}
}
