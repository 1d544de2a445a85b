package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// This file has the programs that run inside the namespaces: the service, its check, and the client.

const (
	port     = "8080"
	greeting = "hello"
	// changeGreeting makes the check of a service wrong, or right again. Clients take any greeting.
	changeGreeting = syscall.SIGUSR1

	// nobody is the host of an attempt that got no answer within patience.
	nobody   = "nobody"
	patience = 200 * time.Millisecond
)

// The time between two connections of the client: before the fault, in a quick fault, and in one that lasts.
// At 10 ms all the time, the clients of 25 trials would fill two CPUs.
const paceBefore, paceQuick, paceLasting = 200 * time.Millisecond, 10 * time.Millisecond, 50 * time.Millisecond

// serve greets each client with the name of its host, and then echoes.
func serve(host string) {
	var isChanged atomic.Bool
	changes := make(chan os.Signal, 1)
	signal.Notify(changes, changeGreeting)
	go func() {
		for range changes {
			isChanged.Store(!isChanged.Load())
		}
	}()
	l, err := net.Listen("tcp", ":"+port)
	if err != nil {
		log.Fatal(err)
	}
	for {
		c, err := l.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			defer c.Close()
			if isChanged.Load() {
				fmt.Fprintln(c, "welcome", host)
				return // or a check would wait for the greeting until its timeout
			}
			fmt.Fprintln(c, greeting, host)
			io.CopyN(c, c, 1)
		}()
	}
}

// check ends with the status of the local service. The time limit is up to the daemon that runs it.
func check() {
	if _, line := connect("127.0.0.1", time.Minute); !strings.HasPrefix(line, greeting) {
		os.Exit(1)
	}
}

// connect returns a connection with its greeting, or nil.
func connect(ip string, timeout time.Duration) (net.Conn, string) {
	deadline := time.Now().Add(timeout)
	c, err := net.DialTimeout("tcp", net.JoinHostPort(ip, port), timeout)
	if err != nil {
		return nil, ""
	}
	c.(*net.TCPConn).SetLinger(0) // or thousands of closed connections stay in the kernel
	c.SetDeadline(deadline)
	line, err := bufio.NewReaderSize(c, 64).ReadString('\n')
	if err != nil {
		c.Close()
		return nil, ""
	}
	return c, line
}

// poll connects to the virtual IP at the pace that its input has last named, until that input ends. It prints the start
// and the host of each attempt. No attempt waits for an earlier one, so an outage is measured to the pace and not to a timeout.
// One connection stays open and idle all the time. The exit status is 0 if that still works at the end.
func poll() {
	var open net.Conn
	for ; open == nil; time.Sleep(100 * time.Millisecond) {
		open, _ = connect(vip, patience)
	}
	open.(*net.TCPConn).SetKeepAlive(false)
	var isOver atomic.Bool
	ticker := time.NewTicker(paceBefore)
	go func() {
		defer isOver.Store(true)
		for pace := paceBefore; ; ticker.Reset(pace) {
			if _, err := fmt.Scanln(&pace); err != nil {
				return
			}
		}
	}()
	var attempts sync.WaitGroup
	for ; !isOver.Load(); <-ticker.C {
		attempts.Go(func() {
			start, host := time.Now(), nobody
			if c, line := connect(vip, patience); c != nil {
				c.Close()
				host = strings.Fields(line)[1]
			}
			fmt.Println(start.UnixNano(), host)
		})
	}
	attempts.Wait()
	open.SetDeadline(time.Now().Add(time.Second))
	io.WriteString(open, "?") // if that fails, so does Read
	if _, err := open.Read(make([]byte, 1)); err != nil {
		os.Exit(1)
	}
}
