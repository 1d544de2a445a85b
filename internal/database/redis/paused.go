package redis

import (
	"context"
	"errors"
	"regexp"
	"time"
)

// This file recognizes a server that has paused writes, as after CLIENT PAUSE WRITE. INFO of Redis 7
// does not show that. A pause of all commands cannot be told from a hang.

// writePatience is how long a probe waits until a second connection tests whether the server works.
const writePatience = 500 * time.Millisecond

var errWritesPaused = errors.New("the Redis server has paused writes")

// detectPause runs a probe that writes. If that never gets a reply, although the server has served a
// later connection, the error is errWritesPaused: Redis has one thread for commands, so it does not hang.
func (l localServer) detectPause(ctx context.Context, s settings, probe func() error) error {
	responds := make(chan bool, 1)
	later := time.AfterFunc(writePatience, func() { responds <- l.send(ctx, s, command{"INFO", "server"}) == nil })
	err := probe()
	if !later.Stop() && errors.Is(err, context.DeadlineExceeded) && <-responds {
		return errWritesPaused
	}
	return err
}

// listPrimary shows the connection over which a replica receives writes.
var listPrimary = command{"CLIENT", "LIST", "TYPE", "master"}

// blockedPrimary matches the reply to listPrimary if a pause holds these writes back. A primary passes
// on no command that blocks by itself.
var blockedPrimary = regexp.MustCompile(` flags=[A-Za-z]*b`)
