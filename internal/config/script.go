package config

import (
	"errors"
	"net/netip"
	"strings"

	"murakumo/internal/check/expr"
	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
	"murakumo/internal/lib/program"
)

// scriptText is a check: an expression, in which programs can stand, or a sequence of a program and its arguments.
var scriptText = scriptForm(expr.Parse)

// backendScript is the check of a listener's backends.
var backendScript = scriptForm(expr.ParseForBackends)

type scriptParser func(text string) (*expr.Script, error)

func scriptForm(parse scriptParser) form[*expr.Script] {
	return form[*expr.Script]{
		read:    func(l *loader, v tree.Value, into **expr.Script) { l.script(v, parse, into) },
		print:   printScript,
		compare: compareScript,
		outline: parse.outline,
		schema:  schema.Command,
		values:  "an expression, or a command",
	}
}

func printScript(script **expr.Script) *tree.Node {
	if *script == nil {
		return nil
	}
	n := tree.PlainText((*script).String())
	n.Shown = strings.ReplaceAll((*script).LogValue().String(), "\n", "; ")
	if strings.Contains(n.Text, "\n") {
		n.Style = tree.Block
	}
	return n
}

func (l *loader) script(v tree.Value, parse scriptParser, into **expr.Script) {
	const expected = "a check such as tcp_check 80, or a program such as /usr/bin/killall -0 haproxy"
	if v.Kind == tree.Sequence {
		l.programCheck(v, into)
		return
	}
	if _, ok := l.Text(v, expected); !ok {
		return
	}
	script, problems := parseScript(parse, v.Text)
	if file := l.withoutPath(v); len(problems) > 0 && file != "" {
		l.Problem(v.Place, v.Key, "a program needs its full path: begin with %s", file)
		return
	}
	for _, p := range problems {
		l.Problem(v.PlaceOf(offsetOf(v.Text, p.Line, p.Column)), v.Key, "%s", p.Msg)
	}
	if script != nil {
		if script.HasPassword() {
			l.noteSecret(v.Source)
		}
		l.blockedByMySQL(v, script, func(host string) bool { return !isLoopback(host) })
		for _, p := range script.Programs() {
			l.findProgram(v, v.PlaceOf(offsetOf(v.Text, p.Line, p.Column)), p.Argv)
		}
	}
	*into = script
}

// blockedByMySQL warns of a check that makes MySQL or MariaDB block this host. isRemote reports
// whether the argument host of a check stands for another host.
func (l *loader) blockedByMySQL(v tree.Value, script *expr.Script, isRemote func(host string) bool, ports ...int) {
	for _, c := range script.WithoutLogin(ports...) {
		if isRemote(c.Text("host")) {
			l.Warning(v.Place, v.Key, "MariaDB and MySQL count each %s as a connection error, and after 100 in a row block all clients from this host: use mysql_check 'USER', 'PASSWORD'", c.Name)
			return
		}
	}
}

func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}

// programCheck reads a check that is a sequence: a program with its arguments.
func (l *loader) programCheck(v tree.Value, into **expr.Script) {
	argv, at, ok := l.argv(v)
	if !ok {
		return
	}
	if _, err := expr.Parse(argv[0]); err == nil && !strings.HasPrefix(argv[0], "/") {
		l.Problem(at, v.Key, "a sequence is one program with its arguments: write several checks as a text, joined by `and`")
		return
	}
	if !l.findProgram(v, at, argv) {
		return
	}
	if !strings.HasPrefix(argv[0], "/") { // a running node does not refuse a file for a missing program
		l.Problem(at, v.Key, "%s is not found: write its full path", tree.Quote(argv[0]))
		return
	}
	*into = expr.Program(argv)
}

// withoutPath returns the full path of the program that a text begins with, "" if there is none.
func (l *loader) withoutPath(v tree.Value) string {
	words := strings.Fields(v.Text)
	if len(words) == 0 || strings.Contains(words[0], "/") {
		return ""
	}
	file, err := program.Rules{Lstat: l.Lstat, Readlink: l.readlink}.Find(words[0])
	if err != nil {
		return ""
	}
	return file
}

func parseScript(parse scriptParser, text string) (*expr.Script, []expr.Error) {
	script, err := parse(text)
	if err == nil {
		return script, nil
	}
	if e, ok := errors.AsType[*expr.ParseError](err); ok {
		return nil, e.Errors
	}
	return nil, []expr.Error{{Line: 1, Column: 1, Msg: err.Error()}}
}

// offsetOf returns the offset of a character. Its line and column count from 1. If the text is
// shorter, offsetOf returns its length.
func offsetOf(text string, line, column int) int {
	offset := 0
	for range line - 1 {
		next := strings.IndexByte(text[offset:], '\n')
		if next < 0 {
			return len(text)
		}
		offset += next + 1
	}
	for range column - 1 {
		if offset == len(text) || text[offset] == '\n' {
			break
		}
		offset++
		for offset < len(text) && text[offset]&0xc0 == 0x80 { // a character can have several bytes
			offset++
		}
	}
	return offset
}
