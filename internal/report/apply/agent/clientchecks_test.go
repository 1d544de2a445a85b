package agent

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/report/control"
)

// TestWrongClientCheck: the daemon reports that the client check of web fails. That counts only if the change has written it.
func TestWrongClientCheck(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "s")
	serve(t, socket, func(w http.ResponseWriter) {
		json.NewEncoder(w).Encode(map[string][]control.Step{"steps": {{Alias: "web", Text: "its client-check fails", Failed: true}}})
	})
	changing := func(keys ...string) *Agent {
		return &Agent{Daemon: control.NewClient(socket), work: &work{changed: keys, touched: []string{"web"}}}
	}
	a := changing("alias.web.client-check")
	if err := a.tryClientChecks(t.Context(), Request{}); err == nil || !strings.Contains(err.Error(), "not ready: web: its client-check fails") {
		t.Errorf("the wrong check passes: %v", err)
	}
	must(t, a.tryClientChecks(t.Context(), Request{Force: true}))
	must(t, changing("alias.web.ttl").tryClientChecks(t.Context(), Request{}))
	if !a.work.changesOnlyClientChecks() || changing("alias.web.client-check", "proxy.front.listen").work.changesOnlyClientChecks() {
		t.Error("only a check that needs no other change is tried before all hosts have the file")
	}
}
