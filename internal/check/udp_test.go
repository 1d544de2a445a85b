package check

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// udpServer responds to each packet with the packets that f returns. reached gets an element
// for each packet.
func udpServer(t testing.TB, f func(request []byte) [][]byte) (port int, reached chan struct{}) {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	reached = make(chan struct{}, 100)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		buf := make([]byte, 64<<10)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			for _, response := range f(buf[:n]) {
				_, _ = conn.WriteTo(response, from)
			}
			reached <- struct{}{}
		}
	}()
	t.Cleanup(func() {
		conn.Close()
		<-ended
	})
	return conn.LocalAddr().(*net.UDPAddr).Port, reached
}

func TestUDPMatch(t *testing.T) {
	echo, _ := udpServer(t, func(request []byte) [][]byte { return [][]byte{append([]byte("echo: "), request...)} })
	twice, _ := udpServer(t, func([]byte) [][]byte { return [][]byte{[]byte("first"), []byte("second")} })
	silent, reached := udpServer(t, func([]byte) [][]byte { return nil })
	big, _ := udpServer(t, func([]byte) [][]byte { return [][]byte{[]byte(strings.Repeat("x", 60000) + "end")} })
	needs.NoLeaks(t)
	p := func(format string, args ...any) Probe { t.Helper(); return compile(t, fmt.Sprintf(format, args...)) }
	succeeds(t, p("udp_match %d, 'hello', '^echo: hello$'", echo))
	succeeds(t, p(`udp_match %d, "\x00\xff", '^echo: \x00.$'`, echo))
	succeeds(t, p("udp_match %d, '', '^echo: $'", echo))
	succeeds(t, p("udp_match %d, 'x', 'xend$'", big))
	succeeds(t, p("udp_match %d, 'x', 'first'", twice))
	fails(t, p("udp_match %d, 'hunter2', 'olleh'", echo), fmt.Sprintf(`udp_match %d, '***', 'olleh': udp 127.0.0.1:%[1]d: no match in the response of 13 bytes: "echo: hunter2"`, echo))
	fails(t, p("udp_match %d, 'x', 'second'", twice), `no match in the response of 5 bytes: "first"`)
	fails(t, p(`udp_match %d, "a\x00b\r\n", 'olleh'`, echo), `no match in the response of 11 bytes: "echo: a\x00b\r\n"`)
	stopsOnCancel(t, p("udp_match %d, 'x', 'x'", silent), reached)
	timesOut(t, p("udp_match %d, 'x', 'x'", silent))
	fails(t, p("udp_match %d, '%s', 'x'", echo, strings.Repeat("x", 66000)), "sending: ", "message too long")

	closed := needs.ClosedPort(t, "udp")
	fails(t, p("udp_match %d, 'x', 'x'", closed), fmt.Sprintf("udp 127.0.0.1:%d: waiting for a response: ", closed), "connection refused")
}
