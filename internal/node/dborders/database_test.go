package dborders

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/cluster/state"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/why"
)

// An operator who promotes a host gives up nothing if only a witness is silent, which has no data, and the arbiter works.
func TestSilentWitness(t *testing.T) {
	data, witness := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	for _, x := range []struct {
		absence
		want []netip.Addr
	}{
		{absence{voters: []netip.Addr{witness}, works: true}, nil},
		{absence{data: []netip.Addr{data}, voters: []netip.Addr{witness, data}, works: true}, []netip.Addr{data}},
		{absence{data: []netip.Addr{data}, voters: []netip.Addr{witness, data}}, []netip.Addr{data, witness}},
	} {
		if got := x.needed(); !slices.Equal(got, x.want) {
			t.Errorf("%+v: %v", x.absence, got)
		}
	}
}

// An operator who adopts a restored backup hears of all hosts whose data have to go, not of one after the other.
func TestNewerData(t *testing.T) {
	all, host := map[netip.Addr]map[string]*why.Database{}, netip.MustParseAddr("10.0.0.1")
	self, want := host, []netip.Addr(nil)
	for _, role := range []string{"out", "replica", "primary", "empty", "halted"} {
		all[host] = map[string]*why.Database{"db": {Summary: dbreport.Summary{Role: dbreport.Role(role)}}}
		if role != "out" && role != "empty" {
			want = append(want, host)
		}
		host = host.Next()
	}
	all[host] = map[string]*why.Database{"other": {Summary: dbreport.Summary{Role: "primary"}}}
	if got := haveData(all, self, "db"); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// A host whose data an operator has chosen does not take over a frozen alias, and says what ends that.
func TestHeldDatabase(t *testing.T) {
	s := &state.File{Path: t.TempDir() + "/state"}
	s.SetHold("other", state.Hold{Kind: "freeze", Why: "frozen by alice"})
	if got := heldText(s, "db"); got != "" {
		t.Errorf("another alias is frozen, and got %q", got)
	}
	s.SetHold("db", state.Hold{Kind: "freeze", Why: "frozen by alice"})
	if got, want := heldText(s, "db"), "db is frozen by alice. To let this host take over: mrkmctl unfreeze db"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.SetHold("", state.Hold{Kind: "drain", Why: "drained by alice"})
	if got := heldText(s, "db"); !strings.HasSuffix(got, "mrkmctl undrain") {
		t.Errorf("got %q", got)
	}
}

// An operator who adopts data hears how to use them, if those of another host were chosen before, and not if this host has a copy of those.
func TestOtherData(t *testing.T) {
	for _, x := range []struct {
		server database.Status
		want   bool
	}{{database.Status{SystemID: "1"}, false}, {database.Status{SystemID: "2"}, true}, {database.Status{SystemID: "1", NeverJoined: true}, true}, {database.Status{SystemID: "2", Empty: true}, false}} {
		if got := hasOtherData(rules.State{Polls: rules.PollState{HasStatus: true}, Data: rules.DataState{SystemID: "1"}, Server: x.server}); got != x.want {
			t.Errorf("%+v: %t", x.server, got)
		}
	}
}
