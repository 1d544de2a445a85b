package server

import (
	"context"
	crand "crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/handover"
	"murakumo/internal/lib/loglimit"
	"murakumo/internal/lib/wake"
	local "murakumo/internal/serve/dns"
	"murakumo/internal/serve/dns/forward"
	"murakumo/internal/serve/dns/transfer"
)

// Config is the configuration of a server. Port 0, also that of TLS, lets the system choose a port for each address, for
// tests.
type Config struct {
	config.DNS
	Host string // the name of this node, without the domain
	Log  *slog.Logger
	// Sockets opens the sockets, and may have those of the previous daemon.
	Sockets *handover.Sockets
	// Complete is closed when the table has the records of other nodes, and at the latest when Run's context ends. Until
	// then, queries for names of the table wait. nil: it is complete.
	Complete <-chan struct{}
	// Unresolved gets each question, in wire form and with the rest of its response, that got NXDOMAIN, SERVFAIL or REFUSED.
	// It must not block, allocate or keep the bytes. It may be nil.
	Unresolved func(question []byte)
	// Changed is [forward.Forwarder.Changed].
	Changed wake.Signal
}

// Server is the DNS server of a node. Create it with New, then call Listen, then Run.
type Server struct {
	cfg  Config // as it was at the start
	view func() *catalog.View
	log  *slog.Logger
	// policy is replaced as a whole, so each query is answered by one configuration without locks.
	policy atomic.Pointer[policy]
	rng    balance.Rand

	answers  answerCache
	present  atomic.Pointer[tableVersion]
	versions atomic.Uint64

	sockets []socket
	// These three are nil without DNS over TLS.
	tlsConfig         *tls.Config
	tlsListeners      []*net.TCPListener
	certificate       *certificate
	forwarder         *forward.Forwarder
	upstreamQueries   sync.Pool    // of *upstreamQuery
	early             atomic.Int64 // queries that wait for the table
	conns, refused    *connections // of clients that may query, and of others
	transfers         *transfer.Server
	secret            [32]byte // of the cookies
	lastGood          local.LastGood
	sources           sourceLog
	neighbours        refusals
	lockouts          refusals
	strangers         refusals
	own               ownAddresses
	idle, slow, drain time.Duration  // tcpIdle, tcpWrite and drainTimeout, except in tests
	wg                sync.WaitGroup // counts all goroutines of Run

	countersMu sync.Mutex // guards counters
	counters   []*counters
	overTCP    *counters // of all connections

	malformed, overfull, broken, limited loglimit.Limit
	raised                               problem.Set
}

// policy is the part of the configuration that can change while the server runs.
type policy struct {
	rules      *local.Rules
	earlier    map[string]*local.Rules // for each key that admits clients, the latest rules with another value
	identifier string                  // rules.Identifier()
	routes     *forward.Routes
	limiter    *limiter // nil: no limit
	own        *ownAddresses
	superseded chan struct{} // closed when there is another policy
}

// New returns a server that answers from the view at the time of each query. view is called from many goroutines and must
// not block.
func New(cfg Config, view func() *catalog.View) *Server {
	s := &Server{
		cfg: cfg, view: view, log: cfg.Log, rng: globalRand{}, answers: answerCache{seed: maphash.MakeSeed()},
		conns: newConnections(maxConns, maxConnsOfHost), refused: newConnections(maxRefused, maxRefusedOfHost),
		idle: tcpIdle, slow: tcpWrite, drain: drainTimeout, transfers: transfer.NewServer(cfg.Log),
	}
	if s.cfg.Complete == nil {
		complete := make(chan struct{})
		close(complete)
		s.cfg.Complete = complete
	}
	crand.Read(s.secret[:]) // never fails
	s.overTCP = s.newCounters()
	s.upstreamQueries.New = func() any { return new(upstreamQuery) }
	s.forwarder = forward.New(cfg.Log, s.wg.Go)
	s.forwarder.Follow, s.forwarder.Changed = s.follow, cfg.Changed
	s.policy.Store(&policy{superseded: make(chan struct{})})
	s.Change(cfg.DNS, cfg.Host)
	return s
}

// Change applies another configuration from the next query on, except for addresses and ports. Queries that wait for an
// upstream continue. The health of upstreams that stay is kept. Only one goroutine may call Change.
func (s *Server) Change(cfg config.DNS, host string) {
	before := s.policy.Load()
	rules := &local.Rules{DNS: cfg, Host: host, LastGood: &s.lastGood}
	next := &policy{
		own: &s.own, rules: rules, identifier: rules.Identifier(), superseded: make(chan struct{}),
		routes: s.forwarder.Route(cfg.Resolvers, cfg.Cache, before.routes),
	}
	next.earlier = earlierRules(before, rules)
	if next.limiter = before.limiter; cfg.RateLimit == 0 {
		next.limiter = nil
	} else if l := before.limiter; l == nil || l.rate != cfg.RateLimit || l.slip != cfg.RateSlip {
		next.limiter = newLimiter(cfg.RateLimit, cfg.RateSlip)
	}
	s.policy.Store(next)
	close(before.superseded)
}

// drainTimeout is how long upstreams have at the end to respond to earlier queries. Later ones wait meanwhile, if
// another daemon takes over the sockets.
const drainTimeout = 100 * time.Millisecond

// Run responds to queries until ctx is done. Then it waits for the responses of upstreams, at most for drainTimeout, closes
// the sockets and returns nil.
func (s *Server) Run(ctx context.Context) error {
	if len(s.sockets) == 0 {
		return errors.New("dns: not listening on any address")
	}
	workers := runtime.GOMAXPROCS(0)
	for i := range s.sockets {
		k := &s.sockets[i]
		// The workers of a socket read in turn and respond in parallel.
		for range workers {
			s.wg.Go(func() { s.serveUDP(ctx, k) })
		}
		s.wg.Go(func() { s.serveTCP(ctx, k.tcp, false) })
	}
	for _, l := range s.tlsListeners {
		s.wg.Go(func() { s.serveTCP(ctx, l, true) })
	}
	if s.certificate != nil {
		s.wg.Go(func() { s.certificate.watch(ctx) })
	}
	notifier := transfer.Notifier{View: s.view, Bind: s.cfg.Bind, Log: s.log, Raised: &s.raised, Transfers: s.transfers, Rules: func() (*local.Rules, <-chan struct{}) {
		p := s.policy.Load()
		return p.rules, p.superseded
	}}
	s.wg.Go(func() { notifier.Run(ctx) })
	s.wg.Go(func() { s.followTable(ctx) })
	forwarding, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	s.wg.Go(func() { s.forwarder.Run(forwarding) })
	s.wg.Go(func() { s.forwarder.Watch(ctx) })
	<-ctx.Done()
	past := time.Unix(1, 0)
	for _, k := range s.sockets {
		k.udp.StopReading()
		k.tcp.SetDeadline(past)
	}
	for _, l := range s.tlsListeners {
		l.SetDeadline(past)
	}
	s.forwarder.Drain(s.drain)
	stop()
	s.wg.Wait()
	return s.Close()
}

// followTable updates lastGood after each change of the table until ctx is done.
func (s *Server) followTable(ctx context.Context) {
	for {
		v := s.view()
		s.lastGood.Update(v, s.policy.Load().rules)
		select {
		case <-ctx.Done():
			return
		case <-v.Superseded():
		}
	}
}

// Close closes the sockets. Run does this at its end; call Close only if you do not call Run. Calling it again does no
// harm.
func (s *Server) Close() error {
	var errs []error
	for _, k := range s.sockets {
		for _, c := range []io.Closer{k.udp, k.tcp} {
			if err := c.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
				errs = append(errs, fmt.Errorf("dns: close %v: %w", k.addr, err))
			}
		}
	}
	for _, l := range s.tlsListeners {
		if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, fmt.Errorf("dns: close %v: %w", l.Addr(), err))
		}
	}
	return errors.Join(errs...)
}

// Problems returns what is wrong with the server, its upstreams and its secondary servers.
func (s *Server) Problems() []problem.Problem {
	p := s.policy.Load()
	rules := p.rules
	all := slices.Concat(s.forwarder.Problems(), s.lockouts.problems(p), s.raised.Problems(),
		s.transfers.Problems(rules), s.neighbours.problems(p), s.strangers.problems(p))
	if p.limiter != nil {
		all = append(all, p.limiter.raised.Problems()...)
	}
	for _, rule := range rules.Balancing {
		if len(rule.Sources) > 0 && !local.HasActiveSource(s.view(), rule.Sources) {
			all = append(all, problem.NoSources.With(problem.Sources{Sources: rule.Sources}))
		}
	}
	return all
}

// sourceLog logs whether balancing by source works: when that changes, not for each query.
type sourceLog struct {
	mu    sync.Mutex // guards known
	known map[string]local.Sources
}

func (l *sourceLog) log(log *slog.Logger, rule *config.Balance, now local.Sources) {
	destination, sources := strings.TrimPrefix(rule.Destination.String(), "(?i)"), strings.Join(rule.Sources, ", ")
	key := destination + "\n" + rule.Algorithm.String() + "\n" + sources
	l.mu.Lock()
	before := l.known[key]
	if l.known == nil {
		l.known = map[string]local.Sources{}
	}
	l.known[key] = now
	l.mu.Unlock()
	if before == now {
		return
	}
	data := []any{"destination", destination, "algorithm", rule.Algorithm.String(), "sources", sources}
	switch {
	case now == local.NoActiveSource:
		log.Warn("balancing: no source is active; responses are in random order", append(data, "problem", problem.NoSources.Code)...)
	case now == local.NotASource:
		log.Warn("balancing: this node is not one of the active sources; responses are in random order", data...)
	case before != 0:
		log.Info("balancing: this node is one of the sources again", data...)
	}
}

// globalRand uses the generator of the runtime, which is seeded by the system and has no lock that workers would share.
type globalRand struct{}

func (globalRand) Uint64() uint64 { return rand.Uint64() }
