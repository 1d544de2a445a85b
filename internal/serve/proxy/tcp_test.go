package proxy

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
)

var errReset = syscall.ECONNRESET

func TestAlternates(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	c := h.listener(says(t, "a"), says(t, "b"))
	h.apply(c)
	var got strings.Builder
	for range 10 {
		got.WriteString(h.ask(c))
	}
	if s := got.String(); s != "ababababab" && s != "bababababa" {
		t.Errorf("ten connections went to %s", s)
	}
}

// TestStreams: random streams with pauses and half-closes in both directions arrive unchanged.
func TestStreams(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	seed := needs.Seed(t)
	// The backend also sends a stream. The first eight bytes are the seed of both.
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		var s [8]byte
		if _, err := io.ReadFull(c, s[:]); err != nil {
			t.Error(err)
			return
		}
		exchange(t, c, bytes.Clone(s[:]), "backend", "client")
	})
	c := h.listener(ln.Addr())
	h.apply(c)
	var all sync.WaitGroup
	for i := range 40 {
		all.Go(func() {
			conn := h.dial(c)
			s := fmt.Appendf(nil, "%08x", uint32(seed)+uint32(i))[:8]
			if _, err := conn.Write(s); err != nil {
				t.Error(err)
				return
			}
			exchange(t, conn, s, "client", "backend")
		})
	}
	all.Wait()
	h.eventually("all ended", func() bool { return h.proxy.Stats()[0].Open == 0 })
}

// exchange sends the stream of one side, closes that direction, and compares what arrives with the
// stream of the other side.
func exchange(t *testing.T, c *net.TCPConn, seed []byte, mine, other string) {
	var both sync.WaitGroup
	both.Go(func() {
		rng, data := sendStream(seed, mine)
		for len(data) > 0 {
			n := min(len(data), 1+rng.IntN(100_000))
			if rng.IntN(8) == 0 {
				time.Sleep(time.Duration(rng.IntN(2000)) * time.Microsecond) // a pause in the stream; nothing is waited for
			}
			if _, err := c.Write(data[:n]); err != nil {
				t.Errorf("%s: write: %v", mine, err)
				return
			}
			data = data[n:]
		}
		if err := c.CloseWrite(); err != nil {
			t.Errorf("%s: %v", mine, err)
		}
	})
	both.Go(func() {
		rng, want := sendStream(seed, other)
		got := make([]byte, 0, len(want))
		buf := make([]byte, 200_000)
		for {
			if rng.IntN(8) == 0 {
				time.Sleep(time.Duration(rng.IntN(2000)) * time.Microsecond)
			}
			n, err := c.Read(buf[:1+rng.IntN(len(buf)-1)])
			got = append(got, buf[:n]...)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Errorf("%s: read after %d bytes: %v", mine, len(got), err)
				return
			}
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s got %d bytes that differ from the %d of %s", mine, len(got), len(want), other)
		}
	})
	both.Wait()
}

// sendStream returns the data that one side sends, by the seed: none, little or much.
func sendStream(seed []byte, side string) (*rand.Rand, []byte) {
	source := rand.NewChaCha8(sha256.Sum256(append(bytes.Clone(seed), side...)))
	rng := rand.New(source)
	data := make([]byte, []int{0, rng.IntN(2000), rng.IntN(200_000), rng.IntN(3_000_000)}[rng.IntN(4)])
	source.Read(data)
	return rng, data
}

// TestReset: a reset of one side resets the other.
func TestReset(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	seen := make(chan error, 1)
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		b := make([]byte, 1)
		if _, err := io.ReadFull(c, b); err != nil {
			t.Error(err)
		}
		switch b[0] {
		case 'b': // the backend resets
			c.SetLinger(0)
			c.Close()
		case 'c': // the client is going to
			io.WriteString(c, "ok")
			_, err := c.Read(b)
			seen <- err
		}
	})
	c := h.listener(ln.Addr())
	h.apply(c)

	conn := h.dial(c)
	io.WriteString(conn, "b")
	if _, err := conn.Read(make([]byte, 1)); !isReset(err) {
		t.Errorf("the backend reset, the client got %v", err)
	}

	conn = h.dial(c)
	io.WriteString(conn, "c")
	io.ReadFull(conn, make([]byte, 2))
	conn.SetLinger(0)
	conn.Close()
	if err := <-seen; !isReset(err) {
		t.Errorf("the client reset, the backend got %v", err)
	}
}

// TestLastWords: what a backend sent before it reset the connection reaches the client.
func TestLastWords(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		io.ReadFull(c, make([]byte, 10))
		io.WriteString(c, "no more, thank you") // closing with unread data causes a reset
	})
	c := h.listener(ln.Addr())
	h.apply(c)
	conn := h.dial(c)
	io.WriteString(conn, "0123456789abcdef")
	got, _ := io.ReadAll(conn)
	if string(got) != "no more, thank you" {
		t.Errorf("got %q", got)
	}
}

// TestBackpressure: if the backend does not read, the client cannot send more, and memory does not
// grow.
func TestBackpressure(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	release := make(chan struct{})
	got := make(chan int64, 1)
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		<-release
		n, _ := io.Copy(io.Discard, c)
		got <- n
	})
	c := h.listener(ln.Addr())
	h.apply(c)
	conn := h.dial(c)
	const most = 1 << 30
	chunk := make([]byte, 1<<20)
	var sent int64
	for sent < most {
		// If nothing is accepted for a second, all buffers are full. A slow machine only makes
		// the number smaller.
		conn.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := conn.Write(chunk)
		sent += int64(n)
		if err != nil {
			break
		}
	}
	if sent >= most {
		t.Errorf("%d bytes were accepted although the backend does not read", sent)
	}
	close(release)
	conn.CloseWrite()
	if n := <-got; n != sent {
		t.Errorf("%d bytes sent, %d received", sent, n)
	}
}

// TestSlowReader: data that a slow backend has not read yet is kept, while other connections use the
// same loop and its buffer.
func TestSlowReader(t *testing.T) {
	t.Parallel()
	// One loop, so that both listeners' connections are read into one buffer.
	h := newHarness(t, func() (*loops, error) { return newLoops(1) })
	release := make(chan struct{})
	got := make(chan []byte, 1)
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		<-release
		c.SetDeadline(time.Now().Add(patience))
		b, err := io.ReadAll(c)
		if err != nil {
			t.Error(err)
		}
		got <- b
	})
	slow, busy := h.listener(ln.Addr()), h.listener(echoes(t))
	slow.Name, busy.Name = "slow", "busy"
	h.proxy.Apply([]config.Proxy{slow, busy})
	h.log.Await(t, 2, "proxy is listening")
	h.eventually("backends", func() bool { s := h.proxy.Stats(); return len(s[0].Backends) == 1 && len(s[1].Backends) == 1 })
	sum := map[[32]byte]bool{}
	for i := range cap(got) {
		conn := h.dial(slow)
		rng := rand.NewChaCha8(sha256.Sum256([]byte{byte(i)}))
		var all bytes.Buffer
		// Each message is read alone, until one is not forwarded any more.
		for stuck := false; !stuck; {
			b := make([]byte, 20_000)
			rng.Read(b)
			before := h.proxy.Stats()[0].Backends[0].Sent
			if _, err := conn.Write(b); err != nil {
				t.Fatal(err)
			}
			all.Write(b)
			stuck = true
			for range 300 {
				if h.proxy.Stats()[0].Backends[0].Sent == before+int64(len(b)) {
					stuck = false
					break
				}
				time.Sleep(100 * time.Microsecond) // before it looks again; nothing depends on how long
			}
		}
		sum[sha256.Sum256(all.Bytes())] = true
		conn.CloseWrite()
	}
	conn := h.dial(busy)
	for range 100 {
		b := bytes.Repeat([]byte("other bytes"), 2000)
		go conn.Write(b)
		if _, err := io.ReadFull(conn, make([]byte, len(b))); err != nil {
			t.Fatal(err)
		}
	}
	close(release)
	for range cap(got) {
		if b := <-got; !sum[sha256.Sum256(b)] {
			t.Errorf("%d bytes arrived that are not those sent", len(b))
		}
	}
}

func TestProxyHeader(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	heads := make(chan []byte, 1)
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		b, _ := io.ReadAll(c)
		heads <- b
	})
	for version := 1; version <= 2; version++ {
		c := h.listener(ln.Addr())
		c.Name, c.SendProxy = fmt.Sprintf("v%d", version), version
		h.apply(c)
		conn := h.dial(c)
		io.WriteString(conn, "payload")
		conn.CloseWrite()
		b := <-heads
		n, err := headerLen(b)
		if err != nil || n == 0 {
			t.Fatalf("version %d: %q: %v", version, b, err)
		}
		from, to, err := parseHeader(b[:n])
		if err != nil || from != conn.LocalAddr().(*net.TCPAddr).AddrPort() || to != c.Listen || string(b[n:]) != "payload" {
			t.Errorf("version %d: client %v of %v is sent as %v of %v, then %q (%v)", version, conn.LocalAddr(), c.Listen, from, to, b[n:], err)
		}
	}
}

// A client in accept-proxy-from must send a PROXY header. The backend gets the
// client and the destination that this header names.
func TestAcceptProxyHeader(t *testing.T) {
	t.Parallel()
	h := newHarness(t, native)
	heads := make(chan []byte, 1)
	ln := listen(t)
	serve(t, ln, func(c *net.TCPConn) {
		b, _ := io.ReadAll(c)
		heads <- b
	})
	c := h.listener(ln.Addr())
	c.SendProxy, c.AcceptProxyFrom = 1, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	h.apply(c)
	for _, x := range []struct{ from, to, want string }{
		{"192.0.2.7:4711", "192.0.2.6:80", "PROXY TCP4 192.0.2.7 192.0.2.6 4711 80\r\npayload"},
		{"[2001:db8::7]:4711", "[2001:db8::6]:80", "PROXY TCP6 2001:db8::7 2001:db8::6 4711 80\r\npayload"},
	} {
		for version := 1; version <= 2; version++ {
			conn := h.dial(c)
			for _, b := range proxyHeader(version, netip.MustParseAddrPort(x.from), netip.MustParseAddrPort(x.to)) {
				conn.Write([]byte{b}) // byte by byte
			}
			io.WriteString(conn, "payload")
			conn.CloseWrite()
			if b := <-heads; string(b) != x.want {
				t.Errorf("version %d: the backend got %q, want %q", version, b, x.want)
			}
		}
	}
	// Another proxy connects on its own behalf, for example for a health check.
	conn := h.dial(c)
	io.WriteString(conn, "PROXY UNKNOWN\r\npayload")
	conn.CloseWrite()
	self := conn.LocalAddr().(*net.TCPAddr).AddrPort()
	want := fmt.Sprintf("PROXY TCP4 %v %v %d %d\r\npayload", self.Addr(), c.Listen.Addr(), self.Port(), c.Listen.Port())
	if b := <-heads; string(b) != want {
		t.Errorf("UNKNOWN: the backend got %q, want %q", b, want)
	}
	for _, bad := range []string{"GET / HTTP/1.1\r\n\r\n", "PROXY TCP4 nonsense\r\n", "PROXY " + strings.Repeat("x", 200)} {
		conn := h.dial(c)
		io.WriteString(conn, bad)
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("%.20q was accepted: %v", bad, err)
		}
	}
}

// TestTier: the backends are the active records of the best priority, and no others.
func TestTier(t *testing.T) {
	rec := func(addr string, p catalog.Priority, w uint16, active bool) catalog.Entry {
		a := netip.MustParseAddr(addr)
		return catalog.Entry{Record: catalog.Record{Name: "db", Addr: a, Priority: p, Weight: w, Active: active}}
	}
	elsewhere := func(e catalog.Entry) catalog.Entry { e.Record = e.WithTarget("www.example."); return e }
	for _, c := range []struct {
		entries []catalog.Entry
		want    string
	}{
		{nil, ""},
		{[]catalog.Entry{rec("10.0.0.1", catalog.Master, 100, true), rec("10.0.0.2", catalog.Secondary, 1, true), rec("10.0.0.3", catalog.Master, 7, true)}, "10.0.0.1:9*100 10.0.0.3:9*7"},
		{[]catalog.Entry{rec("10.0.0.1", catalog.Master, 100, false), rec("10.0.0.2", catalog.Secondary, 1, true), rec("10.0.0.3", catalog.Backup, 7, true)}, "10.0.0.2:9*1"},
		{[]catalog.Entry{rec("10.0.0.1", catalog.Master, 100, false), rec("10.0.0.3", catalog.Backup, 7, true)}, "10.0.0.3:9*7"},
		{[]catalog.Entry{rec("10.0.0.1", catalog.Master, 100, false)}, ""},
		{[]catalog.Entry{rec("10.0.0.1", catalog.Origin, 0, true)}, "10.0.0.1:9*1"},
		{[]catalog.Entry{elsewhere(rec("10.0.0.1", catalog.Master, 1, true)), rec("10.0.0.2", catalog.Backup, 1, true)}, ""},
		{[]catalog.Entry{elsewhere(rec("10.0.0.1", catalog.Master, 1, false)), rec("10.0.0.2", catalog.Backup, 1, true)}, "10.0.0.2:9*1"},
		{[]catalog.Entry{elsewhere(rec("10.0.0.1", catalog.Master, 1, true)), rec("10.0.0.2", catalog.Master, 1, true)}, "10.0.0.2:9*1"},
	} {
		var got []string
		for _, x := range Tier(c.entries, 9) {
			got = append(got, fmt.Sprintf("%v*%d", x.Addr, x.Weight))
		}
		if s := strings.Join(got, " "); s != c.want {
			t.Errorf("%v: got %s, want %s", c.entries, s, c.want)
		}
	}
}

// A link-local client comes with a zone, which accept-proxy-from cannot have.
func TestHeaderOfLinkLocalClient(t *testing.T) {
	c := &config.Proxy{AcceptProxyFrom: []netip.Prefix{netip.MustParsePrefix("fe80::1/128")}}
	if !expectsHeader(c, netip.MustParseAddr("fe80::1%eth0")) || expectsHeader(c, netip.MustParseAddr("fe80::2%eth0")) {
		t.Error("only fe80::1 sends a header")
	}
}
