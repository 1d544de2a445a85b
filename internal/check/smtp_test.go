package check

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

func TestSMTPAgainstPostfix(t *testing.T) {
	m := newPostfix(t)
	needs.NoLeaks(t)
	for _, src := range []string{
		"smtp_check AT, PLAIN",
		"smtp_check(AT, PLAIN, 'murakumo.example.com') && smtp_check(AT, NOLOGIN)",
		"smtp_check AT, PLAIN, nil, 'app', 'hunter2'",
		"smtp_check AT, TLS, 'me', 'app@mail.example.com', 'hunter2'",
		"smtp_check AT, DIGEST, nil, 'app', 'hunter2'",
		"smtp_check AT, SCRAM, nil, 'app', 'hunter2'",
		"not smtp_check AT, PLAIN, nil, 'app', 'letmein'",
		"smtp_check AT, WRAPPED, nil, nil, nil, true",
		"smtp_check AT, WRAPPED, nil, 'app', 'hunter2', true",
	} {
		succeeds(t, m.check(t, src))
	}
	at := "smtp at HOST:"
	for src, want := range map[string]string{
		"smtp_check AT, PLAIN, nil, 'app', 'letmein'":    "smtp_check AT, PLAIN, nil, 'app', '***': " + at + "PLAIN: AUTH: 535 \"5.7.8 Error: authentication failed",
		"smtp_check AT, TLS, nil, 'app', 'letmein'":      at + "TLS: AUTH: 535 \"5.7.8 Error",
		"smtp_check AT, DIGEST, nil, 'app', 'letmein'":   at + "DIGEST: AUTH: 535 \"5.7.8 Error",
		"smtp_check AT, SCRAM, nil, 'app', 'letmein'":    at + "SCRAM: AUTH: 535 \"5.7.8 Error",
		"smtp_check AT, PLAIN, nil, 'app'":               at + "PLAIN: AUTH: 535 \"5.7.8 Error",
		"smtp_check AT, PLAIN, nil, 'nobody', 'letmein'": "AUTH: 535 \"5.7.8 Error",
		"smtp_check AT, NOLOGIN, nil, 'app', 'hunter2'":  at + `NOLOGIN: AUTH: the server offers no method`,
		"smtp_check AT, PLAIN, nil, nil, nil, true":      "handshake: tls: first record does not look like",
		"smtp_check AT, REFUSES":                         at + "REFUSES: greeting: 554 \"5.7.1",
	} {
		p := m.check(t, src)
		fails(t, p, m.names(want))
		if err := p(t.Context()); err == nil || strings.Contains(err.Error(), "letmein") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", src, err)
		}
	}

	p := m.check(t, "smtp_check AT, PLAIN")
	freeze(t, m.cmd)
	timesOut(t, p) // only the kernel accepts connections
	thaw(t, m.cmd)
	succeeds(t, p)
	kill(m.cmd)
	// Its last processes close the sockets a moment later.
	waitFor(t, p, m.names("dial tcp HOST:PLAIN: connect: connection refused"))
}

// smtpServer sends the first response, and the next one after each line that it reads. At the
// end it keeps the connection open, or closes it.
func smtpServer(t testing.TB, hold bool, responses ...string) (port int, reached chan struct{}) {
	t.Helper()
	reached = make(chan struct{}, 100)
	port = serve(t, func(c net.Conn) {
		lines := bufio.NewReader(c)
		for i, response := range responses {
			if i > 0 {
				if _, err := lines.ReadString('\n'); err != nil {
					return
				}
			}
			if _, err := io.WriteString(c, response); err != nil {
				return
			}
		}
		reached <- struct{}{}
		if hold {
			_, _ = io.Copy(io.Discard, c)
		}
	})
	return port, reached
}

// What a mail server, or something else at its port, can send.
func TestSMTPResponses(t *testing.T) {
	const (
		hi, ehlo, bye = "220 mail.example.com ESMTP\r\n", "250-mail.example.com\r\n250 AUTH PLAIN LOGIN\r\n", "221 Bye\r\n"
		in            = "235 2.7.0 Authentication successful\r\n"
	)
	b64 := base64.StdEncoding.EncodeToString
	for name, c := range map[string]struct {
		responses []string
		hold      bool
		want      string
	}{
		"healthy":            {[]string{hi, ehlo, in, bye}, false, ""},
		"long greeting":      {[]string{"220-one\r\n220-two\r\n" + hi, ehlo, in, bye}, false, ""},
		"LOGIN":              {[]string{hi, "250-x\r\n250 AUTH LOGIN\r\n", "334 VXNlcm5hbWU6\r\n", "334 UGFzc3dvcmQ6\r\n", in, bye}, false, ""},
		"busy":               {[]string{"421 4.3.2 Too many connections\r\n"}, true, "greeting: 421 \"4.3.2 Too many connections"},
		"closed at once":     {[]string{""}, false, "greeting: EOF"},
		"closed at EHLO":     {[]string{hi, ""}, false, "EHLO response: EOF"},
		"closed at AUTH":     {[]string{hi, ehlo, ""}, false, "AUTH: EOF"},
		"closed at QUIT":     {[]string{hi, ehlo, in, ""}, false, "QUIT: EOF"},
		"neither EHLO, HELO": {[]string{hi, "502 no\r\n", "502 neither\r\n"}, true, "EHLO localhost: smtp: EHLO/HELO exchange failed. EHLO response: 502 \"no\", HELO response: 502 \"neither\""},
		"HELO only":          {[]string{hi, "502 no\r\n", "250 yes\r\n"}, true, `AUTH: the server offers no method that protects the password (TLS: false): ""`},
		"unknown mechanism":  {[]string{hi, "250-x\r\n250 AUTH GSSAPI \x1b\r\n"}, true, `(TLS: false): "GSSAPI \x1b"`},
		"TLS later":          {[]string{hi, "250-x\r\n250 STARTTLS\r\n", "454 4.7.0 TLS not available\r\n"}, true, "STARTTLS: 454 \"4.7.0 TLS not available"},
		"endless SCRAM":      {[]string{hi, "250-x\r\n250 AUTH SCRAM-SHA-256\r\n", "334 \r\n", "334 " + b64([]byte("r=a,s=YQ==,i=2000000000")) + "\r\n", "501 bye\r\n", bye}, true, `SCRAM: the server requests too many iterations, expected at most 200000: "2000000000"`},
		"repeats":            {[]string{hi, ehlo, "501 bad: " + b64([]byte("\x00app\x00hunter2")) + " hunter2\r\n", "501\r\n", bye}, true, "AUTH: 501 \"bad: AGFwcABodW50ZXIy hunter2"},
		"repeats much":       {[]string{hi, ehlo, "501 " + strings.Repeat("x", 291) + "hunter2\r\n", "501\r\n", bye}, true, "xxhunt…"},
		"http":               {[]string{"HTTP/1.1 400 Bad Request\r\n"}, true, `greeting: it is not from a mail server: "HTTP/1.1 400 Bad Request\r\n"`},
		"ssh":                {[]string{"SSH-2.0-OpenSSH_9.2p1\r\n"}, true, `greeting: it is not from a mail server: "SSH-2.0-OpenSSH_9.2p1\r\n"`},
		"short":              {[]string{"2\r\n"}, true, `greeting: it is not from a mail server: "2\r\n"`},
		"binary":             {[]string{"\x00\xff\x16\x03\x1b\n"}, true, "greeting: "},
		"without end":        {[]string{"220 " + strings.Repeat("x", 300<<10)}, true, "greeting: the server sent more than 262144 bytes"},
		"lines without end":  {[]string{strings.Repeat("220-x\r\n", 50_000)}, true, "greeting: the server sent more than 262144 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			port, _ := smtpServer(t, c.hold, c.responses...)
			needs.NoLeaks(t)
			p := compile(t, "smtp_check '127.0.0.1', "+itoa(port)+", nil, 'app', 'hunter2'")
			if c.want == "" {
				succeeds(t, p)
				return
			}
			fails(t, p, "smtp at 127.0.0.1:"+itoa(port)+": ", c.want)
			err := p(t.Context())
			if err == nil || strings.Contains(err.Error(), "hunter") || len(err.Error()) > 600 || strings.ContainsAny(err.Error(), "\x1b\r\n\x00") {
				t.Errorf("%q", err)
			}
		})
	}
}

// The password is sent over a network only if it is protected.
func TestSMTPKeepsThePasswordSecret(t *testing.T) {
	s := &smtpSession{host: "mail.example.com", user: "app", password: "hunter2"}
	for _, offered := range []string{"PLAIN", "LOGIN", "PLAIN LOGIN", "XOAUTH2", ""} {
		if s.mechanism(strings.Fields(offered), false) != nil {
			t.Errorf("%q is used without encryption", offered)
		}
	}
	for _, offered := range []string{"PLAIN CRAM-MD5", "LOGIN SCRAM-SHA-1"} {
		if s.mechanism(strings.Fields(offered), false) == nil || s.mechanism(strings.Fields(offered), true) == nil {
			t.Errorf("no mechanism for %q", offered)
		}
	}
	if !s.tlsConfig(false).InsecureSkipVerify || s.tlsConfig(true).InsecureSkipVerify {
		t.Error("certificates are verified on this host, or not over a network")
	}
}

func TestSMTPTimeout(t *testing.T) {
	const hi, ehlo = "220 mail.example.com ESMTP\r\n", "250-mail.example.com\r\n250 AUTH PLAIN\r\n"
	for name, list := range map[string][]string{
		"greeting": {""}, "part of the greeting": {"220-a"}, "EHLO": {hi}, "part of EHLO": {hi, "250-a\r\n"}, "AUTH": {hi, ehlo},
		"QUIT": {hi, ehlo, "235 in\r\n"}, "TLS": {hi, "250-x\r\n250 STARTTLS\r\n", "220 go\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			port, reached := smtpServer(t, true, list...)
			needs.NoLeaks(t)
			p := compile(t, "smtp_check '127.0.0.1', "+itoa(port)+", nil, 'app', 'hunter2'")
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
	t.Run("broken TLS", func(t *testing.T) {
		port := serve(t, func(c net.Conn) {
			lines := bufio.NewReader(c)
			_, _ = io.WriteString(c, hi)
			_, _ = lines.ReadString('\n')
			_, _ = io.WriteString(c, "250-x\r\n250 STARTTLS\r\n")
			_, _ = lines.ReadString('\n')
			_, _ = io.WriteString(c, "220 go\r\n")
			_, _ = lines.ReadByte() // of the ClientHello
			_, _ = io.WriteString(c, "500 what?\r\n")
			_, _ = io.Copy(io.Discard, lines)
		})
		needs.NoLeaks(t)
		fails(t, compile(t, "smtp_check '127.0.0.1', "+itoa(port)+", nil, 'app', 'hunter2'"),
			"STARTTLS: tls: first record does not look like a TLS handshake")
	})
	t.Run("in TLS", func(t *testing.T) {
		cert := unknownCA.sign(t, time.Now().Add(time.Hour), "mail.example.com")
		reached := make(chan struct{}, 100)
		port := serve(t, func(c net.Conn) {
			_, _ = io.WriteString(c, hi)
			lines := bufio.NewReader(c)
			_, _ = lines.ReadString('\n')
			_, _ = io.WriteString(c, "250-x\r\n250 STARTTLS\r\n")
			_, _ = lines.ReadString('\n')
			_, _ = io.WriteString(c, "220 go\r\n")
			secure := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{cert}})
			if secure.Handshake() == nil {
				reached <- struct{}{}
				_, _ = io.Copy(io.Discard, secure)
			}
		})
		needs.NoLeaks(t)
		p := compile(t, "smtp_check '127.0.0.1', "+itoa(port)+", nil, 'app', 'hunter2'")
		stopsOnCancel(t, p, reached)
		timesOut(t, p)
	})
}
