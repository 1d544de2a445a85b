package config

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// defaults returns the configuration of an empty file.
func defaults(path string) *Config {
	c := withDefaults(topKeys)
	c.Path, c.Socket, c.WorkingDir = path, DefaultSocket(), DefaultWorkingDir()
	return &c
}

// DefaultWorkingDir returns the default of working-dir: /var, or the StateDirectory= of systemd
// for a service that does not run as root and has one.
func DefaultWorkingDir() string {
	return defaultWorkingDir(os.Geteuid(), os.Getenv("STATE_DIRECTORY"))
}

func defaultWorkingDir(uid int, stateDir string) string {
	if uid != 0 && oneFolder(stateDir) {
		return stateDir
	}
	return "/var"
}

// DefaultPath is the configuration file without -c, and the one that the unit of the daemon uses.
const DefaultPath = "/etc/murakumo.yml"

// DefaultSocket returns the default path of the control socket. For root it is
// /run/murakumo/murakumo.sock. For other users it is in the first of these folders that exists:
// the RuntimeDirectory= of a systemd service, $XDG_RUNTIME_DIR/murakumo, or a folder of the user
// in the folder for temporary files.
func DefaultSocket() string {
	return defaultSocket(os.Geteuid(), os.Getenv("RUNTIME_DIRECTORY"), os.Getenv("XDG_RUNTIME_DIR"), os.TempDir())
}

func defaultSocket(uid int, serviceDir, runtimeDir, tempDir string) string {
	const name = "murakumo.sock"
	switch {
	case uid == 0:
		return filepath.Join("/run/murakumo", name)
	case oneFolder(serviceDir):
		return filepath.Join(serviceDir, name)
	case filepath.IsAbs(runtimeDir):
		return filepath.Join(runtimeDir, "murakumo", name)
	}
	return filepath.Join(tempDir, "murakumo-"+strconv.Itoa(uid), name)
}

// oneFolder reports whether a variable of systemd names exactly one folder.
func oneFolder(path string) bool { return filepath.IsAbs(path) && !strings.Contains(path, ":") }
