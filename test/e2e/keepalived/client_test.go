package keepalived

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// namePort is where each machine answers each line with its name. The test itself listens there.
const namePort = "7007"

// quiet turns TCP keepalive off. A firewall that has taken over resets a connection if it hears the server first.
const quiet = -1

// client is a program on the switch that keeps a connection open.
type client struct {
	net.Conn
	got []string // in the present event
}

// within runs a function in a network namespace. The sockets that it opens stay there.
func (l *lab) within(network string, do func()) {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // it ends with this goroutine
		file, err := os.Open("/run/netns/" + network)
		if err == nil {
			defer file.Close()
			err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			do()
		}
		done <- err
	}()
	l.must(<-done)
}

// serve gives the switch the addresses of the clients and of a further server, and lets all machines answer at namePort.
func (l *lab) serve() {
	l.run("sh", "-ec", `ip -n $1 link set lo up; ip -n $1 address add 10.0.0.50/24 dev br0; ip -n $1 address add 10.0.0.60/24 dev br0
		ip -n $1 address add fd00::50/64 dev br0 nodad`, "serve", l.name)
	l.answerAs("the server", l.name)
	for _, h := range l.hosts {
		l.answerAs(h.name, h.network)
	}
}

func (l *lab) answerAs(name, network string) {
	for _, protocol := range []string{"tcp4", "tcp6"} {
		var server net.Listener
		var err error
		l.within(network, func() {
			server, err = (&net.ListenConfig{KeepAlive: quiet}).Listen(l.t.Context(), protocol, ":"+namePort)
		})
		l.must(err)
		l.t.Cleanup(func() { server.Close() })
		go func() {
			for c, err := server.Accept(); err == nil; c, err = server.Accept() {
				go func() {
					defer c.Close()
					defer context.AfterFunc(l.t.Context(), func() { c.Close() })()
					for lines := bufio.NewScanner(c); lines.Scan(); {
						fmt.Fprintln(c, name)
					}
				}()
			}
		}()
	}
}

// dial connects from the switch. The kernel of a host answers at any load, so the time is only for a lost packet or two.
func (l *lab) dial(to string) (c net.Conn, err error) {
	l.within(l.name, func() { c, err = (&net.Dialer{Timeout: 4 * time.Second, KeepAlive: quiet}).Dial("tcp", to) })
	return c, err
}

// request returns the first line of the response to a request, or what happens in its place.
func request(c net.Conn, text string) string {
	c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := c.Write([]byte(text)); err != nil {
		return failure(err)
	}
	line, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		return failure(err)
	}
	return "an answer: " + strings.TrimSpace(line)
}

func failure(err error) string {
	switch {
	case errors.Is(err, unix.ECONNREFUSED):
		return "a refusal"
	case errors.Is(err, unix.ECONNRESET), errors.Is(err, unix.EPIPE):
		return "a reset"
	}
	return "no answer"
}

// ask returns what a new client gets.
func (l *lab) ask(vip, port, text string) string {
	c, err := l.dial(net.JoinHostPort(vip, port))
	if err != nil {
		return failure(err)
	}
	defer c.Close()
	return request(c, text)
}

// connect opens the connection of the client, which writes once.
func (l *lab) connect(to string) {
	c, err := l.dial(to)
	l.must(err)
	l.t.Cleanup(func() { c.Close() })
	l.client.Conn = c
	l.write()
}

func (l *lab) write() { l.client.got = []string{"the client gets " + request(l.client, "\n")} }
