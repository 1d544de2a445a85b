package check

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// httpServer serves f on a free port of 127.0.0.1.
func httpServer(t *testing.T, f http.HandlerFunc) (port int) {
	t.Helper()
	s := httptest.NewServer(f)
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

func TestHTTPStatus(t *testing.T) {
	port := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(http.StatusMovedPermanently)
		case "/elsewhere":
			t.Error("the redirect was followed")
		case "/nothing":
			w.WriteHeader(http.StatusNoContent)
		case "/early":
			w.WriteHeader(http.StatusEarlyHints)
		case "/down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/odd":
			w.WriteHeader(599)
		default:
			fmt.Fprintln(w, "hello")
		}
	})
	needs.NoLeaks(t)
	for _, c := range []struct{ args, want string }{
		{"'/', [200]", ""},
		{"'/moved', [200, 301]", ""},
		{"'/nothing', [204]", ""},
		{"'/early', [200]", ""},
		{"'/down', [200, 301]", fmt.Sprintf("http_get '/down', [200, 301], %d: GET http://127.0.0.1:%[1]d/down: status 503 Service Unavailable, expected 200, 301", port)},
		{"'/moved', [200]", "status 301 Moved Permanently, expected 200"},
		{"'/odd', [200]", "status 599, expected 200"},
	} {
		if p := compile(t, "http_get "+c.args+", "+itoa(port)); c.want == "" {
			succeeds(t, p)
		} else {
			fails(t, p, c.want)
		}
	}
}

func TestHTTPRequest(t *testing.T) {
	got := make(chan *http.Request, 1)
	port := httpServer(t, func(w http.ResponseWriter, r *http.Request) { got <- r })
	needs.NoLeaks(t)
	succeeds(t, compile(t, "http_get '//a/%2F?b=c%20%23d', [200], "+itoa(port)+", 'localhost'"))
	r := <-got
	if r.Method != "GET" || r.RequestURI != "//a/%2F?b=c%20%23d" ||
		r.Host != "localhost:"+itoa(port) || r.UserAgent() == "" || !r.Close || r.ContentLength != 0 || r.Header.Get("Accept-Encoding") != "" {
		t.Errorf("%s %s, Host %s, %v", r.Method, r.RequestURI, r.Host, r.Header)
	}
}

// What a server, or something else at its port, can send.
func TestHTTPResponses(t *testing.T) {
	for _, c := range []struct{ name, send, want string }{
		{"old", "HTTP/1.0 200 OK\r\n\r\nhello", ""},
		{"interim", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nA: b\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", ""},
		{"chunks", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + strings.Repeat("1\r\nx\r\n", 60<<10) + "0\r\n\r\n", ""},
		{"identity", "HTTP/1.1 200 OK\r\nTransfer-Encoding: Identity\r\n\r\nhello", ""},
		{"no colon", "HTTP/1.1 200 OK\r\nX-Powered by\r\nno token: a\r\nContent-Length: 5\r\n\r\nhello", ""},
		{"folded", "HTTP/1.1 200 OK\r\nA:\r\n Content-Length: 9\r\nTransfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n", ""},
		{"other encoding", "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n", "unsupported transfer encoding"},
		{"nothing", "", "reading the response: unexpected EOF"},
		{"garbage", "SSH-2.0-OpenSSH_9.2p1\r\n", "malformed HTTP"},
		{"short head", "HTTP/1.1 200 OK\r\nA: b", "reading the response: unexpected EOF"},
		{"short body", "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhello", "reading the body: unexpected EOF"},
		{"endless head", "HTTP/1.1 200 OK\r\n" + strings.Repeat("A: b\r\n", 20<<10), "more than 65536 bytes before the body"},
		{"endless interim", strings.Repeat("HTTP/1.1 103 Early Hints\r\n\r\n", 5<<10), "more than 65536 bytes before the body"},
	} {
		t.Run(c.name, func(t *testing.T) {
			port := serve(t, func(conn net.Conn) {
				if readRequest(conn) == nil {
					_, _ = io.WriteString(conn, c.send)
				}
			})
			needs.NoLeaks(t)
			if p := compile(t, "http_get '/', [200], "+itoa(port)); c.want == "" {
				succeeds(t, p)
			} else {
				fails(t, p, c.want)
			}
		})
	}
	closed := itoa(needs.ClosedPort(t, "tcp"))
	fails(t, compile(t, "http_get '/', [200], "+closed), "GET http://127.0.0.1:"+closed+"/: connection refused")
}

// An endless body succeeds after maxBody bytes.
func TestHTTPEndlessBody(t *testing.T) {
	var sent int
	done := make(chan struct{})
	port := serve(t, func(conn net.Conn) {
		defer close(done)
		if readRequest(conn) != nil {
			return
		}
		_, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		for err == nil {
			var n int
			n, err = io.WriteString(conn, strings.Repeat("x", 1000))
			sent += n
		}
	})
	needs.NoLeaks(t)
	succeeds(t, compile(t, "http_get '/', [200], "+itoa(port)))
	<-done
	if sent < maxBody {
		t.Errorf("the probe closed the connection after %d bytes", sent)
	}
}

// A slow response succeeds within the timeout.
func TestHTTPSlow(t *testing.T) {
	half, rest := make(chan struct{}), make(chan struct{})
	port := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "half")
		w.(http.Flusher).Flush()
		close(half)
		<-rest
		fmt.Fprint(w, "the rest")
	})
	needs.NoLeaks(t)
	go func() {
		<-half
		close(rest)
	}()
	succeeds(t, compile(t, "http_get '/', [200], "+itoa(port)))
}

// The server stalls at each point where the probe waits.
func TestHTTPTimeout(t *testing.T) {
	for name, send := range map[string]string{
		"response": "",
		"status":   "HTTP/1.1 200",
		"head":     "HTTP/1.1 200 OK\r\nContent-",
		"interim":  "HTTP/1.1 100 Continue\r\n\r\n",
		"body":     "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhello",
		"chunk":    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhel",
		"open end": "HTTP/1.1 200 OK\r\n\r\nhello",
	} {
		t.Run(name, func(t *testing.T) {
			port, reached := stallingServer(t, send)
			needs.NoLeaks(t)
			p := compile(t, "http_get '/', [200], "+itoa(port))
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
	full := unansweringPort(t)
	needs.NoLeaks(t)
	timesOut(t, compile(t, "http_get '/', [200], "+itoa(full)))
}

// Only the first 64 KiB of the body can match.
func TestHTTPMatch(t *testing.T) {
	port := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-State", "alive")
		body := make([]byte, maxBody)
		for i := range body {
			body[i] = 'x'
		}
		switch r.URL.Path {
		case "/within":
			copy(body[maxBody-5:], "alive")
		case "/beyond":
			copy(body[maxBody-4:], "aliv")
			body = append(body, "e and more"...)
		case "/none":
			body = nil
		case "/binary":
			body = []byte("\x00\xffal\nive")
		}
		_, _ = w.Write(body)
	})
	needs.NoLeaks(t)
	at := ", " + itoa(port)
	succeeds(t, compile(t, "http_match '/within', 'alive$'"+at))
	fails(t, compile(t, "http_match '/beyond', 'alive'"+at), "no match in the first 65536 bytes of the body: \"xxx")
	fails(t, compile(t, "http_match '/none', 'alive'"+at), `no match in the body of 0 bytes: ""`)
	fails(t, compile(t, "http_match '/binary', 'alive'"+at), `no match in the body of 8 bytes: "\x00\xffal\nive"`)
	succeeds(t, compile(t, "not http_match '/none', 'alive'"+at))
	stalled, reached := stallingServer(t, "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nalive")
	p := compile(t, "http_match '/', 'alive', "+itoa(stalled))
	stopsOnCancel(t, p, reached)
	timesOut(t, p)
}
