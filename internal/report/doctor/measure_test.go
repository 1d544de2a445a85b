package doctor

import (
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
)

// A connection that has not left the host says nothing about firewalls on the way.
func TestRemedyOfFailedConnection(t *testing.T) {
	for failure, want := range map[error]string{
		os.NewSyscallError("bind", syscall.EADDRINUSE): "no free local port",
		os.ErrDeadlineExceeded:                         "firewalls",
	} {
		link := Link{To: netip.MustParseAddr("10.0.0.2"), Sent: 10, Received: 10, Large: true, TCP: failure.Error(), TCPError: failure}
		if all := (Report{Links: []Link{link}}).Measured(10870, ""); len(all) != 1 || !strings.Contains(all[0].Remedy, want) {
			t.Errorf("%s: %+v", failure, all)
		}
	}
}
