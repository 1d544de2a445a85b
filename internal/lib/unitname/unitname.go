// Package unitname knows the names of systemd's units, see systemd.unit(5).
package unitname

import (
	"path"
	"regexp"
	"slices"
)

// pattern matches a name with its suffix. A template is none.
var pattern = regexp.MustCompile(`^[\w:.\\-]+(@[\w:.\\@-]+)?\.[a-z]+$`)

var suffixes = []string{".service", ".mount", ".socket", ".target", ".timer", ".path", ".swap", ".automount", ".device", ".slice", ".scope"}

// Full returns a name with its suffix, and whether systemd accepts it. A name without a suffix is a
// service. systemctl would take other texts for patterns, paths or numbers of jobs.
func Full(name string) (full string, ok bool) {
	if !slices.Contains(suffixes, path.Ext(name)) {
		name += ".service"
	}
	return name, len(name) < 256 && pattern.MatchString(name)
}
