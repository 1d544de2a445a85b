package unitduty

import (
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"murakumo/internal/host/started"
)

// unnumbered are disks that are told apart only by their paths.
type unnumbered struct{ Disks }

func (unnumbered) Number(string) uint64 { return 0 }

// A disk that another service has mounted during the start of a server is not the server's to release.
func TestDiskAppearsBesideOtherService(t *testing.T) {
	list := started.Open(started.File(filepath.Join(t.TempDir(), "units")), slog.New(slog.DiscardHandler))
	list.Add("web", []string{"server"})
	list.Add("mail", []string{"mail.mount"})
	list.EditDisks("web", "server", func(d *started.Disks) { d.Appeared = []string{"/dev/web", "/dev/mail"} })
	list.EditDisks("mail", "mail.mount", func(d *started.Disks) { d.Devices = []string{"/dev/mail"} })
	web := unitDisks{Started: list, Disks: unnumbered{}, alias: "web"}
	if got := web.appeared("server"); !slices.Equal(got, []string{"/dev/web"}) {
		t.Errorf("the server has %v", got)
	}
}
