package postgres

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// controlFile reads pg_control with pg_controldata.
type controlFile struct {
	install *installation
	data    *dataDir
	poll    *pollState

	cached controlData // guarded by poll.mu
}

// controlData is what a stopped server has in its control file.
type controlData struct {
	written  time.Time
	system   string
	position database.Position // of the last checkpoint
	limits   map[string]int    // of the primary, see limits
	needed   database.Position // without the log up to there, a replica is not consistent; none after a start as something else
}

// read reads the control file of a stopped server while Look may do so.
func (cf *controlFile) read(ctx context.Context) (controlData, error) {
	cf.poll.mu.Lock()
	defer cf.poll.mu.Unlock()
	return cf.readLocked(ctx)
}

// readLocked reads the control file, if it has changed.
func (cf *controlFile) readLocked(ctx context.Context) (controlData, error) {
	info, err := os.Stat(filepath.Join(cf.data.Path, "global/pg_control"))
	if err != nil || info.ModTime().Equal(cf.cached.written) {
		return cf.cached, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), service.ConnectTime) // a server that hangs has used up the time
	defer cancel()
	out, err := cf.install.run(ctx, "pg_controldata", cf.data.Path)
	if err != nil {
		return controlData{}, err
	}
	c := controlData{written: info.ModTime(), limits: map[string]int{}}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(line, ":")
		switch value = strings.TrimSpace(value); key {
		case "Database system identifier":
			c.system = value
		case "Latest checkpoint's TimeLineID":
			c.position.Timeline, err = strconv.ParseUint(value, 10, 32)
		case "Latest checkpoint location":
			c.position.Offset, err = parseLSN(value)
		case "Min recovery ending loc's timeline":
			c.needed.Timeline, err = strconv.ParseUint(value, 10, 32)
		case "Minimum recovery ending location":
			c.needed.Offset, err = parseLSN(value)
		default:
			if i := slices.Index(limitsInControlFile, strings.TrimSuffix(key, " setting")); i >= 0 {
				c.limits[limits[i]], err = strconv.Atoi(value)
			}
		}
		if err != nil {
			return c, err
		}
	}
	cf.cached = c
	return c, nil
}
