package initialize

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/cluster/gossip"
)

func TestChooseVoters(t *testing.T) {
	a, _ := parseVoters("10.0.0.1,10.0.0.2,10.0.0.3")
	turned, _ := parseVoters("10.0.0.3,10.0.0.2,10.0.0.1")
	b, _ := parseVoters("10.0.0.1,10.0.0.2,10.0.0.4")
	for _, c := range []struct {
		name          string
		sources       voterSources
		database      bool
		want, remarks string
	}{
		{"from the cluster", voterSources{join: "x", cluster: a, daemon: b}, false, addresses(a), "as on x"},
		{"the flag wins", voterSources{join: "x", cluster: a, flag: b}, true, addresses(b), "x runs with other voters, " + addresses(a)},
		{"another order", voterSources{join: "x", cluster: turned, flag: turned, files: a}, true, addresses(a), ""},
		{"the files stay", voterSources{flag: b, files: a}, true, "", "the files of this host have the voters"},
		{"--force keeps them", voterSources{daemon: a}, true, addresses(a), ""},
		{"a cluster without voters", voterSources{join: "x"}, false, "", ""},
		{"a database there", voterSources{join: "x"}, true, "", "x runs without voters"},
		{"no answer", voterSources{join: "x", unanswered: gossip.ErrVotersUnknown}, false, "", "nothing was changed, because the voters of x are not known"},
		{"no answer, and the flag", voterSources{join: "x", unanswered: gossip.ErrVotersUnknown, flag: a}, true, addresses(a), "were not compared"},
		{"with the flag", voterSources{join: "x", flag: a}, true, addresses(a), ""},
	} {
		v, err := c.sources.choose(c.database)
		var said strings.Builder
		if v.print(stdio{out: &said}); err != nil {
			fmt.Fprint(&said, err)
		}
		if addresses(v.all) != c.want || !strings.Contains(said.String(), c.remarks) || c.remarks == "" && said.Len() > 0 {
			t.Errorf("%s: got %v, and %q", c.name, v.all, &said)
		}
	}
}
