package service

import (
	"fmt"
	"os"
	"strings"
)

// IsReplaced reports whether an upgrade has replaced the program of a process since its start.
func IsReplaced(pid int) bool {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)) // it may have ended
	return strings.HasSuffix(program, " (deleted)")
}

// maxNamed is how many changes RestartReason lists. Its text is sent to other hosts.
const maxNamed = 5

// RestartReason returns why a server needs a restart, or "". changed are the settings or files that have
// changed, and slots the replication slots of which it would get copies.
func RestartReason(pid int, changed, slots []string) string {
	var all []string
	if IsReplaced(pid) {
		all = append(all, "a new program")
	}
	if len(changed) > 0 {
		all = append(all, "a change of "+listSome(changed))
	}
	if len(slots) > 0 {
		all = append(all, "a copy of the slot "+listSome(slots))
	}
	return strings.Join(all, " and ")
}

// listSome returns the first maxNamed names of a list.
func listSome(names []string) string {
	if len(names) > maxNamed {
		names = append(names[:maxNamed:maxNamed], "more")
	}
	return strings.Join(names, ", ")
}
