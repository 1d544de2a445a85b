package e2e

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/miekg/dns"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// TestExamples follows the README of each folder of examples, side by side. Each example has hosts of its own, with a systemd and
// the files of the folder in /etc.
//
// In a README, "server-01# mrkmctl -L web" is a command for that host, and "client$" is another machine in the same network. The lines
// below a command are its output: the test repeats the command until it prints them. Times may differ, and a last line "…" stands for the rest.
func TestExamples(t *testing.T) {
	parallel(t)
	var running sync.WaitGroup
	for name, prepare := range map[string]func(*example, *testing.T){
		"containers": (*example).engine,
		"dns":        (*example).router,
		"dnsmasq":    nil,
		"ec2":        (*example).cloud,
		"gateway":    (*example).internet,
		"mariadb":    (*example).earlyRestart,
		"postgresql": nil,
		"redis":      nil,
		"service":    nil,
		"web":        nil,
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				if name == "dns" || name == "ec2" || name == "postgresql" {
					needs.OnlySoak(t) // TestClients, TestFailoverEC2 and TestPostgresSystemd do much the same
				}
				x := newExample(t, "../../examples/"+name)
				if prepare != nil {
					prepare(x, t)
				}
				x.follow(t)
				if name == "dnsmasq" {
					x.withoutPortKey(t)
				}
				if name == "redis" {
					x.wrongRedisLine(t)
				}
				if name == "mariadb" {
					x.copiedUndisturbed(t)
				}
				if name == "mariadb" || name == "postgresql" {
					if out := x.hosts["server-02"].try("mrkmctl doctor"); regexp.MustCompile("other settings|lacks what|ignores").MatchString(out) || !strings.Contains(out, "server-02") {
						t.Errorf("the hosts of the example differ:\n%s", out)
					}
				}
			})
		})
	}
	running.Wait()
}

// example is a folder of examples with its hosts.
type example struct {
	lab      *lab
	hosts    map[string]*dataHost
	commands []command
	begin    time.Time
}

// command is a command in a README, with the output that it shows.
type command struct{ host, line, output string }

var prompt = regexp.MustCompile(`^(server-(\d+)|client)[#$] (.*)`)

// newExample boots the hosts that the README names, and copies the files as examples/README.md says.
func newExample(t *testing.T, folder string) *example {
	t.Helper()
	readme, err := os.ReadFile(folder + "/README.md")
	if err != nil {
		t.Fatal(err)
	}
	x := &example{lab: newLab(t), hosts: map[string]*dataHost{}, begin: time.Now()}
	run(t, "ip", "-n", x.lab.bridge, "addr", "flush", "dev", "br0") // server-02 has its address
	run(t, "ip", "-n", x.lab.bridge, "addr", "add", "10.0.0.50/24", "dev", "br0")
	for i, sample := range strings.Split(string(readme), "\n```") {
		if i%2 == 0 {
			continue // the text between two samples
		}
		var last *command
		for line := range strings.Lines(sample) {
			words := prompt.FindStringSubmatch(line)
			if words == nil {
				if last != nil {
					last.output += line
				}
				continue
			}
			x.commands = append(x.commands, command{host: words[1], line: words[3]})
			last = &x.commands[len(x.commands)-1]
			if number := strings.TrimLeft(words[2], "0"); number != "" && x.hosts[last.host] == nil {
				x.hosts[last.host] = x.boot(t, folder, last.host, "10.0.0."+number)
			}
		}
	}
	t.Cleanup(func() {
		if t.Failed() || *dump {
			for _, h := range x.hosts {
				out, _ := h.Command("sh", "-c", "mrkmctl doctor; mrkmctl -L; journalctl --no-pager -n 100").CombinedOutput()
				t.Logf("%s:\n%s", h.Name, out)
			}
		}
	})
	return x
}

func (x *example) boot(t *testing.T, folder, name, addr string) *dataHost {
	t.Helper()
	h := &dataHost{&systemd{container.Start(t, name)}, x.lab, addr}
	h.plug(t)
	for _, program := range []string{"murakumo", "mrkmctl"} {
		container.Copy(t, filepath.Join(binaries(t), program), h.Path("/usr/bin/"+program))
	}
	h.run(t, "sh", "-ec", "ln -s murakumo /usr/bin/murakumo-install-init-script; murakumo-install-init-script")
	write(t, h.Path("/etc/murakumo.key"), "a secret of this test\n", 0o600)
	write(t, h.Path("/etc/murakumo-db.key"), "a secret for the data hosts\n", 0o600)
	run(t, "sh", "-ec", `for folder in "$0/all" "$0/$1"; do test ! -d "$folder" || cp -r "$folder"/* "$2"; done`, folder, name, h.Path("/etc"))
	return h
}

// follow runs the commands of the README.
func (x *example) follow(t *testing.T) {
	t.Helper()
	for _, c := range x.commands {
		words := []string{"sh", "-c", c.line}
		until(t, c.host+": "+c.line, time.Minute, func() string {
			cmd := in(x.lab.bridge, words...)
			if h := x.hosts[c.host]; h != nil {
				cmd = h.Command(words...)
			}
			out, err := cmd.CombinedOutput()
			if c.output == "" && err != nil {
				t.Fatalf("%s: %s: %v\n%s", c.host, c.line, err, out)
			}
			if c.output != "" && !c.shows(string(out)) {
				time.Sleep(3 * poll) // all examples run at the same time
				return fmt.Sprintf("%v\n%s\nThe README shows:\n%s", err, out, c.output)
			}
			return ""
		})
		t.Logf("%5.1f s  %s: %s", time.Since(x.begin).Seconds(), c.host, c.line)
	}
}

// times are durations and times of day in the output of a command.
var times = regexp.MustCompile(`\d+(\.\d)? (s|seconds?)\b|\d\d:\d\d:\d\d`)

// shows reports whether the README has this output for the command.
func (c command) shows(output string) bool {
	got := strings.TrimSpace(times.ReplaceAllString(output, "TIME"))
	want, goesOn := strings.CutSuffix(strings.TrimSpace(times.ReplaceAllString(c.output, "TIME")), "\n…")
	return got == want || goesOn && strings.HasPrefix(got, want)
}

// withoutPortKey lets both daemons want the port of dnsmasq, and stops dnsmasq for longer than they wait between two attempts.
func (x *example) withoutPortKey(t *testing.T) {
	leaves := func() (wrong string) {
		for _, h := range x.hosts {
			wrong += want(h.try("ss -Hlntu sport = 53"), "")
		}
		return wrong
	}
	for _, h := range x.hosts {
		h.sh(t, "sed -i /^port:/d /etc/murakumo.yml; systemctl stop murakumo; systemctl start murakumo; systemctl stop dnsmasq")
	}
	x.hosts["server-01"].sh(t, "systemctl restart murakumo")
	x.hosts["server-02"].sh(t, "systemctl stop murakumo; systemctl start murakumo")
	hold(t, "nothing has port 53", 6*time.Second, leaves)
	for _, h := range x.hosts {
		h.sh(t, "systemctl start dnsmasq")
		h.wait(t, "the doctor explains it", func() string {
			return contains(strings.Join(strings.Fields(h.try("mrkmctl doctor")), " "), "leaves that port to dnsmasq, which the check of dns tests")
		})
	}
	until(t, "dnsmasq answers at the virtual IP", time.Minute, func() string {
		out, _ := in(x.lab.bridge, "dig", "+short", "+time=1", "nas.home.arpa", "@"+vip).CombinedOutput()
		return contains(string(out), "10.0.0.21")
	})
}

// wrongRedisLine restarts a replica with a mistake in a line that has a password. Only the journal
// has the reason. The reports name the line and the reason, and not the password.
func (x *example) wrongRedisLine(t *testing.T) {
	const password = "hunter3"
	replica, other := x.hosts["server-01"], x.hosts["server-02"]
	replica.sh(t, "sed -i '3i user app on >"+password+" nonsense' /etc/redis/redis.conf; ! systemctl restart redis-server")
	const reason = "Redis ends with an error when it starts (line 3 of its configuration: Error in user declaration …)"
	for _, command := range []string{"mrkmctl why cache", "mrkmctl doctor"} {
		other.wait(t, command+" names the line", func() string {
			out := other.try(command)
			if strings.Contains(out, password) {
				t.Fatalf("%s prints the password:\n%s", command, out)
			}
			return contains(strings.Join(strings.Fields(out), " "), reason)
		})
	}
}

// earlyRestart lets systemd restart the killed server of server-02 so soon that even a small copy is still under way.
func (x *example) earlyRestart(t *testing.T) {
	x.hosts["server-02"].sh(t, `mkdir -p /etc/systemd/system/mariadb.service.d
		printf '[Service]\nRestartSec=1\n' >/etc/systemd/system/mariadb.service.d/early.conf
		systemctl daemon-reload`)
}

// copiedUndisturbed checks that no server has started in the empty data directory of server-02.
func (x *example) copiedUndisturbed(t *testing.T) {
	log := x.hosts["server-02"].try("journalctl --no-pager -u mariadb")
	if strings.Contains(log, "A new tablespace will be created") || !strings.Contains(log, "ready for connections") {
		t.Errorf("a server has started during the copy:\n%s", log)
	}
}

// engine installs a program that stands in for Docker. It runs the daemon in an empty root with the limits of compose.yml and those that
// Docker adds, and the nginx of the host.
func (x *example) engine(t *testing.T) {
	text, err := os.ReadFile("../../examples/containers/all/compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Services map[string]struct {
			Network string   `yaml:"network_mode"`
			User    string   `yaml:"user"`
			Add     []string `yaml:"cap_add"`
			Volumes []string `yaml:"volumes"`
		} `yaml:"services"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	daemon := file.Services["murakumo"]
	if daemon.Network != "host" || file.Services["web"].Network != "host" {
		t.Error("the services need the network of the host")
	}
	properties := []string{"RootDirectory=/srv/image", "MountAPIVFS=yes", "ProtectKernelTunables=yes", "User=" + daemon.User,
		"CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_SETGID CAP_SETUID CAP_NET_BIND_SERVICE CAP_KILL CAP_" + strings.Join(daemon.Add, " CAP_")}
	for _, v := range daemon.Volumes {
		if file, readOnly := strings.CutSuffix(v, ":ro"); readOnly {
			properties = append(properties, "BindReadOnlyPaths="+file)
		} else {
			properties = append(properties, "BindPaths=/srv/"+v)
		}
	}
	script := `#!/bin/sh -e
shift 3
case "$*" in
"up -d") systemctl start nginx; systemd-run --quiet --unit=murakumo-container -E RUNTIME_DIRECTORY=/run/murakumo -E STATE_DIRECTORY=/var/lib/murakumo -p '` +
		strings.Join(properties, "' -p '") + `' /usr/bin/murakumo ;;
"start web" | "stop web") systemctl "$1" nginx ;;
"exec murakumo "*) shift 2; exec nsenter -t "$(systemctl show -P MainPID murakumo-container)" -m -r "$@" ;;
esac
`
	for _, h := range x.hosts {
		h.run(t, "sh", "-ec", "mkdir -p /srv/state /srv/image/etc /srv/image/run/murakumo /srv/image/tmp /srv/image/usr/bin /srv/image/var/lib/murakumo; mv /usr/bin/murakumo /usr/bin/mrkmctl /srv/image/usr/bin")
		write(t, h.Path("/usr/local/bin/docker"), script, 0o755)
	}
}

// router starts the DNS server of the router, which knows one address for all names.
func (x *example) router(t *testing.T) {
	run(t, "ip", "-n", x.lab.bridge, "addr", "add", "10.0.0.254/24", "dev", "br0")
	go dns.ActivateAndServe(nil, listenUDPIn(t, x.lab.bridge, "10.0.0.254:53"), dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		response := new(dns.Msg).SetReply(query)
		if record, err := dns.NewRR(query.Question[0].Name + " A 192.0.2.80"); err == nil && query.Question[0].Qtype == dns.TypeA {
			response.Answer = append(response.Answer, record)
		}
		_ = w.WriteMsg(response)
	}))
}

// internet connects eth1 of the hosts with the router of a provider. Behind it is a web server that answers with the address of its client.
func (x *example) internet(t *testing.T) {
	outside := x.lab.namespace(t, "outside")
	run(t, "ip", "-n", outside, "link", "add", "br0", "type", "bridge")
	run(t, "ip", "-n", outside, "addr", "add", "192.0.2.254/24", "dev", "br0")
	run(t, "ip", "-n", outside, "addr", "add", "198.51.100.1/32", "dev", "lo")
	run(t, "ip", "-n", outside, "link", "set", "br0", "up")
	for name, h := range x.hosts {
		run(t, "ip", "link", "add", "name", "eth1", "netns", h.PID(), "type", "veth", "peer", "name", name, "netns", outside)
		run(t, "ip", "-n", outside, "link", "set", name, "master", "br0", "up")
		h.run(t, "ip", "addr", "add", strings.Replace(h.addr, "10.0.0", "192.0.2", 1)+"/24", "dev", "eth1")
		h.run(t, "ip", "link", "set", "eth1", "up")
	}
	run(t, "ip", "-n", x.lab.bridge, "route", "add", "default", "via", vip)
	go http.Serve(listenIn(t, outside, "198.51.100.1:80"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprintln(w, host)
	}))
}

// cloud starts the fake EC2 of the project and lets murakumo-ec2 use it. It has two instances with the addresses of the hosts.
func (x *example) cloud(t *testing.T) {
	tools, ca, log := binaries(t), filepath.Join(x.lab.dir, "ca.pem"), filepath.Join(x.lab.dir, "ec2fake.log")
	start(t, x.lab.life, "ec2fake", log, in(x.lab.bridge, tools+"/ec2fake", "-api", "10.0.0.50:443", "-metadata", "10.0.0.50:80", "-ca", ca))
	until(t, "the fake EC2 listens", settle, func() string {
		text, _ := os.ReadFile(log)
		return contains(string(text), "AWS_EC2_METADATA_SERVICE_ENDPOINT")
	})
	for _, h := range x.hosts {
		h.run(t, "ip", "route", "add", "default", "via", "10.0.0.50") // by it, murakumo-ec2 knows the address of the host
		container.Copy(t, tools+"/murakumo-ec2", h.Path("/usr/bin/"))
		container.Copy(t, ca, h.Path("/etc/ca.pem"))
		write(t, h.Path("/usr/local/sbin/murakumo-ec2"), `#!/bin/sh
export AWS_EC2_METADATA_SERVICE_ENDPOINT=http://10.0.0.50 AWS_ENDPOINT_URL_EC2=https://10.0.0.50 AWS_CA_BUNDLE=/etc/ca.pem
exec /usr/bin/murakumo-ec2 "$@"
`, 0o755)
	}
}
