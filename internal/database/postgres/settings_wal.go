package postgres

import (
	"context"
	"fmt"
	"strconv"
	"syscall"
)

// forReplicas returns the settings that a server needs for its replicas. Since PostgreSQL 17,
// subscribers can wait for physical slots. Replicas use no slots, so those subscribers would wait
// for ever.
func (se *settingsEditor) forReplicas(ctx context.Context, c *session) ([]string, error) {
	settings, err := se.walKeepSetting(ctx, c)
	if c.is(ctx, "current_setting('synchronized_standby_slots', true) <> ''") {
		settings = append(settings, "synchronized_standby_slots", "")
	}
	return settings, err
}

// walKeepSetting returns the setting with which the server keeps enough of its WAL for replicas
// that were away, none if an administrator has chosen how much. There are no replication slots,
// because a forgotten one fills the disk.
func (se *settingsEditor) walKeepSetting(ctx context.Context, c *session) (setting []string, err error) {
	auto := se.readAutoConf()
	row, err := c.values(ctx, 1, "SELECT setting FROM pg_settings WHERE name = '"+walKeepSize+"'")
	if _, isOwn := auto.own(walKeepSize); err != nil || row[0] != "0" && !isOwn {
		return nil, err
	}
	present, err := strconv.ParseUint(row[0], 10, 40) // MB
	if err != nil {
		return nil, err
	}
	var disk syscall.Statfs_t
	log := se.data.walDir()
	if err := syscall.Statfs(log, &disk); err != nil {
		return nil, fmt.Errorf("read the size of the disk of %s: %w", log, err)
	}
	block := uint64(disk.Bsize)
	if present > 0 && present<<20 < disk.Blocks*block { // otherwise the WAL has moved to a smaller disk since then
		return nil, nil
	}
	setting = walKeepPair(walKeepBytes(disk.Blocks*block, disk.Bavail*block))
	if setting != nil {
		setting = auto.override(setting[0], setting[1])
	}
	return setting, nil
}

// walKeepPair returns wal_keep_size for a size in bytes, in the form that PostgreSQL shows. It
// returns nil if the disk is full, or does not report its size.
func walKeepPair(size uint64) []string {
	switch mb := size >> 20; {
	case mb == 0:
		return nil
	case mb%1024 == 0:
		return []string{"wal_keep_size", fmt.Sprint(mb/1024, "GB")}
	default:
		return []string{"wal_keep_size", fmt.Sprint(mb, "MB")}
	}
}

// walKeepBytes returns how many bytes of the WAL to keep on a disk: a tenth of it, 16 GB at most,
// and never more than half of what is free.
func walKeepBytes(size, free uint64) uint64 { return min(size/10, free/2, 16<<30) }
