package config

import (
	"net/netip"
	"strings"

	"murakumo/internal/check/expr"
	"murakumo/internal/config/tree"
)

// outline returns what hosts compare of a value in a file. Unlike a [comparison], it needs no valid
// file and no disk, so it works for the text of another host.
type outline func(n *tree.Node, respell func(string) string) string

// Alike reports whether two values of a key differ at most in what is a host's own, such as the arguments of
// a hook, or the password and the address in a check. It is false for a key without such a part.
func Alike(path string, a, b *tree.Node, hosts []netip.Addr) bool {
	k, _ := KeyAt(path)
	if k.outline == nil || a == nil || b == nil || a.Kind == tree.Null || b.Kind == tree.Null {
		return false
	}
	respell := func(text string) string { return WithoutOwnAddress(text, hosts) }
	return k.outline(a, respell) == k.outline(b, respell)
}

// outlined returns the form with an outline.
func (f form[T]) outlined(o outline) form[T] {
	f.outline = o
	return f
}

func commandOutline(*tree.Node, func(string) string) string { return "a program" }

func cloudOutline(n *tree.Node, respell func(string) string) string {
	if text := oneLine(n); !strings.Contains(text, "/") { // the name of a cloud
		return text
	}
	return commandOutline(n, respell)
}

func unitsOutline(n *tree.Node, _ func(string) string) string {
	return count(len(strings.Fields(strings.ReplaceAll(oneLine(n), ",", " "))), "unit")
}

func (parse scriptParser) outline(n *tree.Node, respell func(string) string) string {
	var argv []string
	for _, item := range n.Items {
		argv = append(argv, item.Text)
	}
	if argv != nil {
		return expr.Program(argv).Comparable(respell)
	}
	script, err := parse(n.Text)
	if err != nil {
		return n.Text
	}
	return script.Comparable(respell)
}
