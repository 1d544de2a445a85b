// Package watchdog operates a watchdog of this machine, which resets it unless it is fed.
//
// Opening the device arms the watchdog, and feeds it. Closing feeds it once more and leaves it
// armed, unless the letter V was written last. So only sysfs is read to learn about it. See
// Documentation/watchdog/watchdog-api.rst of Linux.
package watchdog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Status is what sysfs has about a watchdog that can be used.
type Status struct {
	// Timeout is the time from the last feeding to the reset.
	Timeout time.Duration
	// Armed reports that a program has started it. That program may have ended.
	Armed bool
	// Identity is the name that its driver has for it.
	Identity string
}

// ErrBusy is the error if another program has the device open.
var ErrBusy = errors.New("another program has it open")

// Device is a watchdog. Only one goroutine may use it.
type Device struct {
	path       string
	dev, class string // the folders of the devices, and of their descriptions in sysfs
	// survivesClose reports whether an open watchdog stays armed when its process dies.
	survivesClose func(*os.File) (bool, error)
	file          *os.File // nil: it is not open
}

// At returns the watchdog at a path such as /dev/watchdog0, or at a link to that. It opens nothing.
func At(path string) *Device {
	return &Device{path: path, dev: "/dev", class: "/sys/class/watchdog", survivesClose: hasMagicClose}
}

var numbered = regexp.MustCompile(`^watchdog[0-9]+$`)

// description returns the folder of the device in sysfs.
func (d *Device) description() (string, error) {
	target, _ := filepath.EvalSymlinks(d.path) // a broken link names no device
	for _, path := range []string{d.path, target} {
		if name := filepath.Base(path); filepath.Dir(path) == d.dev && numbered.MatchString(name) {
			return filepath.Join(d.class, name), nil
		}
	}
	return "", fmt.Errorf("%s is neither a watchdog with a number, such as /dev/watchdog0, nor a link to one", d.path)
}

func hasMagicClose(f *os.File) (bool, error) {
	info, err := unix.IoctlGetWatchdogInfo(int(f.Fd()))
	return err == nil && info.Options&unix.WDIOF_MAGICCLOSE != 0, err
}

// Examine returns the status without opening the device, or why it cannot be used.
func (d *Device) Examine() (Status, error) {
	if _, err := os.Stat(d.path); errors.Is(err, fs.ErrNotExist) {
		return Status{}, fmt.Errorf("%s does not exist", d.path)
	}
	sysfs, err := d.description()
	if err != nil {
		return Status{}, err
	}
	if err := unix.Access(d.path, unix.W_OK); err != nil {
		return Status{}, fmt.Errorf("the daemon may not write to %s: %w", d.path, err)
	}
	attributes := map[string]string{}
	for _, name := range []string{"nowayout", "timeout", "state"} {
		text, err := os.ReadFile(filepath.Join(sysfs, name))
		if err != nil {
			return Status{}, fmt.Errorf("sysfs does not describe %s, which needs a kernel with CONFIG_WATCHDOG_SYSFS: %w", d.path, err)
		}
		attributes[name] = strings.TrimSpace(string(text))
	}
	if attributes["nowayout"] != "0" {
		return Status{}, fmt.Errorf("%s has nowayout, so it would reset this host after each move", d.path)
	}
	seconds, err := strconv.ParseUint(attributes["timeout"], 10, 16)
	if err != nil || seconds == 0 {
		return Status{}, fmt.Errorf("%s reports no timeout: %q", d.path, attributes["timeout"])
	}
	identity, _ := os.ReadFile(filepath.Join(sysfs, "identity")) // it only tells devices apart
	return Status{Timeout: time.Duration(seconds) * time.Second, Armed: attributes["state"] != "inactive", Identity: strings.TrimSpace(string(identity))}, nil
}

// Feed arms the watchdog, and puts off the reset by its timeout.
func (d *Device) Feed() error {
	if d.file == nil {
		if err := d.open(); err != nil {
			return err
		}
		if survives, err := d.survivesClose(d.file); !survives {
			return errors.Join(fmt.Errorf("%s would stop when the daemon dies: its driver has no magic close", d.path), err, d.Disarm())
		}
	}
	_, err := d.file.WriteString(".")
	return err
}

// Starve closes the device, and leaves the watchdog armed. Nothing feeds it after that, not even the
// end of this process.
func (d *Device) Starve() {
	if d.file != nil {
		d.file.Close()
		d.file = nil
	}
}

// Disarm stops the watchdog, also one that an earlier daemon has left armed.
func (d *Device) Disarm() error {
	if d.file == nil {
		if err := d.open(); err != nil {
			return err
		}
	}
	_, err := d.file.WriteString("V")
	d.Starve()
	return err
}

func (d *Device) open() (err error) {
	if d.file, err = os.OpenFile(d.path, os.O_WRONLY, 0); errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("open %s: %w", d.path, ErrBusy)
	}
	return err
}
