package control

import (
	"context"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"

	"murakumo/internal/report/journal"
)

// Commanded returns the entry of the journal for a command of a user, for an alias or, without one, for the node.
func Commanded(ctx context.Context, alias, format string, args ...any) journal.Entry {
	return journal.Entry{Event: journal.Commanded, Alias: alias, User: User(ctx), Why: fmt.Sprintf(format, args...)}
}

// User returns the name of the user who sent a request, or "" if ctx is not that of a request.
// After sudo it is the user who logged in.
func User(ctx context.Context) string {
	client, ok := credentialsFrom(ctx)
	if !ok {
		return ""
	}
	uid := client.Uid
	if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", client.Pid)); err == nil {
		login, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
		if err == nil && login != math.MaxUint32 { // which means that nobody logged in
			uid = uint32(login)
		}
	}
	return UserName(uid)
}

// UserName returns the name of a user. It does not use os/user, which may wait for a directory server.
func UserName(uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	users, _ := os.ReadFile("/etc/passwd")
	for line := range strings.Lines(string(users)) {
		if fields := strings.SplitN(line, ":", 4); len(fields) == 4 && fields[2] == id {
			return fields[0]
		}
	}
	return "uid " + id
}
