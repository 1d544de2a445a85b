package web

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
)

var self = netip.MustParseAddr("10.0.0.133")

type fakeNode struct{ *catalog.Catalog }

// reason is what an operator, or somebody with the key, can give as a reason.
const reason = "<script>alert(1)</script> \x1b[31m\u202eexe"

// wholeNode is a fake that plays all parts of a node.
type wholeNode interface {
	Daemon
	Survey
	Past
}

func partsOf(n wholeNode) Node { return Node{Daemon: n, Survey: n, Past: n} }

func (fakeNode) Proxies() []control.Proxy { return nil }
func (fakeNode) Version() string          { return "1.2.3" }
func (n fakeNode) Assess(context.Context) doctor.Assessment {
	return n.assess(map[netip.Addr]doctor.Facts{self: {Problems: []problem.Problem{problem.UnsafeFile.With(problem.Detail{Detail: reason})}}}, nil)
}

// assess judges the table of the node, whose hosts have these facts.
func (n fakeNode) assess(facts map[netip.Addr]doctor.Facts, contacts roster.Contacts) doctor.Assessment {
	c := doctor.Cluster{Services: roster.Services(n.View(), contacts), Voting: facts[self].Voters}
	for _, h := range roster.Hosts(n.View(), contacts) {
		c.Hosts = append(c.Hosts, doctor.Host{Host: h, Facts: facts[h.Address]})
	}
	return doctor.Assess(c)
}
func (fakeNode) Databases(context.Context) map[netip.Addr]map[string]*why.Database {
	return map[netip.Addr]map[string]*why.Database{self: {"db": {Summary: dbreport.Summary{Role: "replica"}, Lag: 12.3}}}
}
func (fakeNode) Why(context.Context, string) (why.Answer, error) {
	return why.Answer{Summary: []string{reason}}, nil
}
func (fakeNode) Chronicle(context.Context) why.Chronicle {
	entries := []journal.Entry{{Time: time.Now(), Event: journal.Unhealthy, Alias: "db", Error: reason}}
	nodes := []why.Node{{Address: self, Report: why.Report{Journal: entries}}}
	return why.Chart(why.Inquiry{Past: why.Witnessed(new(sighting.Archive), nodes, time.Time{}, time.Now()), Nodes: nodes})
}
func (fakeNode) Survey(context.Context) (doctor.Diagnosis, error) {
	return doctor.Diagnosis{Findings: []doctor.Finding{{Text: reason}}}, nil
}

// nodeWith returns a node that publishes these records.
func nodeWith(t *testing.T, address netip.Addr, records ...catalog.Record) fakeNode {
	t.Helper()
	n := fakeNode{catalog.New(catalog.Options{Self: address})}
	n.Update(func(own *catalog.Edit) {
		for _, r := range records {
			r.Addr, r.Priority = address, max(r.Priority, catalog.Master)
			if r.Priority != catalog.Origin {
				r.Weight = 100
			}
			if err := own.Put(r); err != nil {
				t.Fatal(err)
			}
		}
	})
	return n
}

// pipes accepts connections whose other end is a browser.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (pipes) Close() error   { return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) get(path string) net.Conn {
	browser, server := net.Pipe()
	p <- server
	fmt.Fprintf(browser, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
	return browser
}

// The page shows the roles of a database, and its lag in whole seconds: a reader would lose the selection otherwise.
func TestDatabases(t *testing.T) {
	n := nodeWith(t, self, catalog.Record{Name: "db"})
	if got := stateOf(t.Context(), partsOf(n)).Services[0].Nodes[0].Database; got != "replica, 12 s behind" {
		t.Errorf("got %q", got)
	}
}

// A host that is dead comes first, however many others there are.
func TestHosts(t *testing.T) {
	n := nodeWith(t, self, catalog.Record{Name: "server-01", Priority: catalog.Origin})
	for i, status := range []catalog.Status{catalog.Left, catalog.Alive, catalog.Dead} {
		other := netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})
		n.Merge(nodeWith(t, other, catalog.Record{Name: fmt.Sprint("db-", i), Priority: catalog.Origin}).View().Own())
		n.SetStatus(other, status, time.Now())
	}
	var got []string
	for _, h := range stateOf(t.Context(), partsOf(n)).Hosts {
		got = append(got, h.Name+" "+h.Status)
	}
	if want := []string{"db-2 dead", "db-0 stopped", "db-1 alive", "server-01 alive"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A phone that loses its network keeps no other one out, and nothing waits for it.
func TestBrowserThatReadsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := newServer(), make(pipes)
		s.Node = partsOf(nodeWith(t, self, catalog.Record{Name: "www", Active: true}))
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.serve(ctx, l) }()
		status := func() int {
			c := l.get("/events")
			defer c.Close()
			response, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				t.Fatal(err)
			}
			return response.StatusCode
		}
		for range maxStreams {
			defer l.get("/events").Close()
		}
		synctest.Wait()
		if got := status(); got != http.StatusServiceUnavailable {
			t.Errorf("one page too many: %d", got)
		}
		time.Sleep(readTimeout + time.Second)
		if got := status(); got != http.StatusOK {
			t.Errorf("after their time: %d", got)
		}
		cancel()
		close(l)
		<-ended
	})
}

// countingNode counts how often it is asked for the chronicle, which never changes.
type countingNode struct {
	fakeNode
	asked *int
}

func (n countingNode) Chronicle(context.Context) why.Chronicle {
	*n.asked++
	return why.Chronicle{Made: time.Unix(1, 0)}
}

// However many pages ask, the hosts are asked once in a while. A page gets no chronicle that it has.
func TestChronicleIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, sent, edition := 0, 0, ""
		p := newPages(partsOf(countingNode{asked: &asked}))
		for range 600 {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/timeline", nil)
			r.Header.Set("If-None-Match", edition)
			if p.timeline(w, r); w.Code != http.StatusNotModified {
				sent, edition = sent+1, w.Header().Get("ETag")
			}
			time.Sleep(100 * time.Millisecond)
		}
		if want := int(time.Minute / chronicleKept); asked != want || sent != 1 {
			t.Errorf("asked %d times in a minute, want %d; sent %d times, want 1", asked, want, sent)
		}
	})
}

// slowNode takes a second for each question to other hosts, and counts them.
type slowNode struct {
	fakeNode
	asked *atomic.Int32
}

func (n slowNode) Why(_ context.Context, name string) (why.Answer, error) {
	n.asked.Add(1)
	time.Sleep(time.Second)
	return why.Answer{Summary: []string{name}}, nil
}

func (n slowNode) Databases(ctx context.Context) map[netip.Addr]map[string]*why.Database {
	n.Why(ctx, "")
	return nil
}

// After a failover, all open pages ask at once. The hosts get one question at a time, and each page the answer to its own.
func TestQuestionsAreShared(t *testing.T) {
	for path, most := range map[string]int32{"/why?alias=db&%d": 2, "/table?%d": 2, "/why?alias=db%d": maxStreams} {
		synctest.Test(t, func(t *testing.T) {
			n, mux := slowNode{nodeWith(t, self), new(atomic.Int32)}, http.NewServeMux()
			newPages(partsOf(n)).handle(mux)
			var pages sync.WaitGroup
			for i := range maxStreams {
				pages.Go(func() {
					w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf(path, i), nil)
					if mux.ServeHTTP(w, r); r.FormValue("alias") != "" && w.Body.String() != r.FormValue("alias")+"\n" {
						t.Errorf("%v: got %q", r.URL, w.Body)
					}
				})
			}
			synctest.Wait()
			atOnce := n.asked.Load()
			if pages.Wait(); atOnce != 1 || n.asked.Load() > most {
				t.Errorf("%s: asked %d times at once and %d in all, want 1 and at most %d", path, atOnce, n.asked.Load(), most)
			}
		})
	}
}
