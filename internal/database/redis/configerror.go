package redis

import (
	"regexp"
	"strings"
)

// This file finds in the output of the server why it rejects its configuration.

// outputLines is how many lines of the output are read. They are more than a configReport has, so
// they show whether something came before one.
const outputLines = 10

// configReport matches the whole output of a server that rejects its configuration: a banner, the
// number and the text of the line if one is to blame, and the reason.
var configReport = regexp.MustCompile(`^\s*\*\*\* FATAL CONFIG FILE ERROR .*\n` +
	`(?:Reading the configuration file, at line (\d{1,9})\n>>> .*\n)?([A-Za-z].{0,199}).*\n?$`)

// configError returns the reason in the output of a server that rejects its configuration, or "".
// Such a server has had no client. The line of the file can have a password, so it is left out, and
// so is what the reason quotes of it.
func configError(output string) string {
	report := configReport.FindStringSubmatch(output)
	if report == nil || strings.HasPrefix(report[2], "Reading the configuration file") { // the journal lacks the rest
		return ""
	}
	place := "its configuration"
	if report[1] != "" {
		place = "line " + report[1] + " of " + place
	}
	return place + ": " + strings.TrimRight(unsafeRest.ReplaceAllString(report[2], "…"), ". ")
}
