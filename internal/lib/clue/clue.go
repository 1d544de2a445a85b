// Package clue takes from a line of a log what can be shown to anybody: errors of the system, and names of files.
// The rest of a line can quote a password from the configuration of its server.
package clue

import (
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// systemErrors are those because of which servers give up.
var systemErrors = []syscall.Errno{
	syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG, syscall.EROFS, syscall.EIO, syscall.ENOMEM, syscall.EMFILE,
	syscall.EACCES, syscall.EPERM, syscall.ENOENT, syscall.EADDRINUSE, syscall.EADDRNOTAVAIL,
}

// SystemError returns the error of the system that a line names, or "".
func SystemError(line string) string {
	line = strings.ToLower(line)
	for _, err := range systemErrors {
		if strings.Contains(line, err.Error()) {
			return err.Error()
		}
	}
	return ""
}

// file matches a word that is a path below one of the usual directories, with the number of a line if it has one.
// Other paths can be those of a URL, or a key in base64.
var file = regexp.MustCompile(`(?:^|[\s"'(\[])(/(?:etc|var|run|usr|srv|opt|mnt|dev|home)/[\w./@-]*\w(?::\d+)?)`)

// request matches the first line of an HTTP request, also a malformed one.
var request = regexp.MustCompile(`(?: /|://).* HTTP/\d`)

// A line has at most maxFiles, each of up to maxPath bytes. Reasons are sent to other hosts.
const maxFiles, maxPath = 2, 100

// In returns the files that a line names, and then its error of the system. A line about a request has none: its client has chosen the path.
func In(line string) (all []string) {
	if request.MatchString(line) {
		return nil
	}
	for _, match := range file.FindAllStringSubmatch(line, -1) {
		if path := match[1]; len(all) < maxFiles && len(path) <= maxPath && !slices.Contains(all, path) {
			all = append(all, path)
		}
	}
	if err := SystemError(line); err != "" {
		all = append(all, err)
	}
	return all
}
