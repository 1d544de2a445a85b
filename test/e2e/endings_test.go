package e2e

import "testing"

// TestEndedServer: nginx runs on both hosts, and the file only has its check. It is killed on the active
// host, and fails to restart on the other one. Reports have both reasons, also after the repair.
func TestEndedServer(t *testing.T) {
	parallel(t)
	l := newUnitLab(t)
	for _, h := range []*dataHost{l.active, l.standby} {
		write(t, h.Path("/etc/nginx/conf.d/app.conf"), "server { listen 8080; return 200 $hostname; }\n", 0o644)
		write(t, h.Path("/etc/murakumo.yml"), `auth-key: /etc/murakumo.key
host: `+h.addr+`
initial-nodes: `+l.active.addr+`
log-path: /var/log/murakumo/log
log-level: debug
alias:
  - name: app
    vip: `+vip+`/24
    check: tcp_check 8080
`, 0o600)
		h.shell(t, "systemctl start nginx && systemctl start murakumo")
		h.prints(t, "cat /var/log/murakumo/log", "found the unit of a checked port")
		l.serves(t)
	}
	l.isWhole(t)

	const killed = "connection refused (port 8080 belonged to nginx.service: its main process was killed by signal 9)"
	l.active.shell(t, "kill -KILL $(cat /run/nginx.pid)")
	l.swap()
	l.serves(t)
	l.active.prints(t, "mrkmctl why app", killed)

	const unstarted = "connection refused (port 8080 belonged to nginx.service: ExecStartPre exited with status 1)"
	l.active.shell(t, "echo typo >/etc/nginx/conf.d/typo.conf; ! systemctl restart nginx")
	l.standby.prints(t, "mrkmctl status", "app is DOWN", killed, unstarted)
	l.standby.prints(t, "mrkmctl why app --since 1h", killed, unstarted)

	l.active.shell(t, "rm /etc/nginx/conf.d/typo.conf; systemctl start nginx")
	l.serves(t)
	l.standby.prints(t, "mrkmctl status", "so app has no standby")
	l.standby.prints(t, "mrkmctl why app --since 1h", killed, unstarted)
}
