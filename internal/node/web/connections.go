package web

import (
	"net"
	"net/http"
	"sync"
	"time"

	"murakumo/internal/lib/wake"
)

const (
	// Browsers and scrapers keep at most maxIdle connections open, and have at most maxRequests
	// requests under way. So they alone never reach maxConns.
	maxIdle, maxRequests = 32, 48
	// finishWithin is how long a server that stops waits for the requests of accepted connections.
	// The next daemon starts only afterwards.
	finishWithin = 500 * time.Millisecond
)

// connections are the open connections of a server. The zero value is not usable.
type connections struct {
	mu      sync.Mutex
	states  map[net.Conn]http.ConnState
	changed wake.Signal
}

func newConnections() *connections {
	return &connections{states: map[net.Conn]http.ConnState{}, changed: wake.New()}
}

// note is an [http.Server.ConnState].
func (c *connections) note(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.states[conn] = state; state == http.StateClosed {
		delete(c.states, conn)
	}
	c.changed.Set()
}

// count returns how many connections are open, and how many of them wait for a response.
func (c *connections) count() (open, busy int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, state := range c.states {
		if state != http.StateIdle {
			busy++
		}
	}
	return len(c.states), busy
}

// limitIdle closes connections after their response while more than maxIdle are open.
func (c *connections) limitIdle(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if open, _ := c.count(); open > maxIdle {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// finish waits until each connection has its response, at most finishWithin. [http.Server.Shutdown]
// does not do that: it closes a connection whose request arrives after the call.
func (c *connections) finish() {
	limit := time.After(finishWithin)
	for {
		if _, busy := c.count(); busy == 0 {
			return
		}
		select {
		case <-c.changed:
		case <-limit:
			return
		}
	}
}

// limitRequests refuses requests while maxRequests are under way.
func limitRequests(next http.Handler) http.Handler {
	running := make(chan struct{}, maxRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
			next.ServeHTTP(w, r)
		default:
			http.Error(w, "too many requests are under way: try again", http.StatusServiceUnavailable)
		}
	})
}
