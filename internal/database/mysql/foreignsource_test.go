package mysql

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
)

// TestForeignSource: somebody makes a server replicate from a source of their own. The daemon warns,
// and its remedy ends the warning.
func TestForeignSource(t *testing.T) {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	one, two := c.Hosts[0], c.Hosts[1]
	// The source is a server of this test, which refuses the account.
	port := one.Server.(testServer).must(t, "SELECT @@port")
	address := map[string]string{"": "127.0.0.1", "old": "127.0.0.2"} // MariaDB refuses one source twice
	start := func(h *servertest.Host, channel string) {
		t.Helper()
		h.Must(
			fmt.Sprintf("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '%s', SOURCE_PORT = %s, SOURCE_USER = 'old' FOR CHANNEL '%s'", address[channel], port, channel),
			"START REPLICA FOR CHANNEL '"+channel+"'")
	}
	expect := func(h *servertest.Host, warns bool) (warning string) {
		t.Helper()
		x, err := h.Server.(testServer).Examine(t.Context())
		if err != nil || foreignSource.In(x.Mistake) != warns {
			t.Fatalf("%v says %q, want a warning: %v: %v", h.Addr, x.Mistake.String(), warns, err)
		}
		return x.Mistake.String()
	}
	expect(one, false)
	expect(two, false)
	ofReplica, err := two.Server.(testServer).connector.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer ofReplica.close()
	if found, err := foreignSources(t.Context(), ofReplica, true); err != nil || found.Any() {
		t.Errorf("the daemon's own channel on a replica that accepts writes: %v, %v", found, err)
	}

	for _, x := range []struct {
		host    *servertest.Host
		channel string
	}{{one, ""}, {one, "old"}, {two, "old"}} {
		start(x.host, x.channel)
		warning := expect(x.host, true)
		t.Log(warning)
		if !strings.Contains(warning, address[x.channel]+":"+port) || !strings.Contains(warning, x.channel) {
			t.Errorf("the warning lacks the source or the channel: %s", warning)
		}
		_, remedy, _ := strings.Cut(warning, "Run there: ")
		for statement := range strings.SplitSeq(strings.ReplaceAll(remedy, "NAME", x.channel), "; ") {
			x.host.Must(statement)
			expect(x.host, false)
		}
	}
	c.AwaitSettled(0)

	t.Log("after a move, only a named connection of MariaDB is left, and keeps the former primary from following")
	start(one, "")
	start(one, "old")
	one.Runner.Leave(rules.Leave{Planned: true})
	if err := <-one.Ended; err != nil {
		t.Fatal(err)
	}
	c.Take(1)
	if one.Server.(testServer).install.maria {
		await(t, "the former primary fails to follow", func() bool {
			return strings.Contains(one.Runner.State().Wait.Why, "STOP SLAVE")
		})
		t.Log(one.Runner.State().Wait.Why)
		expect(one, true)
		one.Must("STOP REPLICA 'old'", "RESET REPLICA 'old' ALL")
	}
	c.AwaitSettled(1)
	expect(one, false)
	expect(two, false)
}
