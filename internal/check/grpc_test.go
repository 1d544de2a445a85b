package check

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"
)

// grpcServer runs a health service with the real library.
func grpcServer(t *testing.T, s healthpb.HealthServer) (port int, server *grpc.Server) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server = grpc.NewServer()
	if s != nil {
		healthpb.RegisterHealthServer(server, s)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(l)
	}()
	t.Cleanup(func() {
		server.Stop()
		<-served
	})
	return l.Addr().(*net.TCPAddr).Port, server
}

func TestGRPC(t *testing.T) {
	h := health.NewServer()
	h.SetServingStatus("shop.Cart", healthpb.HealthCheckResponse_SERVING)
	h.SetServingStatus("shop.Payment", healthpb.HealthCheckResponse_NOT_SERVING)
	h.SetServingStatus("shop.Stock", healthpb.HealthCheckResponse_UNKNOWN)
	port, server := grpcServer(t, h)
	bare, _ := grpcServer(t, nil)
	needs.NoLeaks(t)
	at := " at 127.0.0.1:" + itoa(port) + ": "
	p := func(src string) Probe { t.Helper(); return compile(t, strings.ReplaceAll(src, "PORT", itoa(port))) }
	for range 3 {
		succeeds(t, p("grpc_check nil, PORT"))
		succeeds(t, p("grpc_check '', PORT, 'localhost'"))
		succeeds(t, p("grpc_check 'shop.Cart', PORT"))
	}
	fails(t, p("grpc_check 'shop.Payment', PORT"), `grpc_check 'shop.Payment', `+itoa(port)+`: gRPC health of service "shop.Payment"`+at+"NOT_SERVING, expected SERVING")
	fails(t, p("grpc_check 'shop.Stock', PORT"), "UNKNOWN, expected SERVING")
	fails(t, p("grpc_check 'shop.Cat', PORT"), `gRPC health of service "shop.Cat"`+at+`NOT_FOUND: "unknown service"`)
	fails(t, compile(t, "grpc_check nil, "+itoa(bare)), `UNIMPLEMENTED: "unknown service grpc.health.v1.Health"`)
	succeeds(t, p("not grpc_check 'shop.Payment', PORT"))
	// Long enough for several frames.
	fails(t, p("grpc_check '"+strings.Repeat("x", 10000)+"', PORT"), "NOT_FOUND")

	h.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	fails(t, p("grpc_check nil, PORT"), "gRPC health of the server"+at+"NOT_SERVING, expected SERVING")
	h.Resume()
	succeeds(t, p("grpc_check nil, PORT"))
	h.Shutdown()
	fails(t, p("grpc_check 'shop.Cart', PORT"), "NOT_SERVING")

	server.Stop()
	fails(t, p("grpc_check nil, PORT"), "dial tcp 127.0.0.1:"+itoa(port)+": connect: connection refused")
}

// slow is a health service that never responds, or returns an error.
type slow struct {
	healthpb.UnimplementedHealthServer
	reached chan struct{}
	gone    chan struct{} // the call was cancelled
	fails   error
}

func (s *slow) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if s.fails != nil {
		return nil, s.fails
	}
	if _, ok := ctx.Deadline(); ok {
		return nil, errors.New("the request has a deadline, so the server could time out before the probe")
	}
	s.reached <- struct{}{}
	<-ctx.Done()
	s.gone <- struct{}{}
	return nil, ctx.Err()
}

func TestGRPCTimeout(t *testing.T) {
	s := &slow{reached: make(chan struct{}, 10), gone: make(chan struct{}, 10)}
	port, _ := grpcServer(t, s)
	full := unansweringPort(t)
	needs.NoLeaks(t)
	p := compile(t, "grpc_check nil, "+itoa(port))
	stopsOnCancel(t, p, s.reached)
	<-s.gone
	timesOut(t, p)
	timesOut(t, compile(t, "not grpc_check nil, "+itoa(port)))
	timesOut(t, compile(t, "grpc_check nil, "+itoa(full)))
	timesOut(t, compile(t, "not grpc_check nil, "+itoa(full)))
	for name, send := range map[string]string{
		"settings":          "",
		"response":          frames(func(f *http2.Framer) { _ = f.WriteSettings() }),
		"end of a response": frames(settings, begins("200", "application/grpc", false)),
		"part of a frame":   frames(settings, begins("200", "application/grpc", false))[:20],
	} {
		t.Run(name, func(t *testing.T) {
			port, reached := stallingServer(t, send)
			needs.NoLeaks(t)
			p := compile(t, "grpc_check nil, "+itoa(port))
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
}

func TestGRPCServerFails(t *testing.T) {
	port, _ := grpcServer(t, &slow{fails: grpcstatus.Error(codes.Unavailable, "the disk is gone: 100 %\nü")})
	needs.NoLeaks(t)
	fails(t, compile(t, "grpc_check nil, "+itoa(port)), `UNAVAILABLE: "the disk is gone: 100 %\nü"`)
}

// frames returns what a server sends.
func frames(writers ...func(*http2.Framer)) string {
	var out bytes.Buffer
	f := http2.NewFramer(&out, nil)
	f.AllowIllegalWrites = true
	for _, w := range writers {
		w(f)
	}
	return out.String()
}

func settings(f *http2.Framer) { _ = f.WriteSettings() }

// fields writes headers, in name-value pairs.
func fields(end bool, pairs ...string) func(*http2.Framer) {
	return func(f *http2.Framer) {
		var block bytes.Buffer
		enc := hpack.NewEncoder(&block)
		for i := 0; i < len(pairs); i += 2 {
			_ = enc.WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1]})
		}
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: end})
	}
}

func begins(status, contentType string, end bool) func(*http2.Framer) {
	return fields(end, ":status", status, "content-type", contentType)
}

func data(s string, end bool) func(*http2.Framer) {
	return func(f *http2.Framer) { _ = f.WriteData(1, end, []byte(s)) }
}

// readGRPCRequest reads frames up to the end of the request.
func readGRPCRequest(conn net.Conn) error {
	if _, err := io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface))); err != nil {
		return err
	}
	f := http2.NewFramer(io.Discard, conn)
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return err
		}
		if data, ok := frame.(*http2.DataFrame); ok && data.StreamEnded() {
			return nil
		}
	}
}

// What a server, or something else at its port, can send.
func TestGRPCResponses(t *testing.T) {
	const isServing, noHTTP2 = "\x00\x00\x00\x00\x02\x08\x01", "HTTP/2 without TLS: "
	begin := begins("200", "application/grpc+proto", false)
	end := fields(true, "grpc-status", "0")
	for _, c := range []struct {
		name, send, want string
	}{
		{"healthy", frames(settings, begin, data(isServing, false), end), ""},
		{"in parts, with pings and interim headers", frames(settings,
			func(f *http2.Framer) { _ = f.WritePing(false, [8]byte{1}) },
			fields(false, ":status", "103"), begin, data(isServing[:3], false),
			func(f *http2.Framer) { _ = f.WriteWindowUpdate(0, 5); _ = f.WriteRawFrame(0xbb, 0, 0, []byte("new")) },
			data(isServing[3:], false), end), ""},
		{"graceful shutdown", frames(settings, func(f *http2.Framer) { _ = f.WriteGoAway(1<<31-1, http2.ErrCodeNo, nil) },
			begin, data(isServing, false), end), ""},
		{"unknown fields", frames(settings, begin, data("\x00\x00\x00\x00\x07\x12\x03abc\x08\x01", false), end), ""},
		{"no status", frames(settings, begin, data("\x00\x00\x00\x00\x00", false), end), "UNKNOWN, expected SERVING"},
		{"unknown status", frames(settings, begin, data("\x00\x00\x00\x00\x02\x08\x09", false), end), "9, expected SERVING"},
		{"no message", frames(settings, begin, end), `malformed response: ""`},
		{"compressed", frames(settings, begin, data("\x01"+isServing[1:], false), end), "malformed response"},
		{"wrong length", frames(settings, begin, data("\x00\x00\x00\x00\x03\x08\x01", false), end), "malformed response"},
		{"half a field", frames(settings, begin, data("\x00\x00\x00\x00\x01\x08", false), end), "malformed response"},
		{"two messages", frames(settings, begin, data(isServing+isServing, false), end), "malformed response"},
		{"long message", frames(settings, begin, data(strings.Repeat("x", maxGRPCMessage), false), data("x", false)), "the response has more than 4096 bytes"},
		{"no trailer", frames(settings, begin, data(isServing, true)), "the response has no grpc-status"},
		{"no number in grpc-status", frames(settings, begin, data(isServing, false), fields(true, "grpc-status", "fine")), "the response has no grpc-status"},
		{"unknown code", frames(settings, fields(true, ":status", "200", "content-type", "application/grpc", "grpc-status", "77", "grpc-message", "50%")), `77: "50%"`},
		{"web server", frames(settings, begins("404", "text/html", false)), "HTTP status 404, expected 200"},
		{"web page", frames(settings, begins("200", "text/html", false)), `the content-type is not application/grpc: "text/html"`},
		{"stream refused", frames(settings, func(f *http2.Framer) { _ = f.WriteRSTStream(1, http2.ErrCodeRefusedStream) }), "REFUSED_STREAM"},
		{"going away", frames(settings, func(f *http2.Framer) { _ = f.WriteGoAway(0, http2.ErrCodeEnhanceYourCalm, []byte("too_many_pings")) }), "ENHANCE_YOUR_CALM"},
		{"closed at once", "", noHTTP2},
		{"closed after the headers", frames(settings, begin), "reading the response: "},
		{"half a frame", frames(settings, begin)[:15], noHTTP2},
		{"broken headers", frames(settings) + "\x00\x00\x02\x01\x04\x00\x00\x00\x01\xff\xff", noHTTP2},
		{"endless headers", frames(settings) + "\x00\x40\x00\x01\x00\x00\x00\x00\x01" + strings.Repeat("x", 1<<14), noHTTP2},
		{"endless pings", frames(settings) + strings.Repeat(frames(func(f *http2.Framer) { _ = f.WritePing(true, [8]byte{}) }), maxReceived/17+1), "the server sent more than 262144 bytes"},
		{"HTTP/1", "HTTP/1.1 400 Bad Request\r\n\r\n", noHTTP2},
		{"ssh", "SSH-2.0-OpenSSH_9.2p1\r\n", noHTTP2},
		{"zeros", strings.Repeat("\x00", 100), noHTTP2},
	} {
		t.Run(c.name, func(t *testing.T) {
			port := serve(t, func(conn net.Conn) {
				if readGRPCRequest(conn) == nil {
					_, _ = io.WriteString(conn, c.send)
				}
				if tcp, ok := conn.(*net.TCPConn); ok {
					_ = tcp.CloseWrite()
				}
				_, _ = io.Copy(io.Discard, conn)
			})
			needs.NoLeaks(t)
			if p := compile(t, "grpc_check nil, "+itoa(port)); c.want == "" {
				succeeds(t, p)
			} else {
				fails(t, p, "gRPC health of the server at 127.0.0.1:"+itoa(port)+": ", c.want)
			}
		})
	}
	port := httpServer(t, func(w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) })
	needs.NoLeaks(t)
	fails(t, compile(t, "grpc_check nil, "+itoa(port)), noHTTP2)
}
