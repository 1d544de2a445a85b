package redis

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
	"murakumo/internal/lib/ports"
	"murakumo/internal/lib/procstat"
)

// process is the process of the server, as the kernel identifies it. A pid file is never read: the
// server can write any number there.
type process struct {
	*os.Process
	name    string
	uid     int
	started time.Duration // since the boot
	exiting bool          // it ends, or is a zombie
}

func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // each kernel has this clock
	return time.Duration(now.Nano())
}

// process returns the server that listens at the port. The caller releases it. The port comes from
// the configuration, so a user that can write that file may make root act only on a process of that
// user.
func (l localServer) process(s settings) (process, error) {
	for _, host := range l.addresses(s) {
		found, _ := ports.User("tcp", netip.AddrPortFrom(host, s.port))
		pid, err := strconv.Atoi(found.PID)
		if err != nil || pid == os.Getpid() || !isServerName(found.Name) {
			continue
		}
		p, err := openProcess(pid)
		if err != nil {
			return p, err
		}
		if err := l.checkWriters(s, p); err != nil {
			p.Release()
			return process{}, err
		}
		return p, nil
	}
	return process{}, fmt.Errorf("no process of Redis listens at port %d", s.port)
}

func isServerName(name string) bool {
	return strings.Contains(name, "redis") || strings.Contains(name, "valkey")
}

// checkWriters returns an error if any user other than root and the owner of the process can change
// the configuration.
func (l localServer) checkWriters(s settings, p process) error {
	for _, w := range s.writers {
		if w.uid != p.uid {
			return foreignFile.With(fileWriter{File: l.configPath, User: fmt.Sprint(p.uid), Writer: w.String()}).Err()
		}
	}
	return nil
}

// checkKill returns why [localServer.kill] would refuse. It runs each second, so it does not search
// all processes: it trusts the pid that the server has reported, and only reads. The pid of a
// server in a container means nothing on the host.
func (l localServer) checkKill(s settings, pid int) error {
	p, err := openProcess(pid)
	if err != nil {
		return nil
	}
	defer p.Release()
	if !isServerName(p.name) {
		return nil
	}
	return l.checkWriters(s, p)
}

// openProcess gets a handle on a process before it reads about it, so a signal cannot reach a later
// process with the same pid.
func openProcess(pid int) (p process, err error) {
	p.Process, err = os.FindProcess(pid)
	if err != nil {
		return p, err
	}
	status, statusErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	stat, statErr := procstat.Read(pid)
	_, uid, _ := strings.Cut(string(status), "\nUid:")
	_, uidErr := fmt.Sscan(uid, &p.uid)
	if errors.Join(statusErr, statErr, uidErr) != nil {
		p.Release()
		return process{}, fmt.Errorf("process %d has ended", pid)
	}
	p.name, _, _ = strings.Cut(strings.TrimPrefix(string(status), "Name:\t"), "\n")
	p.started = stat.Started
	p.exiting = stat.IsExiting
	return p, nil
}

// kill ends the server with SIGKILL.
func (l localServer) kill(s settings) error {
	p, err := l.process(s)
	if err == nil {
		defer p.Release()
		err = p.Kill()
	}
	if err != nil {
		return fmt.Errorf("kill the Redis server, which does not obey: %w", err)
	}
	return nil
}

// disconnectClients closes the connections of the server. It keeps doing so for a moment, because
// clients reconnect at once.
func (l localServer) disconnectClients(s settings) error {
	p, err := l.process(s)
	if err != nil {
		return err
	}
	defer p.Release()
	_, err = netio.EndConnectionsOf(p.uid, s.port, time.Now().Add(200*time.Millisecond))
	return err
}
