package install

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// built has the packages that the tests share: a folder for each version.
var built string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "murakumo-packages-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	built = dir
	status := m.Run()
	os.RemoveAll(dir)
	os.Exit(status)
}

// folders has a folder for each name that once was called with.
var folders sync.Map

// once returns a folder that fill has filled. Tests that run side by side share it.
func once(t *testing.T, name string, fill func(dir string)) string {
	t.Helper()
	needs.Root(t)
	type folder struct {
		sync.Once
		filled bool
	}
	found, _ := folders.LoadOrStore(name, new(folder))
	f, dir := found.(*folder), filepath.Join(built, name)
	f.Do(func() { fill(dir); f.filled = true })
	if !f.filled {
		t.Fatalf("another test could not build %s", name)
	}
	return dir
}

// pack returns the path of the package of a version.
func pack(t *testing.T, version, format, arch string) string {
	t.Helper()
	if version == "v1.1.0" && format == "deb" && arch == "amd64" {
		return one(t, released(t)+"/*.deb")
	}
	dir := once(t, version+"."+arch+"."+format, func(dir string) { build(t, top(t), version, format, arch, dir) })
	return one(t, dir+"/*."+format)
}

// build builds the package of a version from a folder, with further variables of make.
func build(t *testing.T, source, version, format, arch, to string, variables ...string) {
	t.Helper()
	run(t, source, append(variables, "package", "VERSION="+version, "ARCHES="+arch, "FORMATS="+format, "BIN="+filepath.Join(to, "bin"), "PACKAGES="+to)...)
}

// run runs make, with little compression.
func run(t *testing.T, source string, args ...string) {
	t.Helper()
	cmd := needs.Command("make", append([]string{"-C", source, "--no-print-directory", "XZ=xz -0", "ZSTD=zstd -1", "TOOLS=" + needs.Cache + "/tools"}, args...)...)
	cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// top is the folder of the module.
func top(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// one returns the only file that matches a pattern.
func one(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	if err != nil || len(found) != 1 {
		t.Fatalf("%s: %v, %v", pattern, found, err)
	}
	return found[0]
}

// site is two hosts on one cable.
type site struct {
	t     *testing.T
	start time.Time
	a, b  *container.Host
}

// newSite boots the hosts. Each has a service on port 5432. Names are resolved by
// systemd-resolved on the first one, and by dnsmasq on the second one.
func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t, time.Now(), container.Start(t, "server-01"), container.Start(t, "server-02")}
	container.Connect(t, s.a, "10.0.0.1/24", s.b, "10.0.0.2/24")
	s.sh(s.a, "systemd-run --quiet --unit=db python3 -m http.server 5432; echo DNS=10.0.0.2 >>/etc/systemd/resolved.conf; systemctl start systemd-resolved")
	s.sh(s.b, "systemd-run --quiet --unit=db python3 -m http.server 5432; systemctl mask --now systemd-resolved; rm /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf; systemctl start dnsmasq")
	return s
}

// sh runs a shell command on a host, as an administrator would. Command and output are in the log of the
// test, so that a person can judge how they read.
func (s *site) sh(h *container.Host, command string) string {
	s.t.Helper()
	out, err := h.Command("sh", "-c", command).CombinedOutput()
	s.t.Logf("%5.1f s  %s# %s\n%s", time.Since(s.start).Seconds(), h.Name, command, out)
	if err != nil {
		journal, _ := h.Command("journalctl", "--no-pager", "-n", "50").CombinedOutput()
		s.t.Fatalf("%s: %v\n%s", command, err, journal)
	}
	return string(out)
}

// wait waits until a condition on a host holds.
func (s *site) wait(h *container.Host, what, condition string) {
	s.t.Helper()
	end := time.Now().Add(2 * time.Minute)
	for {
		out, err := h.Command("sh", "-c", condition).CombinedOutput()
		if err == nil {
			s.t.Logf("%5.1f s  %s: %s", time.Since(s.start).Seconds(), h.Name, what)
			return
		}
		if time.Now().After(end) {
			table, _ := h.Command("mrkmctl", "-L").CombinedOutput()
			journal, _ := h.Command("journalctl", "--no-pager", "-n", "50").CombinedOutput()
			s.t.Fatalf("%s: not within two minutes: %s (%s: %v)\n%s\n%s", h.Name, what, condition, err, out, append(table, journal...))
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// hasVIP is true on the host with the virtual IP.
const hasVIP = "ip -brief address | grep -q 10.0.0.100/"

// begin installs a package on both hosts and follows the output of murakumo init.
func (s *site) begin(deb string) {
	s.t.Helper()
	container.Copy(s.t, deb, s.a.Path("/root/murakumo.deb"))
	container.Copy(s.t, deb, s.b.Path("/root/murakumo.deb"))
	s.start = time.Now()
	s.sh(s.a, "dpkg -i /root/murakumo.deb")
	s.sh(s.a, "murakumo 2>&1 | grep 'run murakumo init'")
	const first = "murakumo init --service db --vip 10.0.0.100/24 --check 'tcp_check 5432' --dns"
	out := s.sh(s.a, first)
	_, join, _ := strings.Cut(out, "\n  murakumo init --join ")
	join, _, _ = strings.Cut(join, "\n")
	key := strings.TrimSpace(s.sh(s.a, "cat /etc/murakumo.key"))
	if join == "" || strings.Contains(out, key) {
		s.t.Fatal("no command for the next host, or it contains the key")
	}
	// The program alone is not enough. It says so before it changes anything.
	s.sh(s.b, "dpkg --fsys-tarfile /root/murakumo.deb | tar -xC /opt ./usr/bin/murakumo; /opt/usr/bin/murakumo init 2>&1 | grep 'nothing was changed: .*mrkmctl' && ! test -e /etc/murakumo.key; rm -r /opt/usr")
	s.sh(s.b, "dpkg -i /root/murakumo.deb")
	// The command of the first host would begin a second cluster with the same virtual IP.
	s.sh(s.b, first+" 2>&1 | grep 'another machine has 10.0.0.100' && ! test -e /etc/murakumo.yml")
	// A host that cannot join changes nothing, so the same command works later.
	s.sh(s.b, "! echo wrong | murakumo init --join "+join+" && ! test -e /etc/murakumo.yml && ! test -e /etc/murakumo.key")
	s.sh(s.b, "echo "+key+" | murakumo init --join "+join)
	s.sh(s.b, "su -s /bin/sh nobody -c 'mrkmctl -L' 2>&1 | grep 'use sudo'")
	s.wait(s.a, "the virtual IP is up", hasVIP)
	s.sh(s.a, "journalctl --no-pager MURAKUMO_ALIAS=db | grep 'taking the duty'")
	for _, h := range []*container.Host{s.a, s.b} {
		s.wait(h, "other programs find the service by its name", "getent hosts db.murakumo.internal | grep -w 10.0.0.100")
	}
	s.sh(s.a, "getent hosts db | grep -w 10.0.0.100")
	s.sh(s.b, "echo search murakumo.internal >>/etc/resolv.conf; getent hosts db | grep -w 10.0.0.100")
}

// duration is a time in the output of a command.
var duration = regexp.MustCompile(`\d+\.\d s`)

// follow runs the commands of the first sample of a page of the manual. Their output is as on the page, but for times.
func (s *site) follow(h *container.Host, page string) {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(top(s.t), page))
	if err != nil {
		s.t.Fatal(err)
	}
	_, sample, _ := strings.Cut(string(text), "\n```text\n# ")
	sample, _, found := strings.Cut(sample, "```")
	if !found {
		s.t.Fatalf("%s has no sample", page)
	}
	for step := range strings.SplitSeq(sample, "\n# ") {
		command, want, _ := strings.Cut(step, "\n")
		got := duration.ReplaceAllString(s.sh(h, command), "0.1 s")
		if strings.TrimSpace(got) != strings.TrimSpace(want) {
			s.t.Errorf("%s shows another output of %s", page, command)
		}
	}
}

// TestInstall: what a release offers works. Two hosts, from nothing to a virtual IP. Then it follows the manual.
func TestInstall(t *testing.T) {
	t.Parallel()
	dir := released(t)
	s := newSite(t)
	emptyRoots(t, dir)
	s.begin(uncompressed(t))
	s.repository(s.b, dir)
	// The daemon of an earlier release has just started its script when the upgrade replaces the file, so bash reads this one.
	s.sh(s.b, "bash /usr/share/murakumo/murakumo-redis hello 2>&1 | grep 'unknown call \"hello\"'")
	s.follow(s.a, "docs/operate/daemon.md")
	s.follow(s.a, "docs/reference/commands.md")
}

// files lists the files that a package or the daemon may leave behind.
const files = "find /etc /var/lib /var/log /usr /lib -xdev ! -path '/var/lib/dpkg/*' ! -path '/var/log/journal*' ! -path '/var/lib/systemd/*' " +
	"! -path '/var/log/*.log' ! -path '/usr/share/man*' ! -name __pycache__ ! -name '*.pyc' | sort"

// TestPackages: what happens to a host in the life of its package.
func TestPackages(t *testing.T) {
	needs.OnlySoak(t)
	older, newer := pack(t, "v1.0.0", "deb", "amd64"), pack(t, "v1.1.0", "deb", "amd64")
	s := newSite(t)
	a, b := s.a, s.b
	list := func() string {
		out, _ := a.Command("sh", "-c", files).Output()
		return string(out)
	}
	before := list()
	s.begin(older)
	for _, h := range []*container.Host{a, b} {
		container.Copy(t, newer, h.Path("/root/newer.deb"))
	}

	// Beginning again finds the same settings, although the daemon has port 53 and the virtual IP now, and the file a mistake.
	for _, h := range []*container.Host{a, b} {
		s.sh(h, "cp /etc/murakumo.yml /root/first.yml; echo prot: 53 >>/etc/murakumo.yml; murakumo init --force | grep 'Copy /etc/murakumo.d/db.yml to the next host' && diff /root/first.yml /etc/murakumo.yml")
	}
	s.sh(a, hasVIP)

	pid := s.sh(a, "systemctl show -P MainPID murakumo")
	s.sh(b, "dpkg -i /root/newer.deb")
	s.sh(a, "dpkg -i /root/newer.deb")
	s.sh(a, hasVIP)
	if s.sh(a, "systemctl show -P MainPID murakumo") == pid {
		t.Error("the upgrade did not restart the daemon")
	}
	// systemd before 244 ignores RestartKillSignal= and would end the daemon with SIGTERM.
	const old = "/etc/systemd/system/murakumo.service.d"
	pid = strings.TrimSpace(s.sh(a, "systemctl show -P MainPID murakumo"))
	s.sh(a, "mkdir "+old+" && printf '[Service]\nRestartKillSignal=SIGTERM\n' >"+old+"/old.conf && dpkg -i /root/newer.deb")
	s.wait(a, "systemd has started another daemon", "systemctl --quiet is-active murakumo && test $(systemctl show -P MainPID murakumo) != "+pid)
	s.sh(a, hasVIP+" && rm -r "+old+" && systemctl daemon-reload")
	if log := s.sh(a, "journalctl --no-pager -u murakumo | grep activity"); strings.Contains(log, "inactive") {
		t.Error("the upgrade released the duty")
	}

	s.sh(b, "dpkg -i /root/murakumo.deb")
	s.sh(b, "mrkmctl -L")

	// A host joins over TCP, but a firewall blocks UDP.
	s.sh(a, "ip rule add to 10.0.0.2 ipproto udp blackhole")
	s.sh(b, "murakumo init --force --join 10.0.0.1 | grep 'Check that port 10870, UDP and TCP, is open in the firewall'")
	s.sh(a, "ip rule del to 10.0.0.2 ipproto udp blackhole")

	// An upgrade does not stop a daemon that could not start again.
	pid = s.sh(b, "systemctl show -P MainPID murakumo")
	s.sh(b, "cp /etc/murakumo.yml /root/; echo 'prot: 53' >>/etc/murakumo.yml")
	if out := s.sh(b, "dpkg -i /root/newer.deb"); !strings.Contains(out, "murakumo.yml:") || s.sh(b, "systemctl show -P MainPID murakumo") != pid {
		t.Error("an upgrade with a mistake in the configuration")
	}
	s.sh(b, "echo line >/var/log/murakumo.log; logrotate -f /etc/logrotate.d/murakumo && test -e /var/log/murakumo.log.1")
	s.sh(b, "cp /root/murakumo.yml /etc/; systemctl restart murakumo")

	s.sh(a, "dpkg -r murakumo")
	s.wait(b, "it took over", hasVIP)
	s.sh(a, "test -e /etc/murakumo.yml && test -e /etc/murakumo.key && test -e /etc/murakumo.d/db.yml && ! "+hasVIP)
	s.sh(a, "dpkg -i /root/newer.deb")
	s.wait(a, "it is back without murakumo init", "mrkmctl -L | grep server-02")
	s.sh(a, "systemctl stop murakumo; dpkg -i /root/newer.deb")
	s.sh(a, "! systemctl is-active murakumo") // It was stopped on purpose.
	s.sh(a, "dpkg -P murakumo")
	// The original program has the same file. It may still run, and the package must not start a second one.
	s.sh(a, "touch /etc/murakumo.yml; dpkg -i /root/newer.deb")
	s.sh(a, "! systemctl is-enabled murakumo && ! systemctl is-active murakumo")
	s.sh(a, "dpkg -P murakumo")
	if after := list(); after != before {
		t.Errorf("what a purge leaves:\n%s", difference(before, after))
	}
}

// TestLintian: the package follows the policy of Debian.
func TestLintian(t *testing.T) {
	needs.OnlySoak(t)
	lintian := needs.Command(needs.Program(t, "lintian", "lintian"), "--allow-root", "--fail-on", "error", pack(t, "v1.1.0", "deb", "amd64"))
	lintian.Env = append(os.Environ(), "TMPDIR="+t.TempDir()) // it leaves files behind
	if out, err := lintian.CombinedOutput(); err != nil {
		t.Errorf("lintian: %v\n%s", err, out)
	}
}

// TestRPM: Debian's rpm installs, upgrades and removes the package.
func TestRPM(t *testing.T) {
	needs.OnlySoak(t)
	h := container.Start(t, "server-01")
	s := &site{t: t, start: time.Now()}
	for _, version := range []string{"1.0.0", "1.1.0"} {
		container.Copy(t, pack(t, "v"+version, "rpm", "amd64"), h.Path("/root/"+version+".rpm"))
	}
	s.sh(h, "ip address add 10.0.0.1/24 dev lo")
	s.sh(h, "rpm --force-debian --nodeps -i /root/1.0.0.rpm")
	s.sh(h, "murakumo init --host 10.0.0.1 --alias web")
	pid := s.sh(h, "systemctl show -P MainPID murakumo")
	s.sh(h, "murakumo -d restart 2>&1 | grep 'use systemctl restart murakumo'")
	s.sh(h, "rpm --force-debian --nodeps -U /root/1.1.0.rpm")
	if now := s.sh(h, "systemctl show -P MainPID murakumo"); now == pid || now == "0\n" {
		t.Error("the upgrade did not restart the daemon")
	}
	s.sh(h, "mrkmctl -L web")
	s.sh(h, "rpm --force-debian -e murakumo")
	s.sh(h, "! systemctl is-active murakumo && test -e /etc/murakumo.yml && ! test -e /usr/bin/murakumo")
}

// TestReproducible: two releases of one commit are identical, also from another folder without git.
func TestReproducible(t *testing.T) {
	needs.OnlySoak(t)
	copied := filepath.Join(t.TempDir(), "elsewhere")
	archive := fmt.Sprintf("mkdir %[1]s && git -C %[2]s ls-files -z | tar -C %[2]s --null -T - -c | tar -C %[1]s -x", copied, top(t))
	if out, err := needs.Command("sh", "-c", archive).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var sums [2]string
	for i, source := range []string{top(t), copied} {
		dir := t.TempDir()
		release(t, source, "deb rpm", dir)
		text, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
		if err != nil {
			t.Fatal(err)
		}
		sums[i] = string(text)
	}
	if diff := difference(sums[0], sums[1]); diff != "" || strings.Count(sums[0], "\n") != 6 {
		t.Errorf("two releases of one commit differ, or are incomplete:\n%s%s", diff, sums[0])
	}
}

// difference returns the lines that only one of two texts has.
func difference(before, after string) string {
	lines := map[string]int{}
	for line := range strings.Lines(before) {
		lines[line]--
	}
	for line := range strings.Lines(after) {
		lines[line]++
	}
	var w strings.Builder
	for line, n := range lines {
		if n != 0 {
			fmt.Fprintf(&w, "%+d %s", n, line)
		}
	}
	return w.String()
}
