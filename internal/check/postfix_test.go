package check

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// postfix is a real mail server on a new loopback address. User app has the password hunter2.
type postfix struct {
	host string
	cmd  *exec.Cmd
}

// The ports of postfix.
const (
	smtpPlain   = 2525 // login with and without TLS
	smtpTLS     = 2526 // login only over TLS
	smtpDigest  = 2527 // login only with CRAM-MD5
	smtpNoLogin = 2528
	smtpRefuses = 2529 // rejects all clients
	smtpScram   = 2530 // login only with SCRAM
	smtpWrapped = 2531 // TLS from the start, like port 465
)

// newPostfix starts a server. It needs root.
func newPostfix(t *testing.T) *postfix {
	t.Helper()
	needs.Program(t, "postfix", "postfix")
	users := needs.Program(t, "saslpasswd2", "sasl2-bin")
	needs.Root(t)
	p := &postfix{host: needs.Loopback()}
	dir := tempDir(t)
	etc, queue, data := filepath.Join(dir, "etc"), filepath.Join(dir, "queue"), filepath.Join(dir, "data")
	sasl := filepath.Join(etc, "sasl")
	for _, d := range []string{etc, queue, data, sasl} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	run(t, "chown", "postfix", data)
	write := func(file, text string) {
		if err := os.WriteFile(filepath.Join(etc, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	// max_use: each process serves one connection, so that no client is served while the
	// master process is suspended.
	write("main.cf", fmt.Sprintf(`compatibility_level = 3.6
queue_directory = %[1]s/queue
data_directory = %[1]s/data
maillog_file_prefixes = %[1]s
maillog_file = %[1]s/log
myhostname = mail.example.com
mydestination = localhost
mynetworks = 127.0.0.0/8
inet_protocols = ipv4
alias_maps =
alias_database =
local_recipient_maps =
max_use = 1
smtpd_tls_security_level = may
smtpd_tls_cert_file = /etc/ssl/certs/ssl-cert-snakeoil.pem
smtpd_tls_key_file = /etc/ssl/private/ssl-cert-snakeoil.key
smtpd_sasl_auth_enable = yes
smtpd_sasl_path = smtpd
cyrus_sasl_config_path = %[1]s/etc/sasl
smtpd_sasl_security_options = noanonymous
smtpd_sasl_local_domain = mail.example.com
smtpd_delay_reject = no
`, dir))
	master := strings.NewReplacer("HOST", p.host).Replace(`HOST:PLAIN inet n - n - - smtpd
HOST:TLS inet n - n - - smtpd -o smtpd_tls_auth_only=yes
HOST:DIGEST inet n - n - - smtpd -o smtpd_sasl_path=digest -o smtpd_tls_security_level=none
HOST:SCRAM inet n - n - - smtpd -o smtpd_sasl_path=scram -o smtpd_tls_security_level=none
HOST:NOLOGIN inet n - n - - smtpd -o smtpd_sasl_auth_enable=no
HOST:WRAPPED inet n - n - - smtpd -o smtpd_tls_wrappermode=yes -o smtpd_tls_auth_only=yes
HOST:REFUSES inet n - n - - smtpd -o smtpd_client_restrictions=reject
tlsmgr unix - - n 1000? 1 tlsmgr
rewrite unix - - n - - trivial-rewrite
anvil unix - - n - 1 anvil
postlog unix-dgram n - n - 1 postlogd
`)
	write("master.cf", strings.NewReplacer("PLAIN", itoa(smtpPlain), "TLS", itoa(smtpTLS), "DIGEST", itoa(smtpDigest),
		"SCRAM", itoa(smtpScram), "NOLOGIN", itoa(smtpNoLogin), "REFUSES", itoa(smtpRefuses), "WRAPPED", itoa(smtpWrapped)).Replace(master))
	for file, mechanisms := range map[string]string{"smtpd": "PLAIN LOGIN CRAM-MD5", "digest": "CRAM-MD5", "scram": "SCRAM-SHA-1 SCRAM-SHA-256"} {
		write("sasl/"+file+".conf", "pwcheck_method: auxprop\nauxprop_plugin: sasldb\nsasldb_path: "+sasl+"/users\nmech_list: "+mechanisms+"\n")
	}
	add := needs.Command(users, "-p", "-c", "-f", filepath.Join(sasl, "users"), "-u", "mail.example.com", "app")
	add.Stdin = strings.NewReader("hunter2")
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("saslpasswd2: %v\n%s", err, out)
	}
	run(t, "chmod", "644", filepath.Join(sasl, "users"))
	run(t, needs.Program(t, "postfix", "postfix"), "-c", etc, "check")

	// Start the master process directly. The script that normally starts it would not end
	// with the test. Its log is a file.
	p.cmd = needs.Server("/usr/lib/postfix/sbin/master", "-c", etc, "-d")
	start(t, "", p.cmd)
	t.Cleanup(func() {
		if log, err := os.ReadFile(filepath.Join(dir, "log")); t.Failed() {
			t.Logf("log of postfix: %v\n%s", err, log)
		}
	})
	for _, port := range []int{smtpPlain, smtpTLS, smtpDigest, smtpNoLogin, smtpRefuses, smtpScram, smtpWrapped} {
		waitFor(t, compile(t, "tcp_check "+itoa(port)+", '"+p.host+"'"), "")
	}
	return p
}

// check compiles a script. AT in it is the address in quotes; PLAIN, TLS and so on are the
// ports.
func (p *postfix) check(t *testing.T, src string) Probe {
	t.Helper()
	return compile(t, p.names(src))
}

func (p *postfix) names(text string) string {
	return strings.NewReplacer("AT", "'"+p.host+"'", "HOST", p.host, "PLAIN", itoa(smtpPlain), "TLS", itoa(smtpTLS),
		"DIGEST", itoa(smtpDigest), "SCRAM", itoa(smtpScram), "NOLOGIN", itoa(smtpNoLogin), "REFUSES", itoa(smtpRefuses), "WRAPPED", itoa(smtpWrapped)).Replace(text)
}

// tempDir is like t.TempDir, but all users may enter the folder.
func tempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "check")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := needs.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
}
