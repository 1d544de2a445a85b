package expr

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Call is a call of a check, or a program. A check has an argument for each parameter of its
// signature, with the type of the parameter. Missing arguments have the default value.
type Call struct {
	Name string // of the check, or the path of the program
	sig  Signature
	args []any
	port int // the number of the argument, from 1, if the script names a port

	argv      []string // of a program; nil for a check
	line, col int      // of a program
}

// Value returns the argument for a parameter: nil, a bool, an int, a string or an []any of these or of ranges.
// It panics if the signature has no such parameter.
func (c Call) Value(param string) any {
	for i, p := range c.sig.Params {
		if p.Name == param {
			return c.args[i]
		}
	}
	panic(fmt.Sprintf("expr: %s has no parameter %s", c.Name, param))
}

// Has reports whether the check has a parameter.
func (c Call) Has(param string) bool {
	return slices.ContainsFunc(c.sig.Params, func(p Param) bool { return p.Name == param })
}

// Int returns an argument that is an integer.
func (c Call) Int(param string) int { return c.Value(param).(int) }

// Text returns an argument that is a string, or "" for nil.
func (c Call) Text(param string) string {
	s, _ := c.Value(param).(string)
	return s
}

// Bool returns an argument of type Bool, or false for nil.
func (c Call) Bool(param string) bool {
	b, _ := c.Value(param).(bool)
	return b
}

// Regexp returns an argument of type Regexp. Parse has checked that it compiles.
func (c Call) Regexp(param string) *regexp.Regexp {
	return regexp.MustCompile(c.Value(param).(string))
}

// hide returns an argument with *** in place of what must not be logged, and whether it has any: all of a
// secret parameter, the query of a path, and the values of headers.
func (c Call) hide(i int) (shown any, isSecret bool) {
	text, _ := c.args[i].(string)
	switch p := c.sig.Params[i]; {
	case p.Secret && text != "":
		return "***", true
	case p.Type == Process:
		if words, _ := c.args[i].([]any); len(words) > 1 {
			return []any{words[0], "***"}, true // an argument may be a password
		}
	case p.Type == Path:
		if path, query, _ := strings.Cut(text, "?"); query != "" {
			return path + "?***", true
		}
	case p.Type == Headers && c.args[i] != nil:
		var lines []any
		for _, h := range c.Headers(p.Name) {
			if !h.IsHost() && h.Value != "" {
				h.Value, isSecret = "***", true
			}
			lines = append(lines, h.Name+": "+h.Value)
		}
		return lines, isSecret
	}
	return c.args[i], false
}

// HasPassword reports whether a check of the script has a password, or a header that may be one. A
// text to send and a query are hidden in logs, too, but most of them are harmless.
func (s *Script) HasPassword() (found bool) {
	s.each(func(c Call) {
		for i, p := range c.sig.Params {
			if _, isSecret := c.hide(i); p.Name == "password" || p.Type == Headers {
				found = found || isSecret
			}
		}
	})
	return found
}

// VerifyingUnasked returns the checks that have TLS and a password, and neither name nor insecure. They verify the
// certificate of another host, and nothing in the script shows that its author expects that.
func (s *Script) VerifyingUnasked() (all []Call) {
	s.each(func(c Call) {
		if c.Has("tls") && c.Has("password") && c.Bool("tls") && c.Text("password") != "" && c.Value("name") == nil && c.Value("insecure") == nil {
			all = append(all, c)
		}
	})
	return all
}

// At returns the call for a service at another address. It replaces 127.0.0.1, which is also the
// default, in arguments of type Host and in those of programs. A check of 127.0.0.1 that names no port
// gets that of the service, unless that is 0.
func (c Call) At(service netip.AddrPort) Call {
	host, here := service.Addr().String(), false
	c.args, c.argv = slices.Clone(c.args), slices.Clone(c.argv)
	for i, word := range c.argv {
		if i > 0 && word == localhost {
			c.argv[i] = host
		}
	}
	for i, p := range c.sig.Params {
		if p.Type == Host && c.args[i] == localhost {
			c.args[i], here = host, true
		}
	}
	for i, p := range c.sig.Params {
		if here && p.isPort() && c.port == 0 && service.Port() != 0 {
			c.args[i] = int(service.Port())
		}
	}
	return c
}

func (p Param) isPort() bool { return p.Type == Port || p.Type == PortOrSocket }

// address returns where the call connects to; invalid if that is not an address with a port.
func (c Call) address() netip.AddrPort {
	var host netip.Addr
	port := 0
	for i, p := range c.sig.Params {
		switch v := c.args[i].(type) {
		case string:
			if p.Type == Host && !host.IsValid() {
				host, _ = netip.ParseAddr(v)
			}
		case int:
			if p.isPort() {
				port = v
			}
		}
	}
	if !host.IsValid() || port == 0 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(host, uint16(port))
}

// Addresses returns the addresses that the checks of the script connect to, without those that are given by a name.
func (s *Script) Addresses() []netip.AddrPort {
	var all []netip.AddrPort
	s.each(func(c Call) {
		if a := c.address(); a.IsValid() {
			all = append(all, a)
		}
	})
	return all
}

// TCPAddresses returns those of the [Script.Addresses] that are tested over TCP.
func (s *Script) TCPAddresses() (all []netip.AddrPort) {
	s.each(func(c Call) {
		if a := c.address(); a.IsValid() && !c.usesUDP() {
			all = append(all, a)
		}
	})
	return all
}

// HostsAt returns the hosts at which the checks of the script connect to a port, as they are written.
func (s *Script) HostsAt(port int) (hosts []string) {
	s.each(func(c Call) {
		if i := slices.IndexFunc(c.sig.Params, Param.isPort); i >= 0 && c.args[i] == port {
			hosts = append(hosts, c.targets()...)
		}
	})
	return hosts
}

// Ports returns the ports that the checks of the script connect to, at any host.
func (s *Script) Ports() (all []uint16) {
	s.each(func(c Call) {
		for i, p := range c.sig.Params {
			if port, isNumber := c.args[i].(int); isNumber && p.isPort() {
				all = append(all, uint16(port))
			}
		}
	})
	return all
}

// MySQLPort is the port of MySQL and MariaDB.
const MySQLPort = 3306

// WithoutLogin returns the checks that connect to the port of MySQL and leave before the login.
// The server counts each as an error of the host, unless that is the server's own. ports are those
// of the backends, for checks that name none.
func (s *Script) WithoutLogin(ports ...int) []Call {
	var all []Call
	s.each(func(c Call) {
		if c.Name != "tcp_check" && c.Name != "tcp_match" {
			return
		}
		if c.Int("port") == MySQLPort || c.port == 0 && slices.Contains(ports, MySQLPort) {
			all = append(all, c)
		}
	})
	return all
}
