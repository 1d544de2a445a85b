package notify

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	netmail "net/mail"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/needs"
)

// postfix is a real postfix on free ports of loopback, with a real dovecot for its accounts.
// Mail for ops@example.org arrives in a Maildir.
type postfix struct {
	test   *testing.T // the servers end with it
	dir    string
	ports  map[string]uint16
	caFile string // the CA that signed its certificate
}

// services are the listeners of postfix and their options in addition to main.cf.
var services = []struct{ name, options string }{
	{"relay", "-o smtpd_sasl_auth_enable=no -o smtpd_relay_restrictions=permit_mynetworks,reject"},
	{"bare relay", "-o smtpd_sasl_auth_enable=no -o smtpd_tls_security_level=none -o smtpd_relay_restrictions=permit_mynetworks,reject"},
	{"full name", fullNameRequired},
	{"full name at once", fullNameRequired + " -o smtpd_delay_reject=no"},
	{"plain", "-o smtpd_sasl_mechanism_filter=plain"},
	{"login", "-o smtpd_sasl_mechanism_filter=login"},
	{"cram-md5", "-o smtpd_sasl_mechanism_filter=cram-md5"},
	{"scram-sha-256", "-o smtpd_sasl_mechanism_filter=scram-sha-256"},
	{"scram-sha-1", "-o smtpd_sasl_mechanism_filter=scram-sha-1"},
	{"bare plain", "-o smtpd_tls_security_level=none -o smtpd_sasl_mechanism_filter=plain,login"},
	{"bare cram-md5", "-o smtpd_tls_security_level=none -o smtpd_sasl_mechanism_filter=plain,cram-md5"},
	{"smtps", "-o smtpd_tls_wrappermode=yes"},
}

const fullNameRequired = "-o smtpd_sasl_auth_enable=no -o smtpd_relay_restrictions=permit_mynetworks,reject " +
	"-o smtpd_helo_required=yes -o smtpd_helo_restrictions=reject_non_fqdn_helo_hostname,reject_invalid_helo_hostname"

// startPostfix starts dovecot and configures postfix.
func startPostfix(t *testing.T) *postfix {
	t.Helper()
	needs.Program(t, "postfix", "postfix")
	needs.Program(t, "dovecot", "dovecot-core")
	needs.Root(t) // postfix switches users
	// The name of t.TempDir() is too long for a unix socket.
	dir, err := os.MkdirTemp("", "m")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	p := &postfix{test: t, dir: dir, ports: map[string]uint16{}}
	p.certify(t)
	p.startDovecot(t)
	p.configure(t)
	return p
}

func (p *postfix) write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// certify creates a CA and its certificate for mail.example and 127.0.0.1.
func (p *postfix) certify(t *testing.T) {
	t.Helper()
	if err := os.Chmod(p.dir, 0o755); err != nil { // for the other users
		t.Fatal(err)
	}
	sign := func(cert, parent *x509.Certificate, key, signer *ecdsa.PrivateKey) string {
		der, err := x509.CreateCertificate(rand.Reader, cert, parent, &key.PublicKey, signer)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	newKey := func() *ecdsa.PrivateKey {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	from, to := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "the test's CA"}, NotBefore: from, NotAfter: to,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "mail.example"}, NotBefore: from, NotAfter: to,
		DNSNames: []string{"mail.example"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	caKey, key := newKey(), newKey()
	p.caFile = p.write(t, "ca.pem", sign(ca, ca, caKey, caKey))
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	p.write(t, "cert.pem", sign(cert, ca, key, caKey))
	p.write(t, "key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
}

// spawn starts a server that runs until the end of the test. It returns when ready returns nil.
func (p *postfix) spawn(t *testing.T, ready func() error, program string, args ...string) {
	t.Helper()
	out := new(bytes.Buffer)
	cmd := needs.Server(needs.Program(t, program, program), args...)
	cmd.Stdout, cmd.Stderr = out, out
	// On SIGTERM both end all their processes.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.WaitDelay = 10 * time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	p.test.Cleanup(func() {
		pid := cmd.Process.Pid
		if master, err := os.ReadFile(filepath.Join(p.dir, "queue/pid/master.pid")); program == "postfix" && err == nil {
			fmt.Sscan(string(master), &pid) // "postfix" is a wrapper script
		}
		_ = syscall.Kill(pid, syscall.SIGCONT)
		_ = syscall.Kill(pid, syscall.SIGTERM)
		select {
		case <-ended:
		case <-time.After(20 * time.Second):
			_ = cmd.Process.Kill()
			<-ended
		}
	})
	_ = needs.Poll(func() error {
		select {
		case <-ended:
			return nil // it will not be ready any more
		default:
			return ready()
		}
	})
	if err := ready(); err != nil {
		log, _ := os.ReadFile(filepath.Join(p.dir, "log"))
		t.Fatalf("%s is not ready: %v\n%s%s", program, err, out, log)
	}
}

// connect opens a connection and closes it.
func connect(network, address string) error {
	c, err := net.Dial(network, address)
	if err == nil {
		c.Close()
	}
	return err
}

func (p *postfix) startDovecot(t *testing.T) {
	t.Helper()
	p.write(t, "users", "murakumo:{PLAIN}"+accountPassword+"::::::\n")
	conf := p.write(t, "dovecot.conf", fmt.Sprintf(`dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
protocols =
base_dir = %[1]s/dovecot
state_dir = %[1]s/dovecot
log_path = %[1]s/log
ssl = no
auth_allow_cleartext = yes
auth_mechanisms = plain login cram-md5 scram-sha-1 scram-sha-256
auth_failure_delay = 0
passdb passwd-file {
  passwd_file_path = %[1]s/users
}
service auth {
  unix_listener %[1]s/auth {
    mode = 0666
  }
}
`, p.dir))
	p.spawn(t, func() error { return connect("unix", filepath.Join(p.dir, "auth")) }, "dovecot", "-F", "-c", conf)
}

// configure writes postfix's files; run starts it.
func (p *postfix) configure(t *testing.T) {
	t.Helper()
	for _, d := range []string{"queue", "data", "mail"} {
		if err := os.Mkdir(filepath.Join(p.dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	// Postfix delivers mail as nobody and keeps its locks as postfix.
	for d, user := range map[string]string{"data": "postfix", "mail": "nobody"} {
		if out, err := needs.Command("chown", user, filepath.Join(p.dir, d)).CombinedOutput(); err != nil {
			t.Fatalf("chown: %v\n%s", err, out)
		}
	}
	p.write(t, "etc/main.cf", fmt.Sprintf(`compatibility_level = 3.6
queue_directory = %[1]s/queue
data_directory = %[1]s/data
maillog_file_prefixes = %[1]s
maillog_file = %[1]s/log
myhostname = mail.example
mydestination =
mynetworks = 127.0.0.0/8
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
alias_maps =
alias_database =
local_recipient_maps =
smtpd_tls_security_level = may
smtpd_tls_cert_file = %[1]s/cert.pem
smtpd_tls_key_file = %[1]s/key.pem
smtpd_tls_loglevel = 1
smtpd_sasl_auth_enable = yes
smtpd_sasl_type = dovecot
smtpd_sasl_path = %[1]s/auth
smtpd_sasl_security_options = noanonymous
smtpd_relay_restrictions = permit_sasl_authenticated, reject
smtpd_recipient_restrictions =
virtual_mailbox_domains = example.org
virtual_mailbox_base = %[1]s/mail
virtual_mailbox_maps = inline:{ {ops@example.org = ops/} }
virtual_uid_maps = static:65534
virtual_gid_maps = static:65534
`, p.dir))
	// Debian's master.cf without chroots, which would need a copy of /etc in the queue.
	master := `pickup    unix  n - n 60 1 pickup
cleanup   unix  n - n - 0 cleanup
qmgr      unix  n - n 300 1 qmgr
tlsmgr    unix  - - n 1000? 1 tlsmgr
rewrite   unix  - - n - - trivial-rewrite
bounce    unix  - - n - 0 bounce
defer     unix  - - n - 0 bounce
trace     unix  - - n - 0 bounce
flush     unix  n - n 1000? 0 flush
proxymap  unix  - - n - - proxymap
showq     unix  n - n - - showq
error     unix  - - n - - error
retry     unix  - - n - - error
virtual   unix  - n n - - virtual
anvil     unix  - - n - 1 anvil
postlog   unix-dgram n - n - 1 postlogd
`
	for _, s := range services {
		port, _ := strconv.ParseUint(needs.FreePort("127.0.0.1"), 10, 16) // always a number
		p.ports[s.name] = uint16(port)
		master += fmt.Sprintf("127.0.0.1:%d inet n - n - - smtpd %s\n", port, s.options)
	}
	p.write(t, "etc/master.cf", master)
}

// run starts postfix and returns when its ports are open.
func (p *postfix) run(t *testing.T) {
	t.Helper()
	p.spawn(t, func() (err error) {
		for _, port := range p.ports {
			err = errors.Join(err, connect("tcp", fmt.Sprintf("127.0.0.1:%d", port)))
		}
		return err
	}, "postfix", "-c", filepath.Join(p.dir, "etc"), "start-fg")
}

// mails waits for n mails and returns them.
func (p *postfix) mails(t *testing.T, n int) (all []*netmail.Message) {
	t.Helper()
	var files []string
	if err := needs.Poll(func() (err error) {
		if files, err = filepath.Glob(filepath.Join(p.dir, "mail/ops/new/*")); len(files) < n {
			return fmt.Errorf("%d of %d mails: %v", len(files), n, err)
		}
		return nil
	}); err != nil {
		t.Fatalf("%v; the server's log:\n%s", err, readFile(t, filepath.Join(p.dir, "log")))
	}
	for _, f := range files {
		m, err := netmail.ReadMessage(strings.NewReader(readFile(t, f)))
		if err != nil {
			t.Fatalf("%s: %v", f, err)
		}
		all = append(all, m)
	}
	return all
}

// config returns the configuration for a service.
func (p *postfix) config(service string) *config.Notification { return mailConfig(p.ports[service]) }
