package forward

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/config"
	"murakumo/internal/serve/dns/dnstest"
	"murakumo/internal/testkit/needs"
)

// unbound starts an unbound with some local names, over UDP, TCP and TLS.
func unbound(t *testing.T) (plain, secure netip.AddrPort, roots *x509.CertPool) {
	t.Helper()
	program := needs.Program(t, "unbound", "unbound")
	free := func() netip.AddrPort {
		return netip.MustParseAddrPort("127.0.0.1:" + needs.FreePort("127.0.0.1"))
	}
	plain, secure = free(), free()
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	roots = dnstest.Issue(t, cert, key, "dns.example")
	var many strings.Builder
	for i := range 100 {
		fmt.Fprintf(&many, "  local-data: \"many.example.org. 300 IN A 192.0.2.%d\"\n", i+1)
	}
	file := filepath.Join(dir, "unbound.conf")
	dnstest.Fatal(t, os.WriteFile(file, fmt.Appendf(nil, `server:
  interface: %[1]s@%[2]d
  interface: %[1]s@%[3]d
  tls-port: %[3]d
  tls-service-key: "%[4]s"
  tls-service-pem: "%[5]s"
  username: ""
  chroot: ""
  directory: "%[6]s"
  pidfile: ""
  use-syslog: no
  do-daemonize: no
  num-threads: 1
  module-config: "iterator"
  local-zone: "." static
  local-data: ". 3600 IN SOA ns. mail. 1 3600 600 86400 60"
  local-data: "www.example.org. 300 IN A 192.0.2.1"
  local-data: "www.example.org. 300 IN AAAA 2001:db8::1"
  local-data: 'txt.example.org. 300 IN TXT "a text"'
%[7]sremote-control:
  control-enable: no
`, plain.Addr(), plain.Port(), secure.Port(), key, cert, dir, many.String()), 0o600))
	var output bytes.Buffer
	cmd := needs.Server(program, "-d", "-c", file)
	cmd.Stdout, cmd.Stderr = &output, &output
	dnstest.Fatal(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
		if t.Failed() {
			t.Logf("output of unbound:\n%s", &output)
		}
	})
	if err := needs.Poll(func() error {
		c := dns.Client{Timeout: time.Second}
		r, _, err := c.Exchange(question("www.example.org."), plain.String())
		if err == nil && len(r.Answer) != 1 {
			err = fmt.Errorf("%v", r)
		}
		return err
	}); err != nil {
		t.Fatalf("unbound does not respond: %v\n%s", err, &output)
	}
	return plain, secure, roots
}

// TestUnbound: clients get the responses of a real upstream unchanged, over UDP, TCP and TLS, and from the cache. Only
// the spelling is the client's.
func TestUnbound(t *testing.T) {
	plain, secure, roots := unbound(t)
	for _, resolver := range []config.Resolver{{Addr: plain}, {Addr: secure, TLS: true, Insecure: true}, {Addr: secure, TLS: true, Name: "dns.example"}} {
		for _, cached := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v cached %v", resolver, cached), func(t *testing.T) {
				s := newServer(cached, discard, resolver)
				s.roots = roots
				addr := s.start(t)
				for _, name := range []string{"Www.eXample.org.", "TXT.example.org.", "Many.Example.Org.", "none.example.org."} {
					for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeTXT} {
						for _, how := range []struct {
							network string
							size    uint16
						}{{"udp", 0}, {"udp", 1232}, {"tcp", 0}, {"tcp", 1232}} {
							q := dnstest.Question(name, qtype)
							if how.size > 0 {
								q.SetEdns0(how.size, true)
							}
							got := dnstest.Ask(t, how.network, addr, q)
							direct := *q
							want := dnstest.Ask(t, "tcp", plain, &direct)
							if got.Truncated {
								if how.network != "udp" || len(got.Answer) == 0 || len(got.Answer) > len(want.Answer) {
									t.Errorf("%v: truncated to %d of %d", q.Question[0], len(got.Answer), len(want.Answer))
								}
								continue
							}
							if got.Rcode != want.Rcode || got.Authoritative || !got.RecursionAvailable {
								t.Errorf("%v: %v, want %v", q.Question[0], got.MsgHdr.String(), want.MsgHdr.String())
							}
							if got.Question[0].Name != name {
								t.Errorf("the query has %s, the response %s", name, got.Question[0].Name)
							}
							for i, rrs := range [][2][]dns.RR{{got.Answer, want.Answer}, {got.Ns, want.Ns}} {
								if got, want := sorted(rrs[0]), sorted(rrs[1]); got != want {
									t.Errorf("%v over %s, section %d:\n%s\nwant:\n%s", q.Question[0], how.network, i, got, want)
								}
							}
						}
					}
				}
			})
		}
	}
}

// sorted returns records as text, sorted and without their TTLs.
func sorted(rrs []dns.RR) string {
	var list []string
	for _, rr := range rrs {
		rr = dns.Copy(rr)
		rr.Header().Ttl = 0
		list = append(list, rr.String())
	}
	slices.Sort(list)
	return strings.Join(list, "\n")
}
