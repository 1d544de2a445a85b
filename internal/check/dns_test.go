package check

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"

	"golang.org/x/net/dns/dnsmessage"
)

// unbound runs a real unbound on port 5353 of a new loopback address. It forwards two zones:
// one to a server that always fails, and one to a server that never responds.
func unbound(t *testing.T) (host string, cmd *exec.Cmd) {
	t.Helper()
	silent, _ := udpServer(t, func([]byte) [][]byte { return nil })
	broken, _ := udpServer(t, func(query []byte) [][]byte {
		return [][]byte{reply(t, query, func(m *dnsmessage.Message) { m.Additionals, m.RCode = nil, dnsmessage.RCodeServerFailure })}
	})
	host, dir := needs.Loopback(), t.TempDir()
	var many strings.Builder
	for i := range 200 {
		fmt.Fprintf(&many, "\tlocal-data: \"many.test. A 10.0.1.%d\"\n", i)
	}
	conf := strings.NewReplacer("HOST", host, "DIR", dir, "MANY", many.String(),
		"BROKEN", itoa(broken), "SILENT", itoa(silent)).Replace(`
server:
	interface: HOST@5353
	access-control: 127.0.0.0/8 allow
	do-daemonize: no
	chroot: ""
	username: ""
	directory: "DIR"
	pidfile: ""
	use-syslog: no
	logfile: ""
	verbosity: 1
	num-threads: 1
	module-config: "iterator"
	do-not-query-localhost: no
	outgoing-interface: 127.0.0.1
	local-zone: "test." static
	local-data: "www.test. A 10.0.0.1"
	local-data: "www.test. AAAA fd00::1"
	local-data: "six.test. AAAA fd00::1"
	local-data: "text.test. TXT nothing"
	local-zone: "closed." always_refuse
MANYforward-zone:
	name: "broken."
	forward-addr: 127.0.0.1@BROKEN
forward-zone:
	name: "silent."
	forward-addr: 127.0.0.1@SILENT
remote-control:
	control-enable: no
`)
	file := filepath.Join(dir, "unbound.conf")
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	return host, startServer(t, "start of service", "unbound", "unbound", "-d", "-c", file)
}

func TestDNSAgainstUnbound(t *testing.T) {
	host, cmd := unbound(t)
	needs.NoLeaks(t)
	at := ", '" + host + "', 5353"
	for _, name := range []string{"www.test", "www.test.", "WWW.Test", "six.test", "many.test"} {
		succeeds(t, compile(t, "dns_check '"+name+"'"+at))
	}
	for name, want := range map[string]string{
		"text.test":   "text.test. has no address",
		"none.test":   "none.test. A: NXDOMAIN",
		"any.closed":  "any.closed. A: REFUSED",
		"any.broken.": "any.broken. A: SERVFAIL",
	} {
		fails(t, compile(t, "dns_check '"+name+"'"+at), "dns_check '"+name+"'"+at+": dns "+host+":5353: ", want)
	}
	succeeds(t, compile(t, "dns_check 'text.test'"+at+", type='SOA'")) // it has no such record, and no address
	fails(t, compile(t, "dns_check 'any.closed'"+at+", type='SOA'"), "any.closed. SOA: REFUSED")
	timesOut(t, compile(t, "dns_check 'any.silent'"+at))

	// The same query, written in bytes.
	raw := `udp_match 5353, "\x00\x07\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x03www\x04test\x00\x00\x01\x00\x01", '(?s)^\x00\x07.*\n\x00\x00\x01$', '` + host + "'"
	succeeds(t, compile(t, raw))

	for _, text := range []string{"dns_check 'www.test'" + at, "dns_check 'many.test'" + at, raw} { // as client checks
		succeeds(t, func(ctx context.Context) error { return compile(t, text)(AsTester(ctx)) })
	}

	freeze(t, cmd)
	timesOut(t, compile(t, "dns_check 'www.test'"+at))
	timesOut(t, compile(t, "not dns_check 'www.test'"+at))
	timesOut(t, compile(t, raw))
	thaw(t, cmd)
	succeeds(t, compile(t, "dns_check 'www.test'"+at))
	kill(cmd)
	fails(t, compile(t, "dns_check 'www.test'"+at), "dns "+host+":5353: www.test. A: waiting for a response over udp: ", "connection refused")
	fails(t, compile(t, raw), "connection refused")
}

// dnsServer responds to each query, over UDP and TCP, with the result of f.
func dnsServer(t testing.TB, f func(network string, query []byte) []byte) (host string) {
	t.Helper()
	host = needs.Loopback()
	conn, err := net.ListenPacket("udp", host+":5353")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", host+":5353")
	if err != nil {
		t.Fatal(err)
	}
	udp, tcp := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(udp)
		buf := make([]byte, 512)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			if response := f("udp", buf[:n]); response != nil {
				_, _ = conn.WriteTo(response, from)
			}
		}
	}()
	go func() {
		defer close(tcp)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			query := make([]byte, 512)
			if n, err := io.ReadAtLeast(c, query, 14); err == nil {
				_, _ = c.Write(f("tcp", query[2:n])) // after its length
				_, _ = io.Copy(io.Discard, c)
			}
			c.Close()
		}
	}()
	t.Cleanup(func() {
		conn.Close()
		l.Close()
		<-udp
		<-tcp
	})
	return host
}

// reply returns the response to a query, with records of these types.
func reply(t testing.TB, query []byte, change func(*dnsmessage.Message), types ...dnsmessage.Type) []byte {
	t.Helper()
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		t.Error(err)
		return nil
	}
	m.Response = true
	for _, kind := range types {
		r := dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET, TTL: 60}}
		switch kind {
		case dnsmessage.TypeA:
			r.Body = &dnsmessage.AResource{A: [4]byte{10, 0, 0, 1}}
		case dnsmessage.TypeAAAA:
			r.Body = &dnsmessage.AAAAResource{}
		default:
			r.Body = &dnsmessage.TXTResource{TXT: []string{"something"}}
		}
		m.Answers = append(m.Answers, r)
	}
	if change != nil {
		change(&m)
	}
	response, err := m.Pack()
	if err != nil {
		t.Error(err)
	}
	return response
}

// What a server, or something else at its port, can send.
func TestDNSResponses(t *testing.T) {
	const garbage = "this is not a response to the query: "
	long := func(response []byte) []byte {
		return append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...)
	}
	truncated := func(m *dnsmessage.Message) { m.Truncated = true; m.Answers = nil }
	for _, c := range []struct {
		name     string
		response func(network string, query []byte) []byte
		want     string
	}{
		{"after a CNAME", func(_ string, q []byte) []byte { return reply(t, q, nil, dnsmessage.TypeTXT, dnsmessage.TypeA) }, ""},
		{"other case", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) {
				m.Questions[0].Name = dnsmessage.MustNewName(strings.ToUpper(m.Questions[0].Name.String()))
			}, dnsmessage.TypeA)
		}, ""},
		{"only other types", func(_ string, q []byte) []byte { return reply(t, q, nil, dnsmessage.TypeTXT) }, "has no address"},
		{"truncated, complete over TCP", func(network string, q []byte) []byte {
			if network == "tcp" {
				return long(reply(t, q, nil, dnsmessage.TypeA))
			}
			return reply(t, q, truncated)
		}, ""},
		{"truncated over TCP", func(network string, q []byte) []byte {
			if network == "tcp" {
				return long(reply(t, q, truncated))
			}
			return reply(t, q, truncated)
		}, "the response is truncated over TCP, too"},
		{"unknown response code", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) { m.RCode = 12 })
		}, "response code 12"},
		{"another name", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) { m.Questions[0].Name = dnsmessage.MustNewName("other.test.") }, dnsmessage.TypeA)
		}, "this is the response to another query"},
		{"another type", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) { m.Questions[0].Type = dnsmessage.TypeMX }, dnsmessage.TypeA)
		}, "this is the response to another query"},
		{"another ID", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) { m.ID++ }, dnsmessage.TypeA)
		}, garbage},
		{"the query itself", func(_ string, q []byte) []byte { return q }, garbage},
		{"text", func(string, []byte) []byte { return []byte("hello") }, garbage},
		{"nothing", func(string, []byte) []byte { return []byte{} }, garbage},
		{"without a query", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) { m.Questions = nil }, dnsmessage.TypeA)
		}, "this is the response to another query"},
		{"an error without the query", func(_ string, q []byte) []byte {
			return reply(t, q, func(m *dnsmessage.Message) { m.Questions, m.RCode = nil, dnsmessage.RCodeRefused })
		}, "REFUSED"},
		{"half a response", func(_ string, q []byte) []byte {
			whole := reply(t, q, nil, dnsmessage.TypeA)
			return whole[:len(whole)-3]
		}, "malformed response: "},
		{"half a response over TCP", func(network string, q []byte) []byte {
			if network == "tcp" {
				return []byte{0, 50, 'x'}
			}
			return reply(t, q, truncated)
		}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			host := dnsServer(t, c.response)
			needs.NoLeaks(t)
			p := compile(t, "dns_check 'www.test', '"+host+"', 5353")
			switch {
			case c.name == "half a response over TCP":
				timesOut(t, p)
			case c.want == "":
				succeeds(t, p)
			default:
				fails(t, p, "dns "+host+":5353: www.test. ", c.want)
			}
		})
	}
}

func TestDNSTimeout(t *testing.T) {
	silent, reached := udpServer(t, func([]byte) [][]byte { return nil })
	needs.NoLeaks(t)
	p := compile(t, "dns_check 'www.test', '127.0.0.1', "+itoa(silent))
	stopsOnCancel(t, p, reached)
	timesOut(t, p)
}
