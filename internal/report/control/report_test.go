package control

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

// A report reaches the node, and the application gets the node's error.
func TestReport(t *testing.T) {
	n := newFakeNode(t)
	n.before = func(_ context.Context, what string, args []string) error {
		if what == "report" && args[0] == "db" {
			return Errorf(NotFound, "no health check of db on this node")
		}
		return nil
	}
	c, _ := serve(t, n)
	for _, success := range []bool{true, false} {
		if err := c.Report(t.Context(), "Web", success); err != nil {
			t.Error(err)
		}
	}
	if want := []string{"web true", "web false"}; !slices.Equal(n.reports, want) {
		t.Errorf("got %q, want %q", n.reports, want)
	}
	if err := c.Report(t.Context(), "db", true); KindOf(err) != NotFound || err.Error() != "no health check of db on this node" {
		t.Errorf("got %v (%v)", err, KindOf(err))
	}
	if err := c.Report(t.Context(), "a b", true); KindOf(err) != Invalid {
		t.Errorf("got %v (%v)", err, KindOf(err))
	}
}

// An operator runs a hook again, and gets the node's error.
func TestRunHook(t *testing.T) {
	n := newFakeNode(t)
	n.before = func(_ context.Context, _ string, args []string) error {
		if args[0] == "db" {
			return Errorf(NotFound, "no alias db")
		}
		return nil
	}
	c, _ := serve(t, n)
	if err := c.RunHook(t.Context(), "Web"); err != nil {
		t.Error(err)
	}
	if err := c.RunHook(t.Context(), "db"); KindOf(err) != NotFound || err.Error() != "no alias db" {
		t.Errorf("got %v (%v)", err, KindOf(err))
	}
	if err := c.RunHook(t.Context(), "a b"); KindOf(err) != Invalid {
		t.Errorf("got %v (%v)", err, KindOf(err))
	}
	if want := []string{"hook web", "hook db"}; !slices.Equal(n.hosts, want) {
		t.Errorf("got %q, want %q", n.hosts, want)
	}
}

// Applications report every few seconds, so the log has only refused reports.
func TestReportsAreNotLogged(t *testing.T) {
	n := newFakeNode(t)
	var log bytes.Buffer
	h := newHandler(partsOf(n), slog.New(slog.NewTextHandler(&log, nil)))
	if status, response := request(h, "POST", "/v1/checks/web/report", `{"verdict":"good"}`); status != 200 || log.Len() > 0 {
		t.Errorf("%d %s; logged %s", status, response, log.String())
	}
	n.before = func(context.Context, string, []string) error { return Errorf(Conflict, "takes no reports") }
	if status, response := request(h, "POST", "/v1/checks/web/report", `{"verdict":"good"}`); status != 409 || !strings.Contains(log.String(), "takes no reports") {
		t.Errorf("%d %s; logged %s", status, response, log.String())
	}
}
