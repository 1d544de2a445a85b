package postgres

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"syscall"

	"murakumo/internal/database/datadir"
)

// forReplicas returns settings that have to do with replicas. Since PostgreSQL 17, subscribers can wait for physical slots, and replicas use none:
// so they would wait for ever.
func (s *Server) forReplicas(ctx context.Context, c *session) ([]string, error) {
	settings, err := s.keptLog(ctx, c)
	if c.is(ctx, "current_setting('synchronized_standby_slots', true) <> ''") {
		settings = append(settings, "synchronized_standby_slots", "")
	}
	return settings, err
}

// keptLog returns the setting with which the server keeps enough of its log for replicas that were away, none if an administrator has chosen
// how much. There are no replication slots, because a forgotten one fills the disk.
func (s *Server) keptLog(ctx context.Context, c *session) (setting []string, err error) {
	auto := s.autoSettings()
	row, err := c.values(ctx, 1, "SELECT setting FROM pg_settings WHERE name = '"+keptSize+"'")
	if _, isOwn := auto.own(keptSize); err != nil || row[0] != "0" && !isOwn {
		return nil, err
	}
	present, err := strconv.ParseUint(row[0], 10, 40) // MB
	if err != nil {
		return nil, err
	}
	var disk syscall.Statfs_t
	log := filepath.Join(s.DataDir, "pg_wal")
	if err := syscall.Statfs(log, &disk); err != nil {
		return nil, fmt.Errorf("read the size of the disk of %s: %w", log, err)
	}
	block := uint64(disk.Bsize)
	if present > 0 && present<<20 < disk.Blocks*block { // otherwise the log has moved to a smaller disk since then
		return nil, nil
	}
	if setting = keep(logSize(disk.Blocks*block, disk.Bavail*block)); setting != nil {
		setting = auto.override(setting[0], setting[1])
	}
	return setting, nil
}

// smallDisk returns what is wrong if the log can become larger than its disk, "" if it cannot. Often somebody has moved it there.
func (s *Server) smallDisk(ctx context.Context, c *session) string {
	row, err := c.values(ctx, 1, "SELECT sum(setting::bigint)::text FROM pg_settings WHERE name IN ('max_wal_size', 'wal_keep_size')") // MB
	if err != nil {
		return ""
	}
	most, _ := strconv.ParseUint(row[0], 10, 40)
	if _, size := datadir.Space(filepath.Join(s.DataDir, "pg_wal")); size > 0 && size>>20 < most {
		return fmt.Sprintf("the disk of pg_wal has %d MB, and the log can need %d MB: lower max_wal_size or wal_keep_size, and reload PostgreSQL", size>>20, most)
	}
	return ""
}

// keep returns the setting for so many bytes, as PostgreSQL shows it; none if the disk is full, or does not tell its size.
func keep(size uint64) []string {
	switch mb := size >> 20; {
	case mb == 0:
		return nil
	case mb%1024 == 0:
		return []string{"wal_keep_size", fmt.Sprint(mb/1024, "GB")}
	default:
		return []string{"wal_keep_size", fmt.Sprint(mb, "MB")}
	}
}

// logSize returns how many bytes of the log to keep on a disk: a tenth of it, 16 GB at most, and never more than half of what
// is free.
func logSize(size, free uint64) uint64 { return min(size/10, free/2, 16<<30) }
