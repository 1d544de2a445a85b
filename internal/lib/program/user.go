package program

import (
	"os/user"
	"path"
	"slices"
	"strconv"
	"strings"
)

// ownUser returns the ID of the user as which a command runs its script, if the script then has no rights but that user's own.
// That user gains nothing by changing it. It returns 0 for all commands but this form, with names or numbers:
//
//	setpriv --reuid=USER --regid=GROUP --init-groups|--clear-groups PROGRAM…
func ownUser(command []string) uint32 {
	if len(command) < 5 || path.Base(command[0]) != "setpriv" || !path.IsAbs(command[4]) {
		return 0
	}
	name, named := strings.CutPrefix(command[1], "--reuid=")
	if !named || command[3] != "--init-groups" && command[3] != "--clear-groups" {
		return 0
	}
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
	}
	if err != nil || !namesGroupOf(u, command[2]) {
		return 0
	}
	id, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return 0
	}
	return uint32(id)
}

// namesGroupOf reports whether an option of setpriv selects one of the groups of a user, by its name or its number.
func namesGroupOf(u *user.User, option string) bool {
	name, named := strings.CutPrefix(option, "--regid=")
	if g, err := user.LookupGroup(name); err == nil {
		name = g.Gid
	}
	further, _ := u.GroupIds() // after an error, only the main group counts
	return named && (name == u.Gid || slices.Contains(further, name))
}
