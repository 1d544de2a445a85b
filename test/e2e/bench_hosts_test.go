package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/test/e2e/container"
)

const benchDataDir = "/var/lib/postgresql/17/main"

// benchSettings are all that differs from Debian's postgresql.conf.
const benchSettings = "listen_addresses = '*'\nwal_log_hints = on\nshared_buffers = 1GB\n"

const benchAccess = "local all all peer\nhost all all 10.0.0.0/24 trust\nhost replication all 10.0.0.0/24 trust\n" +
	"local replication all peer\nhost all all 127.0.0.1/32 trust\nhost replication all 127.0.0.1/32 trust\n"

// benchHost is a host with systemd whose /var/lib is on a disk of its own. That has the data of
// PostgreSQL, of Murakumo and of etcd.
type benchHost struct {
	*dataHost
	disk  *lossyDisk
	units []string // what a boot starts
}

// newBenchDisk returns a disk without a file system. Its image is a file in bin, because the sandbox
// keeps all else in memory. The file has no name, so its space is free again however the test ends.
func newBenchDisk(t *testing.T) *lossyDisk {
	t.Helper()
	bin := filepath.Join(top(t), "bin")
	must(t, os.MkdirAll(bin, 0o755))
	image, err := os.OpenFile(bin, os.O_RDWR|unix.O_TMPFILE, 0o600)
	must(t, err)
	t.Cleanup(func() { image.Close() })
	// With direct I/O, only the host caches its files, and it loses that cache with its power.
	k := &lossyDisk{dir: t.TempDir(), loopFlags: unix.LO_FLAGS_DIRECT_IO}
	must(t, os.Symlink(fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), image.Fd()), k.image()))
	t.Cleanup(func() { _ = k.unmount() }) // it may not be mounted
	return k
}

// newBenchData returns a disk with the tables of pgbench and of the writers. Each host gets a copy.
func newBenchData(t *testing.T) *lossyDisk {
	const (
		megabytesPerScale = 15
		// Without WAL and syncs, the tables are written only once.
		hasty = "-c fsync=off -c wal_level=minimal -c max_wal_senders=0 -c maintenance_work_mem=2GB"
	)
	begin := time.Now()
	k := newBenchDisk(t)
	size := fmt.Sprintf("%dM", 3**benchMegabytes+4096) // room for WAL and a second copy; the image is sparse
	run(t, "mkfs.ext4", "-q", "-m", "0", "-E", "lazy_journal_init=1", k.image(), size)
	k.mount(t)
	run(t, "cp", "-a", "/var/lib/postgresql", "/var/lib/etcd", "/var/lib/systemd", k.root())
	h := &benchHost{dataHost: &dataHost{systemd: &systemd{container.Start(t, "data")}}, disk: k}
	h.mountDisk(t)
	h.sh(t, fmt.Sprintf(`pg_ctlcluster --skip-systemctl-redirect 17 main start -o '%s'
		sudo -u postgres pgbench --initialize --quiet --scale %d postgres
		sudo -u postgres psql -c 'CREATE TABLE numbers (n int PRIMARY KEY)'
		pg_ctlcluster --skip-systemctl-redirect 17 main stop`, hasty, max(1, *benchMegabytes/megabytesPerScale)))
	write(t, h.Path("/etc/postgresql/17/main/conf.d/bench.conf"), benchSettings, 0o644)
	h.sh(t, "systemctl start postgresql@17-main; systemctl stop postgresql@17-main") // records the usual wal_level
	h.PowerOff()
	k.sync(t)
	must(t, k.unmount())
	t.Logf("the data are there after %v", time.Since(begin).Round(time.Second))
	return k
}

// newBenchHost returns a host with a copy of the data, on which no server runs. All but the first
// one are prepared as replicas, so that no tool has to copy the data again.
func newBenchHost(t *testing.T, l *lab, number int, data *lossyDisk) *benchHost {
	k := newBenchDisk(t)
	run(t, "cp", "--sparse=auto", data.image(), k.image())
	run(t, "sync", k.image())
	k.mount(t)
	h := &benchHost{disk: k, dataHost: &dataHost{
		systemd: &systemd{container.Start(t, fmt.Sprint("pg-", number))},
		lab:     l,
		addr:    fmt.Sprint("10.0.0.1", number),
	}}
	h.mountDisk(t)
	h.plug(t)
	write(t, h.Path("/etc/postgresql/17/main/conf.d/bench.conf"), benchSettings, 0o644)
	write(t, h.Path("/etc/postgresql/17/main/pg_hba.conf"), benchAccess, 0o644)
	if number > 1 {
		h.sh(t, "sudo -u postgres touch "+benchDataDir+"/standby.signal")
	}
	return h
}

func (h *benchHost) mountDisk(t *testing.T) {
	t.Helper()
	var root unix.Stat_t
	must(t, unix.Stat(h.disk.root(), &root))
	h.sh(t, fmt.Sprintf("mknod /dev/data b %d %d; mount /dev/data /var/lib",
		unix.Major(root.Dev), unix.Minor(root.Dev)))
}

func (h *benchHost) unplug() {
	_ = in(h.lab.bridge, "ip", "link", "delete", "to-"+h.Name).Run() // the kernel may have removed it with the host
}

// boot starts a host that is off. The units are not enabled, because a container gets its disk and
// its network after systemd has started.
func (h *benchHost) boot(t *testing.T) {
	t.Helper()
	h.Reboot(t)
	h.mountDisk(t)
	h.plug(t)
	h.startUnits(t)
}

func (h *benchHost) startUnits(t *testing.T) {
	t.Helper()
	h.run(t, append([]string{"systemctl", "start", "--no-block"}, h.units...)...)
}
