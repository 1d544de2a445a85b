package check

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"murakumo/internal/check/expr"
)

func init() { newProbe["dns_check"] = dnsCheck }

// dnsCheck queries a DNS server for the addresses of a name. It succeeds if there is
// an IPv4 or IPv6 address. It sends the query itself: a resolver would retry, also
// with other servers, and hide the response of this one.
func dnsCheck(c expr.Call) Probe {
	server, name := hostPort(c.Text("server"), c.Int("port")), dns.Fqdn(c.Text("name"))
	what := own("dns " + server + ": " + name)
	if kind := c.Text("type"); kind != "" { // any response without an error is enough
		return func(ctx context.Context) error {
			if _, err := queryDNS(ctx, server, new(dns.Msg).SetQuestion(name, dns.StringToType[kind])); err != nil {
				return failf("%s %s: %s", what, own(kind), err)
			}
			return nil
		}
	}
	return func(ctx context.Context) error {
		for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
			response, err := queryDNS(ctx, server, new(dns.Msg).SetQuestion(name, t))
			if err != nil {
				return failf("%s %s: %s", what, own(dns.TypeToString[t]), err)
			}
			if slices.ContainsFunc(response.Answer, func(r dns.RR) bool { return r.Header().Rrtype == t }) {
				return nil
			}
		}
		return failf("%s has no address", what)
	}
}

// queryDNS returns the response to a query. It retries over TCP if the response is truncated.
func queryDNS(ctx context.Context, server string, query *dns.Msg) (*dns.Msg, error) {
	for _, network := range []string{"udp", "tcp"} {
		response, err := exchangeDNS(ctx, network, server, query)
		switch {
		case err != nil:
			return nil, err
		case response.Rcode != dns.RcodeSuccess:
			return nil, failf("%s", own(cmp.Or(dns.RcodeToString[response.Rcode], "response code "+strconv.Itoa(response.Rcode))))
		case !response.Truncated:
			return response, nil
		}
	}
	return nil, failf("the response is truncated over TCP, too")
}

func exchangeDNS(ctx context.Context, network, server string, query *dns.Msg) (*dns.Msg, error) {
	raw, err := dial(ctx, network, server)
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	defer interrupt(ctx, raw)()
	conn := dns.Conn{Conn: raw, UDPSize: dns.MaxMsgSize}
	if err := conn.WriteMsg(query); err != nil {
		return nil, stepError(ctx, "sending the query over "+own(network), err)
	}
	packet, err := conn.ReadMsgHeader(nil)
	if err != nil && !errors.Is(err, dns.ErrShortRead) {
		return nil, stepError(ctx, "waiting for a response over "+own(network), err)
	}
	response := new(dns.Msg)
	err = cmp.Or(err, response.Unpack(packet))
	isSame := func(q dns.Question) bool {
		return q.Qtype == query.Question[0].Qtype && q.Qclass == dns.ClassINET && strings.EqualFold(q.Name, query.Question[0].Name)
	}
	switch {
	case !response.Response || response.Id != query.Id:
		return nil, failf("this is not a response to the query").quoting(packet)
	case err != nil:
		return nil, failure{text: textf("malformed response").with(err.Error())}
	case len(response.Question) == 0 && response.Rcode != dns.RcodeSuccess: // a server can refuse a query without reading it, as unbound does
	case len(response.Question) != 1 || !isSame(response.Question[0]):
		return nil, failf("this is the response to another query")
	}
	return response, nil
}
