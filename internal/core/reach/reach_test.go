package reach

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func host(name byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, name - 'a' + 1}) }

// sightOfA reads probes of port 80. In "ab+", a reaches b. With -, it has failed often enough, and with ?, once.
func sightOfA(probes string) Sight {
	s := Sight{Self: host('a'), Own: Findings{}, Reports: map[netip.Addr]Report{}}
	for probe := range strings.FieldsSeq(probes) {
		from, to := host(probe[0]), netip.AddrPortFrom(host(probe[1]), 80)
		findings := s.Own
		if from != s.Self {
			if s.Reports[from].Findings == nil {
				s.Reports[from] = Report{Findings: Findings{}}
			}
			findings = s.Reports[from].Findings
		}
		findings[to] = map[byte]Finding{'+': Accepted, '-': {Failures: confirmingFailures}, '?': {Failures: 1}}[probe[2]]
	}
	return s
}

func TestJudgePort(t *testing.T) {
	for name, c := range map[string]struct {
		probes string
		want   Verdict
	}{
		"a firewall":                          {"ba- ca- bc+ cb+", Unreached},
		"a firewall in a pair":                {"ba- ab+", Unreached},
		"firewalls on two hosts":              {"ba- ca- bc+ cb-", Unreached},
		"one peer is shut out":                {"ba- ca+ bc+ cb+", Reached},
		"one peer has only begun to fail":     {"ba- ca? bc+ cb+", Undecided},
		"not probed":                          {"ab+ ac+ bc+", Undecided},
		"all hosts keep peers out":            {"ba- ca- bc- cb- ab- ac-", Undecided},
		"a pair keeps peers out":              {"ba- ab-", Undecided},
		"this host of a pair cannot probe":    {"ba-", Undecided},
		"all let in only this host":           {"ba- ca- bc- cb- ab+ ac+", Undecided},
		"a host of another service is better": {"ba- bd+", Undecided},
	} {
		if got := sightOfA(c.probes).JudgePort(80, []netip.Addr{host('b'), host('c')}); got.Verdict != c.want {
			t.Errorf("%s: got %+v, want %v", name, got, c.want)
		}
	}
}

func TestJudgeLostRoute(t *testing.T) {
	s := Sight{Reports: map[netip.Addr]Report{host('b'): {Routes: []Family{IPv6}}, host('c'): {Routes: []Family{IPv4}}}}
	if got := s.JudgeLostRoute(IPv4, []netip.Addr{host('b'), host('c')}); got.Verdict != Unreached || fmt.Sprint(got.Better) != "[10.0.0.3]" {
		t.Errorf("one rival has the route: got %+v", got)
	}
	if got := s.JudgeLostRoute(IPv4, []netip.Addr{host('b')}); got.Verdict != Undecided {
		t.Errorf("no rival has the route: got %+v", got)
	}
}

func TestShouldAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		sockets      string
		mayStayLocal bool
		want         bool
	}{
		"all addresses":               {"::", true, true},
		"the own address":             {"127.0.0.1 10.0.0.1", true, true},
		"only on the active host":     {"", false, false},
		"the virtual IP":              {"127.0.0.1 10.0.0.100", false, false},
		"only the loopback":           {"127.0.0.1 ::1", false, true},
		"a takeover can open it":      {"127.0.0.1", true, false},
		"all addresses of IPv4 alone": {"0.0.0.0", true, true},
	} {
		s := Server{MayStayLocal: c.mayStayLocal}
		for socket := range strings.FieldsSeq(c.sockets) {
			s.Sockets = append(s.Sockets, netip.MustParseAddr(socket))
		}
		if got := s.ShouldAnswerAt(host('a')); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// TestFault has one verdict for each second: Unreached, Reached, or a dot for Undecided.
func TestFault(t *testing.T) {
	for verdicts, want := range map[string]bool{
		"UUU":                            false,
		"UUUU":                           true,
		"UU.UU":                          false,
		"UUUUR":                          false,
		"UUUU" + strings.Repeat(".", 29): true,
		"UUUU" + strings.Repeat(".", 30): false,
	} {
		var f Fault
		for i, letter := range verdicts {
			j := Judgement{Verdict: map[rune]Verdict{'U': Unreached, 'R': Reached}[letter]}
			f = f.Step(j, false, time.Unix(int64(100+i), 0))
		}
		if f.IsConfirmed != want {
			t.Errorf("%s: got %+v", verdicts, f)
		}
	}
}

// TestRing: each host asks just those that probe it, and their number does not grow.
func TestRing(t *testing.T) {
	const names = "abcdefgh"
	probes, asks := map[[2]netip.Addr]bool{}, map[[2]netip.Addr]bool{}
	for _, self := range []byte(names) {
		var rivals []netip.Addr
		for _, other := range []byte(strings.ReplaceAll(names, string(self), "")) {
			rivals = append(rivals, host(other))
		}
		targets, probers := Ring(host(self), rivals)
		for i := range targets {
			probes[[2]netip.Addr{host(self), targets[i]}] = true
			asks[[2]netip.Addr{probers[i], host(self)}] = true
		}
	}
	if len(probes) != neighbours*len(names) {
		t.Errorf("%d hosts have %d pairs", len(names), len(probes))
	}
	for pair := range probes {
		if !asks[pair] {
			t.Errorf("%v probes %v, and is not asked", pair[0], pair[1])
		}
	}
}
