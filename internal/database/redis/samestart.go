package redis

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"

	"murakumo/internal/database/datadir"
	"murakumo/internal/lib/shell"
)

// ExpectSameStart returns an error if the server has started with another file than the one in which the daemon
// makes it a replica. It would come back from a crash as a primary.
func (c *controller) ExpectSameStart(ctx context.Context) error {
	s, err := c.config.read(ctx)
	if err != nil {
		return err
	}
	var state serverState
	err = c.server.withSession(ctx, s, func(conn *session) (err error) {
		state, err = conn.poll()
		return err
	})
	if err != nil {
		return err
	}
	p, err := c.server.process(s)
	if err != nil {
		return nil // a container hides the process, and its paths prove nothing
	}
	defer p.Release()
	if !filepath.IsAbs(state.configFile) || isSameFile(state.configFile, c.config.path) {
		return nil
	}
	used := fmt.Sprintf("/proc/%d/root%s", p.Pid, state.configFile) // as a container sees it
	text, err := datadir.Read(used)
	mayInclude := bytes.Contains(text, []byte(c.config.path))
	if err != nil || mayInclude || isSameFile(used, c.config.path) {
		return nil
	}
	return fmt.Errorf("the server runs with %s, and the daemon would make it a replica in %s: name the first file as `config`, and restart the daemon",
		shell.Shown(state.configFile), shell.Shown(c.config.path))
}
