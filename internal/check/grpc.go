package check

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"murakumo/internal/check/expr"
)

// maxGRPCMessage limits the response message, which normally has 7 bytes.
const maxGRPCMessage = 4 << 10

func init() { newProbe["grpc_check"] = grpcCheck }

// grpcCheck queries a server for the health of a service with the gRPC Health
// Checking Protocol, without TLS:
// https://github.com/grpc/grpc/blob/master/doc/health-checking.md
func grpcCheck(c expr.Call) Probe {
	address, service := hostPort(c.Text("host"), c.Int("port")), c.Text("service")
	what := own("gRPC health of the server")
	if service != "" {
		what = "gRPC health of service " + own(strconv.Quote(service))
	}
	return func(ctx context.Context) error {
		return withConn(ctx, what, "tcp", address, func(conn *limitedConn) error {
			message, err := callHealth(ctx, conn, address, service)
			if err != nil {
				return err
			}
			status, err := parseHealth(message)
			if err == nil && status != serving {
				err = failf("%s, expected SERVING", nameOf(healthStatuses, status))
			}
			return err
		})
	}
}

// serving is the index of the only healthy status.
const serving = 1

var healthStatuses = []own{"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"}

// grpcCodes are the names of the values of grpc-status.
var grpcCodes = []own{
	"OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED",
	"RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE",
	"DATA_LOSS", "UNAUTHENTICATED",
}

func nameOf(names []own, n uint64) own {
	if n < uint64(len(names)) {
		return names[n]
	}
	return own(strconv.FormatUint(n, 10))
}

// callHealth calls grpc.health.v1.Health/Check on a new connection and returns
// the response message with its 5-byte prefix.
func callHealth(ctx context.Context, conn net.Conn, address, service string) ([]byte, error) {
	var request []byte // HealthCheckRequest
	if service != "" {
		request = protowire.AppendTag(request, 1, protowire.BytesType)
		request = protowire.AppendString(request, service)
	}
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request))) // 0: not compressed
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/grpc.health.v1.Health/Check", bytes.NewReader(append(prefix, request...)))
	if err != nil {
		return nil, err
	}
	// No grpc-timeout: a server that gives up just before the probe would turn a
	// timeout into an error response, and `not` would make a success of that.
	req.Header.Set("Content-Type", "application/grpc")
	req.Header.Set("TE", "trailers")
	req.Header.Set("User-Agent", userAgent)

	transport := &http.Transport{
		DialContext:            func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		DisableCompression:     true,
		MaxResponseHeaderBytes: 16 << 10,
		Protocols:              new(http.Protocols),
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	client, err := transport.NewClientConn(ctx, "http", address)
	if err != nil {
		return nil, stepError(ctx, "HTTP/2 without TLS", err)
	}
	defer client.Close()
	resp, err := client.RoundTrip(req)
	if err != nil {
		return nil, stepError(ctx, "HTTP/2 without TLS", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, failf("HTTP status %d, expected 200", resp.StatusCode)
	}
	if kind := resp.Header.Get("Content-Type"); !strings.HasPrefix(kind, "application/grpc") {
		return nil, failf("the content-type is not application/grpc").quoting([]byte(kind))
	}
	message, err := io.ReadAll(io.LimitReader(resp.Body, maxGRPCMessage+1))
	if err != nil {
		return nil, stepError(ctx, "reading the response", err)
	}
	if len(message) > maxGRPCMessage {
		return nil, failf("the response has more than %d bytes", maxGRPCMessage)
	}
	end := resp.Trailer
	if resp.Header.Get("Grpc-Status") != "" {
		end = resp.Header // a response without a message has headers only
	}
	return message, grpcError(end)
}

// grpcError returns the error that a call ended with.
func grpcError(end http.Header) error {
	code, err := strconv.ParseUint(end.Get("Grpc-Status"), 10, 32)
	if err != nil {
		return failf("the response has no grpc-status")
	}
	if code == 0 {
		return nil
	}
	message, err := url.PathUnescape(end.Get("Grpc-Message"))
	if err != nil {
		message = end.Get("Grpc-Message")
	}
	return failf("%s", nameOf(grpcCodes, code)).quoting([]byte(message))
}

// parseHealth returns the status in a HealthCheckResponse with its prefix.
func parseHealth(message []byte) (status uint64, err error) {
	malformed := failf("malformed response").quoting(message)
	if len(message) < 5 || message[0] != 0 || int64(binary.BigEndian.Uint32(message[1:5])) != int64(len(message)-5) {
		return 0, malformed
	}
	for fields := message[5:]; len(fields) > 0; {
		number, kind, n := protowire.ConsumeField(fields)
		if n < 0 {
			return 0, malformed
		}
		if number == 1 && kind == protowire.VarintType {
			_, _, tag := protowire.ConsumeTag(fields)
			status, _ = protowire.ConsumeVarint(fields[tag:n])
		}
		fields = fields[n:]
	}
	return status, nil
}
