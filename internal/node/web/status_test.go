package web

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

func TestProbeStatus(t *testing.T) {
	type record = catalog.Record
	const active, inactive, backup = catalog.DutyActive, catalog.DutyInactive, catalog.Backup
	single := func(r record, healthy bool) record {
		return r.WithCandidate(catalog.Candidate{Single: true, Healthy: healthy})
	}
	holder := record{Active: true, Duty: active, Transition: 1, Activated: 1, Acted: 1}
	later := record{Active: true, Duty: active, Transition: 2, Activated: 2, Acted: 2}
	withVIP := func(r record) record { r.Addr = netip.MustParseAddr("10.0.0.100"); return r }
	for _, c := range []struct {
		story          string
		own, other     record
		failing        bool
		active, serves int
	}{
		{"the active host", single(holder, true), single(record{Duty: inactive}, true), false, 200, 200},
		{"a standby, or a replica", single(record{Duty: inactive}, true), single(holder, true), false, 503, 503},
		{"the active host of a virtual IP", withVIP(single(holder, true)), withVIP(single(record{Active: true, Duty: inactive}, true)), false, 200, 200},
		{"a standby of a virtual IP", withVIP(single(record{Active: true, Duty: inactive}, true)), withVIP(single(holder, true)), false, 503, 503},
		{"on-activate runs", single(record{Duty: inactive, Transition: 1, Activated: 1}, true), single(record{Duty: inactive}, true), false, 503, 503},
		{"another host took over later", single(holder, true), single(later, true), false, 503, 503},
		{"the service fails, and no host can take over", single(holder, false), single(record{Duty: inactive}, false), true, 200, 503},
		{"the active host has just met its peers", single(holder, false), single(record{Duty: inactive}, true), false, 200, 200},
		{"drained, and no host can take over", single(record{Active: true, Duty: active, Drained: true}, true), single(record{Duty: inactive}, false), false, 200, 200},
		{"a standby with dns: healthy", single(record{Active: true, Duty: inactive}, true), single(holder, true), false, 503, 200},
		{"a drained standby with dns: healthy", single(record{Active: true, Duty: inactive, Drained: true}, false), single(holder, true), false, 503, 503},

		{"one of two web servers, or of two replicas", record{Active: true}, record{Active: true}, false, 200, 200},
		{"its check fails, or it lags", record{}, record{Active: true}, true, 503, 503},
		{"it is drained", record{Drained: true}, record{Active: true}, false, 503, 503},
		{"the primary under the name of the replicas", record{Active: true, Priority: backup}, record{Active: true}, false, 200, 503},
		{"the primary without a replica", record{Active: true, Priority: backup}, record{}, false, 200, 200},
		{"the name belongs to hosts with a duty", record{Active: true}, single(holder, true), false, 503, 503},

		{"activity-check: a master", holder, record{Active: true, Duty: inactive, Priority: backup}, false, 200, 200},
		{"activity-check: a backup", record{Active: true, Duty: inactive, Priority: backup}, holder, false, 503, 503},
		{"activity-check: a backup that counts its rounds", record{Active: true, Duty: inactive, Priority: backup}, record{Duty: active}, false, 503, 200},

		{"a static name", record{Active: true, Static: true}, record{Active: true, Static: true}, false, 404, 404},
	} {
		publish := func(host netip.Addr, r record) *catalog.Catalog {
			r.Name, r.Priority, r.Weight = "db", max(r.Priority, catalog.Master), 100
			if !r.Addr.IsValid() {
				r.Addr = host
			}
			cat := catalog.New(catalog.Options{Self: host})
			cat.Update(func(own *catalog.Edit) {
				if err := own.Put(r); err != nil {
					t.Fatal(c.story, err)
				}
			})
			return cat
		}
		other := netip.MustParseAddr("10.0.0.1")
		cat := publish(self, c.own)
		cat.Merge(publish(other, c.other).View().Own())
		cat.SetStatus(other, catalog.Alive, time.Now())
		for q, want := range map[statusQuestion]int{askActive: c.active, askServes: c.serves} {
			if got, text := probeStatus(cat.View(), q, "db", c.failing); got != want {
				t.Errorf("%s: /%s is %d %s, want %d", c.story, q, got, text, want)
			}
		}
	}
}

// probed is a server in virtual time whose host is active for www.
type probed struct {
	*Server
	listener closingPipes
	complete chan struct{}
	stop     func()
	ended    chan error
}

// closingPipes is a listener that ends when it is closed.
type closingPipes struct {
	pipes
	closed context.Context
	close  func()
}

func (p closingPipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.pipes:
		return c, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}

func (p closingPipes) Close() error { p.close(); return nil }

func newProbed(t *testing.T, metrics http.HandlerFunc) *probed {
	p := &probed{Server: newServer(), complete: make(chan struct{}), ended: make(chan error, 1)}
	p.Node = partsOf(nodeWith(t, self, catalog.Record{Name: "www", Active: true}, catalog.Record{Name: "down"}, catalog.Record{Name: "server-01", Priority: catalog.Origin}))
	p.Complete, p.Failing, p.Metrics = p.complete, func(string) bool { return false }, metrics
	p.listener.pipes = make(pipes)
	p.listener.closed, p.listener.close = context.WithCancel(context.Background())
	ctx, stop := context.WithCancel(t.Context())
	p.stop = stop
	go func() { p.ended <- p.serve(ctx, p.listener); close(p.ended) }()
	t.Cleanup(func() { <-p.ended })
	return p
}

// dial returns a connection that the server has accepted.
func (p *probed) dial(t *testing.T) net.Conn {
	client, server := net.Pipe()
	p.listener.pipes <- server
	t.Cleanup(func() { client.Close() })
	return client
}

// exchange sends a request and returns the response, without its body.
func exchange(t *testing.T, c net.Conn, request string) *http.Response {
	t.Helper()
	if _, err := io.WriteString(c, request+"\r\n\r\n"); err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	method, _, _ := strings.Cut(request, " ")
	response, err := http.ReadResponse(bufio.NewReader(c), &http.Request{Method: method})
	if err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	return response
}

const probe = "GET /active/www HTTP/1.0"

func TestRequestsOfLoadBalancers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProbed(t, http.NotFound)
		close(p.complete)
		for request, want := range map[string]int{
			"OPTIONS /active/www HTTP/1.0":                          200, // HAProxy
			"OPTIONS /active/down HTTP/1.0":                         503,
			"HEAD /serves/www HTTP/1.0":                             200,
			"HEAD /serves/down HTTP/1.1\r\nHost: 10.0.0.133:9153":   503,
			"GET /active/WWW?a=b HTTP/1.1\r\nHost: www.example.com": 200,
			"GET /active/www HTTP/1.1\r\nHost: ":                    200,
			"GET /active/ww HTTP/1.0":                               404,
			"GET /active/ HTTP/1.0":                                 404,
			"GET /active/www/x HTTP/1.0":                            404,
			"GET /serves/server-01 HTTP/1.0":                        404,
			"GET /active/../metrics HTTP/1.0":                       404,
			"POST /active/www HTTP/1.0":                             405,
		} {
			if got := exchange(t, p.dial(t), request); got.StatusCode != want || !got.Close {
				t.Errorf("%q: %d, want %d; the connection is closed: %t", request, got.StatusCode, want, got.Close)
			}
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/active/www", nil)
		r.RemoteAddr = "192.0.3.7:1234"
		if p.Handler().ServeHTTP(w, r); w.Code != http.StatusForbidden {
			t.Errorf("a client outside of allow-http: %d", w.Code)
		}
	})
}

// After a start, the status depends on the records of other hosts.
func TestStatusWaitsForTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, begin := newProbed(t, http.NotFound), time.Now()
		time.AfterFunc(time.Second, func() { close(p.complete) })
		if exchange(t, p.dial(t), probe); time.Since(begin) != time.Second {
			t.Errorf("the response came after %v", time.Since(begin))
		}
	})
}

// A daemon that stops responds to a probe that it has accepted. A silent client delays it only for
// a moment, and an open page not at all.
func TestProbeDuringStop(t *testing.T) {
	for _, silent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newProbed(t, http.NotFound)
			close(p.complete)
			go io.Copy(io.Discard, p.listener.get("/events"))
			c, want := p.dial(t), finishWithin/2
			if silent {
				p.dial(t)
				want = finishWithin
			}
			synctest.Wait()
			begin := time.Now()
			p.stop()
			time.Sleep(finishWithin / 2) // the request is on its way
			if got := exchange(t, c, probe).StatusCode; got != 200 {
				t.Errorf("the probe: %d", got)
			}
			if <-p.ended; time.Since(begin) != want {
				t.Errorf("with a silent client: %t; the server ended after %v, want %v", silent, time.Since(begin), want)
			}
		})
	}
}
