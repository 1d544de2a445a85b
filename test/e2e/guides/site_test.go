package guides

import (
	"bytes"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
	"murakumo/test/e2e/wan"
)

// This file has the hosts.

// top is the folder of the module.
const top = "../../.."

var (
	bin      = flag.String("bin", "", "a folder with murakumo and mrkmctl, so that the tests need not build them")
	patience = flag.Duration("patience", 2*time.Minute, "how long a command is repeated, at most two minutes")
)

// built is the folder for the programs, without -bin.
var built string

func TestMain(m *testing.M) {
	var err error
	if built, err = os.MkdirTemp("", "murakumo-guides-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(built)
	m.Run()
}

// programs returns the folder with murakumo and mrkmctl.
var programs = sync.OnceValues(func() (string, error) {
	if *bin != "" {
		return *bin, nil
	}
	cmd := needs.Command("go", "build", "-C", top, "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", built+"/", "./cmd/murakumo", "./cmd/mrkmctl")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return built, nil
})

// site is the network of a guide. Only the test's goroutine may use it.
type site struct {
	t       *testing.T
	begin   time.Time
	first   *subnet // 10.0.0.0/24
	subnets int     // how many more there are
	wan     wan.Network
	shared  []container.Folder
	hosts   sync.Map // all that were booted, by name; ssh reads it, too
	cluster []*host  // the hosts of each#. A test that adds or removes a host changes it

	explained bool

	// ownPostgres replaces the version of PostgreSQL in the paths and units of pages and tests with the version of the hosts.
	ownPostgres *strings.Replacer

	roles        map[string][]*host
	replacements []string
	hooks        map[string]func()

	product product
	rows    []int // what a client has to find. A test that goes back in time sets it back
	written int   // counts the calls of write
}

// host is a machine of a site.
type host struct {
	*container.Host
	site   *site
	subnet *subnet
	addr   string
	off    bool
}

// newSite boots server-01 and the following hosts. They have Murakumo without a configuration.
func newSite(t *testing.T, servers int) *site {
	t.Helper()
	needs.Root(t)
	s := &site{t: t, begin: time.Now(), roles: map[string][]*host{}, hooks: map[string]func(){}}
	s.ownPostgres = postgresPaths(needs.PostgresVersion(t))
	s.first = &subnet{lan: container.NewSwitch(t, "10.0.0.99/24")}
	s.shared = []container.Folder{{From: t.TempDir(), To: "/backup"}, {From: t.TempDir(), To: "/run/site"}, {From: needs.Cache, To: needs.Cache}}
	s.must(os.Chmod(s.shared[0].From, 0o777|os.ModeSticky))
	s.serveSSH(filepath.Join(s.shared[1].From, "ssh"))
	for i := range servers {
		s.cluster = append(s.cluster, s.host(fmt.Sprintf("server-%02d", i+1)))
	}
	return s
}

// postgresPaths returns what replaces the paths and units of Debian 13's PostgreSQL, which the pages show, with another version's.
func postgresPaths(version string) *strings.Replacer {
	return strings.NewReplacer("postgresql/17", "postgresql/"+version, "17-main", version+"-main")
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// standIns are programs that the hosts lack.
var standIns = map[string]string{
	"sudo": `if test "$1" = -u; then user=$2; shift 2; exec runuser -u "$user" -- "$@"; fi; exec "$@"`,
	"ssh":  `host=${1#root@}; shift; exec curl -sS --fail-with-body --unix-socket /run/site/ssh --data-binary @- --url-query "command=$*" "http://$host/"`,
}

// serveSSH runs the commands of the stand-in for ssh.
func (s *site) serveSSH(socket string) {
	listener, err := net.Listen("unix", socket)
	s.must(err)
	s.must(os.Chmod(socket, 0o666))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found, ok := s.hosts.Load(r.Host)
		if !ok {
			http.Error(w, "no host is named "+r.Host, http.StatusNotFound)
			return
		}
		var problems bytes.Buffer
		cmd := found.(*host).Command("bash", "-c", r.URL.Query().Get("command"))
		cmd.Stdin, cmd.Stderr = r.Body, &problems
		out, err := cmd.Output()
		if err != nil {
			http.Error(w, fmt.Sprintf("%s%s%v", out, &problems, err), http.StatusInternalServerError)
			return
		}
		w.Write(out)
	})}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(listener) })
	s.t.Cleanup(func() { server.Close(); serving.Wait() })
}

// host returns server-NN, spare or client. The first call boots it.
func (s *site) host(name string) *host {
	s.t.Helper()
	if h, ok := s.hosts.Load(name); ok {
		return h.(*host)
	}
	return s.boot(name, fmt.Sprint("10.0.0.", s.numberOf(name)))
}

// numberOf returns the last byte of the address of a host.
func (s *site) numberOf(name string) int {
	s.t.Helper()
	number := map[string]int{"spare": 8, "client": 50}[name]
	if _, err := fmt.Sscanf(name, "server-%d", &number); err != nil && number == 0 {
		s.t.Fatalf("%s is no host and no role: see doc.go", name)
	}
	return number
}

// boot starts a new machine. It can take the name and the address of one that is off.
func (s *site) boot(name, addr string) *host {
	s.t.Helper()
	return s.bootIn(s.first, name, addr)
}

func (s *site) bootIn(n *subnet, name, addr string) *host {
	s.t.Helper()
	h := &host{Host: container.Start(s.t, name, s.shared...), site: s, subnet: n, addr: addr}
	n.hosts = append(n.hosts, h)
	h.plug()
	s.hosts.Store(name, h)
	s.t.Cleanup(s.explain) // before this host ends
	for program, script := range standIns {
		h.sh("cat >/usr/local/bin/" + program + " <<'END'\n#!/bin/sh\n" + script + "\nEND\nchmod +x /usr/local/bin/" + program)
	}
	h.sh("rm -f /etc/resolv.conf; touch /etc/resolv.conf; echo " + addr + " " + name + " >>/etc/hosts")
	if name == "client" {
		h.sh("printf 'nameserver 10.0.0.%s\\n' 1 2 3 >/etc/resolv.conf; echo options timeout:1 >>/etc/resolv.conf")
		return h
	}
	folder, err := programs()
	s.must(err)
	for _, program := range []string{"murakumo", "mrkmctl"} {
		container.Copy(s.t, filepath.Join(folder, program), h.Path("/usr/bin/"+program))
	}
	h.sh("murakumo install-init-script")
	return h
}

// explain logs the state of all hosts once, if the test has failed.
func (s *site) explain() {
	if !s.t.Failed() || s.explained {
		return
	}
	s.explained = true
	for _, found := range s.hosts.Range {
		if h := found.(*host); !h.off && h.Name != "client" {
			out, _ := h.try("set +e; mrkmctl status; mrkmctl doctor; journalctl --no-pager -o cat -n 25 -u murakumo; tail -n 10 /var/log/postgresql/*")
			s.t.Logf("%s:\n%s", h.Name, out)
		}
	}
}

// running returns the hosts of the cluster that are on, except for some.
func (s *site) running(except ...*host) []*host {
	return slices.DeleteFunc(slices.Clone(s.cluster), func(h *host) bool { return h.off || slices.Contains(except, h) })
}

// powerOff cuts the power of a host.
func (h *host) powerOff() {
	h.subnet.lan.Unplug(h.site.t, h.Host)
	h.PowerOff()
	h.off = true
}

// powerOn boots a host that is off. It has its files, and starts its enabled units.
func (h *host) powerOn() {
	h.Reboot(h.site.t)
	h.plug()
	h.off = false
}

// try runs a script of the test, and returns what it prints.
func (h *host) try(script string) (string, error) {
	out, err := h.Command("bash", "-ec", "cd /; "+h.site.ownPostgres.Replace(script)).CombinedOutput()
	return string(out), err
}

// sh runs a script of the test that has to succeed, and returns what it prints without the last line break.
func (h *host) sh(script string) string {
	h.site.t.Helper()
	out, err := h.try(script)
	if err != nil {
		h.site.t.Fatalf("%s: %s: %v\n%s", h.Name, script, err, out)
	}
	return strings.TrimSuffix(out, "\n")
}

// await repeats a script of the test until it succeeds, and returns what it has printed then.
func (h *host) await(script string) (out string) {
	h.site.t.Helper()
	h.site.poll(func() (err error) {
		if out, err = h.try(script); err != nil {
			return fmt.Errorf("%s: %s: %w\n%s", h.Name, script, err, out)
		}
		return nil
	})
	return strings.TrimSuffix(out, "\n")
}

// poll repeats a check until it returns nil. Each one starts programs, so it waits between them, as a person does.
func (s *site) poll(check func() error) {
	s.t.Helper()
	pace := time.NewTicker(500 * time.Millisecond)
	defer pace.Stop()
	begin := time.Now()
	s.must(needs.Poll(func() error {
		s.t.Helper()
		err := check()
		if err != nil && time.Since(begin) > *patience {
			s.t.Fatal(err)
		}
		if err != nil {
			<-pace.C
		}
		return err
	}))
}
