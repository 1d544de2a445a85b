package config

import (
	"net/netip"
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
