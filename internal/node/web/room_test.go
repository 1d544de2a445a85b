package web

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

// socketEnd is an end of a connection in virtual time. Like a socket, it can be shut down for reading.
type socketEnd struct {
	net.Conn // for writing
	in       net.Conn
	peer     netip.Addr
}

func (s socketEnd) Read(data []byte) (int, error) {
	n, err := s.in.Read(data)
	if err == io.ErrClosedPipe {
		err = io.EOF
	}
	return n, err
}
func (s socketEnd) CloseRead() error                   { return s.in.Close() }
func (s socketEnd) Close() error                       { s.in.Close(); return s.Conn.Close() }
func (s socketEnd) SetReadDeadline(at time.Time) error { return s.in.SetReadDeadline(at) }
func (s socketEnd) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(s.peer, 1234))
}

// dialFrom returns a connection from 192.0.2.host that the server has accepted.
func (p *probed) dialFrom(t *testing.T, host int) net.Conn {
	sends, receives := net.Pipe()
	responds, reads := net.Pipe()
	p.listener.pipes <- socketEnd{Conn: responds, in: receives, peer: netip.AddrFrom4([4]byte{192, 0, 2, byte(host)})}
	client := socketEnd{Conn: sends, in: reads}
	t.Cleanup(func() { client.Close() })
	return client
}

// Whatever other clients do with their connections, a probe gets its response at once.
func TestProbesAreNotStarved(t *testing.T) {
	const get = "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n"
	all := func(c net.Conn) { io.Copy(io.Discard, c) }
	little := func(c net.Conn) { io.CopyN(io.Discard, c, 4096) }
	for what, other := range map[string]struct {
		sends string
		reads func(net.Conn)
	}{
		"send nothing":         {"", all},
		"send half a request":  {"GET /active/www HTT", all},
		"send half a body":     {"GET /active/www HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nhalf", all},
		"stay after a request": {fmt.Sprintf(get, "/style.css"), all},
		"stop reading":         {fmt.Sprintf(get, "/metrics?size=65000"), little},
		"leave the last bytes": {fmt.Sprintf(get, "/metrics?size=6000"), little}, // the handler has returned
		"wait for a scrape":    {fmt.Sprintf(get, "/metrics"), all},
	} {
		for _, addresses := range []int{1, 200} {
			t.Run(fmt.Sprint(addresses, " clients ", what), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := newProbed(t, func(w http.ResponseWriter, r *http.Request) {
						if size, err := strconv.Atoi(r.FormValue("size")); err == nil {
							w.Write(make([]byte, size))
						} else {
							<-t.Context().Done()
						}
					})
					close(p.complete)
					begin := time.Now()
					crowd := func(n int) {
						for i := range n {
							c := p.dialFrom(t, 2+i%addresses)
							go other.reads(c)
							if other.sends != "" {
								io.WriteString(c, other.sends)
							}
							synctest.Wait()
						}
					}
					crowd(2 * maxConns)
					c := p.dialFrom(t, 1)
					if crowd(maxConns / 2); addresses == 1 { // the request is on its way
						crowd(maxConns)
					}
					if got := exchange(t, c, probe).StatusCode; got != 200 || time.Since(begin) > 0 {
						t.Errorf("%d after %v", got, time.Since(begin))
					}
				})
			})
		}
	}
}

// counting is a listener that counts its connections.
type counting struct {
	net.Listener
	accepted atomic.Int32
	full     func()
}

func (l *counting) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if l.accepted.Add(1) == maxConns+maxLeaving {
		l.full()
	}
	return c, err
}

// During a restart, probes gather in the kernel. The next daemon responds to each, although it dismisses some.
func TestProbesThatHaveArrived(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	probes := make([]net.Conn, 2*maxConns)
	for i := range probes {
		if probes[i], err = net.DialTimeout("tcp", l.Addr().String(), time.Minute); err != nil {
			t.Fatal(err)
		}
		defer probes[i].Close()
		fmt.Fprint(probes[i], probe+"\r\n\r\n")
	}
	s, complete := newServer(), make(chan struct{})
	s.Node, s.Complete = partsOf(nodeWith(t, self, catalog.Record{Name: "www", Active: true})), complete
	s.Allow, s.Failing = func() []netip.Prefix { return nil }, func(string) bool { return false }
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer func() { cancel(); serving.Wait() }()
	serving.Go(func() { s.serve(ctx, &counting{Listener: l, full: func() { close(complete) }}) })
	for i, c := range probes {
		c.SetDeadline(time.Now().Add(time.Minute))
		if response, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || response.StatusCode != 200 {
			t.Fatalf("probe %d: %v, %v", i, response, err)
		}
	}
}

// A server that waits for its table takes only so many connections, and can still be stopped.
func TestConnectionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProbed(t, http.NotFound)
		defer close(p.complete)
		for range maxConns + maxLeaving {
			fmt.Fprint(p.dialFrom(t, 1), probe+"\r\n\r\n")
		}
		synctest.Wait()
		_, more := net.Pipe()
		select {
		case p.listener.pipes <- more:
			t.Error("the server has accepted another connection")
		default:
		}
		p.stop()
		<-p.ended
	})
}
