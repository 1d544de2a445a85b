package guides

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

const webTier = "docs/services/web-tier.md"

// newKey are the options of openssl req for a key that takes little time.
const newKey = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"

// issueForWeb gives server-01 a new key and certificate with the serial number %d, as a public authority would.
const issueForWeb = `mkdir -p /etc/www-tls; cd /etc/www-tls
	openssl req -new ` + newKey + ` -subj /CN=www.example.com -addext subjectAltName=DNS:www.example.com -keyout privkey.pem |
		openssl x509 -req -copy_extensions copy -CA /backup/ca.crt -CAkey /backup/ca.key -set_serial %d -out fullchain.pem`

// abruptNginx lets only a drain and its wait protect the clients: a stop ends all requests, and /slow takes about two seconds.
const abruptNginx = `mkdir /etc/systemd/system/nginx.service.d
	printf '[Service]\nExecStop=\nKillSignal=SIGKILL\n' >/etc/systemd/system/nginx.service.d/abrupt.conf; systemctl daemon-reload
	sed -i 's/^worker_processes.*/worker_processes 1;/' /etc/nginx/nginx.conf
	echo 'map $uri $rate { /slow 2k; default 0; } limit_rate $rate;' >/etc/nginx/conf.d/slow.conf
	head -c 4096 /dev/zero >/var/www/html/slow`

// browse opens a connection for each backend, with a slow request. Then it sends several requests over one connection.
const browse = `{ curl -fsS -m 30 --no-progress-meter -Z --parallel-immediate 'https://www.example.com/slow?[1-3]' &&
	curl -fsS -m 30 'https://www.example.com/?[1-5]'; }`

// TestWebTier: no request fails in a deployment, a broken one and a renewal. A client that retries gets through a failover.
func TestWebTier(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s := newSite(t, 3)
	first, second, third, client := s.cluster[0], s.cluster[1], s.cluster[2], s.host("client")
	first.sh("openssl req -x509 " + newKey + " -subj /CN=CA -keyout /backup/ca.key -out /backup/ca.crt; " + fmt.Sprintf(issueForWeb, 1))
	client.sh("cp /backup/ca.crt /etc/ssl/certs/ca-certificates.crt; echo 10.0.0.100 www.example.com >>/etc/hosts")
	for _, h := range s.cluster {
		h.sh("cp /backup/ca.crt /etc/ssl/certs/ca-certificates.crt; systemctl enable nginx; " + abruptNginx)
	}
	s.run(webTier, "Set up")

	stop := s.underLoad(browse)
	s.run(webTier, "Deploy without errors")
	s.expectOnAllBackends("/", "release 2")

	t.Log("a broken release stays drained")
	second.fails(`sed 's|^echo .*|rm /var/www/html/index.html|' /usr/local/sbin/deploy | sh -es 3`, "503")
	client.sh(browse)
	second.sh("deploy 2")

	first.sh(fmt.Sprintf(issueForWeb, 0x22))
	s.run(webTier, "Renew the certificate")
	s.expectOnAllBackends(`/ -o /dev/null -w '%{certs}' | grep '^Serial Number'`, "Serial Number:22")
	stop()
	for _, h := range s.cluster {
		if got := h.sh("cut -d' ' -f1 /var/log/nginx/access.log | sort -u"); got != client.addr {
			t.Errorf("%s has logged the clients %q, want %s", h.Name, got, client.addr)
		}
	}

	stop = s.underLoad("curl -fs -m 2 --retry 30 --retry-delay 1 --retry-all-errors https://www.example.com/")
	first.sh("ip address | grep -w 10.0.0.100") // no deployment has moved it
	first.powerOff()
	s.run(webTier, "Test a failover")
	stop()

	t.Log("the last backend is not deployed")
	third.sh("systemctl stop nginx")
	second.await("! mrkmctl proxies | grep 10.0.0.3:8443")
	second.fails("deploy 3", "STAYS HERE", "nothing was drained")
	client.sh(browse)

	third.sh("systemctl start nginx")
	first.powerOn()
	first.await("mrkmctl ready")
	s.expectOnAllBackends("/", "release 2")
	second.await("mrkmctl doctor --fail-on warning")
}

// expectOnAllBackends waits until the client gets the same output from each host. The request is a path and the rest of a command of curl.
func (s *site) expectOnAllBackends(request, want string) {
	s.t.Helper()
	s.poll(func() error {
		for _, h := range s.cluster {
			got, err := s.host("client").try("curl -fsS --haproxy-protocol --connect-to ::" + h.addr + ":8443 https://www.example.com" + request)
			if err != nil || strings.TrimSpace(got) != want {
				return fmt.Errorf("%s answers %q, %v; want %q", h.Name, got, err, want)
			}
		}
		return nil
	})
}
