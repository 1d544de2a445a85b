package mysql

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// TestPasswordPolicy: a policy changes all accounts on the primary, also the daemon's, and both
// replicas stop. An operator pastes the remedy and cleans up as the manual says. No host needs a
// copy, and a replica takes over with all rows.
func TestPasswordPolicy(t *testing.T) {
	c := newCluster(t, 3, 1)
	primary := c.Hosts[0]
	if !primary.Server.(testServer).install.maria {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does")
	}
	c.Take(0)
	c.AwaitSettled(0)
	primary.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)", "CREATE USER app")
	const password, unlogged = "s3cr3t", "SET STATEMENT sql_log_bin = 0 FOR "
	first, second := syncAccount(c.Hosts[1].Addr, 1), syncAccount(c.Hosts[2].Addr, 1)
	for _, h := range c.Hosts[1:] {
		h.Stop() // or it halts the replica, and the primary renames the accounts in between
		// A copy brings the accounts that the primary has at that moment.
		h.Must(unlogged + "DROP USER IF EXISTS " + quote(first) + ", " + quote(second))
	}
	primary.Must(
		"ALTER USER murakumo, murakumo_local@localhost PASSWORD EXPIRE INTERVAL 365 DAY",
		"ALTER USER "+quote(first)+"@'%' PASSWORD EXPIRE INTERVAL 365 DAY",
		"ALTER USER "+quote(second)+" PASSWORD EXPIRE INTERVAL 365 DAY /* "+password+" */",
	)
	rows := primary.Confirmed(0, 3)
	for _, h := range c.Hosts[1:] {
		h.Start()
	}

	t.Log("the primary goes on alone, and the replicas say why")
	if err := needs.Poll(func() error {
		if group := primary.Runner.State().AsPrimary.SyncGroup; len(group.Hosts) > 1 {
			return fmt.Errorf("commits still wait for %v", group.Hosts)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	rows = append(rows, primary.Confirmed(10, 3)...)
	runs := func() string {
		return c.Hosts[1].Server.(testServer).process.runID() + " " + c.Hosts[2].Server.(testServer).process.runID()
	}
	before := runs()
	for _, account := range []string{first, second} {
		for _, h := range c.Hosts[1:] {
			why := awaitUnready(t, h, "a statement of the primary about the daemon's account "+account+",")
			for _, unwanted := range []string{password, "365 DAY", "data differ", "rebuild"} {
				if strings.Contains(why, unwanted) {
					t.Errorf("an operator reads %q in: %s", unwanted, why)
				}
			}
			_, remedy, _ := strings.Cut(why, "as an administrator: ")
			h.Must(remedy)
		}
	}
	c.AwaitSettled(0)
	if after := runs(); after != before {
		t.Errorf("a replica was restarted or copied: the runs were %s, and are %s", before, after)
	}

	t.Log("the operator cleans up")
	for _, h := range c.Hosts[1:] {
		h.Must(unlogged + "DROP USER IF EXISTS " + quote(first) + ", " + quote(second))
	}
	for _, h := range c.Hosts {
		accounts := h.Server.(testServer).must(t, "SELECT group_concat(quote(user), '@', quote(host)) FROM mysql.user WHERE user LIKE 'murakumo%'")
		h.Must(unlogged + "ALTER USER " + accounts + " PASSWORD EXPIRE NEVER")
	}

	t.Log("a policy that is not logged stops nothing, and a replica takes over")
	primary.Must(unlogged + "ALTER USER " + quote(first) + " PASSWORD EXPIRE INTERVAL 365 DAY")
	rows = append(rows, primary.Confirmed(20, 3)...)
	c.Take(1)
	c.AwaitSettled(1)
	c.Expect(1, rows, all)
	c.Expect(2, rows, all)
}

// awaitUnready returns why a host cannot take over, once that contains want.
func awaitUnready(t *testing.T, h *servertest.Host, want string) (why string) {
	t.Helper()
	if err := needs.Poll(func() error {
		if why = h.Runner.State().Unready(h.Runner.Config); !strings.Contains(why, want) {
			return fmt.Errorf("%v says %q, want %q", h.Addr, why, want)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	t.Log(why)
	return why
}

// Only the name of one of the daemon's accounts leaves the server's error.
func TestAccountErrors(t *testing.T) {
	const own = "murakumo-1-0a530002-confirm"
	failed := func(verb, account string) string {
		return "Error 'Operation " + verb + " USER failed for '" + account + "'@'%'' on query. Default database: ''. " +
			"Query: 'ALTER USER '" + own + "'@'%' IDENTIFIED BY 's3cr3t''"
	}
	for _, x := range []struct {
		errno, text string
		mySQL, want bool
	}{
		{errno: "1396", text: failed("ALTER", own), want: true},
		{errno: "1396", text: strings.Replace(failed("ALTER", own), "@'%'", "", 1), want: true},
		{errno: "1396", text: failed("DROP", "murakumo-12-0a530002"), want: true},
		{errno: "1396", text: failed("ALTER", own), mySQL: true}, // it lacks the syntax of the remedy
		{errno: "1396", text: failed("CREATE", own)},
		{errno: "1396", text: failed("ALTER", "app")},
		{errno: "1396", text: failed("ALTER", own+"'; s3cr3t")},
		{errno: "1396", text: "s3cr3t\n" + failed("ALTER", own)},
		{errno: "1062", text: failed("ALTER", own)},
	} {
		r := replicaStatus{"Last_SQL_Errno": x.errno, "Last_SQL_Error": x.text}
		if !x.mySQL {
			r["Using_Gtid"] = "No"
		}
		got := cannotApply(r, "rebuild")
		if accountOnlyOnPrimary.In(got) != x.want || applyFails.In(got) == x.want || strings.Contains(fmt.Sprintf("%#v", got), "s3cr3t") {
			t.Errorf("after %+v, an operator reads: %s", x, got)
		}
	}
}
