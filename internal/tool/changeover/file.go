package changeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"murakumo/internal/config"
	"murakumo/internal/config/setup/keepalived"
	"murakumo/internal/host/machine"
	"murakumo/internal/lib/program"
	"murakumo/internal/lib/textfile"
)

// This file gives the translation of a keepalived.conf what it needs of this host.

// maxKeepalived is the limit in bytes of a keepalived.conf together with the files that it includes.
const maxKeepalived = 4 << 20

// File is a keepalived.conf with the files that it includes.
type File struct {
	path       string
	statements []*keepalived.Statement
	remarks    []keepalived.Remark
	start      keepalivedStart
	process    processID // of keepalived, 0 if none runs
	// dump asks that process, at the first call.
	dump func() (*keepalived.Dump, error)
}

// Read reads a keepalived.conf as the keepalived of this host does.
func Read(ctx context.Context, path string) (File, error) {
	f := File{path: path, process: findKeepalived(path)}
	f.start = startOf(ctx, f.process)
	f.dump = sync.OnceValues(func() (*keepalived.Dump, error) { return f.process.dump(ctx) })
	text, err := textfile.ReadStream(path, maxKeepalived)
	if err != nil {
		return f, err
	}
	room, excess := maxKeepalived-len(text), ""
	name, _ := os.Hostname()
	name, _, _ = strings.Cut(name, ".")
	f.statements, f.remarks = keepalived.Read(keepalived.File{Path: path, Text: text}, cmp.Or(f.start.flags.ID(), name), func(pattern string) (all []keepalived.File) {
		found, _ := filepath.Glob(pattern)
		for _, name := range found {
			switch text, _, err := textfile.Read(name, room); {
			case errors.Is(err, textfile.ErrTooLarge):
				excess = cmp.Or(excess, name)
			case err == nil:
				room -= len(text)
				all = append(all, keepalived.File{Path: name, Text: text})
			}
		}
		return all
	})
	if excess != "" {
		return f, fmt.Errorf("%s and the files that it includes are larger than %d MiB: is it right to include %s?", path, maxKeepalived>>20, excess)
	}
	return f, nil
}

// PID returns the main process of keepalived, or 0 if none runs.
func (f File) PID() int { return int(f.process) }

// onHost returns a host with the flags of its keepalived.
func (f File) onHost(host keepalived.Host) keepalived.Host {
	host.Flags = f.start.flags
	return host
}

// Translate returns the translation for a host, or an error if it is empty or a remark blocks.
func (f File) Translate(host keepalived.Host) (keepalived.Translation, error) {
	tr := keepalived.Translate(f.statements, f.onHost(host))
	tr.Remarks = slices.Concat(f.remarks, tr.Remarks)
	if other := f.start.flags.File(); f.path == DefaultFile && other != "" && !f.start.uses(f.path) {
		return tr, fmt.Errorf("nothing was changed, because keepalived does not read %s: %s has -f %s. Name that file after --from", f.path, f.start.flags.Source, other)
	}
	switch {
	case tr.Blocked():
		return tr, Blocked(tr, f.path)
	case tr.Text == "":
		return tr, fmt.Errorf("%s has no vrrp_instance and no virtual_server that could be translated%s", f.path, said(tr.Remarks))
	case f.process == 0 || !tr.HasInstances():
		return tr, nil
	}
	remarks, err := f.compare(tr, host)
	tr.Remarks = append(tr.Remarks, remarks...)
	return tr, err
}

// compare returns an error if keepalived runs with this file, and has understood it in another way. A copy differs on purpose, so
// its differences are advice.
func (f File) compare(tr keepalived.Translation, host keepalived.Host) ([]keepalived.Remark, error) {
	dump, err := f.dump()
	if err != nil {
		return []keepalived.Remark{{Place: keepalived.Place{File: f.path}, Text: fmt.Sprintf("is not compared with the running keepalived: %v", err)}}, nil
	}
	remarks := tr.Differences(dump, host)
	if blocking := slices.DeleteFunc(slices.Clone(remarks), func(r keepalived.Remark) bool { return !r.Blocks }); len(blocking) > 0 && f.start.uses(f.path) {
		return nil, fmt.Errorf("nothing was changed, because the translation is not what keepalived does now:\n%s\n\n"+
			"If the file was edited since keepalived has read it, run systemctl reload keepalived, or undo the edit. Otherwise keepalived ignores a statement, "+
			"and its log says why: correct or remove that. Then run the same command again. "+
			"If the translation is what you want, copy the file in its directory, and name the copy after --from", said(blocking))
	}
	for i := range remarks {
		remarks[i].Blocks = false
	}
	return remarks, nil
}

// ThisHost returns what a translation has to know about this host. daemon is the configuration of
// a daemon that runs here already, or nil. Its ports are not in the way.
func ThisHost(daemon *config.Config) keepalived.Host {
	own := machine.OwnAddresses()
	return keepalived.Host{
		Find: func(name string) string {
			found, _ := exec.LookPath(name)
			return found
		},
		Resolve: resolved,
		Group: func(name string) string {
			u, err := user.Lookup(name)
			if err != nil {
				return ""
			}
			return u.Gid
		},
		Own: func(a netip.Addr) bool { return slices.Contains(own, a) },
		Taken: func(listen netip.AddrPort, udp bool) bool {
			return !listensAt(daemon, listen, udp) && isTaken(listen, udp)
		},
		Scripts: program.Scripts,
		Examine: program.ExamineScripts,
	}
}

// listensAt reports whether a daemon has a port at an address, for a listener or for DNS.
func listensAt(daemon *config.Config, at netip.AddrPort, udp bool) bool {
	return daemon != nil && (daemon.DNS.Port == at.Port() || slices.ContainsFunc(daemon.Proxies, func(p config.Proxy) bool {
		return p.UDP == udp && config.ReachesListener(at, p.Listen, func(netip.Addr) bool { return true })
	}))
}

// isTaken reports whether a program has a port at an address, which need not be on this host now.
// It only binds a socket, so that no client can connect to it.
func isTaken(at netip.AddrPort, udp bool) bool {
	family, kind := unix.AF_INET6, unix.SOCK_STREAM
	var address unix.Sockaddr = &unix.SockaddrInet6{Port: int(at.Port()), Addr: at.Addr().As16()}
	if at.Addr().Is4() {
		family, address = unix.AF_INET, &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}
	}
	if udp {
		kind = unix.SOCK_DGRAM
	}
	fd, err := unix.Socket(family, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	err = unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_FREEBIND, 1)
	if err == nil && !udp {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) // closed connections do not count
	}
	return err == nil && errors.Is(unix.Bind(fd, address), unix.EADDRINUSE)
}

// said returns remarks as further lines of an error.
func said(remarks []keepalived.Remark) string {
	var text strings.Builder
	for _, r := range remarks {
		text.WriteString("\n" + r.String())
	}
	return text.String()
}

// Blocked returns the error for a translation whose remarks prevent the change-over.
func Blocked(tr keepalived.Translation, from string) error {
	return fmt.Errorf("nothing was changed, because a service would break. Correct this:\n%s\n\n"+
		"Then run the same command again, and it goes on with the change-over. To leave %s as it is, correct a copy in its directory, and name that after --from",
		said(slices.DeleteFunc(slices.Clone(tr.Remarks), func(r keepalived.Remark) bool { return !r.Blocks })), from)
}
