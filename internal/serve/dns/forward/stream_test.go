package forward

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/problemtest"
)

// listenTLS opens a port for TLS with a certificate for dns.example. It counts the connections.
func listenTLS(t *testing.T, conns *atomic.Int32) (net.Listener, netip.AddrPort, *x509.CertPool) {
	t.Helper()
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	roots := dnstest.Issue(t, cert, key, "dns.example")
	pair, err := tls.LoadX509KeyPair(cert, key)
	dnstest.Fatal(t, err)
	l, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(dnstest.Loopback, 0)))
	dnstest.Fatal(t, err)
	t.Cleanup(func() { l.Close() })
	return tls.NewListener(&counter{l, conns}, &tls.Config{Certificates: []tls.Certificate{pair}}), l.Addr().(*net.TCPAddr).AddrPort(), roots
}

// counter counts connections.
type counter struct {
	net.Listener
	n *atomic.Int32
}

func (c *counter) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.n.Add(1)
	}
	return conn, err
}

// serveTLS starts an upstream for queries over TLS. It closes each connection after a number of queries; 0: 128.
func serveTLS(t *testing.T, queries int, conns *atomic.Int32, h dns.HandlerFunc) (netip.AddrPort, *x509.CertPool) {
	t.Helper()
	l, addr, roots := listenTLS(t, conns)
	started := make(chan struct{})
	s := &dns.Server{
		Listener: l, Net: "tcp-tls", Handler: dnstest.WithoutProbes(h), MaxTCPQueries: queries, NotifyStartedFunc: func() { close(started) },
	}
	go s.ActivateAndServe()
	<-started
	t.Cleanup(func() { s.Shutdown() })
	return addr, roots
}

// TestTLS: all queries go over one connection without waiting for responses, which come in any order.
func TestTLS(t *testing.T) {
	var conns atomic.Int32
	const n = 20
	l, addr, roots := listenTLS(t, &conns)
	go func() { // responds when all queries have arrived, to the last one first
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			c := &dns.Conn{Conn: conn}
			t.Cleanup(func() { c.Close() })
			go func() {
				var open []*dns.Msg
				for {
					r, err := c.ReadMsg()
					if err != nil {
						return
					}
					if strings.Contains(strings.ToLower(r.Question[0].Name), loopLabel) {
						c.WriteMsg(new(dns.Msg).SetRcode(r, dns.RcodeNameError))
						continue
					}
					if open = append(open, r); len(open) == n {
						for _, r := range slices.Backward(open) {
							c.WriteMsg(dnstest.WithA(r, "192.0.2.1"))
						}
					}
				}
			}()
		}
	}()
	s := newServer(false, discard, config.Resolver{Addr: addr, TLS: true, Name: "dns.example"})
	s.roots = roots
	at := s.start(t)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			name := fmt.Sprintf("Host-%d.example.", i)
			if r := dnstest.Ask(t, "udp", at, dnstest.Question(name, dns.TypeA)); len(r.Answer) != 1 || r.Question[0].Name != name || r.Answer[0].Header().Name != name {
				t.Errorf("%v", r)
			}
		})
	}
	wg.Wait()
	if c := conns.Load(); c != 1 {
		t.Errorf("%d connections", c)
	}
}

// TestTLSReconnects: when an upstream closes its connections after some responses, no query is lost.
func TestTLSReconnects(t *testing.T) {
	var conns atomic.Int32
	addr, roots := serveTLS(t, 7, &conns, func(w dns.ResponseWriter, r *dns.Msg) { dnstest.AnswerA(w, r, "192.0.2.1") })
	s := newServer(false, discard, config.Resolver{Addr: addr, TLS: true, Name: "dns.example"})
	s.roots = roots
	at := s.start(t)
	const n, parallel = 100, 10 // more would have to wait for many handshakes
	var wg sync.WaitGroup
	for first := range parallel {
		wg.Go(func() {
			for i := first; i < n; i += parallel {
				if r := dnstest.Ask(t, "udp", at, dnstest.Question(fmt.Sprintf("host-%d.example.", i), dns.TypeA)); len(r.Answer) != 1 {
					t.Errorf("%v", r)
				}
			}
		})
	}
	wg.Wait()
	if c := conns.Load(); c < n/7 || c > n {
		t.Errorf("%d connections for %d queries", c, n)
	}
}

// TestTLSCertificate: the certificate must be valid for the name in the configuration, or else for the address.
// Otherwise the upstream gets no query.
func TestTLSCertificate(t *testing.T) {
	for _, tt := range []struct {
		name              string
		trusted, insecure bool
		want              int
		log               string
	}{
		{"dns.example", true, false, dns.RcodeSuccess, ""},
		{"other.example", true, false, dns.RcodeServerFailure, "certificate is valid for dns.example, not other.example"},
		{"dns.example", false, false, dns.RcodeServerFailure, "certificate signed by unknown authority"},
		{"", true, false, dns.RcodeSuccess, ""},
		{"", false, false, dns.RcodeServerFailure, "certificate signed by unknown authority"},
		{"", false, true, dns.RcodeSuccess, ""},
	} {
		t.Run(fmt.Sprintf("%s %v %v", tt.name, tt.trusted, tt.insecure), func(t *testing.T) {
			var conns, queries atomic.Int32
			addr, roots := serveTLS(t, 0, &conns, func(w dns.ResponseWriter, r *dns.Msg) {
				queries.Add(1)
				dnstest.AnswerA(w, r, "192.0.2.1")
			})
			var log logtest.Log
			s := newServer(false, log.Logger(), config.Resolver{Addr: addr, TLS: true, Name: tt.name, Insecure: tt.insecure})
			if s.roots = x509.NewCertPool(); tt.trusted {
				s.roots = roots
			}
			if r := dnstest.Ask(t, "udp", s.start(t), dnstest.Question("example.org.", dns.TypeA)); r.Rcode != tt.want {
				t.Errorf("%v", r)
			}
			if (queries.Load() > 0) != (tt.want == dns.RcodeSuccess) {
				t.Errorf("%d queries", queries.Load())
			}
			if tt.log != "" && !t.Failed() { // a moment after the response
				log.Await(t, 1, "upstream failed", "upstream=tls://"+addr.String(), tt.log)
				problemtest.Await(t, s.Problems, "upstream-tls "+tt.log)
			}
		})
	}
}

// TestTLSSilent: an upstream that accepts connections and never responds is like any other silent one.
func TestTLSSilent(t *testing.T) {
	l, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(dnstest.Loopback, 0)))
	dnstest.Fatal(t, err)
	defer l.Close()
	ok := dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) { dnstest.AnswerA(w, r, "192.0.2.1") })
	at := newServer(false, discard, config.Resolver{Addr: l.Addr().(*net.TCPAddr).AddrPort(), TLS: true}, config.Resolver{Addr: ok}).start(t)
	for i := range 5 {
		if r := dnstest.Ask(t, "udp", at, dnstest.Question(fmt.Sprintf("%d.example.", i), dns.TypeA)); len(r.Answer) != 1 {
			t.Errorf("%v", r)
		}
	}
}
