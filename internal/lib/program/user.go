package program

import (
	"os/user"
	"path"
	"strconv"
	"strings"
)

// The options with which setpriv sets the groups of a user, or none but the main one.
const initGroups, clearGroups = "--init-groups", "--clear-groups"

// asOtherUser returns the command that setpriv runs with this option for groups, nil if the command is something else.
func asOtherUser(command []string, groups string) []string {
	if len(command) < 5 || path.Base(command[0]) != "setpriv" || command[3] != groups || !path.IsAbs(command[4]) {
		return nil
	}
	return command[4:]
}

// ownUser returns the ID of the user as which a command runs its script, if the script then has no rights but that user's own.
// That user gains nothing by changing it. It returns 0 for all commands but this form:
//
//	setpriv --reuid=USER --regid=GROUP --init-groups|--clear-groups PROGRAM…
func ownUser(command []string) uint32 {
	if asOtherUser(command, initGroups) == nil && asOtherUser(command, clearGroups) == nil {
		return 0
	}
	name, named := strings.CutPrefix(command[1], "--reuid=")
	u, err := user.Lookup(name)
	if !named || err != nil || !namesGroup(command[2], u.Gid) {
		return 0
	}
	id, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return 0
	}
	return uint32(id)
}

// namesGroup reports whether an option of setpriv selects the group with this ID, by its name or its number.
func namesGroup(option, id string) bool {
	name, named := strings.CutPrefix(option, "--regid=")
	if g, err := user.LookupGroup(name); err == nil {
		name = g.Gid
	}
	return named && name == id
}
