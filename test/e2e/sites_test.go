package e2e

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/wan"
)

// TestNearFirst: two routed sites have a web tier. Names and listeners lead to the own site, to the other one when that
// fails, and back. Operators see the hosts by site.
func TestNearFirst(t *testing.T) {
	parallel(t)
	const listener = "127.0.0.1:8081"
	l := newLab(t)
	l.place(t, "fra", "fra", "ams")
	file := fmt.Sprintf(`http-address: 0.0.0.0:9153
alias: {name: web, check: tcp_check %s, interval: 0.5}
proxy: {front: {listen: "%s", to: "web:%[1]s"}}`, vipPort, listener)
	all := l.exclusiveHosts(t, []int{1, 2, 3}, file, file, file)
	one, two, three := all[0], all[1], all[2]
	for _, h := range all {
		h.startWeb(t)
	}
	leadsTo := func(asking *host, want ...*host) {
		t.Helper()
		wait(t, asking.name+" leads its clients to "+want[0].name, settle, func() string { return leads(t, asking, listener, want) })
	}

	began := time.Now()
	if _, err := dialIn(one.ns)(t.Context(), "tcp", three.addr+":9"); err == nil || time.Since(began) < wan.RoundTrip {
		t.Errorf("the other site has answered after %v: %v", time.Since(began), err)
	}
	one.says(t, "web  … server-01, server-02, server-03", "status")
	leadsTo(one, one, two)
	leadsTo(three, three)
	three.says(t, "The site fra has 2 hosts: server-01 and server-02 alive. … If it were lost now, web would stay up.", "why", "fra")

	b := openPage(t, one, "#/hosts")
	b.Shows(t, "Site ams If it were lost now, web would stay up. server-03", "Site fra If it were lost now, web would stay up. server-01")
	if *pictures != "" {
		b.Picture(t, filepath.Join(*pictures, "sites.png"))
	}
	if b.Errors != nil {
		t.Errorf("the page reports: %q", b.Errors)
	}

	one.db.kill()
	leadsTo(one, two)
	two.db.kill()
	leadsTo(one, three)
	one.startWeb(t)
	leadsTo(two, one)

	three.db.kill()
	leadsTo(three, one)
	three.startWeb(t)
	one.db.kill()
	leadsTo(one, three)
	l.site("ams").powerOff(t)
	one.says(t, "ams  … 0 of 1 alive … fra  … 2 of 2 alive", "status")
	l.site("ams").powerOn(t)
	three.startWeb(t)
	leadsTo(one, three)
}

// leads returns what is wrong if the DNS and the listener of a host lead to other hosts than these, or "".
func leads(t *testing.T, asking *host, listener string, want []*host) string {
	var records []string
	unused := map[string]bool{}
	for _, h := range want {
		records, unused[h.name] = append(records, "web. A "+h.addr), true
	}
	a, err := dig(asking.ns, "127.0.0.1", "web")
	if err != nil {
		return err.Error()
	}
	if wrong := a.want("NOERROR", records...); wrong != "" {
		return wrong
	}
	for range 6 {
		name := askWithin(t.Context(), asking.ns, listener, "web on ", 5*time.Second)
		if _, isWanted := unused[name]; !isWanted {
			return fmt.Sprintf("the listener leads to %q", name)
		}
		unused[name] = false
	}
	for name, isUnused := range unused {
		if isUnused {
			return "the listener never leads to " + name
		}
	}
	return ""
}

// TestReadsNearFirst: the read name of a database leads to the replica of the own site, and else to the far ones.
func TestReadsNearFirst(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	with := combination{roles: make([]role, 3), voters: []int{1, 2, 3}, sites: []string{"fra", "ams", "par"}}
	d := newDatabases(t, 1, with, postgresServer, "")
	d.firstStart(t)
	reads := func(asking *host, want ...*host) {
		t.Helper()
		var records []string
		for _, h := range want {
			records = append(records, "db-read. A "+h.addr)
		}
		wait(t, asking.name+" reads from "+want[0].name, time.Minute, func() string {
			a, err := dig(asking.ns, "127.0.0.1", "db-read")
			if err != nil {
				return err.Error()
			}
			return a.want("NOERROR", records...)
		})
	}
	d.writeRows(t)
	d.healthy(t)
	one, two, three := d.data[0], d.data[1], d.data[2]
	reads(one, two, three) // the primary is a backup, also in the own site
	reads(two, two)
	reads(three, three)
	d.powerOffSite(t, "ams")
	reads(one, three)
	d.bootSite(t, "ams")
	reads(two, two)
}

// TestAddressInEachSite: two routed sites have a virtual IP each. First one host is active for both, then one in each.
// A client in each site asks its own DNS server for the name, and connects to the answer.
func TestAddressInEachSite(t *testing.T) {
	parallel(t)
	const listener = "127.0.0.1:8081"
	l := newLab(t)
	l.place(t, "fra", "ams", "ams", "fra")
	file := fmt.Sprintf(`alias:
  - name: web
    vip: {fra: 10.0.0.100/24, ams: 10.1.0.100/24}
    check: tcp_check %s
    client-check: tcp_check %[1]s
    interval: 0.5
proxy: {front: {listen: "%s", to: "web:%[1]s"}}`, vipPort, listener)
	all := l.configureExclusiveHosts(t, []int{1, 2, 3}, file, file, file, file)
	one, two, three, four := all[0], all[1], all[2], all[3]
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	gets := func(client, want *host) {
		t.Helper()
		wait(t, "a client on "+client.name+" gets "+want.name, settle, func() string {
			a, err := dig(client.ns, "127.0.0.1", "web")
			if err != nil {
				return err.Error()
			}
			address := vipBeside(want.addr)
			if wrong := a.want("NOERROR", "web. A "+address); wrong != "" {
				return wrong
			}
			for _, at := range []string{address + ":" + vipPort, listener} {
				if got := askWithin(t.Context(), client.ns, at, "web on ", 5*time.Second); got != want.name {
					return fmt.Sprintf("%q answers at %s", got, at)
				}
			}
			return ""
		})
	}
	gets(three, one)
	t.Log(three.says(t, "web works … 10.0.0.100 +1 … server-01 … to server-04", "status"))
	one.db.kill()
	gets(three, four)
	t.Log(four.says(t, "server-02 is active", "move", "web", "server-02"))
	gets(one, two)
	one.startWeb(t)

	for _, h := range []*host{one, three, four, two} {
		h.edit(t, "    interval: 0.5", "    interval: 0.5\n    active-per: site")
		must(t, h.daemon.cmd.Process.Signal(syscall.SIGHUP))
	}
	three.says(t, "Site ams: … Site fra: web has been active", "why", "web")
	wait(t, "a host of ams moves web within fra", settle, func() string {
		three.mrkmctl(t, "move", "web", "server-01") // its check may not have passed again yet
		return lacks(three.mrkmctl(t, "why", "web"), "Site fra: web has been active on server-01")
	})
	gets(four, one)
	gets(three, two)
	t.Log(three.says(t, "web works … server-01, server-02", "status"))
	t.Log(three.says(t, "Site ams: … Site fra:", "why", "web"))
	t.Log(three.says(t, "web would stay up", "why", "fra"))

	two.db.kill()
	gets(two, three)
	three.db.kill()
	gets(two, one)
	two.startWeb(t)
	gets(three, two)
	l.site("fra").powerOff(t)
	gets(three, two)
}
