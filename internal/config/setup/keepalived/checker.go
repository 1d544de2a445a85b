package keepalived

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/check/expr"
)

// This file translates the checks of real servers.

// listenerCheck sets the check of a listener, which is that of its first server for all.
func (t *translator) listenerCheck(s *Statement, l *listener) {
	onePort := !slices.ContainsFunc(l.backends, func(b backend) bool { return b.at.Port() != l.backends[0].at.Port() })
	for n, b := range l.backends {
		if b.isBackup() {
			if l.check.text != "" {
				t.advise(b.Statement, "is a backup now, which has to pass the check of the other servers: see whether it does")
			}
			continue
		}
		b.varies = !onePort
		switch c := t.serverCheck(s, b, true); {
		case n == 0:
			l.check = c
		case c.text != l.check.text:
			t.advise(b.Statement, "has another check than the first one, whose check is now for all: see whether this server passes it")
		case c.text != "" && (c.interval != l.check.interval || c.timeout != l.check.timeout):
			t.advise(b.Statement, "has other times than the first one, whose times are now for all")
		}
	}
}

// checker is one check of a real server, such as TCP_CHECK.
type checker struct {
	*Statement
	virtual *Statement
	server  backend
	// balanced reports that it is for a listener, where 127.0.0.1 and no port stand for each backend.
	balanced bool
}

// serverCheck returns the check of a server of the virtual server s. Its text is "" for none.
func (t *translator) serverCheck(s *Statement, b backend, balanced bool) check {
	result := check{rise: 1, fall: 2}
	var parts []string
	for _, statement := range b.Block {
		c := checker{statement, s, b, balanced}
		text, known := t.checkerText(c)
		if !known {
			continue
		}
		c.use()
		if ip := c.find("connect_ip"); ip.peek(1) == b.at.Addr().String() {
			ip.arg(1)
		}
		interval := t.number(c.setting("delay_loop"), 60, checkTimes)
		result.interval = min(cmp.Or(result.interval, interval), interval)
		result.timeout = max(result.timeout, t.number(cmp.Or(c.find("misc_timeout"), c.setting("connect_timeout")), 5, checkTimes))
		if text == "" || slices.Contains(parts, text) {
			continue
		}
		if _, err := expr.ParseForBackends(text); err != nil {
			t.block(statement, "cannot be translated: correct it, or use another check (%v)", err)
			continue
		}
		parts = append(parts, text)
	}
	if result.interval == 0 && !balanced {
		result.interval, result.timeout = t.number(inherited("delay_loop", b.Statement, s), 60, checkTimes), 5
	}
	result.text = strings.Join(parts, " and ")
	return result
}

// setting returns a statement of the checker, or else of its real or virtual server.
func (c checker) setting(key string) *Statement {
	return inherited(key, c.Statement, c.server.Statement, c.virtual)
}

// port returns where the checker connects to, and whether that is the port of the server.
func (c checker) port() (port string, isOwn bool) {
	own := strconv.Itoa(int(c.server.at.Port()))
	port = cmp.Or(c.find("connect_port").arg(1), own)
	return port, port == own
}

// portArgument returns the port as a further argument of a check, "" if the check knows it.
func (c checker) portArgument() string {
	if port, isOwn := c.port(); !isOwn || !c.balanced {
		return ", port=" + port
	}
	return ""
}

// mysqlPort is where a server counts each connection without a login as an error of its host.
const mysqlPort = "3306"

// checkerText returns the check for a statement of a real server, and whether it is a known checker.
func (t *translator) checkerText(c checker) (text string, known bool) {
	const passive = "A server that refuses connections is skipped anyway"
	switch c.Words[0] {
	case "TCP_CHECK":
		switch port, isOwn := c.port(); {
		case c.balanced && port == mysqlPort:
			t.advise(c.Statement, "is left out, because MySQL and MariaDB block a host that only connects: write check: mysql_check 'USER', 'PASSWORD' in proxy. %s", passive)
		case c.server.varies && isOwn:
			text = "tcp_check"
		default:
			text = "tcp_check " + port
		}
	case "HTTP_GET", "SSL_GET":
		var urls []string
		for _, u := range c.all("url") {
			urls = append(urls, t.urlCheck(c, u))
		}
		if text = strings.Join(urls, " and "); text == "" {
			t.leave(c.Statement, "has no url, so it is left out")
		}
	case "SMTP_CHECK":
		text = "smtp_check '127.0.0.1'" + c.portArgument()
		if helo := c.find("helo_name").arg(1); helo != "" {
			text += ", helo=" + literal(helo)
		}
	case "DNS_CHECK":
		kind := strings.ToUpper(cmp.Or(c.find("type").arg(1), "SOA"))
		text = "dns_check " + literal(cmp.Or(c.find("name").arg(1), ".")) + c.portArgument() + ", type=" + literal(kind)
	case "PING_CHECK":
		text = "ping_check '127.0.0.1'"
	case "MISC_CHECK":
		line := c.find("misc_path")
		if line.arg(1) == "" {
			t.leave(c.Statement, "has no misc_path, so it is left out")
			break
		}
		script := t.command(line, c.find("user"), 1)
		t.examine(line, script, byCheck)
		if c.balanced {
			script = forBackends(script, c.server.at.Addr().String())
		}
		text = t.scriptCheck(script)
	default:
		return "", false
	}
	return text, true
}

// forBackends returns the script of one server for all of them. As an argument, 127.0.0.1 stands for the address of the backend.
// Where the address is a part of an argument, a shell puts it there.
func forBackends(c command, address string) command {
	whole := regexp.MustCompile(`\b` + regexp.QuoteMeta(address) + `\b`) // not a part of another address
	isPart := func(word string) bool { return word != address && whole.MatchString(word) }
	argv := slices.Clone(c.argv)
	if !slices.ContainsFunc(argv, isPart) {
		for i, word := range argv {
			if word == address {
				argv[i] = "127.0.0.1"
			}
		}
		c.argv = argv
		return c
	}
	if len(argv) != 3 || argv[1] != "-c" || !strings.HasSuffix(argv[0], "sh") {
		for i, word := range argv {
			argv[i] = quoted(word)
		}
		argv = []string{"/bin/sh", "-c", strings.Join(argv, " ")}
	}
	var text strings.Builder
	rest := 0
	for _, at := range whole.FindAllStringIndex(argv[2], -1) {
		text.WriteString(argv[2][rest:at[0]])
		variable := `"$MURAKUMO_BACKEND_ADDRESS"`
		if strings.Count(strings.ReplaceAll(argv[2][:at[0]], `\'`, ""), "'")%2 == 1 {
			variable = "'" + variable + "'"
		}
		text.WriteString(variable)
		rest = at[1]
	}
	c.argv = []string{argv[0], "-c", text.String() + argv[2][rest:]}
	return c
}

// urlCheck returns the check for a url of HTTP_GET or SSL_GET.
func (t *translator) urlCheck(c checker, u *Statement) string {
	u.use()
	statuses := u.find("status_code").from(1)
	if statuses == nil {
		statuses = []string{"200-299"}
	}
	text := literal(cmp.Or(u.find("path").arg(1), "/"))
	if list := strings.ReplaceAll(strings.Join(statuses, ", "), "-", ".."); list != "200" {
		text += ", [" + list + "]"
	}
	text += c.portArgument()
	// name is the Host header and the name in the TLS handshake, and cannot have a port.
	host := cmp.Or(u.find("virtualhost"), c.setting("virtualhost")).arg(1)
	name := host
	if strings.Contains(host, ":") {
		name = ""
	}
	if c.Words[0] == "HTTP_GET" {
		text = "http_get " + text
	} else {
		text = "https_get " + text + ", insecure=true" // keepalived verifies no certificate
		if !c.find("enable_sni").isOn() {
			name = ""
		}
		name = cmp.Or(c.find("sni_name").arg(1), name)
	}
	if name != "" {
		text += ", name=" + literal(name)
	}
	if host != "" && host != name {
		text += fmt.Sprintf(", headers=[%s]", literal("Host: "+host))
	}
	return text
}

// literal returns a text as an argument of a check.
func literal(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "'"
}
