package guides

import (
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// twoHosts is the heading of the README's set-up.
const twoHosts = "Two hosts in ten minutes"

// TestReadme: the README leads to a failover of a web server.
func TestReadme(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	for _, h := range s.cluster {
		h.sh("systemctl start nginx")
	}
	s.run("README.md", twoHosts)
	for _, h := range s.cluster {
		h.sh(`ports=$(ss -Hltun 'sport = 53'); test -z "$ports"`)
	}
}

// TestSetUp: each page leads from a server with data to a switchover and a failover.
func TestSetUp(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	for _, p := range products {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 3)
			s.install(p)
			s.before("mrkmctl adopt", func() { // as the page says, clients go on at the address of the host
				s.product = p.at("10.0.0.1")
				s.write()
				s.product = p
			})
			s.runAll(p.page, p.setUp...)
			s.write()
			s.run(p.page, "Test a switchover")
			s.write()
			s.run(p.page, "Test a failover")
			s.finish()
			s.host("server-01").sh("mrkmctl pause " + p.service + " && mrkmctl resume " + p.service)
			s.leave()
		})
	}
}

// TestDatabaseAfterReadme: the hosts of the README get PostgreSQL, and keep their web server.
func TestDatabaseAfterReadme(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s, page := newSite(t, 3), postgreSQL.page
	for _, h := range s.cluster[:2] {
		h.sh("systemctl start nginx")
	}
	s.run("README.md", twoHosts)
	s.cluster[0].sh("systemctl start nginx")
	s.install(postgreSQL)
	s.product = s.product.at("10.0.0.101")
	s.replace("10.0.0.100", "10.0.0.101")
	s.runAll(page, "1. Prepare the server that has the data", "2. Give the other hosts the same configuration", "On hosts that run Murakumo already",
		"4. Make server-01 the primary", "5. Clone the replicas", "6. Point your clients at the new address", "Test a switchover")
	s.finish()
	s.host("client").sh("curl -fsI http://10.0.0.100/")
	s.host("server-02").sh("ip address | grep -w 10.0.0.100") // no restart has moved it
}

// at returns the product for a client that connects to another address.
func (p product) at(addr string) product {
	const vip = "10.0.0.100"
	p.insert, p.list = strings.ReplaceAll(p.insert, vip, addr), strings.ReplaceAll(p.list, vip, addr)
	p.insert = strings.ReplaceAll(p.insert, `\nWAIT 1 2000\n`, `\n`) // Redis has no replica then
	return p
}

// leave follows the page of the product to a single server without Murakumo, which has all rows and accepts writes.
func (s *site) leave() {
	s.t.Helper()
	page := map[string]string{postgreSQL.name: "docs/databases/postgresql.md", mariaDB.name: "docs/databases/mysql.md"}[s.product.name]
	if page == "" {
		return
	}
	primary := s.primary()
	s.run(page, "Leaving Murakumo")
	primary.sh("systemctl stop murakumo")
	s.product = s.product.at(primary.addr)
	s.write()
	s.expectRows()
}

// TestInstall: docs/start/install.md leads to two hosts. The tests in ../install have the packages themselves.
func TestInstall(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s := newSite(t, 2)
	for _, h := range s.cluster {
		h.sh("systemctl start nginx systemd-resolved; ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf")
	}
	s.replace("dpkg -i murakumo_*_amd64.deb", "true")
	s.runAll("docs/start/install.md", "The first host", "The next host", "A further service")
	s.run("docs/start/install.md", "How names are resolved")
	s.host("server-01").await("getent hosts web | grep -w 10.0.0.100")
}
