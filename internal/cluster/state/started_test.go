package state

import (
	"strings"
	"testing"
)

func TestStartedWith(t *testing.T) {
	for _, c := range []struct{ started, file, want string }{
		{"", "disk mount", "disk mount"},
		{"disk mount server", "mount server", "disk mount server"},
		{"disk server", "disk mount server", "disk mount server"},
		{"disk mount server", "disk mount other", "disk mount other server"},
		{"disk mount", "mount disk server", "disk mount server"},
		{"mount", "", "mount"},
	} {
		if got := strings.Join(Started{Units: strings.Fields(c.started)}.With(strings.Fields(c.file)), " "); got != c.want {
			t.Errorf("%q with %q: %q, want %q", c.started, c.file, got, c.want)
		}
	}
}

func TestStartedBeforeBoot(t *testing.T) {
	d := stateData{Started: map[string]Started{"old": {Boot: "another"}, "new": {Boot: BootID()}}}
	d.forgetEarlierBoots()
	if _, has := d.Started["new"]; !has || len(d.Started) != 1 {
		t.Errorf("got %v, want only the units of this boot", d.Started)
	}
}
