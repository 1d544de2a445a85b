package machine

import (
	"context"
	"time"

	"github.com/vishvananda/netlink/nl"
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
			_ = reports.Each(onNewFlags(changed))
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

// onNewFlags returns a reader of reports about interfaces that calls changed only if one has come, has gone, or has
// other flags. The kernel also reports each write of a setting, and each refresh of virtual IPs has one.
func onNewFlags(changed func()) func(kind uint16, body []byte) {
	flags := map[int32]uint32{}
	return func(kind uint16, body []byte) {
		link := nl.DeserializeIfInfomsg(body)
		before, known := flags[link.Index]
		if flags[link.Index] = link.Flags; kind == unix.RTM_DELLINK {
			delete(flags, link.Index)
		} else if known && before == link.Flags {
			return
		}
		changed()
	}
}

// noPort is that of no socket of netlink. The kernel's own is 0.
const noPort = 1<<31 - 1
