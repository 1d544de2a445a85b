package dbreport

import (
	"testing"
	"time"
)

// TestOnlySameTimeIsCompared: a difference counts if both servers were seen with their values at the same time.
func TestOnlySameTimeIsCompared(t *testing.T) {
	held := func(first, last int64) Period { return Period{time.Unix(first, 0), time.Unix(last, 0)} }
	for name, c := range map[string]struct {
		primary, replica Period
		differs          bool
	}{
		"the replica has seen a reload first": {held(0, 100), held(110, 110), false},
		"the primary has seen it first":       {held(110, 112), held(0, 100), false},
		"the primary was examined again":      {held(0, 111), held(110, 110), true},
		"both were examined for one command":  {held(109, 109), held(110, 110), true},
		"an old difference":                   {held(0, 100), held(90, 115), true},
		"a clock is an hour ahead":            {held(0, 100), held(3640, 3700), true},
		"the primary has an earlier release":  {Period{}, held(110, 110), true},
		"the replica has an earlier release":  {held(110, 110), Period{}, true},
	} {
		host := func(isPrimary bool, value string, held Period) Host {
			return Host{Examined: Examination{
				Version: "15", Primary: isPrimary, Held: held, Has: map[string]bool{"the library postgis": isPrimary},
				Settings: Settings{Key: "k", Values: map[string]string{"work_mem": value}}, Collations: map[string]string{"de": value},
			}}
		}
		hosts := Hosts{host(true, "1", c.primary), host(false, "2", c.replica)}
		_, replicas := hosts.Examined()
		found := hosts.environmentProblems("db")
		if c.differs && (len(found) != 3 || len(replicas) != 1) || !c.differs && len(found)+len(replicas) > 0 {
			t.Errorf("%s: %d problems, and %d replicas to compare", name, len(found), len(replicas))
		}
	}
}
