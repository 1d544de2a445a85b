package server

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/problemtest"
)

func tlsFiles(t *testing.T) config.TLS {
	dir := t.TempDir()
	return config.TLS{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
}

// serveTLS starts a server with DNS over TLS and returns its address and port.
func serveTLS(t *testing.T, cfg Config, tweaks ...func(*Server)) netip.AddrPort {
	t.Helper()
	cfg.Bind = []netip.Addr{dnstest.Loopback}
	s := newServer(t, cfg)
	for _, tweak := range tweaks {
		tweak(s)
	}
	start(t, s)
	return s.TLSAddrs()[0]
}

func dialTLS(t *testing.T, at netip.AddrPort, roots *x509.CertPool) (*dns.Conn, *tls.Conn) {
	t.Helper()
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: dnstest.Patience}, Config: &tls.Config{RootCAs: roots, NextProtos: []string{"dot"}}}
	c, err := d.Dial("tcp", at.String())
	dnstest.Fatal(t, err)
	t.Cleanup(func() { c.Close() })
	dnstest.Fatal(t, c.SetDeadline(time.Now().Add(dnstest.Patience)))
	return &dns.Conn{Conn: c}, c.(*tls.Conn)
}

// TestTLS: DNS over TLS has the same responses as TCP, in any order.
func TestTLS(t *testing.T) {
	files := tlsFiles(t)
	roots := dnstest.Issue(t, files.Cert, files.Key, "one")
	release := make(chan struct{})
	at := serveTLS(t, Config{DNS: config.DNS{TLS: files, Domain: dnstest.Domain, AllowTransfer: everyClient, Resolvers: dnstest.Resolvers(
		dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) {
			<-release
			dnstest.AnswerA(w, r, "192.0.2.1")
		}),
	)}})
	c, plain := dialTLS(t, at, roots)
	if p := plain.ConnectionState().NegotiatedProtocol; p != "dot" {
		t.Errorf("protocol %q", p)
	}
	dnstest.Send(t, c, dnstest.Question("example.org.", dns.TypeA), dnstest.Question("web.", dns.TypeA))
	if r := dnstest.Receive(t, c); r.Question[0].Name != "web." || len(r.Answer) != 2 || !r.Authoritative {
		t.Errorf("got %v", r)
	}
	if got, _, _ := fetch(t, c, new(dns.Msg).SetAxfr(dnstest.Domain+".")); len(got) < 10 { // RFC 9103
		t.Errorf("the zone has %d records", len(got))
	}
	dnstest.Fatal(t, plain.CloseWrite())
	close(release)
	if r := dnstest.Receive(t, c); r.Question[0].Name != "example.org." || len(r.Answer) != 1 {
		t.Errorf("got %v", r)
	}
	if _, err := c.ReadMsg(); err != io.EOF { // the server closed the connection properly
		t.Errorf("after the last response: %v, want EOF", err)
	}
}

// TestTLSPadding: a client that pads its queries gets padded responses (RFC 7830 §4, RFC 8467 §4.1), from the table and
// from upstreams. There is no padding without that, or over plain TCP.
func TestTLSPadding(t *testing.T) {
	files := tlsFiles(t)
	roots := dnstest.Issue(t, files.Cert, files.Key, "one")
	cfg := Config{DNS: config.DNS{TLS: files, Domain: dnstest.Domain, Resolvers: dnstest.Resolvers(dnstest.Upstream(t, func(w dns.ResponseWriter, r *dns.Msg) { dnstest.AnswerA(w, r, "192.0.2.1") }))}}
	cfg.Bind = []netip.Addr{dnstest.Loopback}
	s := newServer(t, cfg)
	start(t, s)
	secure, _ := dialTLS(t, s.TLSAddrs()[0], roots)
	tcp := dnstest.Dial(t, "tcp", s.Addrs()[0])
	for _, name := range []string{"web.", "server-01.corp.example.", "example.org.", "nothing.corp.example."} {
		for _, c := range []*dns.Conn{secure, tcp} {
			for _, pad := range []bool{true, false} {
				m := dnstest.Question(name, dns.TypeA)
				with(cookie(clientPart))(m)
				if pad {
					m.IsEdns0().Option = append(m.IsEdns0().Option, &dns.EDNS0_PADDING{Padding: make([]byte, 20)})
				}
				dnstest.Send(t, c, m)
				raw, err := c.ReadMsgHeader(nil)
				dnstest.Fatal(t, err)
				checkResponse(t, dnstest.Pack(t, m), raw, true)
				var r dns.Msg
				dnstest.Fatal(t, r.Unpack(raw))
				got := 0
				for _, o := range r.IsEdns0().Option {
					if _, ok := o.(*dns.EDNS0_PADDING); ok {
						got++
					}
				}
				if want := pad && c == secure; (got == 1) != want || want != (len(raw)%paddingBlock == 0) {
					t.Errorf("%s, TLS %v, padding wanted %v: %d options of padding, %d bytes", name, c == secure, pad, got, len(raw))
				}
			}
		}
	}
}

// TestTLSLimits: a client that does not finish the handshake is disconnected, and connections over TLS count like those
// over TCP.
func TestTLSLimits(t *testing.T) {
	files := tlsFiles(t)
	roots := dnstest.Issue(t, files.Cert, files.Key, "one")
	t.Run("no handshake", func(t *testing.T) {
		at := serveTLS(t, Config{DNS: config.DNS{TLS: files}}, func(s *Server) { s.idle = 100 * time.Millisecond })
		c := dnstest.Dial(t, "tcp", at)
		if _, err := c.Conn.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("%v, want EOF", err)
		}
	})
	t.Run("places", func(t *testing.T) {
		at := serveTLS(t, Config{DNS: config.DNS{TLS: files}}, func(s *Server) { s.conns = newConnections(1, 1) })
		stuck := dnstest.Dial(t, "tcp", at)
		c, _ := dialTLS(t, at, roots)
		dnstest.Send(t, c, dnstest.Question("db.", dns.TypeA))
		if r := dnstest.Receive(t, c); len(r.Answer) != 1 {
			t.Errorf("got %v", r)
		}
		if _, err := stuck.Conn.Read(make([]byte, 1)); err == nil {
			t.Error("the connection without a handshake is still open")
		}
	})
	t.Run("too old", func(t *testing.T) {
		at := serveTLS(t, Config{DNS: config.DNS{TLS: files}})
		_, err := tls.Dial("tcp", at.String(), &tls.Config{RootCAs: roots, MaxVersion: tls.VersionTLS11})
		if err == nil {
			t.Error("TLS 1.1 was accepted")
		}
	})
}

// TestTLSRenewed: a new certificate is used when the files change, unless it is invalid. The files are checked once a second.
func TestTLSRenewed(t *testing.T) {
	files := tlsFiles(t)
	dnstest.Issue(t, files.Cert, files.Key, "one")
	three := tlsFiles(t)
	dnstest.Issue(t, three.Cert, three.Key, "three")
	replace := func(from, to string) {
		t.Helper()
		text, err := os.ReadFile(from)
		dnstest.Fatal(t, err)
		dnstest.ReplaceFile(t, to, text)
	}
	synctest.Test(t, func(t *testing.T) {
		log := new(logtest.Log)
		c := &certificate{TLS: files, log: log.Logger(), raised: new(problem.Set)}
		dnstest.Fatal(t, c.read())
		used := func(want string) {
			t.Helper()
			pair, err := c.get(nil)
			dnstest.Fatal(t, err)
			if got := pair.Leaf.Subject.CommonName; got != want {
				t.Errorf("the certificate is for %s, want %s\n%s", got, want, log)
			}
		}
		used("one")
		dnstest.Issue(t, files.Cert, files.Key, "two")
		time.Sleep(certificateInterval - 1)
		used("one")
		time.Sleep(time.Nanosecond)
		used("two")

		replace(three.Cert, files.Cert) // before its key
		time.Sleep(certificateInterval)
		used("two")
		log.Want(t, 1, "cannot read the new certificate")
		replace(three.Key, files.Key)
		time.Sleep(certificateInterval)
		used("three")

		dnstest.Fatal(t, os.Remove(files.Key))
		for range 3 {
			time.Sleep(certificateInterval)
			used("three")
		}
		log.Want(t, 2, "cannot read the new certificate") // once for each reason
	})
}

// TestCertificateProblems: they begin and end without clients.
func TestCertificateProblems(t *testing.T) {
	files := tlsFiles(t)
	synctest.Test(t, func(t *testing.T) {
		dnstest.Issue(t, files.Cert, files.Key, "one") // for an hour
		c := &certificate{TLS: files, log: new(logtest.Log).Logger(), raised: new(problem.Set)}
		dnstest.Fatal(t, c.read())
		go c.watch(t.Context())
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			problemtest.Want(t, c.raised.Problems, want...)
		}
		after(30 * time.Minute)
		after(20*time.Minute, "certificate-expires")
		after(20*time.Minute, "certificate-expired")
		dnstest.Issue(t, files.Cert, files.Key, "two")
		after(watchInterval)
		dnstest.Fatal(t, os.Remove(files.Key))
		after(watchInterval)
		after(2*watchInterval, "certificate-unread no such file")
		dnstest.Issue(t, files.Cert, files.Key, "three")
		after(watchInterval)
	})
}

// TestFirstCertificateIsLate: without a pair, handshakes fail. The problem names the file, and ends without clients.
func TestFirstCertificateIsLate(t *testing.T) {
	files := tlsFiles(t)
	synctest.Test(t, func(t *testing.T) {
		log := new(logtest.Log)
		c := &certificate{TLS: files, log: log.Logger(), raised: new(problem.Set)}
		go c.watch(t.Context())
		time.Sleep(time.Minute)
		problemtest.Want(t, c.raised.Problems, "no-certificate "+files.Cert)
		log.Want(t, 1, "no DNS over TLS")
		if _, err := c.get(nil); err == nil {
			t.Error("a handshake gets no error")
		}
		dnstest.Issue(t, files.Cert, files.Key, "one")
		time.Sleep(2 * certificateInterval)
		problemtest.Want(t, c.raised.Problems)
	})
}

func TestTLSListenErrors(t *testing.T) {
	files := tlsFiles(t)
	listening := func(cfg config.TLS) error {
		s := newServer(t, Config{DNS: config.DNS{Bind: []netip.Addr{dnstest.Loopback}, TLS: cfg}})
		err := s.Listen()
		if s.Addrs() != nil && err != nil || s.TLSAddrs() != nil {
			t.Error("still open")
		}
		s.Close()
		return err
	}
	dnstest.Issue(t, files.Cert, files.Key, "one")
	k, err := listen(nil, dnstest.Loopback, 0)
	dnstest.Fatal(t, err)
	defer k.udp.Close()
	defer k.tcp.Close()
	files.Port = k.addr.Port()
	if err := listening(files); err == nil || !strings.Contains(err.Error(), "over TLS: address already in use: server.test (pid ") {
		t.Errorf("in use: %v", err)
	}
}
