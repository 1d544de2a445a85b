package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// nginx is a real server on a new loopback address, with HTTP on port 8080 and TLS on 8443.
// Its certificate is for that address and www.example.com.
type nginx struct {
	host string
	cmd  *exec.Cmd
}

// newNginx returns when the server listens.
func newNginx(t *testing.T) *nginx {
	t.Helper()
	silent, _ := stallingServer(t, "")
	n, dir := &nginx{host: needs.Loopback()}, t.TempDir()
	cert, key := writeCertificate(t, trustedCA.sign(t, time.Now().Add(20*24*time.Hour+12*time.Hour), n.host, "www.example.com"))
	conf := strings.NewReplacer("DIR", dir, "HOST", n.host, "SILENT", itoa(silent), "CERT", cert, "KEY", key).Replace(`
daemon off;
master_process off;
pid DIR/pid;
error_log stderr notice;
events { worker_connections 100; }
http {
	access_log off;
	client_body_temp_path DIR/body; proxy_temp_path DIR/proxy; fastcgi_temp_path DIR/fastcgi;
	uwsgi_temp_path DIR/uwsgi; scgi_temp_path DIR/scgi;
	server {
		listen HOST:8080;
		listen HOST:8443 ssl;
		ssl_certificate CERT;
		ssl_certificate_key KEY;
		location = /alive { return 200 "I am alive: 42\n"; }
		location = /moved { return 301 /alive; }
		location = /down { return 503 "not alive"; }
		location = /hang { proxy_pass http://127.0.0.1:SILENT; }
	}
	server {
		listen HOST:8080;
		listen HOST:8443 ssl;
		server_name www.example.com;
		ssl_certificate CERT;
		ssl_certificate_key KEY;
		location = /site { return 204; }
		location = /echo { return 200 "$request_method $http_host sni=$ssl_server_name $http_user_agent $http_authorization"; }
		location = /sni { if ($ssl_server_name != www.example.com) { return 421; } return 200; }
	}
}
`)
	file := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	// It logs getrlimit after it has opened its sockets.
	n.cmd = startServer(t, "getrlimit", "nginx-light", "nginx", "-p", dir, "-c", file, "-e", "stderr")
	return n
}

// check compiles a script. HOST in it is the address.
func (n *nginx) check(t *testing.T, src string) Probe {
	t.Helper()
	return compile(t, n.names(src))
}

func (n *nginx) names(text string) string {
	return strings.ReplaceAll(text, "HOST", n.host)
}

func TestNginx(t *testing.T) {
	n := newNginx(t)
	needs.NoLeaks(t)
	for _, src := range []string{
		"http_get '/alive', [200], 8080, 'HOST'",
		"http_match '/alive', '(?m)^I am alive: \\d+$', 8080, 'HOST'",
		"http_match '/alive', 'ALIVE', 8080, 'HOST' or http_match '/alive', '(?i)ALIVE', 8080, 'HOST'",
		"https_get '/alive', [200], 8443, 'HOST'",
		"https_get '/moved', [301], 8443, 'HOST', false",
		"https_get '/alive', [200], 8443, 'HOST', true",
		"http_get '/site', 200..299, 8080, 'HOST', name='www.example.com'",
		"http_get '/echo', [200], 8080, 'HOST', name='www.example.com', method='HEAD'",
		"https_get '/sni', [200], 8443, 'HOST', name='www.example.com'",
		"tls_check 8443, 'HOST', name='www.example.com'",
		"http_match '/echo', '^OPTIONS www.example.com:81 sni= probe a  #.b$', 8080, 'HOST', method='OPTIONS', headers=['host:www.example.com:81', 'user-agent: probe', 'Authorization: a  #$b']",
	} {
		succeeds(t, n.check(t, src))
	}
	for src, want := range map[string]string{
		"http_get '/site', [200..299, 301], 8080, 'HOST'":                                                           "status 404 Not Found, expected 200..299, 301",
		"https_get '/sni', [200], 8443, 'HOST', headers=['Host: www.example.com']":                                  "status 421",
		"https_get '/alive', [200], 8443, 'HOST', name='other.example.com'":                                         "not other.example.com",
		"tls_check 8443, 'HOST', name='other.example.com'":                                                          "not other.example.com",
		"http_match '/echo', 'no', 8080, 'HOST', name='www.example.com', headers=['Authorization: Bearer hunter2']": `(health check) Bearer hunter2"`,
		"http_match '/alive', 'well', 8080, 'HOST'":                                                                 "http_match '/alive', 'well', 8080, 'HOST': GET http://HOST:8080/alive: no match in the body of 15 bytes: \"I am alive: 42\\n\"",
		"http_match '/down', 'alive', 8080, 'HOST'":                                                                 "GET http://HOST:8080/down: status 503 Service Unavailable, expected 200",
		"http_match '/moved', 'alive|nginx', 8080, 'HOST'":                                                          "status 301 Moved Permanently, expected 200",
		"https_get '/down', [200, 204], 8443, 'HOST'":                                                               "https_get '/down', [200, 204], 8443, 'HOST': GET https://HOST:8443/down: status 503 Service Unavailable, expected 200, 204",
		"https_get '/alive', [200], 8080, 'HOST'":                                                                   "TLS handshake: tls: first record does not look like a TLS handshake",
		"http_get '/alive', [200], 8443, 'HOST'":                                                                    "status 400 Bad Request, expected 200",
	} {
		fails(t, n.check(t, src), n.names(want))
	}
	probes := []Probe{
		n.check(t, "http_match '/alive', 'alive', 8080, 'HOST'"),
		n.check(t, "https_get '/alive', [200], 8443, 'HOST'"),
	}
	timesOut(t, n.check(t, "http_match '/hang', 'alive', 8080, 'HOST'"))
	timesOut(t, n.check(t, "https_get '/hang', [200], 8443, 'HOST'"))
	freeze(t, n.cmd)
	for _, p := range probes {
		timesOut(t, p)
	}
	thaw(t, n.cmd)
	for _, p := range probes {
		succeeds(t, p)
	}
	kill(n.cmd)
	for _, p := range probes {
		fails(t, p, "connection refused")
	}
}
