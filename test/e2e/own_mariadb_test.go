package e2e

import (
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// ownOptions are those of a MariaDB that the package knows nothing of. Its socket is in the data directory.
const ownOptions = `[mysqld]
datadir = /srv/db/data
socket = mysql.sock
log_bin = log
log_slave_updates = 1
bind_address = *
skip_name_resolve
innodb_log_file_size = 16M
!includedir /etc/db.d
`

// TestInitFindsMariaDB: init asks the package's server for its data directory, and prefers a server that runs. That
// server has an option file of its own, and comes back with it after a crash.
func TestInitFindsMariaDB(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	hosts := newDataHosts(t, newLab(t))
	own, packaged, voter := hosts[0], hosts[1], hosts[2]
	write(t, own.Path("/etc/db.cnf"), ownOptions, 0o644)
	own.sh(t, `mkdir /etc/db.d; install -d -o mysql -g mysql /srv/db/data
		sudo -u mysql mariadb-install-db --defaults-file=/etc/db.cnf --skip-test-db >/dev/null
		systemd-run --uid=mysql /usr/sbin/mariadbd --defaults-file=/etc/db.cnf`)
	query := func(text string) string {
		return strings.TrimSpace(own.try(`mariadb --no-defaults -S /srv/db/data/mysql.sock -NBe "` + text + `"`))
	}
	own.wait(t, "the server starts", func() string { return want(query("SELECT 1"), "1") })

	const service = " --service db --vip " + vip + "/24 --mysql"
	const unit = "/etc/systemd/system/mariadb-db.service"
	first := "murakumo init --voters 10.0.0.11,10.0.0.12,10.0.0.13" + service
	const operators = "[Service]\nExecStart=/bin/true\n"
	write(t, own.Path(unit), operators, 0o644)
	if wrong := contains(own.try(first), "the unit mariadb-db.service exists") + want(own.try("cat "+unit), operators); wrong != "" {
		t.Fatal("init has to leave a unit of the operator alone: ", wrong)
	}
	if wrong := contains(own.sh(t, "rm "+unit+"; systemctl daemon-reload; "+first), "wrote          "+unit); wrong != "" {
		t.Fatal(wrong)
	}
	keys := strings.Fields(own.sh(t, "cat /etc/murakumo.key /etc/murakumo-db.key"))
	packaged.sh(t, `printf "%s\n" `+strings.Join(keys, " ")+" | murakumo init --join 10.0.0.11 --database-key"+service)
	voter.sh(t, "echo "+keys[0]+" | murakumo init --join 10.0.0.11")
	data := strings.TrimSuffix(packaged.sh(t, "systemctl start mariadb; mariadb -NBe 'SELECT @@datadir'"), "/\n")
	if wrong := contains(packaged.sh(t, "cat /etc/murakumo.d/db.yml"), "data: "+data+"\n"); wrong != "" {
		t.Error(wrong)
	}
	t.Log("the package has its data in", data)

	own.wait(t, "nothing is in the way", own.mrkmctl("adopt", "db", "--dry-run"))
	own.wait(t, "the host adopts its data", own.mrkmctl("adopt", "db"))
	packaged.wait(t, "the other host copies", packaged.mrkmctl("rebuild", "db"))
	packaged.wait(t, "the other host follows", func() string { return packaged.is("replica") })
	own.sh(t, "kill -KILL $(cat /srv/db/data/*.pid)")
	own.wait(t, "the new unit starts the same server", func() string {
		return want(own.try("systemctl is-active mariadb-db"), "active\n") + want(query("SELECT @@datadir"), "/srv/db/data/")
	})
}
