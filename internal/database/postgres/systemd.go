package postgres

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// systemdUnit is the server's systemd unit, with the daemon's drop-in.
type systemdUnit struct {
	install *installation
	data    *dataDir
}

// dropIn returns the drop-in that makes the server always start as a replica: at boot, after a
// crash and by hand. Without its last line, the daemon would have to restart the server, see
// ensureReplica. Its commands run as the owner of the data: see datadir.Owner.
//
// Only the postmaster gets the signal to stop. If a unit is stopped while it starts, systemd skips
// ExecStop, and by default sends SIGTERM to all processes. A replica then loses its startup process
// while it waits for a client, and never signals its other processes to exit.
func (su *systemdUnit) dropIn() string {
	quote := func(path string) string { return `"` + strings.NewReplacer("%", "%%", "$", "$$").Replace(path) + `"` }
	as := fmt.Sprintf("+/usr/bin/setpriv --reuid=%d --regid=%d --init-groups /bin/sh -c",
		su.data.Owner.UID, su.data.Owner.GID)
	return fmt.Sprintf(`# Murakumo decides which host has the primary. Delete this file when the alias no longer has this database.
[Service]
KillMode=mixed
KillSignal=SIGINT
ExecStartPre=%[1]s 'rm -f "$$0" && touch "$$0"' %[2]s
ExecStartPre=-%[1]s 'echo synchronous_standby_names = %[3]s >>"$$0"' %[4]s
`, as, quote(su.data.standbySignal()), noStandby(), quote(su.data.autoConf()))
}

func (su *systemdUnit) dropInFile(dir string) string {
	return filepath.Join(dir, su.install.unit+".service.d", "murakumo.conf")
}

// installDropIn adds the drop-in to the systemd unit of the server, if it is not there yet.
func (su *systemdUnit) installDropIn(ctx context.Context, dir string) error {
	file := su.dropInFile(dir)
	if old, err := os.ReadFile(file); err == nil && string(old) == su.dropIn() {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file, []byte(su.dropIn()), 0o644); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "systemctl", "daemon-reload").CombinedOutput(); err != nil {
		_ = os.Remove(file) // its presence means that systemd has read it
		return fmt.Errorf("systemctl daemon-reload: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// umbrellaTimeout is how long systemd may take to accept the order of startUmbrellaUnit.
const umbrellaTimeout = 3 * time.Second

// startUmbrellaUnit starts Debian's postgresql.service, which runs no server and passes orders on
// to all. Somebody who stops the server with it stops it, too, and systemctl reload postgresql
// would fail from then on. Its requirements are the other servers of the host: they stay as they
// are.
func startUmbrellaUnit() {
	ctx, cancel := context.WithTimeout(context.Background(), umbrellaTimeout)
	defer cancel()
	// An error is harmless: the server runs without this unit.
	_ = exec.CommandContext(ctx, "systemctl", "start", "--no-block", "--job-mode=ignore-requirements",
		"postgresql.service").Run()
}
