package e2e

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// addressChange is the report of a kernel that the address of an alias came or went.
type addressChange struct {
	at     time.Time
	alias  mixedAlias
	host   string
	added  bool
	others []string // the other hosts that had the address at that moment
}

func (c addressChange) String() string {
	verb := "loses"
	if c.added {
		verb = "adds"
	}
	return fmt.Sprintf("%s %s %s%s", c.host, verb, c.alias.name, either(len(c.others) > 0, fmt.Sprintf(", which %v has", c.others)))
}

// addressWatch follows the addresses of all hosts. One socket receives the reports of all namespaces, so their order is the true
// one, and the shortest overlap shows however late the test reads them.
type addressWatch struct {
	mu      sync.Mutex          // guards what follows
	holders map[string][]string // by alias
	changes []addressChange
	changed time.Time
}

// watchAddresses begins to watch. No host may have an address of an alias yet.
func watchAddresses(t *testing.T, l *lab) *addressWatch {
	hosts := map[int]string{} // by the number that their namespace has in the namespace of the bridge
	var socket *os.File
	must(t, inNetwork(l.bridge, func() (err error) {
		for _, h := range l.hosts {
			id, err := namespaceID(h.ns)
			if err != nil {
				return err
			}
			hosts[id] = h.name
		}
		socket, err = subscribeToAddresses()
		return err
	}))
	w := &addressWatch{holders: map[string][]string{}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := w.read(socket, hosts); t.Context().Err() == nil {
			t.Errorf("reports about addresses are lost: %v", err)
		}
	}()
	t.Cleanup(func() { socket.Close(); <-done })
	return w
}

// namespaceID returns the number of a namespace in the present one. It has one if a cable leads there.
func namespaceID(name string) (int, error) {
	ns, err := netns.GetFromName(name)
	if err != nil {
		return 0, err
	}
	defer ns.Close()
	return netlink.GetNetNsIdByFd(int(ns))
}

func subscribeToAddresses() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "netlink"), errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_LISTEN_ALL_NSID, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 8<<20),
		unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_IPV4_IFADDR}))
}

// read notes the reports until the socket fails or is closed.
func (w *addressWatch) read(socket *os.File, hosts map[int]string) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	data, control := make([]byte, 1<<16), make([]byte, 64)
	for {
		var n, controlLen int
		var failed error
		err := raw.Read(func(fd uintptr) bool {
			n, controlLen, _, _, failed = unix.Recvmsg(int(fd), data, control, 0)
			return failed != unix.EAGAIN
		})
		if err := errors.Join(err, failed); err != nil {
			return err
		}
		from, err := unix.ParseSocketControlMessage(control[:controlLen])
		if err != nil {
			return err
		}
		if len(from) == 0 { // the bridge itself
			continue
		}
		if err := w.parse(hosts[int(binary.NativeEndian.Uint32(from[0].Data))], data[:n]); err != nil {
			return err
		}
	}
}

func (w *addressWatch) parse(host string, data []byte) error {
	messages, err := syscall.ParseNetlinkMessage(data)
	for _, m := range messages {
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil {
			return err
		}
		for _, a := range attributes {
			if a.Attr.Type != unix.IFA_LOCAL {
				continue
			}
			address := net.IP(a.Value).String()
			if i := slices.IndexFunc(mixedAliases, func(a mixedAlias) bool { return a.address == address }); i >= 0 {
				w.note(addressChange{at: time.Now(), alias: mixedAliases[i], host: host, added: m.Header.Type == unix.RTM_NEWADDR})
			}
		}
	}
	return err
}

func (w *addressWatch) note(c addressChange) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.holders[c.alias.name]
	if slices.Contains(before, c.host) == c.added {
		return // only its lifetime is new
	}
	c.others = slices.DeleteFunc(slices.Clone(before), func(name string) bool { return name == c.host })
	w.holders[c.alias.name] = c.others
	if c.added {
		w.holders[c.alias.name] = append(slices.Clone(c.others), c.host)
	}
	w.changes, w.changed = append(w.changes, c), c.at
}

func (w *addressWatch) holdersOf(alias string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.holders[alias]
}

func (w *addressWatch) lastChange() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

// takeChanges returns the changes since the last call.
func (w *addressWatch) takeChanges() []addressChange {
	w.mu.Lock()
	defer w.mu.Unlock()
	changes := w.changes
	w.changes = nil
	return changes
}
