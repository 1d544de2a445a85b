package control

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/logtest"
)

// watch calls Watch in the background. It returns the events after the first, and the
// result of Watch.
func watch(t *testing.T, ctx context.Context, c *Client) (events chan Event, ended chan error) {
	t.Helper()
	events, ended = make(chan Event), make(chan error, 1)
	go func() {
		ended <- c.Watch(ctx, func(e Event) error {
			select {
			case events <- e:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	if e := <-events; e.Kind != EventReady || e.Member.Address != self || e.Member.Name != "server-01" {
		t.Errorf("first event: %v", e)
	}
	return events, ended
}

func TestWatch(t *testing.T) {
	n := fourRecords(t)
	c, _ := serve(t, n)
	ctx, cancel := context.WithCancel(t.Context())
	events, ended := watch(t, ctx, c)

	start := time.Now()
	if _, err := c.AddRecords(ctx, RecordSpec{Name: "web", TTL: 30, Priority: catalog.Master, Weight: 5}); err != nil {
		t.Fatal(err)
	}
	e := <-events
	if got, want := e.String(), "10.0.0.133 web: added: ttl 30, master, weight 5, active"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if e.Kind != EventRecordAdded || !e.Record.Own || e.Time.Before(start.Add(-time.Second)) || e.Time.After(time.Now()) {
		t.Errorf("got %+v", e)
	}
	n.SetStatus(peer, catalog.Dead, time.Now())
	var got []string
	for range 3 {
		e := <-events
		got = append(got, e.String())
	}
	if g, w := strings.Join(got, "; "), "node 10.0.0.55 server-02: lost; 10.0.0.55 mysql-server: gone; 10.0.0.55 server-02: gone"; g != w {
		t.Errorf("got %s, want %s", g, w)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Watch after its end: %v", err)
	}
}

func TestWatchReturnsCallbackError(t *testing.T) {
	c, _ := serve(t, newFakeNode(t))
	broken := errors.New("broken pipe")
	if err := c.Watch(t.Context(), func(Event) error { return broken }); err != broken {
		t.Errorf("got %v", err)
	}
}

// Streams end at once when the server stops, and their clients get an error.
func TestServerEndsStreamsAtOnce(t *testing.T) {
	log := new(logtest.Log)
	path := filepath.Join(shortDir(t), "s")
	l, err := Listen(path, log.Logger())
	if err != nil {
		t.Fatal(err)
	}
	c, stop := NewClient(path), runServer(t, NewServer(l, partsOf(newFakeNode(t)), log.Logger()))
	_, ended := watch(t, t.Context(), c)
	stop()
	log.Want(t, 0, "took too long")
	err = <-ended
	if err == nil || !strings.Contains(err.Error(), "is stopping") || KindOf(err) != Unavailable {
		t.Errorf("the client got %v", err)
	}
	if _, err := os.Lstat(c.path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket is still there: %v", err)
	}
}

// Run finishes requests in progress before it returns, and cancels those that take too
// long.
func TestServerFinishesRequests(t *testing.T) {
	t.Run("finished", func(t *testing.T) {
		started, finish := make(chan struct{}), make(chan struct{})
		n := newFakeNode(t)
		n.before = func(context.Context, string, []string) error {
			close(started)
			<-finish
			return nil
		}
		c, stop := serve(t, n)
		finished := make(chan error, 1)
		go func() { finished <- c.AddNodes(context.Background(), "10.0.0.9") }()
		<-started
		stopped := make(chan struct{})
		go func() { stop(); close(stopped) }()
		// The server is stopping when the socket is gone.
		for {
			if _, err := net.Dial("unix", c.path); err != nil {
				break
			}
		}
		close(finish)
		if err := <-finished; err != nil {
			t.Errorf("got %v", err)
		}
		<-stopped
	})
	t.Run("cancelled", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			started := make(chan struct{})
			var cancelled time.Duration
			var start time.Time
			n := newFakeNode(t)
			n.before = func(ctx context.Context, _ string, _ []string) error {
				close(started)
				<-ctx.Done()
				cancelled = time.Since(start)
				return ctx.Err()
			}
			c, stop := servePipe(t, n)
			go c.AddNodes(context.Background(), "10.0.0.9")
			<-started
			start = time.Now()
			stop()
			if cancelled != shutdownTimeout {
				t.Errorf("cancelled after %v", cancelled)
			}
		})
	})
}

// servePipe is serve with virtual time.
func servePipe(t *testing.T, node wholeNode) (*Client, func()) {
	l := newPipeListener()
	s := &Server{l: l, path: "pipe", h: newHandler(partsOf(node), noLog), log: noLog}
	c := NewClient("pipe")
	c.dial = l.dial
	return c, runServer(t, s)
}

func TestHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		c, _ := servePipe(t, n)
		conn, err := c.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET /v1/events HTTP/1.1\r\nHost: m\r\n\r\n")
		in := bufio.NewReader(conn)
		next := func(prefix string) time.Duration {
			start := time.Now()
			for {
				line, err := in.ReadString('\n')
				if err != nil {
					t.Fatal(err)
				}
				if strings.HasPrefix(line, prefix) {
					return time.Since(start)
				}
			}
		}
		next("event: ready")
		for range 100 { // much longer than the deadlines of other requests
			if after := next(": "); after != heartbeat {
				t.Fatalf("a heartbeat after %v, want %v", after, heartbeat)
			}
		}
		n.put(t, catalog.Record{Name: "web", Addr: self, Priority: catalog.Master, Weight: 1})
		if after := next("event: record-added"); after != 0 {
			t.Errorf("event after %v", after)
		}
	})
}

// A stream survives an hour without changes. Without heartbeats, the client gives up.
func TestWatchSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		c, _ := servePipe(t, n)
		ctx, cancel := context.WithCancel(t.Context())
		events, ended := watch(t, ctx, c)
		time.Sleep(time.Hour)
		n.put(t, catalog.Record{Name: "web", Addr: self, Priority: catalog.Master, Weight: 1})
		if e := <-events; e.Kind != EventRecordAdded {
			t.Errorf("got %v", e)
		}
		cancel()
		<-ended

		// A daemon that was stopped with SIGSTOP still accepts connections but sends nothing.
		silent := newPipeListener()
		defer silent.Close()
		c.dial = silent.dial
		go func() {
			conn, err := silent.Accept()
			if err == nil {
				defer conn.Close()
				bufio.NewReader(conn).ReadString('\n')
				fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nServer: murakumo/1\r\n\r\nevent: ready\ndata: {}\n\n")
				io.Copy(io.Discard, conn)
			}
		}()
		start := time.Now()
		err := c.Watch(t.Context(), func(Event) error { return nil })
		if took := time.Since(start); took != silenceTimeout {
			t.Errorf("gave up after %v", took)
		}
		if err == nil || !strings.Contains(err.Error(), "murakumo on pipe: no response within 45s") {
			t.Errorf("got %v", err)
		}
	})
}

// A client that did not read for a while gets the latest state. The states in between
// use neither memory nor the time of other clients.
func TestSlowReaderGetsTheLatestState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		c, _ := servePipe(t, n)
		events, _ := watch(t, t.Context(), c)
		put := func(ttl uint32) {
			n.put(t, catalog.Record{Name: "web", Addr: self, TTL: ttl, Priority: catalog.Master, Weight: 1})
		}
		put(1)
		first := <-events
		for ttl := range uint32(10_000) {
			put(ttl + 2)
			if ttl%100 == 0 {
				synctest.Wait() // let the stream write what it can
			}
		}
		seen, last := 0, first
		for last.Record.TTL != 10_001 {
			last = <-events
			seen++
		}
		// Only the events that fit into the buffers on the way arrive one by one.
		if seen > 200 {
			t.Errorf("%d events were kept for a client that did not read", seen)
		}
	})
}

// The server closes the stream of a client that reads nothing for a minute.
func TestStoppedReaderIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		l := newPipeListener()
		h := newHandler(partsOf(n), noLog)
		runServer(t, &Server{l: l, path: "pipe", h: h, log: noLog})
		conn, err := l.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET /v1/events HTTP/1.1\r\nHost: m\r\n\r\n")
		synctest.Wait()
		time.Sleep(streamTimeout - time.Millisecond)
		synctest.Wait()
		if len(h.streams) != 1 {
			t.Error("closed too early")
		}
		time.Sleep(2 * time.Millisecond)
		synctest.Wait()
		if len(h.streams) != 0 {
			t.Error("still open")
		}
	})
}

// Forgotten streams leave connections for commands.
func TestStreamLimit(t *testing.T) {
	c, _ := serve(t, newFakeNode(t))
	ctx, cancel := context.WithCancel(t.Context())
	var ends []chan error
	for range maxStreams {
		_, ended := watch(t, ctx, c)
		ends = append(ends, ended)
	}
	err := c.Watch(ctx, func(Event) error { return nil })
	if err == nil || KindOf(err) != Unavailable || !strings.Contains(err.Error(), "32 event streams are open already") {
		t.Errorf("one more: %v", err)
	}
	if _, err := c.Records(ctx, ""); err != nil {
		t.Errorf("a command: %v", err)
	}
	cancel()
	for _, ended := range ends {
		<-ended
	}
}

// The server closes connections that send their request too slowly.
func TestSlowRequests(t *testing.T) {
	for _, c := range []struct {
		name, sent string
		after      time.Duration
	}{
		{"nothing at all", "", 5 * time.Second},
		{"half a header", "GET /v1/records HTTP/1.1\r\nHo", 5 * time.Second},
		{"half a body", "POST /v1/records HTTP/1.1\r\nHost: m\r\nContent-Length: 9\r\n\r\n{", 10 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, _ := servePipe(t, newFakeNode(t))
				conn, err := client.dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				start := time.Now()
				go io.WriteString(conn, c.sent)
				io.Copy(io.Discard, conn)
				if took := time.Since(start); took < c.after || took > c.after+time.Second {
					t.Errorf("closed after %v, want %v", took, c.after)
				}
			})
		})
	}
}

// A slow request does not block others.
func TestSlowRequestBlocksNoOther(t *testing.T) {
	started, finish := make(chan struct{}), make(chan struct{})
	n := newFakeNode(t)
	n.before = func(context.Context, string, []string) error {
		close(started)
		<-finish
		return nil
	}
	c, _ := serve(t, n)
	joined := make(chan error, 1)
	go func() { joined <- c.AddNodes(context.Background(), "10.0.0.9") }()
	<-started
	for range 100 {
		if _, err := c.Records(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
	}
	close(finish)
	if err := <-joined; err != nil {
		t.Error(err)
	}
}
