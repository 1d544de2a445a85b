// Package fstab reads the lines of fstab(5).
package fstab

import (
	"slices"
	"strings"
)

// Line is a mount, or room for swapping.
type Line struct {
	What, Where, Type string
	Options           []string
}

// Unescape decodes a field of fstab or of mountinfo.
var Unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// Parse returns the lines that are no comments.
func Parse(text string) (all []Line) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		fields = append(fields, "", "") // systemd accepts a line without the others
		all = append(all, Line{What: Unescape(fields[0]), Where: Unescape(fields[1]), Type: fields[2], Options: strings.Split(Unescape(fields[3]), ",")})
	}
	return all
}

// Has reports whether a line has an option that takes no value.
func (l Line) Has(option string) bool { return slices.Contains(l.Options, option) }

// Values returns the values of an option.
func (l Line) Values(option string) (all []string) {
	for _, o := range l.Options {
		if value, ok := strings.CutPrefix(o, option+"="); ok {
			all = append(all, value)
		}
	}
	return all
}
