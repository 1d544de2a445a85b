// Package lab builds the hosts of the benchmarks: network namespaces on a switch (root). Its
// functions panic if the machine refuses something.
package lab

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

// Lab is a switch and its hosts.
type Lab struct {
	Switch *Host // has the bridge, and a port for each cable
	dir    string
	log    *os.File // of all programs
	hosts  []*Host
}

// Use calls f with a new lab whose switch has the bridge br0, and returns what the programs printed.
// It removes the lab afterwards, also after a panic or Ctrl-C.
func Use(f func(*Lab)) (log string) {
	dir, err := os.MkdirTemp("", "lab-")
	Must(err)
	l := &Lab{dir: dir}
	l.log, err = os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	Must(err)
	defer l.remove()
	interrupted, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(interrupted, syscall.SIGINT, syscall.SIGTERM)
	defer signal.Stop(interrupted)
	defer close(done)
	go func() {
		select {
		case <-interrupted:
			l.remove()
			os.Exit(1)
		case <-done:
		}
	}()
	l.Switch = l.newHost("switch")
	l.Switch.IP("link", "add", "br0", "type", "bridge", "mcast_snooping", "0")
	l.Switch.IP("link", "set", "br0", "up")
	f(l)
	return l.Log()
}

// Plug adds a host whose eth0 is connected to br0, with an address such as 10.77.0.1/24. The port
// has the name of the host.
func (l *Lab) Plug(name, prefix string) *Host {
	h := l.newHost(name)
	h.Addr, _, _ = strings.Cut(prefix, "/")
	h.IP("link", "set", "lo", "up")
	h.IP("link", "add", "eth0", "type", "veth", "peer", "name", name, "netns", l.Switch.NS)
	l.Switch.IP("link", "set", name, "master", "br0", "up")
	h.IP("address", "add", prefix, "dev", "eth0")
	h.IP("link", "set", "eth0", "up")
	return h
}

func (l *Lab) newHost(name string) *Host {
	h := &Host{Name: name, NS: filepath.Base(l.dir) + "-" + name, Dir: filepath.Join(l.dir, name), lab: l}
	Run("ip", "netns", "add", h.NS)
	l.hosts = append(l.hosts, h)
	return h
}

// Log returns what the programs printed.
func (l *Lab) Log() string {
	text, _ := os.ReadFile(l.log.Name())
	return string(text)
}

func (l *Lab) remove() {
	for _, h := range l.hosts {
		h.Kill()
		exec.Command("ip", "netns", "del", h.NS).Run()
	}
	l.log.Close()
	os.RemoveAll(l.dir)
}

// Run runs a command and returns its output.
func Run(argv ...string) string {
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		panic(fmt.Sprintf("%s: %v\n%s", strings.Join(argv, " "), err, out))
	}
	return string(out)
}

// Must panics if there is an error.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}
