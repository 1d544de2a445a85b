// Package wan routes between the sites of a test, with a delay. A site is a network namespace with the bridge br0. The first
// one has the subnet 10.0.0.0/24, the second 10.1.0.0/24, and so on.
//
// The test itself carries the packets from one site to the other, through a tun device in each. So the kernel needs no netem.
package wan

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// RoundTrip is what the way between two sites and back takes, on an idle machine.
const RoundTrip = 30 * time.Millisecond

const (
	device = "wan0"
	mtu    = 1500
	// inFlight is how many packets of a site can be on their way.
	inFlight = 8192
)

// Network connects sites. The zero value has none.
type Network struct {
	sites sync.Map // by the second byte of their subnet
	count byte
}

// Site is one end of a Network.
type Site struct {
	Namespace string
	number    byte
	tun       *os.File
	cuts      atomic.Int32 // that are in force
}

// packet is on its way to another site.
type packet struct {
	data []byte
	due  time.Time
}

// Add makes the namespace of a switch the router of the next site, until the test ends.
func (n *Network) Add(t *testing.T, namespace string) *Site {
	t.Helper()
	s := &Site{Namespace: namespace, number: n.count}
	n.count++
	opened := make(chan error)
	go func() {
		runtime.LockOSThread() // no other goroutine gets this thread
		opened <- s.open()
	}()
	if err := <-opened; err != nil {
		t.Fatalf("no router in %s: %v", namespace, err)
	}
	n.sites.Store(s.number, s)
	queue := make(chan packet, inFlight)
	var running sync.WaitGroup
	running.Go(func() { s.read(queue) })
	running.Go(func() { n.deliver(s, queue) })
	t.Cleanup(func() { s.tun.Close(); running.Wait() })
	for _, args := range [][]string{
		// Otherwise a bridge takes the lowest address of its ports. After a new port, hosts would send to a gateway that is gone.
		{"link", "set", "br0", "address", fmt.Sprintf("02:00:00:00:%02x:fe", s.number)},
		{"address", "add", s.Gateway() + "/24", "dev", "br0"},
		{"link", "set", device, "up", "mtu", fmt.Sprint(mtu), "txqueuelen", fmt.Sprint(inFlight)},
		{"route", "add", "10.0.0.0/8", "dev", device},
	} {
		if out, err := needs.Command("ip", append([]string{"-n", namespace}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v\n%s", args, err, out)
		}
	}
	return s
}

// Addr returns an address of the site by its last byte.
func (s *Site) Addr(host int) string { return fmt.Sprintf("10.%d.0.%d", s.number, host) }

// Gateway returns the address for the default route of the hosts.
func (s *Site) Gateway() string { return s.Addr(254) }

// Cut drops all packets from and to other sites without a word, until heal is called. The gateway still answers. Cuts can overlap.
func (s *Site) Cut() (heal func()) {
	s.cuts.Add(1)
	return sync.OnceFunc(func() { s.cuts.Add(-1) })
}

// open turns on forwarding in the namespace, and makes the tun device there. The caller has locked its thread.
func (s *Site) open() error {
	outside, err := netns.Get()
	if err != nil {
		return err
	}
	defer outside.Close()
	inside, err := netns.GetFromName(s.Namespace)
	if err != nil {
		return err
	}
	defer inside.Close()
	if err := netns.Set(inside); err != nil {
		return err
	}
	s.tun, err = openTun()
	forwarding := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0)
	return errors.Join(err, forwarding, netns.Set(outside)) // it can be the main thread, which never ends
}

func openTun() (*os.File, error) {
	request, err := unix.NewIfreq(device)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("make the tun device: %w", err)
	}
	return os.NewFile(uintptr(fd), device), nil
}

// read queues the IPv4 packets that leave the site, until the device is closed.
func (s *Site) read(queue chan<- packet) {
	defer close(queue)
	const headerSize = 20
	for {
		data := make([]byte, mtu)
		size, err := s.tun.Read(data)
		if err != nil {
			return
		}
		if size >= headerSize && data[0]>>4 == 4 {
			queue <- packet{data[:size], time.Now().Add(RoundTrip / 2)}
		}
	}
}

// deliver passes the packets of a site to their destinations when they are due, in order.
func (n *Network) deliver(from *Site, queue <-chan packet) {
	const secondByteOfDestination = 17
	for p := range queue {
		time.Sleep(time.Until(p.due))
		found, _ := n.sites.Load(p.data[secondByteOfDestination])
		if to, ok := found.(*Site); ok && from.cuts.Load() == 0 && to.cuts.Load() == 0 {
			_, _ = to.tun.Write(p.data) // the site may have ended
		}
	}
}
