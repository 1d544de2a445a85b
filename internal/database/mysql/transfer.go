package mysql

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// This file sends the data of MariaDB to other data hosts: mariadb-backup can only read the files of its own host.

// copyPort is where the primary sends its data, if nothing else uses it. Galera has the same for that.
const copyPort = 4444

// donor is where other hosts get a copy. It is open after this host has become a primary.
type donor struct {
	sending  atomic.Int32 // copies
	mu       sync.Mutex   // guards listener
	listener net.Listener
}

// port returns the port of the donor, 0 if it is closed.
func (d *donor) port() uint16 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.listener == nil {
		return 0
	}
	return d.listener.Addr().(*net.TCPAddr).AddrPort().Port()
}

// certificateOf returns a certificate that only hosts with this key of the cluster have.
func certificateOf(key string) (*tls.Certificate, error) {
	private := privateKeyOf(key)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	return &tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: private}, err
}

func privateKeyOf(key string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(database.Secret(key, "mysql copy"))
}

// probe is the protocol of a connection that only tries the handshake. An earlier release does not know it, and begins a copy that nobody reads.
const probe = "murakumo-probe"

// detached is the protocol of a copy that outlives the daemon of the primary. No other process can continue a session of TLS, so a second
// one begins in the same connection, with the roles swapped. The donor then sends the size of its data, in 8 bytes, and the copy.
const detached = "murakumo-detached"

// sending is what the processes share that send a copy.
const sending = "sending"

// isSending reports whether another host gets a copy of this one. An earlier daemon can have begun that.
func (s *Server) isSending() bool { return s.donor.sending.Load() > 0 || s.files.IsShared(sending) }

// handshake returns the settings for one connection, from the present keys. The donor shows its first key, and the other host answers with
// the same one. So a host that has completed its handshake knows that the donor accepts it, although TLS 1.3 would report a refusal later.
func (s *Server) handshake(protocols ...string) *tls.Config {
	keys := s.Keys()
	var shown string // by the other host
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificateOf(keys[0]) },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificateOf(shown) },
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // the key is compared instead of names and times
		VerifyConnection: func(state tls.ConnectionState) error {
			for _, key := range keys {
				if privateKeyOf(key).Public().(ed25519.PublicKey).Equal(state.PeerCertificates[0].PublicKey) {
					shown = key
					return nil
				}
			}
			return errors.New("the other host has another auth-key")
		},
	}
}

// dialDonor connects to the daemon of a primary, and completes the handshake.
func (s *Server) dialDonor(ctx context.Context, from database.Source, protocols ...string) (net.Conn, error) {
	port := parseConnect(from.ConnInfo).copy
	if port == "" {
		return nil, errors.New("it does not send copies yet")
	}
	ctx, cancel := context.WithTimeout(ctx, serverTime)
	defer cancel()
	return (&tls.Dialer{Config: s.handshake(protocols...)}).DialContext(ctx, "tcp", net.JoinHostPort(from.Host.String(), port))
}

// serveCopies lets other hosts copy the data of this primary, until Close.
func (s *Server) serveCopies() {
	if !s.home.maria || s.donor.port() != 0 {
		return
	}
	l, err := net.Listen("tcp", netip.AddrPortFrom(s.Self, copyPort).String())
	if err != nil {
		l, err = net.Listen("tcp", netip.AddrPortFrom(s.Self, 0).String())
	}
	s.ofPrimary.Report(err != nil, s.chore("offer copies of the data", err))
	if err != nil {
		s.Log.Warn("database: other hosts cannot copy the data of this one", "error", err, "problem", database.Undone.Code)
		return
	}
	s.donor.mu.Lock()
	s.donor.listener = l
	s.donor.mu.Unlock()
	s.background.Go(func() {
		<-s.ctx.Done()
		l.Close()
	})
	s.background.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.background.Go(func() {
				conn := tls.Server(conn, s.handshake(probe, detached))
				defer conn.NetConn().Close()
				if err := s.serveCopy(s.ctx, conn); err != nil {
					s.Log.Warn("database: a copy for another host has failed", "host", conn.RemoteAddr(), "error", err)
				}
			})
		}
	})
}

// serveCopy lets another host in, and sends it the data of this one.
func (s *Server) serveCopy(ctx context.Context, conn *tls.Conn) error {
	shaking, cancelShaking := context.WithTimeout(ctx, serverTime)
	defer cancelShaking()
	if err := conn.HandshakeContext(shaking); errors.Is(err, io.EOF) { // an earlier release only tries the port
		return nil
	} else if err != nil {
		return err
	} else if conn.ConnectionState().NegotiatedProtocol == probe {
		_ = conn.CloseWrite() // the other host may have closed it first
		return nil
	}
	s.donor.sending.Add(1)
	defer s.donor.sending.Add(-1)
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	if c.hasLogged(ctx) != nil { // after RESET MASTER, the copy would have transactions that the log of this host lacks, and could not follow
		s.hold.end()
		err = c.exec(ctx, "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	}
	if err == nil && c.door.password != s.localDoor(s.Keys()[0]).password {
		s.settled.Store(new(string)) // so that settle makes all passwords again
		err = s.settle(ctx, c)
	}
	switch c.close(); {
	case err != nil:
		return err
	case conn.ConnectionState().NegotiatedProtocol != detached: // an earlier release
		return s.backUp(ctx, conn)
	case s.Workers == nil:
		return s.Send(ctx, conn.NetConn())
	}
	return s.Workers.Send(ctx, conn.NetConn().(*net.TCPConn), s.Send)
}

// Send is the part of the donor that can outlive the daemon.
func (s *Server) Send(ctx context.Context, raw net.Conn) error {
	if err := s.findSelf(ctx); err != nil {
		return err
	}
	release, _ := s.files.Share(sending) // the daemon that has begun this knows of it anyway
	defer release()
	conn := tls.Client(raw, s.handshake())
	shaking, cancel := context.WithTimeout(ctx, serverTime)
	defer cancel()
	if err := conn.HandshakeContext(shaking); err != nil {
		return err
	}
	if err := binary.Write(impatient{conn}, binary.BigEndian, s.sizeOfTables()); err != nil {
		return err
	}
	return s.backUp(ctx, conn)
}

// sizeOfTables returns about how many bytes a copy has: the folders of the databases, and the tablespaces beside them.
func (s *Server) sizeOfTables() (size uint64) {
	_ = s.home.owner.Do(func() error { // an estimate may lack files
		for _, pattern := range []string{"[^.]*/*", "ibdata*", "undo*"} {
			files, _ := fs.Glob(os.DirFS(s.DataDir), pattern) // the patterns are valid
			for _, name := range files {
				if info, err := os.Stat(filepath.Join(s.DataDir, name)); err == nil {
					size += uint64(info.Size())
				}
			}
		}
		return nil
	})
	return size
}

// backUp sends the data of this host. Only a complete copy ends in the regular way.
func (s *Server) backUp(ctx context.Context, conn *tls.Conn) error {
	defer context.AfterFunc(ctx, func() { conn.NetConn().Close() })()
	account := s.localDoor(s.Keys()[0]) // mariadb-backup does not run as root: it loads the plugins that the server names
	cmd := s.home.command(ctx, s.home.beside("mariadb-backup"), "--backup", "--stream=mbstream", "--datadir="+s.DataDir, "--socket="+s.home.socket, "--user="+account.name)
	cmd.Env = append(cmd.Env, "MYSQL_PWD="+string(account.password)) // others can read its arguments
	var log tail
	cmd.Stdout, cmd.Stderr = impatient{conn}, &log
	if err := cmd.Run(); err != nil {
		conn.NetConn().Close()
		return fmt.Errorf("mariadb-backup --backup: %w: %s", err, toolError(string(log)))
	}
	return conn.CloseWrite()
}

// impatient ends a copy when the other host takes nothing for a while. It may have lost its power, which the kernel reports after a
// quarter of an hour, and near its end a copy blocks the commits of this server.
type impatient struct{ net.Conn }

const stallTime = 20 * time.Second

func (c impatient) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// tail keeps the end of what a program prints.
type tail []byte

// maxOutput is several times what a server prints with --help.
const maxOutput = 1 << 20

func (t *tail) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(b), nil
}

// combined runs a program, and returns the end of all that it prints.
func combined(cmd *exec.Cmd) ([]byte, error) {
	var out tail
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	return out, err
}

// counter reports how many bytes it has got, once a second.
type counter struct {
	advance     func(done, total uint64)
	done, total uint64
	reported    time.Time
}

func (c *counter) Write(b []byte) (int, error) {
	if c.done += uint64(len(b)); time.Since(c.reported) >= time.Second {
		c.reported = time.Now()
		c.advance(c.done, c.total)
	}
	return len(b), nil
}

// receive gets the data of a primary.
func (s *Server) receive(ctx context.Context, from database.Source) error {
	var protocols []string
	if parseConnect(from.ConnInfo).detached {
		protocols = []string{detached}
	}
	conn, err := s.dialDonor(ctx, from, protocols...)
	if err != nil {
		return err
	}
	raw := conn.(*tls.Conn).NetConn()
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	count := &counter{advance: s.ReportProgress}
	if protocols != nil {
		conn = tls.Server(raw, s.handshake())
		if err := binary.Read(conn, binary.BigEndian, &count.total); err != nil {
			return fmt.Errorf("%w: the log of Murakumo on %v may have the reason", err, from.Host)
		}
	}
	s.Log.Info("database: the data are copied", "from", from.Host)
	unpack := s.home.owner.Command(ctx, s.home.beside("mbstream"), "-x", "-C", s.files.Unfinished())
	var log tail
	unpack.Stderr = &log
	in, err := unpack.StdinPipe()
	if err != nil {
		return err
	}
	if err := unpack.Start(); err != nil {
		return err
	}
	if _, err = io.Copy(in, io.TeeReader(conn, count)); err != nil {
		err = fmt.Errorf("%w: the log of Murakumo on %v may have the reason", err, from.Host)
	}
	err = errors.Join(err, in.Close())
	if err2 := unpack.Wait(); err2 != nil {
		err = errors.Join(err, fmt.Errorf("mbstream: %w: %s", err2, service.LastLine(string(log))))
	}
	return err
}
