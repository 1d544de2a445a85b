package config

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/config/hosts"
	"murakumo/internal/lib/textfile"
)

// A hosts file that another user can change is refused, because the whole cluster uses its names.
func TestHostsThatOthersCanWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(path, []byte("10.0.9.1 printer\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for mode, want := range map[os.FileMode]string{
		0o644: "",
		0o666: "is writable by others (mode 0666), so another user could change what the daemon does: chmod o-w " + path,
	} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		_, _, _, err := ReadHosts(path, &Config{})
		c, loadErr := Parse("f", []byte(minimal+"static: "+path), Options{})
		if loadErr != nil {
			t.Fatal(loadErr)
		}
		warnings := Errors(c.Warnings).Error()
		if want == "" && (err != nil || warnings != "") || !strings.Contains(fmt.Sprint(err), want) || !strings.Contains(warnings, want) {
			t.Errorf("%04o: %v, and at the start %q", mode, err, warnings)
		}
	}
}

// A file of 16 MiB is read. A larger one is refused without reading it.
func TestHostsSize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hosts")
	text := "10.0.9.9 first\n" + strings.Repeat("#", MaxHosts-31) + "\n10.0.9.10 last\n"
	if len(text) != MaxHosts {
		t.Fatalf("%d bytes", len(text))
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	file, bad, more, err := ReadHosts(path, &Config{})
	if err != nil || len(bad) > 0 || more > 0 || file.Info.Size() != MaxHosts {
		t.Fatal(err, bad, more)
	}
	want := []hosts.Name{{Line: 1, Addr: netip.MustParseAddr("10.0.9.9"), Name: "first"}, {Line: 3, Addr: netip.MustParseAddr("10.0.9.10"), Name: "last"}}
	if got := slices.Collect(file.All()); !slices.Equal(got, want) {
		t.Errorf("%v, expected %v", got, want)
	}

	for _, size := range []int64{MaxHosts + 1, 1 << 32} {
		if err := os.Truncate(path, size); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, _, err = ReadHosts(path, &Config{})
		runtime.ReadMemStats(&after)
		if !errors.Is(err, textfile.ErrTooLarge) || !strings.Contains(err.Error(), path) {
			t.Errorf("%d bytes: %v", size, err)
		}
		if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20 {
			t.Errorf("%d bytes: refusing it took %d bytes of memory", size, n)
		}
	}
}

// Take returns the content of a hosts file only once.
func TestTakeHosts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(path, []byte("10.0.9.9 rds\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Parse("f", []byte(minimal+"static: ["+path+", /none]\n"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	next := WhileRunning(c, c)
	if file := next.Static.Take(path); file == nil || file.Len() != 1 {
		t.Errorf("%v", file)
	}
	if again := c.Static.Take(path); again != nil {
		t.Errorf("a second time: %v", again)
	}
	if none := c.Static.Take("/none"); none != nil {
		t.Errorf("%v for a missing file", none)
	}
}
