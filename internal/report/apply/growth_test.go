package apply

import (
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
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/config/part"
	"murakumo/internal/report/apply/agent"
	"murakumo/internal/report/apply/plan"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// fleet is real agents in front of daemons that only answer. All hosts have the services of web.yml.
type fleet struct {
	status control.Status
	agents map[netip.Addr]*agent.Agent
	// gates counts the requests for which a daemon asks all other hosts anew.
	gates atomic.Int32
}

// webFile returns a file with 20 services.
func webFile(ttl int) []byte {
	text := []byte("alias:\n")
	for i := range 20 {
		text = fmt.Appendf(text, "  - shop-%d,%d,backup\n", i, ttl)
	}
	return text
}

func newFleet(t *testing.T, size int) *fleet {
	f := &fleet{agents: map[netip.Addr]*agent.Agent{}}
	for _, name := range part.ContentsOf(webFile(5)).Services {
		f.status.Services = append(f.status.Services, control.ServiceStatus{Name: name})
	}
	for i := range size {
		host := control.HostStatus{Name: fmt.Sprint("h", i), Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), Level: doctor.LevelOK}
		f.status.Hosts = append(f.status.Hosts, host)
		for j := range f.status.Services {
			f.status.Services[j].Hosts = append(f.status.Services[j].Hosts, control.Part{Name: host.Name, Healthy: true})
		}
		f.agents[host.Address] = f.newAgent(t, host)
	}
	return f
}

// newAgent writes the files of a host, and starts its daemon. Its gate always says that shop-0 is not ready.
func (f *fleet) newAgent(t *testing.T, host control.HostStatus) *agent.Agent {
	top := t.TempDir()
	main, socket := filepath.Join(top, "murakumo.yml"), filepath.Join(top, "s")
	err := errors.Join(
		os.WriteFile(main, fmt.Appendf(nil, "auth-key: 0123456789abcdef\nhost: %v,%s\n", host.Address, host.Name), 0o600),
		os.Mkdir(config.Folder(main), 0o755),
		os.WriteFile(filepath.Join(config.Folder(main), "web.yml"), webFile(5), 0o644))
	files, readErr := config.ReadFiles(main)
	listener, listenErr := net.Listen("unix", socket)
	if err := errors.Join(err, readErr, listenErr); err != nil {
		t.Fatal(err)
	}
	answer := func(w http.ResponseWriter, r *http.Request) {
		var body any = control.Loaded{Files: files, Name: host.Name, Address: host.Address}
		switch r.URL.Path {
		case "/v1/status":
			body = f.status
		case "/v1/orders":
			f.gates.Add(1)
			body = map[string]any{"steps": []control.Step{{Alias: "shop-0", Text: "its check fails", Failed: true}}}
		}
		w.Header().Set("Server", "murakumo/test")
		json.NewEncoder(w).Encode(body)
	}
	daemon := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(answer)}}
	daemon.Start()
	t.Cleanup(daemon.Close)
	return &agent.Agent{Daemon: control.NewClient(socket), Config: main, LockPath: filepath.Join(top, "lock")}
}

// piped is a Link to an agent in this process.
type piped struct {
	requests *io.PipeWriter
	replies  *json.Decoder
	serving  sync.WaitGroup
}

func (p *piped) Ask(_ context.Context, r agent.Request) (reply agent.Reply, err error) {
	err = errors.Join(json.NewEncoder(p.requests).Encode(r), p.replies.Decode(&reply))
	if reply.Error != "" {
		err = errors.New(reply.Error)
	}
	return reply, err
}

func (p *piped) Close() {
	p.requests.Close()
	p.serving.Wait()
}

func (f *fleet) dial(ctx context.Context, host plan.Host) (Link, error) {
	if !host.Address.IsValid() {
		host.Address = f.status.Hosts[0].Address
	}
	in, requests := io.Pipe()
	replies, out := io.Pipe()
	p := &piped{requests: requests, replies: json.NewDecoder(replies)}
	p.serving.Go(func() { f.agents[host.Address].Serve(ctx, in, out) })
	return p, p.replies.Decode(new(agent.Reply))
}

// plan is a dry run that changes all services.
func (f *fleet) plan(t *testing.T) plan.Plan {
	s := &Session{Say: func(string) {}, Dial: f.dial}
	if err := s.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	p, err := s.Plan(t.Context(), plan.Wish{Files: []part.File{{Name: "web.yml", Text: webFile(6)}}})
	if err != nil || p.Refusals != nil || len(p.Steps) != len(f.agents) {
		t.Fatalf("%+v, %v", p, err)
	}
	return p
}

// A gate asks all hosts, so a plan runs it only once on each host. It names each host that is not ready.
func TestPlanAsksOneGateOfEachHost(t *testing.T) {
	const size = 10
	f := newFleet(t, size)
	notes := strings.Join(f.plan(t).Notes, "\n")
	if gates := f.gates.Load(); gates != size || !strings.Contains(notes, "h7 is not ready now") {
		t.Errorf("%d gates, want %d. The notes are:\n%s", gates, size, notes)
	}
}
