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
	l.standby.prints(t, "mrkmctl why app --since 1h --story", killed, unstarted)
	// Only root of that host reads the log.
	const command, logged = "journalctl -e -u nginx.service", "unexpected end of file"
	l.active.prints(t, "mrkmctl why app", command, "The last lines of nginx.service on this host:", logged)
	l.standby.prints(t, "mrkmctl why app | grep -c '"+logged+"' | sed 's/^/lines: /'", "lines: 0")
	l.standby.prints(t, "mrkmctl why app", command)

	l.active.shell(t, "rm /etc/nginx/conf.d/typo.conf; systemctl start nginx")
	l.serves(t)
	l.standby.prints(t, "mrkmctl status", "so app has no standby")
	l.standby.prints(t, "mrkmctl why app --since 1h --story", killed, unstarted)
}

// TestServerLeftAtLoopback: a deploy binds nginx to 127.0.0.1 on both hosts of a name. The checks pass, and no client is served.
func TestServerLeftAtLoopback(t *testing.T) {
	parallel(t)
	l := newUnitLab(t)
	hosts := []*dataHost{l.active, l.standby}
	listen := func(at string) {
		for _, h := range hosts {
			write(t, h.Path("/etc/nginx/conf.d/app.conf"), "server { listen "+at+"; return 200 served; }\n", 0o644)
			h.shell(t, "systemctl restart nginx")
		}
	}
	listen("8080")
	for _, h := range hosts {
		write(t, h.Path("/etc/murakumo.yml"), "auth-key: /etc/murakumo.key\nhost: "+h.addr+"\ninitial-nodes: "+l.active.addr+
			"\nalias:\n  - name: app\n    check: http_get '/', port=8080\n", 0o600)
		h.shell(t, "systemctl start murakumo")
	}
	client := "curl --silent --max-time 2 http://" + l.active.addr + ":8080/ || echo failed with $?"
	for _, h := range hosts {
		h.prints(t, "mrkmctl status", "OK: app works")
	}
	l.standby.prints(t, client, "served")

	listen("127.0.0.1:8080")
	l.standby.prints(t, client, "failed with 7")
	l.standby.prints(t, "mrkmctl status", "app is degraded", "port 8080 of app", "is now open only at 127.0.0.1")
	l.standby.prints(t, "mrkmctl why app --since 1h", "app is degraded", "is now open only at 127.0.0.1")

	listen("8080")
	l.standby.prints(t, client, "served")
	l.standby.prints(t, "mrkmctl status", "app works")
}

// TestEndOfServerIsAnEvent: the regular checks are five minutes apart, so only the end of nginx can move the address. A restart
// leaves it, also one that outlasts confirm-after. The service with a hook waits for its regular check.
func TestEndOfServerIsAnEvent(t *testing.T) {
	parallel(t)
	l := newUnitLab(t)
	watched := func(h *dataHost) {
		t.Helper()
		h.prints(t, `grep "watching the process.* pid=$(cat /run/nginx.pid) " /var/log/murakumo/log`, "unit=nginx.service")
	}
	for _, h := range []*dataHost{l.active, l.standby} {
		write(t, h.Path("/etc/nginx/conf.d/app.conf"), "server { listen 8080; return 200 $hostname; }\n", 0o644)
		write(t, h.Path("/etc/systemd/system/nginx.service.d/note.conf"), "[Service]\nExecStartPre=/bin/sleep 1\n", 0o644)
		write(t, h.Path("/etc/murakumo.yml"), `auth-key: /etc/murakumo.key
host: `+h.addr+`
initial-nodes: `+l.active.addr+`
log-path: /var/log/murakumo/log
log-level: debug
alias:
  - {name: app, vip: `+vip+`/24, check: tcp_check 8080, interval: 300}
  - {name: hooked, vip: 10.0.0.101/24, check: tcp_check 8080, interval: 300, on-activate: /bin/true}
`, 0o600)
		h.shell(t, "systemctl daemon-reload && systemctl start nginx && systemctl start murakumo")
		watched(h)
		l.serves(t)
	}
	l.active.prints(t, "mrkmctl status", "to "+l.standby.Name)

	l.active.shell(t, "systemctl restart nginx")
	watched(l.active)
	l.active.shell(t, "! grep 'checking at once' /var/log/murakumo/log")
	l.serves(t)

	l.active.shell(t, "kill -KILL $(cat /run/nginx.pid)")
	l.swap()
	l.serves(t)
	l.standby.shell(t, "! grep 'hooked: unhealthy' /var/log/murakumo/log")

	l.active.shell(t, "systemctl stop nginx")
	l.active.prints(t, "cat /var/log/murakumo/log", "app: unhealthy")
}
