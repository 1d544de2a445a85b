package config

import (
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/check/expr"
	"murakumo/internal/config/tree"
)

// This file has the values that read like one thing and do another: a protection without a value is
// off, and a check that is true or false tests nothing. They are mistakes. But a file that has been
// in use with one must not cost a host its daemon, so a start reports them and goes on.

// misread reports such a value. why has no value of the file.
func (l *loader) misread(at tree.Place, key, why string) {
	if l.Starting || l.Running || l.AcceptMisread {
		l.Misread(at, key, "%s", tree.Own(why))
	} else {
		l.Problem(at, key, "%s", tree.Own(why))
	}
}

// protects returns the form of a key that people write to get a protection. Without a value, it is a mistake.
func (f form[T]) protects() form[T] {
	f.needsValue = true
	return f
}

// emptyKey reports a key that protects and has no value. Flags and an init-script remove keys of the top level that way.
func (l *loader) emptyKey(v tree.Value) {
	isTopLevel := !strings.Contains(v.Key, ".")
	if v.KeyAt.Source.Order == orderFile || !isTopLevel {
		l.misread(v.KeyAt, v.Key, "has no value, so it has no effect: write a value, or remove the key")
	}
}

// realCheck returns the form of a check that has to test something.
func realCheck(f form[*expr.Script]) form[*expr.Script] {
	return f.protects().also(func(l *loader, v tree.Value, script **expr.Script) {
		if *script != nil && (*script).IsConstant() {
			l.misread(v.Place, v.Key, "is no switch: true always passes, and false always fails. Write a check, such as tcp_check 80, or remove the key")
		}
	})
}

// roleCheck is a check that tells a primary from a replica, and would verify the certificate of hosts unasked.
type roleCheck struct {
	at    tree.Value
	hosts []string
}

// noteRoleChecks collects the checks of a script for checkRoleChecks. With follow, each check picks the primary.
func (l *loader) noteRoleChecks(v tree.Value, script *expr.Script, follows bool, backends []ProxyBackend) {
	if script == nil {
		return
	}
	for _, c := range script.VerifyingUnasked() {
		if hasRole := c.Has("role") && c.Value("role") != nil; !hasRole && !follows {
			continue
		}
		hosts := []string{c.Text("host")}
		if c.Text("host") == "127.0.0.1" { // it stands for each backend
			for _, b := range backends {
				hosts = append(hosts, b.Host)
			}
		}
		l.roleChecks = append(l.roleChecks, roleCheck{v, hosts})
	}
}

// checkRoleChecks reports those that ask another host. With a self-signed certificate they learn no role, and writes can reach a replica.
func (l *loader) checkRoleChecks(c *Config) {
	isOther := func(host string) bool {
		a, _ := netip.ParseAddr(host)
		return !isLoopback(host) && !slices.Contains(c.Host.Addrs, a)
	}
	for _, r := range l.roleChecks {
		if slices.ContainsFunc(r.hosts, isOther) {
			l.misread(r.at.Place, r.at.Key, "cannot tell a primary from a replica unless the certificate of the other host is verified. "+
				"Add insecure=true to accept any certificate; or, if this host trusts its CA, name='NAME IN THE CERTIFICATE' or insecure=false")
		}
	}
}

// allowedClients is the form of the keys that admit clients.
var allowedClients = prefixList.protects().also(func(l *loader, v tree.Value, _ *[]netip.Prefix) {
	if isBlankText(v) {
		l.misread(v.Place, v.Key, blankPrefixes)
	}
})

// trustedProxies is the form of accept-proxy-from, which opens nothing if it is empty.
var trustedProxies = prefixList.also(func(l *loader, v tree.Value, _ *[]netip.Prefix) {
	if isBlankText(v) {
		l.Warning(v.Place, v.Key, blankPrefixes)
	}
})

const blankPrefixes = "is empty, which means no client at all: remove the key to use its default, or write [] if no client is meant"

func isBlankText(v tree.Value) bool { return v.Kind == tree.Scalar && v.IsBlank() }
