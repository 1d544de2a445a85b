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

// controlData is the content of the control file, pg_control.
type controlData struct {
	written  time.Time
	system   string
	position database.Position // of the last checkpoint
	limits   map[string]int    // the primary's limits, by setting name
	// Minimum recovery point: a replica is inconsistent before it. Zero after a start as a primary.
	minRecovery database.Position
}

// read reads the control file from outside of Poll and Reconcile. It takes their lock.
func (cf *controlFile) read(ctx context.Context) (controlData, error) {
	cf.poll.mu.Lock()
	defer cf.poll.mu.Unlock()
	return cf.readLocked(ctx)
}

// readLocked reads the control file, if it has changed. The caller holds poll.mu.
func (cf *controlFile) readLocked(ctx context.Context) (controlData, error) {
	info, err := os.Stat(filepath.Join(cf.data.Path, "global/pg_control"))
	if err != nil || info.ModTime().Equal(cf.cached.written) {
		return cf.cached, err
	}
	// A hanging server has used up the caller's deadline.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), service.ConnectTimeout)
	defer cancel()
	out, err := cf.install.run(ctx, "pg_controldata", cf.data.Path)
	if err != nil {
		return controlData{}, err
	}
	c := controlData{written: info.ModTime(), limits: map[string]int{}}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch key {
		case "Database system identifier":
			c.system = value
		case "Latest checkpoint's TimeLineID":
			c.position.Timeline, err = strconv.ParseUint(value, 10, 32)
		case "Latest checkpoint location":
			c.position.Offset, err = parseLSN(value)
		case "Min recovery ending loc's timeline":
			c.minRecovery.Timeline, err = strconv.ParseUint(value, 10, 32)
		case "Minimum recovery ending location":
			c.minRecovery.Offset, err = parseLSN(value)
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
