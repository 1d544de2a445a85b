package program

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An argument that is not executed may be on a file server that is dead.
func TestOnlyExecutedWordsAreTouched(t *testing.T) {
	for _, c := range []struct {
		command []string
		want    string
	}{
		{[]string{"/umount", "-f", "/nfs"}, "/umount"},
		{[]string{"/sh", "-e", "/a", "/nfs"}, "/sh /a"},
		{[]string{"/python3", "-c", "pass", "/nfs"}, "/python3"},
		{[]string{"/setpriv", "--reuid=1", "--regid=1", "--clear-groups", "/perl", "/a", "/nfs"}, "/setpriv /perl /a"},
		{[]string{"/sh", "-c", `umask 022; exec "$@"`, "sh", "/bash", "/a", "/nfs"}, "/sh /bash /a"},
		{[]string{"/sh", "-ec", `if A=/nfs '/a' "x; /nfs" >/nfs 2>&1; then /b 'it'\''s; /nfs'; fi # ; /nfs`}, "/sh /a /b"},
		{[]string{"/sh", "-c", `exec 3>&1; "${1}" "${2}" </dev/null >&3 3>&- | "${3}" "${4}" | /setpriv --reuid=1 /c`, "sh", "/a", "/nfs", "/bash", "/b"},
			"/sh /a /bash /b /setpriv /c"},
		{[]string{"/sh", "-c", `"${1}"; "$@"`}, "/sh"},
		{[]string{"/sh", "-c", `sh -c "${1}" sh "${1}"`, "sh", `sh -c "${1}" sh "${1}"`}, "/sh"},
	} {
		var touched []string
		rules := Rules{Lstat: func(name string) (fs.FileInfo, error) {
			if name == "/" {
				return os.Lstat(name)
			}
			touched = append(touched, name)
			return nil, fs.ErrNotExist
		}}.withDefaults()
		if err := rules.checkExecuted(c.command, maxWrappers); err != nil || !slices.Equal(touched, strings.Fields(c.want)) {
			t.Errorf("%q: touched %q, want %s: %v", c.command, touched, c.want, err)
		}
	}
}

// Neither a missing script nor the lack of #! hides a later script that others can change.
func TestEachScriptOfCombinedHook(t *testing.T) {
	open := filepath.Join(t.TempDir(), "open")
	if err := errors.Join(os.WriteFile(open, []byte("exit 0\n"), 0o600), os.Chmod(open, 0o777)); err != nil {
		t.Fatal(err)
	}
	err := CheckScripts([]string{"/bin/sh", "-c", `"${1}" | "${2}"`, "sh", open + ".missing", open})
	if err == nil || !strings.Contains(err.Error(), "is writable by others") {
		t.Errorf("as a program: got %v", err)
	}
	if err := CheckScripts([]string{"/bin/sh", "-c", `"${1}" "${2}"`, "sh", "/bin/cat", open}); err != nil {
		t.Errorf("as an argument: %v", err)
	}
}
