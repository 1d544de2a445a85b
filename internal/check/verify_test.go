package check

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// passwordServer accepts TLS at a host, and speaks enough of Redis and SMTP to get a password.
// received waits for the end of the next connection, and returns what it has carried.
func passwordServer(t *testing.T, host string, cert tls.Certificate) (port string, received func() string) {
	l, err := tls.Listen("tcp", hostPort(host, 0), &tls.Config{Certificates: []tls.Certificate{cert}})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { l.Close(); serving.Wait() })
	got := make(chan string, 100)
	serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			var all strings.Builder
			for _, response := range []string{"220 a\r\n", "250-a\r\n250 AUTH PLAIN\r\n"} {
				_, _ = io.WriteString(c, response)
				request := make([]byte, 512)
				n, _ := c.Read(request)
				all.Write(request[:n])
			}
			c.Close()
			got <- all.String()
		}
	})
	return itoa(l.Addr().(*net.TCPAddr).Port), func() string { return <-got }
}

func TestPasswordNeedsVerifiedCertificate(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	const here, other = "10.0.0.1", "10.0.1.2"
	ip(t, "link set lo up")
	ip(t, "address add "+here+"/32 dev lo")
	ip(t, "route add local "+other+" dev lo") // it answers, and no interface has it
	valid, expired := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	for _, c := range []struct {
		host, args string
		cert       tls.Certificate
		refusal    string // "": the password is sent
	}{
		{other, "", trustedCA.sign(t, valid, other), ""},
		{other, ", name='db.example'", trustedCA.sign(t, valid, "db.example"), ""},
		{other, "", trustedCA.sign(t, valid, "db.example"), "is not valid for " + other},
		{other, "", trustedCA.sign(t, expired, other), "has expired"},
		{other, "", unknownCA.sign(t, valid, other), "unknown authority"},
		{other, ", insecure=true", unknownCA.sign(t, expired, "db.example"), ""},
		{here, "", unknownCA.sign(t, valid, "db.example"), ""},
		{"127.0.0.1", "", unknownCA.sign(t, valid, "db.example"), ""},
	} {
		port, received := passwordServer(t, c.host, c.cert)
		for _, check := range []string{"redis_check ", "sentinel_check master='db', ", "smtp_check user='app', "} {
			src := check + "host='" + c.host + "', port=" + port + ", password='hunter2', tls=true" + c.args
			err := runProbe(AsTester(t.Context()), t, compile(t, src)) // even a tester cannot tell
			if !IsAnswered(err) {
				t.Fatalf("%s has not reached the server: %v", src, err)
			}
			isRefused := errors.Is(err, ErrUnverified) && errors.Is(err, ErrUnknown) && strings.Contains(err.Error(), c.refusal)
			if got := received(); strings.Contains(got, "AUTH") != (c.refusal == "") || isRefused != (c.refusal != "") {
				t.Errorf("%s: %v; the server has received %q", src, err, got)
			}
		}
	}
	port, received := passwordServer(t, other, unknownCA.sign(t, valid, "db.example"))
	for _, check := range []string{"redis_check", "memcached_check", "smtp_check"} {
		err := runProbe(t.Context(), t, compile(t, check+" host='"+other+"', port="+port+", tls=true"))
		if received() == "" || errors.Is(err, ErrUnknown) {
			t.Errorf("%s has no password, and does not accept any certificate: %v", check, err)
		}
	}
}
