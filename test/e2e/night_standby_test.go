package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestLostHook: on-activate of the only standby loses its x bit, and is deleted later. All outputs
// of the active host agree that the standby is not ready, and are green after the repair. The
// hosts are also two masters of an activity-check, where each is the standby of the other.
func TestLostHook(t *testing.T) {
	parallel(t)
	_, all := vipLab(t, 2, "web", "on-activate: HOOK", "activity-check:\n  mail: {start-delay: 0, interval: 0.2, on-activate: /bin/true}\n")
	active, standby := all[0], all[1]
	install := func(h *host) string {
		hook := filepath.Join(h.dir, "activate")
		write(t, hook, "#!/bin/sh\n", 0o755)
		must(t, os.Chmod(hook, 0o755))
		return hook
	}
	for _, h := range all {
		h.edit(t, "HOOK", install(h)+"\n  - {name: mail, priority: master}")
		h.startDaemon(t)
	}
	green := func() {
		t.Helper()
		active.says(t, "If server-01 died now, server-02 would take over", "--why", "web")
		wait(t, "all outputs are green", settle, func() string {
			page, err := active.look()
			if err != nil {
				return err.Error()
			}
			table, metrics := active.mrkmctl(t, "-L"), active.metrics()
			if strings.Contains(table, "not ready") || strings.Contains(table, "mrkmctl doctor") || strings.Contains(metrics, "murakumo_finding") {
				return table
			}
			return page.String() + lacks(metrics, `murakumo_alias_standby_nodes{alias="web"} 1 … murakumo_alias_standby_nodes{alias="mail"} 1`)
		})
		if status, text := active.gate(t); status != 0 || !strings.HasPrefix(text, "Nothing is wrong.") {
			t.Errorf("mrkmctl doctor ends with %d:\n%s", status, text)
		}
	}
	const title = "on-activate of web cannot run on server-02"
	named := func() {
		t.Helper()
		active.says(t, "(not ready) … problem: "+title+", so web has no standby", "-L")
		if text := active.says(t, title, "--why", "web"); strings.Contains(text, "ready to take over") || strings.Contains(text, "server-02 would take over") {
			t.Errorf("mrkmctl why counts on the standby:\n%s", text)
		}
		wait(t, "the page and the metrics name it", settle, func() string {
			page, err := active.look()
			if err != nil {
				return err.Error()
			}
			return lacks(page.String(), title) + lacks(active.metrics(), `code="no-activate",host="server-02" … murakumo_alias_standby_nodes{alias="web"} 0`)
		})
		if status, text := active.gate(t); status != 3 || !strings.Contains(text, title) {
			t.Errorf("mrkmctl doctor ends with %d:\n%s", status, text)
		}
		if text := active.mrkmctl(t, "--move", "web", standby.name); !strings.HasPrefix(text, "error: ") || !strings.Contains(text, title) || !active.has(t, vip) {
			t.Fatalf("mrkmctl move does not refuse:\n%s", text)
		}
	}
	green()

	hook := install(standby)
	must(t, os.Chmod(hook, 0o644))
	named() // nobody has run mrkmctl doctor
	install(standby)
	green()

	must(t, os.Remove(hook))
	active.says(t, title, "--doctor") // it looks at once
	named()
	install(standby)
	green()
}

// gate returns the exit status and the output of mrkmctl doctor --fail-on info.
func (h *host) gate(t *testing.T) (status int, text string) {
	cmd := needs.Command(filepath.Join(binaries(t), "mrkmctl"), "-S", h.socket(), "--doctor", "--fail-on", "info")
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}

// metrics returns what Prometheus gets from a host, or the error.
func (h *host) metrics() string {
	client := http.Client{Transport: &http.Transport{DialContext: dialIn(h.ns), DisableKeepAlives: true}, Timeout: 5 * time.Second}
	response, err := client.Get("http://" + h.page() + "/metrics")
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // a part lacks what the caller waits for
	return string(text)
}
