package synprobe

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// ownNetwork lets a test run in a network of its own. No machine answers behind eth0.
func ownNetwork(t *testing.T) (inside bool) {
	if !needs.OwnNetwork(t) {
		return false
	}
	for _, command := range []string{
		"link set lo up", "link add eth0 type veth peer name cable", "link set eth0 up", "link set cable up",
		"address add 192.0.2.1/24 dev eth0", "address add 2001:db8::1/64 dev eth0 nodad",
	} {
		if out, err := needs.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", command, err, out)
		}
	}
	return true
}

func listen(t *testing.T) net.Listener {
	server, err := net.Listen("tcp", ":8080")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return server
}

// TestProbe: one call tells all results apart, and the first connection that the server gets is that of a client.
func TestProbe(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	server := listen(t)
	var targets []netip.AddrPort
	var want []Result
	for target, result := range map[string]Result{
		"192.0.2.1:8080": Accepted, "[2001:db8::1]:8080": Accepted, "[::ffff:192.0.2.1]:8080": Accepted,
		"192.0.2.1:8081": Refused, "[2001:db8::1]:8081": Refused,
		"192.0.2.2:8080": Silent, "[2001:db8::2]:8080": Silent,
		"198.51.100.1:8080": NotProbed, "0.0.0.0:8080": NotProbed,
	} {
		targets = append(targets, netip.MustParseAddrPort(target))
		want = append(want, result)
	}
	got, err := Probe(t.Context(), targets, time.Second)
	if !slices.Equal(got, want) || !errors.Is(err, syscall.ENETUNREACH) {
		t.Errorf("%v:\n got %v, %v\nwant %v", targets, got, err, want)
	}

	client, err := net.Dial("tcp", "192.0.2.1:8080")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	first, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if first.RemoteAddr().String() != client.LocalAddr().String() {
		t.Errorf("the server has noticed the probe from %v", first.RemoteAddr())
	}
}

// TestManyPorts: no response is lost in the buffer of the socket.
func TestManyPorts(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	var targets []netip.AddrPort
	for port := range uint16(3000) {
		targets = append(targets, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), 1000+port))
	}
	got, err := Probe(t.Context(), targets, 30*time.Second)
	if i := slices.IndexFunc(got, func(r Result) bool { return r != Refused }); i >= 0 {
		t.Errorf("%v: got %v, %v", targets[i], got[i], err)
	}
}

// TestNotProbed: neither a cancelled probe nor a missing capability looks like silence.
func TestNotProbed(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	silent := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.2:8080")}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if got, err := Probe(ctx, silent, time.Hour); got[0] != NotProbed || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("cancelled: got %v, %v", got, err)
	}

	const nobody = 65534
	if err := syscall.Seteuid(nobody); err != nil {
		t.Fatal(err)
	}
	defer syscall.Seteuid(0)
	if got, err := Probe(t.Context(), silent, time.Second); got[0] != NotProbed || !errors.Is(err, os.ErrPermission) {
		t.Errorf("without CAP_NET_RAW: got %v, %v", got, err)
	}
}

// TestOtherSegments: only the response to our SYN counts.
func TestOtherSegments(t *testing.T) {
	server, us := netip.MustParseAddrPort("192.0.2.2:80"), netip.MustParseAddrPort("192.0.2.1:40000")
	response := synSegment(server, us, 7)
	response[flagsAt] = syn | ack
	response[acknowledgedAt+3] = 2
	for name, c := range map[string]struct {
		segment  []byte
		port     uint16
		sequence uint32
		want     Result
	}{
		"the response":       {response, us.Port(), 1, Accepted},
		"another connection": {response, us.Port(), 2, Silent},
		"another port":       {response, 40001, 1, Silent},
		"a piece":            {response[:optionsAt-1], us.Port(), 1, Silent},
	} {
		if _, got := parseResponse(c.segment, c.port, c.sequence); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
