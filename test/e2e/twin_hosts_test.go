package e2e

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// twinAddresses are the hosts of each story. The clients are on the bridge.
var twinAddresses = map[string]string{"a": "10.0.0.11", "b": "10.0.0.12"}

// twinConfig begins each murakumo.yml. The last release has to accept it, too.
const twinConfig = `auth-key: a key for this test
host: $ADDRESS, $HOST
initial-nodes: 10.0.0.11
socket: $DIR/murakumo.sock
working-dir: $DIR
log-path: $DIR/murakumo.log
`

// twinHook records its call. It fails while there is a file with the name of its first argument and ".fails".
const twinHook = `#!/bin/sh
test -e "$DIR/$1.fails" && result=' fails'
echo "$* ($MURAKUMO_REASON)$result" >>$DIR/hooks
test -z "$result"
`

const (
	exitStatus = "exit status" // the question that follows each command
	none       = "none"
)

// shellLine matches a line for the shell of a host, as an event or as a question.
var shellLine = regexp.MustCompile(`^(\w+)\$ (.+)$`)

// A twin is the network of one story under one release.
type twin struct {
	t        *testing.T
	lab      *lab
	hosts    map[string]*host
	services map[*host]net.Listener
	dead     map[*host]bool
	kept     net.Conn // of the client that stays
	status   string   // of the last command

	// Lines of the records of hooks: those that earlier steps have explained, and those of the last question.
	hooksExplained, hooksRead map[*host]int
}

func newTwin(t *testing.T, s story, bin string) *twin {
	w := &twin{
		t: t, lab: newLab(t), hosts: map[string]*host{}, services: map[*host]net.Listener{}, dead: map[*host]bool{},
		hooksExplained: map[*host]int{}, hooksRead: map[*host]int{},
	}
	for name, priority := range map[string]string{"a": "master", "b": "backup"} {
		h := w.lab.addHost(t, name, twinAddresses[name], priority, bin)
		w.hosts[name] = h
		write(t, filepath.Join(h.dir, "hook"), h.expand(twinHook), 0o755)
		for _, f := range s.files {
			if f.Name == "murakumo.yml" {
				write(t, filepath.Join(h.dir, f.Name), h.expand(twinConfig+string(f.Data)), 0o600)
			} else {
				write(t, filepath.Join(h.dir, f.Name), h.expand(string(f.Data)), 0o755)
			}
		}
	}
	t.Cleanup(func() {
		if t.Failed() || *dump {
			w.hosts["a"].dump(t)
			w.hosts["b"].dump(t)
		}
	})
	return w
}

// expand fills in what differs between the hosts.
func (h *host) expand(text string) string {
	return strings.NewReplacer("$ADDRESS", h.addr, "$HOST", h.name, "$PRIORITY", h.priority, "$DIR", h.dir).Replace(text)
}

func (w *twin) host(name string) *host {
	if w.hosts[name] == nil {
		w.t.Fatalf("there is no host %q", name)
	}
	return w.hosts[name]
}

// happen causes an event.
func (w *twin) happen(event string) {
	w.t.Log(event)
	if c := shellLine.FindStringSubmatch(event); c != nil {
		w.status = w.shell(w.host(c[1]), c[2])
	} else if span, found := strings.CutSuffix(event, " pass"); found {
		d, err := time.ParseDuration(span)
		must(w.t, err)
		time.Sleep(d)
	} else if address, found := strings.CutPrefix(event, "a client stays at "); found {
		w.stay(address)
	} else {
		names, what, _ := strings.Cut(event, ": ")
		for name := range strings.SplitSeq(names, ", ") {
			w.happenTo(w.host(name), what)
		}
	}
}

func (w *twin) happenTo(h *host, what string) {
	switch address, listens := strings.CutPrefix(what, "service listens at "); {
	case listens:
		w.services[h] = listenIn(w.t, h.ns, h.expand(address))
		go answerWithName(w.services[h], h.name)
	case what == "service stops listening":
		must(w.t, w.services[h].Close())
	case what == "daemon starts":
		h.startDaemon(w.t)
	case what == "daemon stops":
		h.stopDaemon(w.t, settle)
	case what == "daemon restarts":
		must(w.t, h.daemon.stop(syscall.SIGUSR1, settle))
		h.startDaemon(w.t)
	case what == "host dies":
		w.lab.unplug(w.t, h)
		h.killDaemon(w.t)
		w.dead[h] = true
	default:
		w.t.Fatalf("unknown event %q", what)
	}
}

// answerWithName is the service: it responds to each line with the name of its host. Connections
// outlive the listener, and end with their clients.
func answerWithName(l net.Listener, name string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, name)
			}
		}()
	}
}

// shell runs a line in the directory of a host, with the programs of the release, and returns its exit status.
func (w *twin) shell(h *host, line string) string {
	cmd := in(h.ns, "sh", "-c", h.expand(`mrkmctl() { command mrkmctl -S $DIR/murakumo.sock "$@"; }; `+line))
	cmd.Dir, cmd.Env = h.dir, append(os.Environ(), "PATH="+h.bin+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		w.t.Fatal(err)
	}
	if err != nil {
		w.t.Logf("%s$ %s: %v\n%s", h.name, line, err, out)
	}
	return strconv.Itoa(cmd.ProcessState.ExitCode())
}

// ask returns the answer to a question.
func (w *twin) ask(question string) string {
	if c := shellLine.FindStringSubmatch(question); c != nil {
		return w.shell(w.host(c[1]), c[2])
	}
	words := strings.Fields(question)
	last := words[len(words)-1]
	switch {
	case question == exitStatus:
		return w.status
	case question == "the client that stays":
		return greet(w.kept)
	case question == "clients of "+last:
		return w.clientsOf(last)
	case question == "holders of "+last:
		return w.holdersOf(last)
	case question == "hooks on "+last:
		return w.hooksOn(w.host(last))
	case question == words[0]+" resolves "+last:
		return w.resolve(w.host(words[0]), last)
	}
	w.t.Fatalf("unknown question %q", question)
	return ""
}

// listed returns the different words in order.
func listed(words []string) string {
	slices.Sort(words)
	return cmp.Or(strings.Join(slices.Compact(words), ", "), none)
}

func (w *twin) holdersOf(address string) string {
	var names []string
	for name, h := range w.hosts {
		if !w.dead[h] && h.has(w.t, address) {
			names = append(names, name)
		}
	}
	return listed(names)
}

// patience is how long a client waits. The question is asked again, so a busy machine may miss it.
const patience = 2 * time.Second

func (w *twin) dial(network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	return dialIn(w.lab.bridge)(ctx, network, address)
}

// clientsOf returns what several new clients get, so that each backend in use shows.
func (w *twin) clientsOf(address string) string {
	var got []string
	for range 6 {
		conn, err := w.dial("tcp", address)
		if err != nil {
			return listed(append(got, failure(err)))
		}
		got = append(got, greet(conn))
		conn.Close()
	}
	return listed(got)
}

// stay connects a client that keeps its connection.
func (w *twin) stay(address string) {
	until(w.t, "a client connects to "+address, settle, func() string {
		conn, err := w.dial("tcp", address)
		if err != nil {
			return err.Error()
		}
		w.t.Cleanup(func() { conn.Close() })
		w.kept = conn
		if got := greet(conn); w.hosts[got] == nil {
			return got
		}
		return ""
	})
}

// greet returns the name of the host whose service responds on a connection, or why none does.
func greet(conn net.Conn) string {
	conn.SetDeadline(time.Now().Add(patience))
	if _, err := fmt.Fprintln(conn); err != nil {
		return failure(err)
	}
	name, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return failure(err)
	}
	return strings.TrimSpace(name)
}

func failure(err error) string {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "refused"
	}
	if late, is := errors.AsType[net.Error](err); is && late.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) {
		return "no response"
	}
	return "cut"
}

// resolve returns the addresses that the DNS of a host has for a name, or its error code.
func (w *twin) resolve(h *host, name string) string {
	conn, err := w.dial("udp", h.addr+":53")
	if err != nil {
		return failure(err)
	}
	defer conn.Close()
	response, _, err := (&dns.Client{Timeout: patience}).ExchangeWithConn(new(dns.Msg).SetQuestion(name+".", dns.TypeA), &dns.Conn{Conn: conn})
	if err != nil {
		return failure(err)
	}
	if response.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[response.Rcode]
	}
	var addresses []string
	for _, record := range response.Answer {
		addresses = append(addresses, dns.Field(record, 1))
	}
	return listed(addresses)
}

// hooksOn returns the calls of hooks that no earlier step has explained. The retries of a hook that
// fails count once, because their number depends on time.
func (w *twin) hooksOn(h *host) string {
	text, _ := os.ReadFile(h.recordPath()) // the first hook creates it
	calls := strings.Split(string(text), "\n")
	calls = calls[:len(calls)-1]
	w.hooksRead[h] = len(calls)
	calls = slices.CompactFunc(calls[w.hooksExplained[h]:], func(a, b string) bool { return a == b && strings.HasSuffix(a, " fails") })
	return cmp.Or(strings.Join(calls, "; "), none)
}

// forgetHooks ends a step: the next one has to explain only later calls.
func (w *twin) forgetHooks() { maps.Copy(w.hooksExplained, w.hooksRead) }
