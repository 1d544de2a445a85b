package guides

import (
	"testing"

	"murakumo/internal/testkit/needs"
)

// The pages of these tests.
const plannedWork, runningCluster = "docs/databases/planned-work.md", "docs/operate/cluster.md"

// offerUpgrade gives apt a later package of PostgreSQL. It has the files and the scripts of the installed one, so
// it stops, replaces and starts the server as a minor release does.
const offerUpgrade = `if ! test -e /backup/apt/Packages; then
	mkdir -p /backup/apt /tmp/package/DEBIAN
	dpkg -L postgresql-17 | while read -r file; do test -d "$file" || ! test -e "$file" || echo "$file"; done | tar -cPT - | tar -xC /tmp/package
	for script in preinst postinst prerm postrm; do cp /var/lib/dpkg/info/postgresql-17.$script /tmp/package/DEBIAN/$script; done
	dpkg -s postgresql-17 | sed '/^Status:/d; s/^Version: .*/&+later/' >/tmp/package/DEBIAN/control
	dpkg-deb -Znone --build /tmp/package /backup/apt/later.deb
	cd /backup/apt
	{ echo Filename: ./later.deb; stat -c 'Size: %s' later.deb; echo SHA256: $(sha256sum <later.deb | cut -c-64); cat /tmp/package/DEBIAN/control; } >Packages
	rm -r /tmp/package
fi
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/backup/apt ./' >/etc/apt/sources.list
apt-get update`

// TestPlannedWorkPage: one cluster goes through all sections of the page, and through a reboot.
func TestPlannedWorkPage(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s := setUp(t, postgreSQL)
	first := s.host("server-01")
	section := func(page, heading string) {
		t.Helper()
		s.run(page, heading)
		s.finish()
	}
	returnToFirst := func() {
		t.Helper()
		first.await("mrkmctl move db server-01")
		s.finish()
	}
	expectSetting := func(name, value string) {
		t.Helper()
		for _, h := range s.cluster {
			if got := h.sh("sudo -u postgres psql -Atc 'SHOW " + name + "'"); got != value {
				t.Fatalf("%s has %s = %s, want %s", h.Name, name, got, value)
			}
		}
	}

	section(plannedWork, "Switchover")
	section(plannedWork, "Change a setting")
	expectSetting("shared_buffers", "256MB")

	primary := s.primary()
	section(plannedWork, "Lower a limit of PostgreSQL")
	expectSetting("max_connections", "60")
	if now := s.primary(); now != primary {
		t.Fatalf("the primary has moved from %s to %s", primary.Name, now.Name)
	}

	returnToFirst()
	for _, h := range s.cluster {
		h.sh(offerUpgrade)
	}
	section(plannedWork, "A minor upgrade")
	for _, h := range s.cluster {
		h.sh(`dpkg -s postgresql-17 | grep '^Version: .*+later'`)
		h.await(`sudo -u postgres test -e "$(sudo -u postgres readlink /proc/$(head -n 1 /var/lib/postgresql/17/main/postmaster.pid)/exe)"`) // the old program is deleted
	}

	s.before("mrkmctl resume", func() {
		for _, h := range s.cluster {
			h.sh("! pgrep -x postgres")
		}
	})
	section(plannedWork, "Pause")

	returnToFirst()
	s.replace("&& reboot", "")
	s.before("mrkmctl undrain", func() {
		first.powerOff()
		s.write()
		first.powerOn()
	})
	section(runningCluster, "Before a reboot")
}

// TestHostsAndKeys: one cluster gets another key, gains and loses a host, and replaces two voters that are lost with their data.
func TestHostsAndKeys(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s := setUp(t, postgreSQL)
	first := s.host("server-01")

	first.sh("cp -p /etc/murakumo.key /backup/old.key")
	s.run(runningCluster, "Changing the key")
	s.finish()
	if out, err := s.host("server-05").try("murakumo init --join 10.0.0.1 </backup/old.key"); err == nil {
		t.Fatalf("a host joins with the old key:\n%s", out)
	}

	s.run(runningCluster, "Adding a host")
	s.finish()
	s.run(runningCluster, "Removing a host")
	s.finish()
	first.await("! mrkmctl status | grep server-05")
	s.host("server-05").powerOff()

	// lose cuts the power of a host while it has the primary.
	lose := func(h *host) {
		t.Helper()
		first.await("mrkmctl move db " + h.Name)
		s.finish()
		h.powerOff()
		s.write()
	}
	lose(s.host("server-03"))
	next := s.host("server-04")
	next.sh(postgreSQL.install)
	s.run(runningCluster, "Replacing a data host")
	s.cluster[2] = next
	s.finish()

	// Only with the vote of the new host does the database outlive the next loss. The machine after it gets the old address.
	second := s.host("server-02")
	lose(second)
	s.cluster[1] = s.boot(second.Name, second.addr)
	s.cluster[1].sh(postgreSQL.install)
	s.as("each")
	s.as("server-01")
	s.as("server-04", s.cluster[1])
	s.replace("server-04", second.Name)
	s.run(runningCluster, "Replacing a data host")
	for _, h := range s.cluster[1:] {
		first.await("mrkmctl move db " + h.Name)
		s.finish()
	}
}
