package transfer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/wake"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/wire"
)

const (
	// notifyInterval is the least time between two NOTIFY messages to one secondary server. Changes within it are
	// announced together.
	notifyInterval = time.Second

	// maxRetryInterval is the longest time between retries. It starts with notifyInterval and doubles (RFC 1996 §3.6).
	// A new change is announced at once.
	maxRetryInterval = time.Minute

	// ackTimeout is the longest time to wait for an acknowledgement.
	ackTimeout = 5 * time.Second
)

// Notifier announces changes of the zone to secondary servers (RFC 1996).
type Notifier struct {
	View func() *catalog.View
	// Rules returns the present rules and a channel that is closed when there are others.
	Rules func() (r *local.Rules, superseded <-chan struct{})
	// Bind has the addresses of the DNS server. Secondary servers know us by them, so messages are sent from there.
	Bind []netip.Addr
	Log  *slog.Logger
	// Raised gets the secondary servers that do not acknowledge, or do not fetch the zone.
	Raised *problem.Set
	// Transfers is the server from which they fetch it.
	Transfers *Server

	send exchangeFunc // for tests; nil: over UDP
}

// exchangeFunc sends a message and returns the response. It waits until ctx is done.
type exchangeFunc func(ctx context.Context, addr netip.AddrPort, m *dns.Msg) (*dns.Msg, error)

// Run announces the zone at the start, after each change, and when other clients may fetch it, until ctx is done.
func (n *Notifier) Run(ctx context.Context) {
	type key struct {
		domain string
		addr   netip.AddrPort
	}
	var running sync.WaitGroup
	secondaries := map[key]*secondary{}
	defer func() {
		for _, s := range secondaries {
			s.stop()
		}
		running.Wait()
	}()
	send := n.send
	if send == nil {
		send = n.exchange
	}
	var before *local.Rules
	for {
		r, superseded := n.Rules()
		v := n.View()
		admitsOthers := before != nil && !(slices.Equal(before.AllowTransfer, r.AllowTransfer) && slices.Equal(before.AllowQuery, r.AllowQuery))
		before = r
		for k, s := range secondaries {
			if r.Domain != k.domain || !slices.Contains(r.Notify, k.addr) {
				s.stop()
				delete(secondaries, k)
			}
		}
		if r.Domain != "" {
			for _, addr := range r.Notify {
				s := secondaries[key{r.Domain, addr}]
				if s == nil {
					s = &secondary{
						addr: addr, exchange: send, raised: n.Raised, latest: make(chan *dns.SOA, 1), acknowledged: wake.New(),
						log: n.Log.With("secondary", addr.String(), "zone", r.Domain),
					}
					var life context.Context
					life, s.stop = context.WithCancel(ctx)
					running.Go(func() { s.run(life) })
					running.Go(func() { s.verify(life, n.Transfers) })
					secondaries[key{r.Domain, addr}] = s
				}
				if admitsOthers {
					s.repeat.Store(true)
				}
				s.announce(r.SOA(v))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-v.Superseded():
		case <-superseded:
		}
	}
}

// secondary is a server that changes are announced to.
type secondary struct {
	addr     netip.AddrPort
	exchange exchangeFunc
	log      *slog.Logger
	raised   *problem.Set
	// latest has the newest SOA until run takes it. Only announce sends to it.
	latest chan *dns.SOA
	// repeat makes run send the next SOA, even if the server has acknowledged its serial.
	repeat atomic.Bool
	// promised is the latest SOA that the server has acknowledged. acknowledged tells verify of it.
	promised     atomic.Pointer[dns.SOA]
	acknowledged wake.Signal
	stop         context.CancelFunc
}

func (s *secondary) problem(detail string) problem.Problem {
	return problem.SecondaryDeaf.With(problem.Secondary{Secondary: s.addr.String(), Detail: detail})
}

// announce replaces the SOA that run sends next.
func (s *secondary) announce(soa *dns.SOA) {
	select {
	case <-s.latest:
	default:
	}
	s.latest <- soa
}

// run sends each SOA until the server acknowledges it or ctx is done.
func (s *secondary) run(ctx context.Context) {
	var (
		acknowledged *dns.SOA
		soa          *dns.SOA // still to be acknowledged; nil: none
		failing      bool
		pause        = notifyInterval
	)
	defer s.raised.Clear(s.problem(""))
	for {
		if soa == nil {
			select {
			case <-ctx.Done():
				return
			case soa = <-s.latest:
			}
		} else {
			select {
			case soa = <-s.latest:
				pause = notifyInterval
			default:
			}
		}
		if s.repeat.Swap(false) {
			acknowledged = nil
		}
		if acknowledged != nil && soa.Serial == acknowledged.Serial {
			soa = nil
			continue
		}
		earliest, retry := time.NewTimer(notifyInterval), time.NewTimer(pause)
		attempt, cancel := context.WithTimeout(ctx, min(pause, ackTimeout))
		err := s.notify(attempt, soa)
		cancel()
		switch {
		case ctx.Err() != nil:
		case err == nil:
			s.raised.Clear(s.problem(""))
			if failing {
				s.log.Info("secondary server acknowledges NOTIFY again", "serial", soa.Serial)
			}
			s.promised.Store(soa)
			s.acknowledged.Set()
			acknowledged, soa, failing, pause = soa, nil, false, notifyInterval
		default:
			if !failing {
				s.log.Warn("secondary server did not acknowledge NOTIFY; retrying, at most one minute apart", "error", err, "problem", problem.SecondaryDeaf.Code)
			}
			s.raised.Raise(s.problem(err.Error()))
			failing, pause = true, min(2*pause, maxRetryInterval)
		}
		select {
		case <-ctx.Done():
		case <-earliest.C:
		}
		if soa != nil {
			select {
			case <-ctx.Done():
			case <-retry.C:
			case soa = <-s.latest:
				pause = notifyInterval // the server may be back
			}
		}
		earliest.Stop()
		retry.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// notify sends a NOTIFY with the SOA. It returns nil if the server acknowledged it.
func (s *secondary) notify(ctx context.Context, soa *dns.SOA) error {
	m := new(dns.Msg).SetNotify(soa.Hdr.Name)
	m.Authoritative = true
	m.Answer = []dns.RR{soa} // RFC 1996 §3.7
	response, err := s.exchange(ctx, s.addr, m)
	switch {
	case err != nil:
		return err
	case response.Rcode != dns.RcodeSuccess:
		return fmt.Errorf("it returned %s: configure the zone there, and allow NOTIFY from this host", dns.RcodeToString[response.Rcode])
	}
	return nil
}

// exchange sends a message over UDP and returns its response. It waits until ctx is done.
func (n *Notifier) exchange(ctx context.Context, addr netip.AddrPort, m *dns.Msg) (*dns.Msg, error) {
	raw, err := m.Pack()
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	for _, a := range n.Bind {
		if !a.IsUnspecified() && a.Is4() == addr.Addr().Is4() && a.IsLoopback() == addr.Addr().IsLoopback() {
			d.LocalAddr = &net.UDPAddr{IP: a.AsSlice(), Zone: a.Zone()}
			break
		}
	}
	conn, err := d.DialContext(ctx, "udp", addr.String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	if _, err := conn.Write(raw); err != nil {
		return nil, err
	}
	buf := make([]byte, wire.UDPSize)
	for {
		size, err := conn.Read(buf)
		if err != nil {
			if ctx.Err() != nil {
				err = errors.New("no acknowledgement")
			}
			return nil, err
		}
		var r dns.Msg
		if r.Unpack(buf[:size]) == nil && r.Id == m.Id && r.Response && r.Opcode == m.Opcode &&
			len(r.Question) == 1 && strings.EqualFold(r.Question[0].Name, m.Question[0].Name) {
			return &r, nil
		}
	}
}
