package mysql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// playClonedUUID copies the auto.cnf of the primary to the stopped replica. The advice names that file, also when
// transactions with that UUID arrive, and it helps.
func playClonedUUID(t *testing.T, c *servertest.Cluster) {
	one, two := c.Hosts[0], c.Hosts[1]
	primary, s := one.Server.(testServer), two.Server.(testServer)
	file := filepath.Join(s.DataDir, "auto.cnf")
	kill(t, s)
	if out, err := needs.Command("cp", "-a", filepath.Join(primary.DataDir, "auto.cnf"), file).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	s.CompareWith(one.Runner.State().Server.History) // its daemon has not followed what this test has written
	two.Start()
	unready := func() string { return two.Runner.State().Unready(two.Runner.Config) }
	if err := needs.Poll(func() error {
		if why := unready(); !strings.Contains(why, "delete "+file) {
			return errors.New(why)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}

	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	for n := range 20 {
		one.Confirmed(n, 1)
		if st, err := s.Poll(t.Context()); err != nil || st.Differs.Any() {
			t.Fatalf("transactions of the primary pass for writes on the replica: %q, %v", st.Differs.String(), err)
		}
	}

	two.Stop()
	kill(t, s)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	two.Start()
	c.AwaitSettled(0)
	await(t, "the replica is ready", func() bool { return unready() == "" })
}
