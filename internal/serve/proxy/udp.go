package proxy

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
	"murakumo/internal/lib/netio"
)

// udpIdle is the idle timeout of a session when idle-timeout is 0, because UDP has
// no other end.
const udpIdle = time.Minute

// sessions are the clients of a UDP listener. Each client address has a session: a
// socket that is connected to its backend, so that replies find their way back.
type sessions struct {
	*service
	conn    *net.UDPConn
	fullLog loglimit.Limit
	cutting loglimit.Limit // of the problem of sessions that end too early

	mu       sync.Mutex // guards byClient
	byClient map[netip.AddrPort]*session
	byUse    recency // has the same sessions
}

type session struct {
	older, newer *session // in byUse

	client  netip.AddrPort
	backend *Backend
	conn    *net.UDPConn
	// source is the control message that replies from the address that the client
	// used; nil: the system chooses.
	source []byte

	began    time.Time
	hasReply atomic.Bool
}

// replyTime is how long a client may still wait for the first reply of a session.
const replyTime = 2 * time.Second

// awaitsReply reports whether the client loses something if the session ends now. Some protocols, such
// as syslog, have no replies.
func (ses *session) awaitsReply() bool {
	return !ses.hasReply.Load() && ses.backend.Received.Load() > 0 && time.Since(ses.began) < replyTime
}

// runUDP serves datagrams until ctx is done, or a backend on this host needs the port.
func (s *service) runUDP(ctx context.Context) {
	cfg := s.cfg.Load()
	all := &sessions{service: s, byClient: map[netip.AddrPort]*session{}}
	listen := func() (err error) {
		all.conn, err = s.opts.Sockets.ListenPacket(ctx, net.ListenConfig{Control: netio.ReportDestination}, networkOf(cfg), cfg.Listen.String())
		return err
	}
	if !s.bind(ctx, listen) {
		return
	}
	s.log.Info("proxy is listening", "address", cfg.Listen, "network", "udp")
	s.setCut(all.cut)
	var running sync.WaitGroup
	running.Go(func() {
		all.read(&running)
		all.cut(func(*Backend) bool { return true })
	})
	s.holdPort(ctx)
	all.conn.Close()
	running.Wait()
}

// read forwards the clients' datagrams until the socket is closed.
func (s *sessions) read(replying *sync.WaitGroup) {
	buf, control := make([]byte, maxDatagram), make([]byte, netio.ControlSize)
	for {
		n, oob, _, client, err := s.conn.ReadMsgUDPAddrPort(buf, control)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue // an ICMP error for an earlier reply
		}
		for range maxTries {
			ses := s.of(client, control[:oob], replying)
			if ses == nil || s.pass(ses, buf[:n]) {
				break
			}
		}
	}
}

// maxTries is how many backends are tried for one datagram.
const maxTries = 5

// pass sends a client's datagram to its backend. It returns false when the session
// has ended, so that the datagram can go to another backend.
func (s *sessions) pass(ses *session, datagram []byte) bool {
	n, err := ses.conn.Write(datagram)
	switch {
	case err == nil:
		ses.backend.Sent.Add(int64(n))
		ses.conn.SetReadDeadline(time.Now().Add(s.idle())) // then it ends sooner
		return true
	case errors.Is(err, net.ErrClosed):
		s.forget(ses) // cut or expired just now
		return false
	case unreachable(err):
		// The kernel reports an ICMP error for an earlier datagram now; this datagram
		// was not sent.
		s.failed(ses.backend, time.Now(), err)
		s.forget(ses)
		return false
	}
	return true // an error of this datagram alone, such as its size
}

// unreachable reports whether the error means that the backend is not there.
func unreachable(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// forget ends a session. The client's next datagram starts a new one.
func (s *sessions) forget(ses *session) {
	ses.conn.Close() // before the lock: it waits for a reply that is being sent
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end(ses)
}

// end is forget for callers that hold mu.
func (s *sessions) end(ses *session) {
	ses.conn.Close()
	if s.byClient[ses.client] == ses {
		delete(s.byClient, ses.client)
		s.byUse.remove(ses)
	}
}

// makeRoom ends the sessions that were idle longest, until max-conns allows another one. Most DNS
// queries come from a new port, and leave a session that nobody needs. Callers hold mu.
func (s *sessions) makeRoom() {
	for limit := s.cfg.Load().MaxConns; len(s.byClient) >= limit; {
		s.endIdlest("it has reached max-conns")
		if s.fullLog.Allow() {
			s.log.Info("proxy ends the sessions that were idle longest: max-conns sessions are open", "max-conns", limit, "suppressed", s.fullLog.Suppressed())
		}
	}
}

// endIdlest ends the session that was idle longest, because of a limit. Callers hold mu.
func (s *sessions) endIdlest(why string) {
	ses := s.byUse.idlest()
	if ses.awaitsReply() && s.cutting.Allow() {
		s.raised.Raise(problem.SessionsCut.With(s.about(why)))
	}
	s.end(ses)
}

func (s *sessions) idle() time.Duration {
	if d := s.cfg.Load().IdleTimeout; d > 0 {
		return d
	}
	return udpIdle
}

// of returns the session of a client, a new one if there is none, or nil when no
// session is possible.
func (s *sessions) of(client netip.AddrPort, control []byte, replying *sync.WaitGroup) *session {
	client = netip.AddrPortFrom(client.Addr().Unmap(), client.Port())
	s.mu.Lock()
	defer s.mu.Unlock()
	if ses := s.byClient[client]; ses != nil {
		s.byUse.touch(ses)
		return ses
	}
	var tried []*Backend
	for {
		b := s.pool.Pick(client.Addr(), tried)
		if b == nil {
			s.pool.Recheck(time.Now()) // for the datagram that the client repeats
			s.noBackend(client, len(tried))
			return nil
		}
		s.makeRoom()
		conn, err := dialUDP(b)
		if errors.Is(err, errReserve) && len(s.byClient) > 0 {
			s.endIdlest("it has reached LimitNOFILE")
			conn, err = dialUDP(b)
		}
		if err != nil {
			b.Active.Add(-1)
			if isShortage(err) {
				s.noDescriptors(err) // not the backend's fault
				return nil
			}
			tried = append(tried, b)
			s.failed(b, time.Now(), err)
			continue
		}
		b.Total.Add(1)
		s.open.Add(1)
		s.total.Add(1)
		ses := &session{client: client, backend: b, conn: conn, source: slices.Clone(netio.ReplySource(control)), began: time.Now()}
		s.byClient[client] = ses
		s.byUse.add(ses)
		replying.Go(func() { s.reply(ses) })
		return ses
	}
}

// dialUDP opens the socket of a session.
func dialUDP(b *Backend) (*net.UDPConn, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(b.Addr))
	if err == nil && netio.UsesReserve(conn) {
		conn.Close()
		return nil, errReserve
	}
	return conn, err
}

// isShortage reports whether the error means that this host lacks descriptors or memory.
func isShortage(err error) bool {
	shortages := []error{errReserve, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM}
	return slices.ContainsFunc(shortages, func(shortage error) bool { return errors.Is(err, shortage) })
}

// reply sends the backend's datagrams to the client until the session ends.
func (s *sessions) reply(ses *session) {
	ses.conn.SetReadDeadline(time.Now().Add(s.idle())) // then it ends sooner
	if err := s.replies(ses); unreachable(err) {
		s.failed(ses.backend, time.Now(), err) // the port is closed
	}
	s.forget(ses)
	ses.backend.Active.Add(-1)
	s.ended()
}

// replies sends them until the session ends. A waiting session holds no buffer,
// because there may be as many sessions as max-conns.
func (s *sessions) replies(ses *session) error {
	raw, err := ses.conn.SyscallConn()
	if err != nil {
		return err
	}
	for first := true; ; first = false {
		var failure error
		err := raw.Read(func(fd uintptr) bool {
			buf := datagrams.Get().(*[maxDatagram]byte)
			defer datagrams.Put(buf)
			n, err := syscall.Read(int(fd), buf[:])
			if errors.Is(err, syscall.EAGAIN) {
				return false
			}
			if failure = err; err != nil {
				return true
			}
			ses.hasReply.Store(true)
			ses.backend.Received.Add(int64(n))
			s.conn.WriteMsgUDPAddrPort(buf[:n], ses.source, ses.client) // UDP promises nothing
			return true
		})
		if err = cmp.Or(err, failure); err != nil {
			return err
		}
		s.byUse.touch(ses)
		if first {
			s.answered(ses.backend, time.Now())
		}
		ses.conn.SetReadDeadline(time.Now().Add(s.idle())) // then it ends sooner
	}
}

// maxDatagram is more than the longest datagram.
const maxDatagram = 64 << 10

var datagrams = sync.Pool{New: func() any { return new([maxDatagram]byte) }}

// cut ends the sessions with backends that match.
func (s *sessions) cut(match func(*Backend) bool) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ses := range s.byClient {
		if match(ses.backend) {
			s.end(ses)
			n++
		}
	}
	return n
}
