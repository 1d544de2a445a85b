package program

import (
	"io/fs"
	"os/user"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
)

// A script may belong to another user only if it runs as that user, and with no further rights.
func TestOwnUser(t *testing.T) {
	u, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	id, _ := strconv.ParseUint(u.Uid, 10, 32)
	group, err := user.LookupGroupId(u.Gid)
	if err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{
		".":         {Mode: fs.ModeDir | 0o755},
		"own":       {Mode: 0o755, Sys: &syscall.Stat_t{Uid: uint32(id)}},
		"home":      {Mode: fs.ModeDir | 0o755, Sys: &syscall.Stat_t{Uid: uint32(id)}},
		"home/open": {Mode: 0o777},
		"binary":    {Mode: 0o755, Sys: &syscall.Stat_t{Uid: 999}},
		"foreign":   {Mode: 0o755, Sys: &syscall.Stat_t{Uid: uint32(id) - 1}},
	}
	rules := Rules{
		Lstat: func(name string) (fs.FileInfo, error) {
			if name == "/" {
				name = "/."
			}
			return files.Stat(name[1:])
		},
		ReadHead: func(name string) ([]byte, error) {
			if name == "/setpriv" || name == "/env" || name == "/binary" {
				return []byte{0}, nil
			}
			return []byte("#!/bin/sh\n"), nil
		},
	}
	for command, allowed := range map[string]bool{
		"/setpriv --reuid=UID --regid=GID --clear-groups /own":                       true,
		"/setpriv --reuid=UID --regid=0 --clear-groups /own":                         false,
		"/setpriv --reuid=999 --regid=999 --clear-groups /binary":                    true,
		"/setpriv --reuid=nobody --regid=GID --init-groups /own":                     true,
		"/setpriv --reuid=nobody --regid=GID --init-groups /foreign":                 false,
		"/setpriv --reuid=nobody --regid=GROUP --init-groups /own":                   true,
		"/setpriv --reuid=nobody --regid=root --init-groups /own":                    false,
		"/setpriv --reuid=nobody --regid=0 --init-groups /own":                       false,
		"/setpriv --reuid=nobody --regid=GID --keep-groups /own":                     false,
		"/setpriv --reuid=nobody --regid=GID --init-groups --ambient-caps=+all /own": false,
		"/setpriv --reuid=no-such-user --regid=GID --init-groups /own":               false,
		"/env --reuid=nobody --regid=GID --init-groups /own":                         false,
	} {
		if err := rules.CheckCommand(strings.Fields(strings.NewReplacer("UID", u.Uid, "GID", u.Gid, "GROUP", group.Name).Replace(command))); (err == nil) != allowed {
			t.Errorf("%s: got %v", command, err)
		}
	}
	// That user could put a link in the place of the file before root runs a command with it.
	err = rules.CheckCommand([]string{"/setpriv", "--reuid=nobody", "--regid=" + u.Gid, "--init-groups", "/home/open"})
	if err == nil || strings.Contains(err.Error(), "chmod") {
		t.Errorf("a script in a folder of its user: got %v", err)
	}
}
