package dbreport

import (
	"strings"
	"testing"
)

func TestLacks(t *testing.T) {
	slots := func(names ...string) Supplies { return Supplies{Slots: append([]string{}, names...)} }
	memory := func(allowed, used uint64) Supplies {
		return Supplies{Limits: map[string]Limit{"maxmemory": {Allowed: allowed, Used: used}}}
	}
	app := func(passwords ...string) Supplies { return Supplies{Users: map[string][]string{"app": passwords}} }
	loaded := func(all map[string]bool) Supplies { return Supplies{Loaded: all} }
	for name, c := range map[string]struct {
		primary, replica Supplies
		want, exemption  string
	}{
		"a slot":                  {slots("a", "feed"), slots("a", "b"), "it lacks the logical replication slot feed", "feed"},
		"slots are not known":     {slots("feed"), Supplies{}, "", ""},
		"too little memory":       {memory(40, 20), memory(10, 20), "its maxmemory of 10 is less than the primary uses", "maxmemory"},
		"the primary has no end":  {memory(0, 20), memory(10, 20), "its maxmemory of 10 is less than the primary uses", "maxmemory"},
		"less memory, but enough": {memory(40, 5), memory(10, 5), "", ""},
		"no limit":                {memory(40, 20), memory(0, 20), "", ""},
		"both are full":           {memory(40, 41), memory(40, 41), "", ""},
		"limits are not known":    {Supplies{}, memory(10, 20), "", ""},
		"a user":                  {app("1"), Supplies{Users: map[string][]string{}}, "it lacks the user app", "app"},
		"a password":              {app("1", "2"), app("2"), "it lacks a password of the user app", "app"},
		"it demands a password":   {app(AnyPassword), app("2"), "it lacks a password of the user app", "app"},
		"it accepts more":         {app("1"), app(AnyPassword), "", ""},
		"users are not known":     {app("1"), Supplies{}, "", ""},
		"a module":                {loaded(map[string]bool{"the module json": true}), loaded(map[string]bool{}), "it has not loaded the module json", "json"},
		"an unused library":       {loaded(map[string]bool{"the library auto_explain": false}), loaded(map[string]bool{}), "", ""},
		"modules are not known":   {loaded(map[string]bool{"the module json": true}), Supplies{}, "", ""},
	} {
		primary := Examination{Primary: true, Supplies: c.primary}
		replica := Examination{Supplies: c.replica}
		if got := replica.Fails(primary, nil, nil); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := replica.LacksOnlySlots(primary, nil, nil); got != strings.Contains(c.want, "slot") {
			t.Errorf("%s: a restart would mend it: %t", name, got)
		}
		replica.MayDiffer = []string{c.exemption}
		if got := replica.Fails(primary, nil, nil); got != "" {
			t.Errorf("%s, with may-differ: %s", name, got)
		}
	}
}

// During a change of the key, the hashes of equal passwords differ.
func TestUsersNeedOneKey(t *testing.T) {
	with := func(key string) Examination {
		users := map[string][]string{"app": {Hash(key, "secret")}}
		return Examination{Settings: NewSettings(key, nil), Supplies: Supplies{Users: users}}
	}
	if got := with("new").Fails(with("old"), nil, nil); got != "" {
		t.Error(got)
	}
}

// The use of a limit is no news for other hosts: else each examination would make all of them examine again.
func TestUseIsNoChange(t *testing.T) {
	with := func(l Limit) Examination {
		return Examination{Supplies: Supplies{Limits: map[string]Limit{"maxmemory": l}}}
	}
	before := with(Limit{Allowed: 40, Used: 5})
	if !with(Limit{Allowed: 40, Used: 6}).Repeats(before) || with(Limit{Allowed: 50, Used: 5}).Repeats(before) {
		t.Error("only the limit counts as a change")
	}
}

// Sizes of memory are compared, except with hosts of 0.12.
func TestSizesDiffer(t *testing.T) {
	with := func(value string) Examination {
		size := Choice{Setting: Setting{Value: value}, Typed: true, IsSize: true}
		return Examination{Settings: NewSettings("key", map[string]Choice{"work_mem": size})}
	}
	primary := with("64MB")
	replica := with("4MB")
	if got := strings.Join(replica.settingDifferences(primary), ""); got != "work_mem is 4MB (primary: 64MB)" || replica.Fails(primary, nil, nil) != "" {
		t.Errorf("it has to be a difference that fails no client: %q", got)
	}
	replica.Settings.Sizes = nil
	if got := replica.settingDifferences(primary); got != nil || len(primary.Settings.Values) > 0 {
		t.Errorf("an earlier release differs: %v, %v", got, primary.Settings.Values)
	}
}
