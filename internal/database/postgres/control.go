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

// controlData is what a stopped server has in its control file.
type controlData struct {
	written  time.Time
	system   string
	position database.Position // of the last checkpoint
	limits   map[string]int    // of the primary, see limits
	needed   database.Position // without the log up to there, a replica is not consistent; none after a start as something else
}

// stoppedControl reads the control file of a stopped server while Look may do so.
func (s *Server) stoppedControl(ctx context.Context) (controlData, error) {
	s.looking.Lock()
	defer s.looking.Unlock()
	return s.readControl(ctx)
}

// readControl reads the control file, if it has changed.
func (s *Server) readControl(ctx context.Context) (controlData, error) {
	info, err := os.Stat(filepath.Join(s.DataDir, "global/pg_control"))
	if err != nil || info.ModTime().Equal(s.control.written) {
		return s.control, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), service.ConnectTime) // a server that hangs has used up the time
	defer cancel()
	out, err := s.run(ctx, "pg_controldata", s.DataDir)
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
			if i := slices.Index(limitsThere, strings.TrimSuffix(key, " setting")); i >= 0 {
				c.limits[limits[i]], err = strconv.Atoi(value)
			}
		}
		if err != nil {
			return c, err
		}
	}
	s.control = c
	return c, nil
}
