package machine

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// subscribeAgain is how long WatchLinks waits after the kernel has refused its socket, or dropped reports.
const subscribeAgain = 5 * time.Second

// WatchLinks calls changed whenever an interface may have got or lost its link, until ctx is done.
// It can miss changes for some seconds, so it only hastens a look that callers take anyway.
func WatchLinks(ctx context.Context, changed func()) {
	for {
		if reports, err := netio.OpenReports(unix.RTMGRP_LINK, noPort); err == nil {
			stop := context.AfterFunc(ctx, func() { reports.Close() })
			changed() // what has happened without a socket
			_ = reports.Each(func(uint16, []byte) { changed() })
			stop()
			reports.Close()
		}
		select {
		case <-time.After(subscribeAgain):
		case <-ctx.Done():
			return
		}
	}
}

// noPort is that of no socket of netlink. The kernel's own is 0.
const noPort = 1<<31 - 1
