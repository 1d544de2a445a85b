package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// login is what Ansible runs as ssh. The last argument is the command, and the one before it is the host:
// the process ID of its systemd.
const login = `#!/bin/sh
for last; do host=$previous previous=$last; done
exec nsenter -t "$host" -m -p -n -u -i -C -- /usr/bin/env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8 /bin/sh -c "$last"
`

// TestAnsible runs the role on two hosts, with the inventory of examples/ansible. Then it runs it again, with a mistake,
// with a check that fails, with a setting that needs a restart, with a package file of another name, and with another key.
func TestAnsible(t *testing.T) {
	needs.OnlySoak(t)
	needs.Program(t, "ansible-playbook", "ansible-core")
	t.Parallel()
	deb := uncompressed(t)
	s := newSite(t)
	a, b := s.a, s.b
	for _, h := range []*container.Host{a, b} {
		s.sh(h, "ip route add default dev eth0")
	}

	example, err := os.ReadFile(filepath.Join(top(t), "examples/ansible/inventory.yml"))
	if err != nil {
		t.Fatal(err)
	}
	if docs, err := os.ReadFile(filepath.Join(top(t), "docs/operate/cluster.md")); err != nil || !strings.Contains(string(docs), "# inventory.yml\n"+string(example)+"```") {
		t.Errorf("docs/operate/cluster.md has another inventory.yml (%v)", err)
	}
	inventory := regexp.MustCompile(`murakumo_package: .*`).ReplaceAllLiteralString(string(example), "murakumo_package: "+deb)
	for _, h := range []*container.Host{a, b} {
		inventory = strings.Replace(inventory, h.Name+":", h.Name+": {ansible_host: "+h.PID()+"}", 1)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"inventory.yml": inventory, "login": login, "secrets.yml": "vault_murakumo_key: 0123456789abcdef\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) (string, error) {
		cmd := needs.Command("ansible-playbook", append([]string{"-i", filepath.Join(dir, "inventory.yml"), filepath.Join(top(t), "packaging/ansible/site.yml"), "-e", "@" + filepath.Join(dir, "secrets.yml")}, args...)...)
		cmd.Env = append(os.Environ(), "HOME="+dir, "LC_ALL=C.UTF-8", "ANSIBLE_NOCOLOR=1", "ANSIBLE_PIPELINING=1", "ANSIBLE_SSH_EXECUTABLE="+filepath.Join(dir, "login"),
			"ANSIBLE_SSH_TRANSFER_METHOD=piped", "ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3")
		out, err := cmd.CombinedOutput()
		t.Logf("%s\n%s", strings.Join(cmd.Args[3:], " "), out)
		return string(out), err
	}
	play := func(args ...string) string {
		t.Helper()
		out, err := run(args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	play()
	s.wait(a, "both hosts know each other", "mrkmctl -L | grep server-02")
	s.wait(a, "the virtual IP is up", "ip -brief address | grep -q 10.0.0.100/")
	for _, h := range []*container.Host{a, b} {
		s.wait(h, "other programs find the service by its name", "getent hosts db.corp.example | grep -w 10.0.0.100")
	}
	if out := s.sh(a, "stat -c %a /etc/murakumo.d/cluster.yml"); strings.TrimSpace(out) != "600" {
		t.Errorf("the settings may have passwords, and have the mode %s", out)
	}
	if out := play(); strings.Count(out, "changed=0 ") != 2 {
		t.Error("the second run changed something")
	}

	// A mistake names itself, and leaves the settings with which the daemon can start again.
	if out, err := run("-e", `{"murakumo_config": {"alias": [{"name": "db", "check": "tcp_chek 5432"}]}}`); err == nil || !strings.Contains(out, "did you mean tcp_check?") {
		t.Errorf("a mistake: %v", err)
	}
	if out := s.sh(a, "mrkmctl -t && ls /etc/murakumo.d"); !strings.Contains(out, "Syntax OK\ncluster.yml\n") {
		t.Errorf("after a mistake: %s", out)
	}

	// settings returns the arguments for those of the example, with another port of the check, and further keys.
	settings := func(port, more string) []string {
		return []string{"-e", `{"murakumo_timeout": "20s", "murakumo_config": {"initial-nodes": ["10.0.0.1", "10.0.0.2"], "domain": "corp.example", ` + more +
			`"alias": [{"name": "db", "vip": "10.0.0.100/24", "check": "tcp_check ` + port + `"}]}}`}
	}
	awaitReady := func() {
		t.Helper()
		s.sh(a, "mrkmctl ready --timeout 2m")
		s.sh(b, "mrkmctl ready --timeout 2m")
	}
	awaitReady()
	if out, err := run(settings("5433", "")...); err == nil || !strings.Contains(out, "NOT READY") {
		t.Errorf("a check that fails: %v", err)
	}
	awaitReady()
	for _, h := range []*container.Host{a, b} {
		s.sh(h, "grep 5432 /etc/murakumo.d/cluster.yml && mrkmctl yaml | grep 5432")
	}

	play(settings("5432", `"gossip-node-lifetime": 17, `)...)
	for _, h := range []*container.Host{a, b} {
		s.sh(h, "mrkmctl get node_lifetime | grep 17")
	}

	// A new package file waits for the gate, which a drained standby keeps closed for the other host.
	awaitReady()
	next := filepath.Join(dir, "next.deb")
	if err := os.Symlink(deb, next); err != nil {
		t.Fatal(err)
	}
	s.sh(b, "mrkmctl drain")
	if out, err := run("-e", "murakumo_timeout=2s", "-e", "murakumo_package="+next); err == nil || !strings.Contains(out, "DO NOT STOP") {
		t.Errorf("a new package on the last host of a service: %v", err)
	}
	s.sh(a, "test ! -e /root/next.deb")
	s.sh(b, "mrkmctl undrain")

	// Whether the first host notices the wrong key in time or not, the hosts must not be left with different ones.
	awaitReady()
	_, err = run(append(settings("5432", `"gossip-node-lifetime": 17, `), "-e", "murakumo_key=fedcba9876543210")...)
	if s.sh(a, "cat /etc/murakumo.key*") != s.sh(b, "cat /etc/murakumo.key*") {
		t.Errorf("the hosts have different keys, after a run with the error %v", err)
	}
	awaitReady()
}
