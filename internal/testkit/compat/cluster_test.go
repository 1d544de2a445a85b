package compat

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
)

// hosts are the loopback addresses of the cluster. The first one is the master and is looked at.
var hosts = []string{"127.0.9.1", "127.0.9.2", "127.0.9.3"}

// A world is a running cluster with what it reaches outside: a service, and a receiver of webhooks.
type world struct {
	t      *testing.T
	bin    string
	values map[string]string // of the $VARIABLES in testdata/host.yml
	seen   lines
	client *http.Client
	hosts  [3]*exec.Cmd

	mu    sync.Mutex
	posts []string // of the webhook
	kinds []string
}

// cluster starts three hosts, does what operators do, and notes what API, commands, hooks, webhooks, DNS and metrics showed.
func cluster(t *testing.T, bin string) *world {
	dir, err := os.MkdirTemp("", "compat") // t.TempDir is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) }) // after the hosts have ended, and their logs were shown
	w := &world{t: t, bin: bin, seen: lines{}, values: map[string]string{"DIR": dir}}
	for _, port := range []string{"DNS", "HTTP", "GOSSIP", "PROXY", "FIXED"} {
		w.values[port] = needs.FreePort(hosts...)
	}
	service, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { service.Close() })
	receiver := httptest.NewServer(http.HandlerFunc(w.receive))
	t.Cleanup(receiver.Close)
	_, w.values["SERVICE"], _ = net.SplitHostPort(service.Addr().String())
	_, w.values["WEBHOOK"], _ = net.SplitHostPort(receiver.Listener.Addr().String())
	w.write("hook", "#!/bin/sh\nexec >>$DIR/hooks\necho \"args $*\"\nenv\n", 0o755)
	w.client = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", w.socket())
	}}}

	for i, priority := range []string{"master", "secondary", "backup"} {
		w.start(i, priority)
		w.until("GET", "/v1/records", "", `"name":"db"[^}]*"state":"active"`) // the master is first
	}
	w.until("GET", "/v1/arbiter", "", `"holder":"127.0.9.1".*"next":\["127`)
	w.until("GET", "/v1/records", "", `"name":"ledger"[^}]*"state":"active"`)
	w.until("GET", "/v1/proxies", "", `"error":`)
	w.until("GET", "/v1/nodes", "", `(alive.*){3}`)
	w.look()
	return w
}

func (w *world) expand(text string) string {
	return os.Expand(text, func(name string) string {
		if value, known := w.values[name]; known {
			return value
		}
		return "$" + name
	})
}

// hide replaces what differs in each run.
func (w *world) hide(text string) string {
	for name, value := range w.values {
		if _, err := strconv.Atoi(value); err == nil { // a port, and not the digits of a duration
			text = regexp.MustCompile(`(^|[^0-9.])`+value+`\b`).ReplaceAllString(text, "${1}$$"+name)
			continue
		}
		text = strings.ReplaceAll(text, value, "$"+name)
	}
	return text
}

func (w *world) write(name, text string, mode os.FileMode) string {
	path := filepath.Join(w.values["DIR"], name)
	if err := os.WriteFile(path, []byte(w.expand(text)), mode); err != nil {
		w.t.Fatal(err)
	}
	return path
}

func (w *world) socket() string { return filepath.Join(w.values["DIR"], "server-1.sock") }

// start starts a host. It ends with the test.
func (w *world) start(i int, priority string) {
	text, err := os.ReadFile("testdata/host.yml")
	if err != nil {
		w.t.Fatal(err)
	}
	name := fmt.Sprintf("server-%d", i+1)
	w.values["ADDR"], w.values["HOST"], w.values["PRIORITY"] = hosts[i], name, priority
	path := w.write(name+".yml", string(text), 0o600)
	for _, only := range []string{"ADDR", "HOST", "PRIORITY"} {
		delete(w.values, only)
	}
	cmd := needs.Server(filepath.Join(w.bin, "murakumo"), "-c", path)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	w.hosts[i] = cmd
	w.t.Cleanup(func() {
		if cmd.ProcessState == nil {
			_ = cmd.Process.Signal(syscall.SIGKILL) // nothing is left to observe
			_ = cmd.Wait()
		}
		if w.t.Failed() {
			log, _ := os.ReadFile(filepath.Join(w.values["DIR"], name+".log"))
			w.t.Logf("%s:\n%s%s", name, output.String(), log)
		}
	})
}

// receive takes the posts of the webhook.
func (w *world) receive(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.posts = append(w.posts, string(body))
	for name := range r.Header {
		if strings.HasPrefix(name, "Webhook-") {
			w.kinds = append(w.kinds, name)
		}
	}
}

// send sends a request to the API.
func (w *world) send(method, path, body string) (int, string, error) {
	r, err := http.NewRequest(method, "http://murakumo"+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	response, err := w.client.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

// until repeats a request until the response matches.
func (w *world) until(method, path, body, pattern string) {
	w.t.Helper()
	re := regexp.MustCompile("(?s)" + pattern)
	if err := needs.Poll(func() error {
		_, text, err := w.send(method, path, body)
		if err == nil && !re.MatchString(strings.ReplaceAll(text, ": ", ":")) {
			err = fmt.Errorf("%s %s: no %s in %s", method, path, pattern, text)
		}
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
}

// request notes the status and the fields of a response.
func (w *world) request(method, path, body string) {
	status, text, err := w.send(method, path, body)
	if err != nil {
		w.t.Fatalf("%s %s: %v", method, path, err)
	}
	name := strings.TrimSpace("api " + method + " " + path + " " + body)
	w.seen.add("%s: status %d", name, status)
	note := w.seen.json
	switch path {
	case "/v1/configuration": // as mrkmctl -y
		return
	case "/v1/incidents": // which events form one incident depends on time
		note = w.seen.fields
	}
	if err := note(name, []byte(w.hide(text))); err != nil {
		w.t.Error(err)
	}
}

// command notes the exit status of mrkmctl, and the lines or fields that it prints.
func (w *world) command(words ...string) {
	cmd := needs.Command(filepath.Join(w.bin, "mrkmctl"), append([]string{"-S", w.socket()}, words...)...)
	out, err := cmd.Output()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		w.t.Fatal(err)
	}
	name := w.hide("mrkmctl " + strings.Join(words, " "))
	w.seen.add("%s: exit %d", name, cmd.ProcessState.ExitCode())
	if words[len(words)-1] == "--json" {
		if err := w.seen.fields(name, out); err != nil {
			w.t.Error(err)
		}
		return
	}
	if strings.HasPrefix(words[0], "--") { // sentences for people
		return
	}
	for line := range strings.Lines(w.hide(string(out))) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		w.seen.add("%s: %s", name, strings.TrimRight(line, "\n "))
	}
}

// query notes the response of DNS.
func (w *world) query(name string, kind uint16) {
	server := netip.MustParseAddrPort(hosts[0] + ":" + w.values["DNS"])
	r := dnstest.Ask(w.t, "udp", server, dnstest.Question(name, kind))
	question := "dns " + name + " " + dns.TypeToString[kind]
	w.seen.add("%s: %s, authoritative %t", question, dns.RcodeToString[r.Rcode], r.Authoritative)
	for section, records := range map[string][]dns.RR{"answer": r.Answer, "authority": r.Ns} {
		for _, record := range records {
			w.seen.add("%s: %s %s", question, section, strings.ReplaceAll(record.String(), "\t", " "))
		}
	}
}

// events notes the server-sent events until the context ends.
func (w *world) events(body io.Reader, into lines) {
	in, kind := bufio.NewScanner(body), ""
	in.Buffer(nil, 1<<20)
	for in.Scan() {
		if name, found := strings.CutPrefix(in.Text(), "event: "); found {
			kind = name
		} else if data, found := strings.CutPrefix(in.Text(), "data: "); found {
			_ = into.fields("event "+kind, []byte(data))
		}
	}
}

// look does what operators and programs do, on the first host.
func (w *world) look() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, "GET", "http://murakumo/v1/events", nil)
	stream, err := w.client.Do(r)
	if err != nil {
		w.t.Fatal(err)
	}
	events, ended := lines{}, make(chan struct{})
	go func() { defer close(ended); w.events(stream.Body, events) }()

	w.table()
	w.metrics() // app is down until it reports, so there is a problem
	w.change()
	w.request("GET", "/v1/incidents", "")
	w.restart()
	w.metrics()

	stream.Body.Close()
	cancel()
	<-ended
	for line := range events {
		w.seen[line] = true
	}
	w.programs()
}

// table reads what a quiet cluster shows.
func (w *world) table() {
	for _, path := range []string{"records", "records?phrase=db", "nodes", "attributes", "attributes/log_level", "checks", "arbiter", "proxies", "why/db", "doctor", "configuration", "nothing"} {
		w.request("GET", "/v1/"+path, "")
	}
	for _, words := range []string{"-L", "-L db", "-L --json", "-g log_level", "-g node_lifetime", "-y", "--proxies --json", "--arbiter --json", "--why db --json", "--check db --json", "--check app", "-t $DIR/server-1.yml", "-t /nothing", "--nothing"} {
		w.command(strings.Fields(w.expand(words))...)
	}
	for _, q := range []struct {
		name string
		kind uint16
	}{
		{"db.", dns.TypeA}, {"db.corp.example.", dns.TypeA}, {"db.corp.example.", dns.TypeAAAA}, {"ledger.corp.example.", dns.TypeA}, {"app.", dns.TypeA},
		{"_www._tcp.corp.example.", dns.TypeSRV}, {"www.", dns.TypeTXT}, {"ext.", dns.TypeCNAME}, {"rds.", dns.TypeA}, {"server-2.", dns.TypeA},
		{"1.9.0.127.in-addr.arpa.", dns.TypePTR}, {"nothing.corp.example.", dns.TypeA}, {"corp.example.", dns.TypeNS},
	} {
		w.query(q.name, q.kind)
	}
}

// change changes records, checks and duties, and restores them.
func (w *world) change() {
	w.request("POST", "/v1/records", `{"records": [{"name": "new", "ttl": 30, "priority": "backup", "weight": 5}]}`)
	w.request("DELETE", "/v1/records/new", "")
	w.request("DELETE", "/v1/records/nothing", "")
	w.request("PUT", "/v1/attributes/log_level", `{"value": "debug"}`)
	w.request("POST", "/v1/checks/db/run", "")
	w.request("POST", "/v1/checks/app/report", `{"verdict": "bad"}`)
	w.until("GET", "/v1/checks", "", `"name":"app","health":"unhealthy"`)
	w.request("POST", "/v1/checks/app/report", `{"verdict": "good"}`)
	w.request("POST", "/v1/checks/app/report", `{"verdict": "good"}`)
	w.until("GET", "/v1/checks", "", `"name":"app","health":"healthy"`)
	w.request("POST", "/v1/hooks/db/run", "")
	w.request("POST", "/v1/orders", `{"action": "move", "alias": "db", "dry_run": true}`)
	for _, words := range []string{"-A new,60,backup", "-D new", "-D nothing", "-s log_level=info", "-d nothing", "-c", "--report app good", "--drain db --dry-run", "--freeze db", "--unfreeze db", "--move nothing"} {
		w.command(strings.Fields(words)...)
	}
	w.request("POST", "/v1/orders", `{"action": "drain", "alias": "db", "seconds": 600, "reason": "a test"}`)
	w.until("GET", "/v1/records", "", `"owner":"127.0.9.2"[^}]*"name":"db"[^}]*"state":"active"`)
	w.request("GET", "/v1/records?phrase=db", "")
	w.request("POST", "/v1/orders", `{"action": "undrain", "alias": "db"}`)
	w.awaitCalm("db")
	w.command("--move", "db", "server-1")
	w.until("GET", "/v1/records", "", `"owner":"127.0.9.1"[^}]*"name":"db"[^}]*"state":"active"`)
	w.until("GET", "/v1/incidents", "", `"code":"moved"`)
}

// foldedWithin is for how long after an outage the history can take a command for a part of it, without a reason of its own.
const foldedWithin = 5 * time.Second

// awaitCalm waits until the next command for a service makes an incident of its own.
func (w *world) awaitCalm(alias string) {
	w.t.Helper()
	if err := needs.Poll(func() error {
		var history struct {
			Until     time.Time
			Incidents []struct {
				Aliases []string
				End     time.Time
				Out     float64
				Unsure  bool
			}
		}
		_, text, err := w.send("GET", "/v1/incidents?alias="+alias, "")
		if err != nil {
			return err
		}
		if err := json.Unmarshal([]byte(text), &history); err != nil {
			return err
		}
		for _, in := range history.Incidents {
			isOutage := slices.Contains(in.Aliases, alias) && (in.Out > 0 || in.Unsure)
			if isOutage && (in.End.IsZero() || history.Until.Sub(in.End) <= foldedWithin) {
				return fmt.Errorf("%s has just been down: %s", alias, text)
			}
		}
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
}

// restart restarts a standby as an upgrade does, and then moves a duty to it: no other hook runs there.
func (w *world) restart() {
	runs := func() (all []string) {
		text, err := os.ReadFile(filepath.Join(w.values["DIR"], "hooks"))
		if err != nil {
			w.t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, "args ") && strings.Contains(line, hosts[2]) {
				all = append(all, strings.TrimSpace(line))
			}
		}
		return all
	}
	before := len(runs())
	if err := w.hosts[2].Process.Signal(syscall.SIGUSR1); err != nil {
		w.t.Fatal(err)
	}
	if err := w.hosts[2].Wait(); err != nil {
		w.t.Fatal(err)
	}
	w.start(2, "backup")
	w.until("POST", "/v1/orders", `{"action": "move", "alias": "ledger", "to": "server-3"}`, `"steps".*is active`)
	w.seen.add("hooks of a standby after its restart = %s", strings.Join(runs()[before:], ", "))
}

// metrics notes the names and labels of what Prometheus gets.
func (w *world) metrics() {
	response, err := http.Get("http://" + hosts[0] + ":" + w.values["HTTP"] + "/metrics")
	if err != nil {
		w.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	label := regexp.MustCompile(`="(?:[^"\\]|\\.)*"`)
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "murakumo_") {
			line = label.ReplaceAllString(line, "")
			w.seen.add("metric %s", line[:strings.LastIndexByte(line, ' ')])
		}
	}
}

// programs notes what hooks and webhooks got.
func (w *world) programs() {
	hooks, err := os.ReadFile(filepath.Join(w.values["DIR"], "hooks"))
	if err != nil {
		w.t.Fatal(err)
	}
	for line := range strings.Lines(w.hide(string(hooks))) {
		line = strings.TrimSuffix(line, "\n")
		if args, found := strings.CutPrefix(line, "args "); found {
			w.seen.add("hook args = %s", args)
		} else if name, value, found := strings.Cut(line, "="); found && (strings.HasPrefix(name, "MURAKUMO_") || name == "PATH" || name == "LANG") {
			w.seen.add("hook %s (text)", name)
			if name != "MURAKUMO_TRANSITION" && name != "MURAKUMO_TOKEN" {
				w.seen.add("hook %s = %s", name, value)
			}
		}
	}
	var posts, headers []string
	if err := needs.Poll(func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		posts, headers = w.posts, w.kinds
		if text := strings.Join(posts, "\n"); strings.Count(text, `"kind":"activity"`) < 4 || !strings.Contains(text, "unhealthy") {
			return fmt.Errorf("webhook posts are missing: %s", text)
		}
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	for _, post := range posts {
		if err := w.seen.json("webhook", []byte(w.hide(post))); err != nil {
			w.t.Error(err)
		}
	}
	for _, name := range headers {
		w.seen.add("webhook header %s", name)
	}
}
