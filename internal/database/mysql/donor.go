package mysql

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/dbreport"
)

// donor sends MariaDB's data to other data hosts, because mariadb-backup can read only the files of
// its own host. It listens from the time this host becomes the primary until Close.
type donor struct {
	opts            *Options
	dir             *datadir.Dir
	install         *installation
	tasks           *tasks
	barrier         *writeBarrier
	primaryProblems *problem.Set
	connector       *connector
	accounts        *accounts

	sending  atomic.Int32 // the number of copies that this daemon is sending
	mu       sync.Mutex   // guards listener
	listener net.Listener
}

// copyPort is where the primary sends its data, unless the port is in use. Galera uses it for the
// same purpose.
const copyPort = 4444

// sendingLock names the lock that all processes that send a copy share.
const sendingLock = "sending"

// port returns the donor's port, or 0 if it does not listen.
func (d *donor) port() uint16 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.listener == nil {
		return 0
	}
	return d.listener.Addr().(*net.TCPAddr).AddrPort().Port()
}

// isSending reports whether another host is receiving a copy from this host. An earlier daemon can
// have begun it.
func (d *donor) isSending() bool { return d.sending.Load() > 0 || d.dir.IsShared(sendingLock) }

// listen lets other hosts copy the data of this primary, until Close.
func (d *donor) listen() {
	if !d.install.maria || d.port() != 0 {
		return
	}
	l, err := net.Listen("tcp", netip.AddrPortFrom(d.opts.Self, copyPort).String())
	if err != nil {
		l, err = net.Listen("tcp", netip.AddrPortFrom(d.opts.Self, 0).String())
	}
	closed := cannotListen.With(problem.Failure{Error: err})
	d.primaryProblems.Report(err != nil, choreProblem(d.opts.Alias, "offer copies of the data", closed.Err()))
	if err != nil {
		d.opts.Log.Warn("database: other hosts cannot copy the data of this one",
			"error", err, "problem", dbreport.Undone.Code)
		return
	}
	d.mu.Lock()
	d.listener = l
	d.mu.Unlock()
	d.tasks.group.Go(func() {
		<-d.tasks.ctx.Done()
		l.Close()
	})
	d.tasks.group.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			d.tasks.group.Go(func() {
				conn := tls.Server(conn, copyTLSConfig(d.opts.Keys(), probeProtocol, detachedProtocol))
				defer conn.NetConn().Close()
				if err := d.serve(d.tasks.ctx, conn); err != nil {
					d.opts.Log.Warn("database: a copy for another host has failed",
						"host", conn.RemoteAddr(), "error", err)
				}
			})
		}
	})
}

// serve authenticates another host, and sends it the data.
func (d *donor) serve(ctx context.Context, conn *tls.Conn) error {
	shaking, cancelShaking := context.WithTimeout(ctx, stepTimeout)
	defer cancelShaking()
	if err := conn.HandshakeContext(shaking); errors.Is(err, io.EOF) { // somebody only tries the port
		return nil
	} else if err != nil {
		return err
	} else if conn.ConnectionState().NegotiatedProtocol == probeProtocol {
		_ = conn.CloseWrite() // the other host may have closed it first
		return nil
	}
	d.sending.Add(1)
	defer d.sending.Add(-1)
	c, err := d.connector.connect(ctx)
	if err != nil {
		return err
	}
	// After RESET MASTER, the copy would have transactions that the log of this host lacks, and
	// could not follow.
	if verifyAppliedIsLogged(ctx, c) != nil {
		d.barrier.lower()
		err = c.exec(ctx, "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	}
	if err == nil && c.login.password != d.connector.daemonLogin(d.opts.Keys()[0]).password {
		d.accounts.invalidatePasswords()
		err = d.accounts.ensureBase(ctx, c)
	}
	c.close()
	switch {
	case err != nil:
		return err
	case d.opts.Workers == nil:
		return d.send(ctx, conn.NetConn())
	}
	return d.opts.Workers.Send(ctx, conn.NetConn().(*net.TCPConn), d.send)
}

// send sends a copy with detachedProtocol. It can run in a worker process.
func (d *donor) send(ctx context.Context, raw net.Conn) error {
	release, _ := d.dir.Share(sendingLock) // the daemon that began this copy knows of it anyway
	defer release()
	conn := tls.Client(raw, copyTLSConfig(d.opts.Keys()))
	shaking, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := conn.HandshakeContext(shaking); err != nil {
		return err
	}
	if err := binary.Write(stallLimitedConn{Conn: conn}, binary.BigEndian, d.estimateSize()); err != nil {
		return err
	}
	return d.streamBackup(ctx, conn)
}

// estimateSize returns roughly how many bytes a copy has: the directories of the databases, and the
// tablespaces beside them.
func (d *donor) estimateSize() (size uint64) {
	_ = d.install.owner.Do(func() error { // an estimate may lack files
		for _, pattern := range []string{"[^.]*/*", "ibdata*", "undo*"} {
			files, _ := fs.Glob(os.DirFS(d.opts.DataDir), pattern) // the patterns are valid
			for _, name := range files {
				if info, err := os.Stat(filepath.Join(d.opts.DataDir, name)); err == nil {
					size += uint64(info.Size())
				}
			}
		}
		return nil
	})
	return size
}

// streamBackup sends the output of mariadb-backup. Only a complete copy ends with a clean TLS
// shutdown.
func (d *donor) streamBackup(ctx context.Context, conn *tls.Conn) error {
	defer context.AfterFunc(ctx, func() { conn.NetConn().Close() })()
	// mariadb-backup does not run as root: it loads the plugins that the server names.
	account := d.connector.daemonLogin(d.opts.Keys()[0])
	cmd := d.install.command(ctx, d.install.toolPath("mariadb-backup"),
		"--backup", "--stream=mbstream",
		"--datadir="+d.opts.DataDir, "--socket="+d.install.socket, "--user="+account.name)
	cmd.Env = append(cmd.Env, "MYSQL_PWD="+string(account.password)) // other users can read its arguments
	var log tailBuffer
	cmd.Stdout, cmd.Stderr = stallLimitedConn{Conn: conn}, &log
	if err := cmd.Run(); err != nil {
		conn.NetConn().Close()
		return fmt.Errorf("mariadb-backup --backup: %w: %s", err, backupError(string(log)))
	}
	return conn.CloseWrite()
}

// stallLimitedConn ends a copy when the peer reads nothing for stallTimeout. The peer may have lost
// power, which the kernel reports after a quarter of an hour, and near its end a copy blocks the
// commits of this server.
type stallLimitedConn struct{ net.Conn }

const stallTimeout = 20 * time.Second

func (c stallLimitedConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
