package process

import (
	"os"
	"slices"
	"strings"
	"time"
)

// KeepalivedGrace is the time from SIGTERM to SIGKILL for a check of keepalived.
const KeepalivedGrace = 2 * time.Second

// withKeepalivedUmask returns a command that runs another one with the umask of keepalived. A
// shell sets it, because all threads of this process share one. The arguments stay as they are.
func withKeepalivedUmask(argv []string) []string {
	return append([]string{"/bin/sh", "-c", `umask 177; unset PWD; exec "$@"`, "sh"}, argv...)
}

// ownLocale returns the variables with the locale of this process. keepalived passes them on, and
// systemd sets the same ones for all services.
func ownLocale() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		return !strings.HasPrefix(v, "LANG=") && !strings.HasPrefix(v, "LANGUAGE=") && !strings.HasPrefix(v, "LC_")
	})
}
