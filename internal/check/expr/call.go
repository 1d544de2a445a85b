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

// Value returns the argument for a parameter: nil, a bool, an int, a string or an []any.
// It panics if the signature has no such parameter.
func (c Call) Value(param string) any {
	for i, p := range c.sig.Params {
		if p.Name == param {
			return c.args[i]
		}
	}
	panic(fmt.Sprintf("expr: %s has no parameter %s", c.Name, param))
}

// Int returns an argument that is an integer.
func (c Call) Int(param string) int { return c.Value(param).(int) }

// Text returns an argument that is a string, or "" for nil.
func (c Call) Text(param string) string {
	s, _ := c.Value(param).(string)
	return s
}

// Ints returns an argument of type Statuses.
func (c Call) Ints(param string) []int {
	list := c.Value(param).([]any)
	ints := make([]int, len(list))
	for i, v := range list {
		ints[i] = v.(int)
	}
	return ints
}

// Bool returns an argument of type Bool.
func (c Call) Bool(param string) bool { return c.Value(param).(bool) }

// Regexp returns an argument of type Regexp. Parse has checked that it compiles.
func (c Call) Regexp(param string) *regexp.Regexp {
	return regexp.MustCompile(c.Value(param).(string))
}

// secret returns the part of an argument that must not be logged, "" for none: all of a secret parameter, and the
// query of a path. It is the end of the argument.
func (c Call) secret(i int) string {
	text, _ := c.args[i].(string)
	switch p := c.sig.Params[i]; {
	case p.Secret:
		return text
	case p.Type == Path:
		_, query, _ := strings.Cut(text, "?")
		return query
	}
	return ""
}

// Secrets returns what must not be logged. It leaves out texts shorter than
// four bytes: replacing them in a log would make it unreadable.
func (c Call) Secrets() []string {
	var secrets []string
	for i := range c.sig.Params {
		if s := c.secret(i); len(s) >= 4 {
			secrets = append(secrets, s)
		}
	}
	return secrets
}

// HasPassword reports whether a check of the script has a password. A text to send and a query are hidden in logs, too,
// but most of them are harmless.
func (s *Script) HasPassword() (found bool) {
	s.each(func(c Call) {
		for i, p := range c.sig.Params {
			found = found || p.Name == "password" && c.secret(i) != ""
		}
	})
	return found
}

// At returns the call for a service at another address. It replaces 127.0.0.1, which is also the
// default, in arguments of type Host and in those of programs. A check of 127.0.0.1 that names no port
// gets that of the service.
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
		if here && p.isPort() && c.port == 0 {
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
