package node_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"murakumo/internal/node"
	"murakumo/internal/testkit/needs"
)

// TestRestartLosesDNSClients: a file that fails former clients is a warning, also if a restart has brought it into effect.
func TestRestartLosesDNSClients(t *testing.T) {
	const before = "domain: corp.example\n"
	for after, want := range map[string]string{
		"domain: new.example\n":                  "for names in its former domain corp.example",
		before + "allow-query: [192.0.2.0/24]\n": "since a change of allow-query",
	} {
		t.Run(want, func(t *testing.T) {
			h := newDNSHost(t)
			h.check, h.more = "file_check '/'", before
			ask := func(n *node.Node) (rcode int, verdict string) {
				return h.ask(n, "here.corp.example.").Rcode, strings.Join(n.Survey.Assess(t.Context()).Verdict().Explanation(), "\n")
			}
			n, stop := h.startDaemon()
			if rcode, _ := ask(n); rcode != dns.RcodeSuccess {
				t.Fatalf("before the change, the client gets %s", dns.RcodeToString[rcode])
			}
			stop()

			h.more = after
			n, stop = h.startDaemon()
			err := needs.Poll(func() error {
				if rcode, verdict := ask(n); rcode == dns.RcodeSuccess || !strings.Contains(verdict, want) {
					return fmt.Errorf("the client gets %s, and the verdict is %q", dns.RcodeToString[rcode], verdict)
				}
				return nil
			})
			if err != nil {
				t.Error(err)
			}
			stop()

			n, _ = h.startDaemon()
			if _, verdict := ask(n); strings.Contains(verdict, want) {
				t.Errorf("another restart has not ended it: %s", verdict)
			}
		})
	}
}

// TestRestartLosesResolver: the next daemon knows which names the one before has forwarded.
func TestRestartLosesResolver(t *testing.T) {
	h := newDNSHost(t)
	h.check, h.more = "file_check '/'", "resolver: 127.0.0.1:1\n"
	_, stop := h.startDaemon()
	stop()

	h.more = ""
	n, _ := h.startDaemon()
	if response := h.ask(n, "example.org."); response.Rcode != dns.RcodeRefused {
		t.Fatalf("the client gets %v", response)
	}
	if err := needs.Poll(func() error {
		if verdict := strings.Join(n.Survey.Assess(t.Context()).Verdict().Explanation(), "\n"); !strings.Contains(verdict, "since a change of resolver") {
			return fmt.Errorf("the verdict is %q", verdict)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// ask returns the response of a daemon. It waits while that daemon lacks its port, for the reason that [dnsHost.startServer] gives.
func (h *dnsHost) ask(n *node.Node, name string) (response *dns.Msg) {
	h.Helper()
	err := needs.Poll(func() (err error) {
		response, err = dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), net.JoinHostPort(h.address, h.port))
		return err
	})
	if err != nil {
		h.Fatalf("%v; the daemon says: %v", err, n.Survey.Assess(h.Context()).Verdict().Explanation())
	}
	return response
}
