// Package packaging has the number of the release, the systemd unit, which the daemon can install
// itself, and other files for packages.
package packaging

import (
	_ "embed"
	"strings"
)

//go:embed VERSION
var versionFile string

// Version returns the number of this release, such as 0.12. Until it is released, that is 0.12-dev.
func Version() string { return strings.TrimSpace(versionFile) }

// Unit is the text of the systemd unit. It runs [Program] and [Control].
//
//go:embed murakumo.service
var Unit string

// The paths of the daemon and of mrkmctl in the unit.
const (
	Program = "/usr/bin/murakumo"
	Control = "/usr/bin/mrkmctl"
)

// Resolved is a drop-in for systemd-resolved, with ADDRESS and DOMAIN in place of their values.
//
//go:embed resolved.conf
var Resolved string
