package started

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestWith(t *testing.T) {
	for _, c := range []struct{ started, file, want string }{
		{"", "disk mount", "disk mount"},
		{"disk mount server", "mount server", "disk mount server"},
		{"disk server", "disk mount server", "disk mount server"},
		{"disk mount server", "disk mount other", "disk mount other server"},
		{"disk mount", "mount disk server", "disk mount server"},
		{"mount", "", "mount"},
	} {
		if got := strings.Join(Units{Names: strings.Fields(c.started)}.With(strings.Fields(c.file)), " "); got != c.want {
			t.Errorf("%q with %q: %q, want %q", c.started, c.file, got, c.want)
		}
	}
}

// TestNextDaemon: it finds each change at once, and one that could not be stored after the next attempt.
func TestNextDaemon(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "run")
	open := func() *List { return Open(File(filepath.Join(folder, "units.json")), slog.New(slog.DiscardHandler)) }
	list := open()
	if err := os.WriteFile(folder, nil, 0o600); err != nil { // in the way of the folder
		t.Fatal(err)
	}
	list.Add("files", []string{"disk", "mount"})
	if err := list.SetFenced("files", true); err == nil {
		t.Error("a failed write is no error")
	}
	if err := os.Remove(folder); err != nil {
		t.Fatal(err)
	}
	if err := list.SetFenced("files", true); err != nil {
		t.Fatal(err)
	}
	if got, want := open().Of("files"), (Units{Names: []string{"disk", "mount"}, Fenced: true}); !reflect.DeepEqual(got, want) {
		t.Errorf("the next daemon finds %v, want %v", got, want)
	}
	list.Remove("files")
	if got := open().Aliases(); got != nil {
		t.Errorf("%v have units after their stop", got)
	}
}

func TestFileOf(t *testing.T) {
	if got := FileOf("/var/lib/murakumo"); got != "/run/murakumo-units/var-lib-murakumo.json" {
		t.Errorf("got %s, which is not the path in the manual", got)
	}
}
