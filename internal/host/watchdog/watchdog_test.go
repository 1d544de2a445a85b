package watchdog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// fake returns a device whose node and sysfs are plain files. The guests of test/e2e have a real driver.
func fake(t *testing.T, attributes map[string]string) *Device {
	dev, class := t.TempDir(), t.TempDir()
	if err := os.Symlink(dev, filepath.Join(class, "watchdog0")); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"watchdog0": "", "nowayout": "0\n", "timeout": "30\n", "state": "inactive\n"}
	for name, text := range attributes {
		files[name] = text
	}
	for name, text := range files {
		if text == "missing" {
			continue
		}
		if err := os.WriteFile(filepath.Join(dev, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return &Device{path: filepath.Join(dev, "watchdog0"), dev: dev, class: class, survivesClose: func(*os.File) (bool, error) { return true, nil }}
}

func wantWritten(t *testing.T, d *Device, want string) {
	t.Helper()
	if got, err := os.ReadFile(d.path); string(got) != want || err != nil {
		t.Errorf("the device got %q, %v; want %q", got, err, want)
	}
}

func TestExamine(t *testing.T) {
	for _, c := range []struct {
		file, text string
		want       Status
		err        string
	}{
		{file: "state", text: "inactive\n", want: Status{Timeout: 30 * time.Second}},
		{file: "state", text: "active\n", want: Status{Timeout: 30 * time.Second, Armed: true}},
		{file: "identity", text: "iTCO_wdt\n", want: Status{Timeout: 30 * time.Second, Identity: "iTCO_wdt"}},
		{file: "nowayout", text: "1\n", err: "has nowayout"},
		{file: "nowayout", text: "missing", err: "CONFIG_WATCHDOG_SYSFS"},
		{file: "timeout", text: "0\n", err: "reports no timeout"},
		{file: "watchdog0", text: "missing", err: "does not exist"},
	} {
		d := fake(t, map[string]string{c.file: c.text})
		got, err := d.Examine()
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s is %q: %+v, %v; want %+v, %q", c.file, c.text, got, err, c.want, c.err)
		}
		if d.file != nil {
			t.Error("it is open")
		}
	}
}

// TestMagicLetter: only Disarm writes the letter that stops a watchdog.
func TestMagicLetter(t *testing.T) {
	d := fake(t, nil)
	for range 2 {
		if err := d.Feed(); err != nil {
			t.Fatal(err)
		}
	}
	d.Starve()
	wantWritten(t, d, "..")
	if err := d.Disarm(); err != nil || d.file != nil {
		t.Errorf("%v; it is open: %v", err, d.file != nil)
	}
	wantWritten(t, d, "V.") // it was opened again
}

// TestNoMagicClose: a watchdog that a crash of the daemon would stop is refused, and left disarmed.
func TestNoMagicClose(t *testing.T) {
	d := fake(t, nil)
	d.survivesClose = func(*os.File) (bool, error) { return false, nil }
	if err := d.Feed(); err == nil || !strings.Contains(err.Error(), "no magic close") {
		t.Errorf("Feed: %v", err)
	}
	wantWritten(t, d, "V")
}

// TestLinks: a link to a watchdog is that watchdog. Any other file is refused, so it is never written to.
func TestLinks(t *testing.T) {
	d := fake(t, map[string]string{"watchdog": "", "sda": ""})
	for target, works := range map[string]bool{"watchdog0": true, "watchdog": false, "sda": false} {
		d.path = filepath.Join(t.TempDir(), "watchdog0")
		if err := os.Symlink(filepath.Join(d.dev, target), d.path); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Examine(); (err == nil) != works || err != nil && !strings.Contains(err.Error(), "nor a link to one") {
			t.Errorf("a link to %s: %v", target, err)
		}
	}
}
