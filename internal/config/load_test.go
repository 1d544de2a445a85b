package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
)

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode fs.FileMode) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil { // whatever the umask is
			t.Fatal(err)
		}
		return path
	}
	key := write("key", "0123456789abcdef\n", 0o600)
	loose := write("loose", "0123456789abcdef\n", 0o604)
	for _, c := range []struct {
		name, text string
		mode       fs.FileMode
		warning    string // "" for none
	}{
		{"secret, private", minimal, 0o600, ""},
		{"secret, for the group", minimal, 0o640, ""},
		{"secret, for others", minimal, 0o644, "f.yml:1:1: contains a secret and is readable by others (mode 0644): chmod o-r "},
		{"no secret", "host: 10.0.0.1, a\nauth-key: " + key + "\n", 0o644, ""},
		{"password", "host: 10.0.0.1, a\nauth-key: " + key + "\nnotification: {host: a, account: a, password: b, recipients: a@b}\n", 0o644, "contains a secret"},
		{"key file for others", "host: 10.0.0.1, a\nauth-key: " + loose + "\n", 0o644, "f.yml:2:11: auth-key: " + loose + " is readable by others (mode 0604)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := write("f.yml", c.text, c.mode)
			got, err := Load(path, Options{})
			if err != nil {
				t.Fatal(err)
			}
			if got.Path != path || got.AuthKeys[0] != "0123456789abcdef" {
				t.Errorf("got %q and %q", got.Path, got.AuthKeys)
			}
			all := Errors(got.Warnings).Error()
			if c.warning == "" && all != "" || !strings.Contains(all, c.warning) || len(got.Warnings) > 1 {
				t.Errorf("got the warnings %q, want %q", got.Warnings, c.warning)
			}
		})
	}
}

// A file that every user can write is refused, and its programs do not run.
func TestLoadWhatOthersCanWrite(t *testing.T) {
	dir := t.TempDir()
	path, ran := filepath.Join(dir, "f.yml"), filepath.Join(dir, "ran")
	text := "auth-key: 0123456789abcdef\ninit-script: |\n  #!/bin/sh\n  : >" + ran + "\n  echo host: 10.0.0.1\nport: no\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		mode    fs.FileMode
		refused bool
	}{{0o602, true}, {0o666, true}, {0o664, false}, {0o600, false}} {
		if err := os.Chmod(path, c.mode); err != nil { // whatever the umask is
			t.Fatal(err)
		}
		os.Remove(ran)
		_, err := Load(path, Options{RunInit: true})
		_, missing := os.Stat(ran)
		// Mistakes in the file are reported, too.
		if !strings.Contains(fmt.Sprint(err), "f.yml:6:7: port: ") || strings.Contains(fmt.Sprint(err), "writable by others") != c.refused || (missing != nil) != c.refused {
			t.Errorf("%04o: the script ran: %t, and %v", c.mode, missing == nil, err)
		}
	}
}

// owned is a file with another owner and group.
type owned struct {
	fs.FileInfo
	uid, gid uint32
}

func (o owned) Sys() any { return &syscall.Stat_t{Uid: o.uid, Gid: o.gid} }

// The owner and the group of the file and of the folders on the way to it matter, too. Only the
// daemon refuses another owner, because mrkmctl configtest may run as another user than the daemon.
func TestLoadWhatAnotherUserOwns(t *testing.T) {
	dir := t.TempDir()
	path, ran := filepath.Join(dir, "f.yml"), filepath.Join(dir, "ran")
	if err := os.WriteFile(path, []byte("auth-key: 0123456789abcdef\ninit-script: |\n  #!/bin/sh\n  : >"+ran+"\n  echo host: 10.0.0.1, a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const another = 54321
	for name, c := range map[string]struct {
		mode      fs.FileMode
		foreign   string // belongs to another user or, with group, to another group
		group     bool
		want      string // of the daemon; "" if it takes the file
		isWarning bool   // for mrkmctl configtest
	}{
		"as installed by packages": {0o640, path, true, "", false},
		"another group":            {0o660, path, true, "f.yml:1:1: is writable by group 54321 (mode 0660), so another user could change what the daemon does: chmod g-w " + path, false},
		"another owner":            {0o600, path, false, "f.yml:1:1: belongs to user 54321, who could change it: chown root " + path, true},
		"another's folder":         {0o600, dir, false, "f.yml:1:1: " + dir + " belongs to user 54321, who could put something else in its place: chown -h root " + dir, true},
	} {
		t.Run(name, func(t *testing.T) {
			if err := os.Chmod(path, c.mode); err != nil {
				t.Fatal(err)
			}
			lstat := func(name string) (fs.FileInfo, error) {
				info, err := os.Lstat(name)
				switch {
				case err != nil || name != c.foreign:
					return info, err
				case c.group:
					return owned{info, 0, another}, nil
				}
				return owned{info, another, another}, nil
			}
			os.Remove(ran)
			_, err := Load(path, Options{RunInit: true, Daemon: true, Lstat: lstat})
			_, missing := os.Stat(ran)
			if c.want == "" && err != nil || !strings.Contains(fmt.Sprint(err), c.want) || (missing != nil) != (c.want != "") {
				t.Errorf("the script ran: %t, and %v, want %q", missing == nil, err, c.want)
			}
			cfg, err := Load(path, Options{Lstat: lstat})
			if c.isWarning && (err != nil || !strings.Contains(Errors(cfg.Warnings).Error(), c.want)) || !c.isWarning && (err != nil) != (c.want != "") {
				t.Errorf("mrkmctl configtest: %v", err)
			}
		})
	}
}

func TestLoadWhatCannotBeRead(t *testing.T) {
	dir := t.TempDir()
	if _, err := Load(filepath.Join(dir, "none.yml"), Options{}); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "none.yml") {
		t.Errorf("missing: %v", err)
	}
	if _, err := Load(dir, Options{}); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("folder: %v", err)
	}
	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(pipe, Options{}); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("FIFO: %v", err)
	}
	big := filepath.Join(dir, "big.yml")
	if err := os.WriteFile(big, []byte(strings.Repeat("#", 3*MaxSize)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(big, Options{}); err == nil || !strings.HasSuffix(err.Error(), big+": larger than 1 MiB") {
		t.Errorf("large: %v", err)
	}
}

func TestSystemHostname(t *testing.T) {
	for _, c := range []struct {
		name string
		err  error
		want string
	}{
		{"Server-07", nil, `Host.Name = "server-07"`},
		{"server-07.example.com", nil, `Host.Name = "server-07"`},
		{"localhost.localdomain", nil, "f:1:7: host: this host is named localhost.localdomain, like others"},
		{"server 07", nil, "f:1:7: host: the host name of the system cannot be used: name \"server 07\" has a character"},
		{"", errors.New("no such thing"), "f:1:7: host: the host name of the system cannot be used: no such thing: write one"},
	} {
		opts := testOptions()
		opts.Hostname = func() (string, error) { return c.name, c.err }
		got := outcome(Parse("f", []byte("host: 10.0.0.1\ndomain: Example.com\nauth-key: 0123456789abcdef"), opts))
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestParseAlias(t *testing.T) {
	for _, c := range []struct {
		text string
		want Alias
		err  string
	}{
		{"web", Alias{Name: "web", TTL: 60, Priority: catalog.Master, Weight: 100}, ""},
		{"Foo.Bar,300", Alias{Name: "foo.bar", TTL: 300, Priority: catalog.Master, Weight: 100}, ""},
		{" foo , 0 , Secondary ", Alias{Name: "foo", TTL: 0, Priority: catalog.Secondary, Weight: 100}, ""},
		{"foo,60,backup,65535", Alias{Name: "foo", TTL: 60, Priority: catalog.Backup, Weight: 65535}, ""},
		{"", Alias{}, "name is empty"},
		{"a b", Alias{}, "not allowed"},
		{"foo,", Alias{}, `ttl: expected whole seconds 0…2147483647, found ""`},
		{"foo,-1", Alias{}, "ttl"},
		{"foo,60,origin", Alias{}, "expected master, secondary or backup"},
		{"foo,60,master,0", Alias{}, `weight: expected a whole number 1…65535, found "0"`},
		{"foo,60,master,1,2", Alias{}, "found 5 fields"},
		{"foo,60,master,100; reboot", Alias{}, "weight"},
	} {
		got, err := ParseAlias(c.text)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%q: got %+v, %v, want %+v, %q", c.text, got, err, c.want, c.err)
		}
	}
}

func TestFilterMatch(t *testing.T) {
	for _, c := range []struct {
		includes, excludes string
		yes, no            []string
	}{
		{"", "", []string{"", "anything"}, nil},
		{"^app-, db", "", []string{"app-1", "APP-1", "my-db-1"}, []string{"my-app-1", ""}},
		{"", "test", []string{"app"}, []string{"a-Test-1"}},
		{"^app-", "test$", []string{"app-1"}, []string{"app-test", "db"}},
	} {
		var l loader
		var f Filter
		regexpList.read(&l, tree.Value{Node: &tree.Node{Kind: tree.Scalar, Text: c.includes}}, &f.Includes)
		regexpList.read(&l, tree.Value{Node: &tree.Node{Kind: tree.Scalar, Text: c.excludes}}, &f.Excludes)
		for _, s := range c.yes {
			if !f.Match(s) {
				t.Errorf("includes %q, excludes %q: %q does not match", c.includes, c.excludes, s)
			}
		}
		for _, s := range c.no {
			if f.Match(s) {
				t.Errorf("includes %q, excludes %q: %q matches", c.includes, c.excludes, s)
			}
		}
	}
}

// The configuration of a running node stays valid when a file that it names is gone. What needs the file is left out,
// except for DNS over TLS: the server waits for its files.
func TestRunning(t *testing.T) {
	const text = `
auth-key: /gone/key
host: 10.0.0.1, server-01
tls-cert: /gone/cert
tls-key: /gone/key.pem
alias: [{name: db, on-activate: /gone/hook now}]
notification: {host: 10.0.0.2, sender: a@b.example, recipients: a@b.example, ca-file: /gone/ca}
`
	if _, err := Parse("murakumo.yml", []byte(text), Options{}); err == nil {
		t.Error("a new node starts without them")
	}
	cfg, err := Parse("murakumo.yml", []byte(text), Options{Running: true, Secrets: map[string]string{"/gone/key": "/secret"}})
	if err != nil {
		t.Fatal(err)
	}
	if cfg.AuthKeys[0] != "/secret" || cfg.Duties[0].OnActivate[0] != "/gone/hook" || cfg.TLS.Cert != "/gone/cert" || cfg.Notification.CAFile != "" {
		t.Errorf("%+v", cfg)
	}
	again := Options{Running: true, Secrets: cfg.FileSecrets()}
	if _, err := Parse("murakumo.yml", cfg.YAML(), again); err != nil {
		t.Errorf("the next one: %v", err)
	}
}
