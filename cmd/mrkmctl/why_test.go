package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/report/journal"
)

// Without a daemon, the journal of this host is better than nothing.
func TestWhyWithoutDaemon(t *testing.T) {
	dir := t.TempDir()
	file, path := filepath.Join(dir, "murakumo.yml"), journal.PathIn(dir)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		file: fmt.Sprintf("auth-key: 0123456789abcdef\nhost: 10.0.0.133\nworking-dir: %s\n", dir),
		path: `{"time":"2026-03-01T03:12:05Z","event":"unhealthy","alias":"mysql","error":"connection refused"}` + "\n",
		filepath.Join(filepath.Dir(path), "outages.jsonl"): `{"format":1,"outage":{"kind":"service","name":"web","from":"2026-03-01T04:00:00Z","to":"2026-03-01T04:00:07Z",` +
			`"lane":[{"saw":"down","from":"2026-03-01T04:00:00Z","to":"2026-03-01T04:00:07Z"}],"causes":[{"saw":{"code":"unknown"}}]}}` + "\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	defer func(c string) { defaultConfig = c }(defaultConfig)
	defaultConfig = file
	status, out, messages := runHere("-S", filepath.Join(dir, "none"), "--why", "mysql")
	if status != 0 || !strings.HasPrefix(out, "murakumo does not respond on this host: no control socket") || !strings.Contains(out, "unhealthy: connection refused") {
		t.Errorf("%d %s%s", status, out, messages)
	}
	status, out, messages = runHere("-S", filepath.Join(dir, "none"), "--why", "mysql", "--since", "2026-03-01")
	if status != 0 || !strings.Contains(out, "Without the journals of all other hosts") || !strings.Contains(out, "failed: connection refused") {
		t.Errorf("%d %s%s", status, out, messages)
	}
	status, out, messages = runHere("-S", filepath.Join(dir, "none"), "--why", "mysql", "--at", "2026-03-01T03:12:05Z")
	if status != 0 || !strings.Contains(out, "unhealthy: connection refused") {
		t.Errorf("%d %s%s", status, out, messages)
	}
	status, out, messages = runHere("-S", filepath.Join(dir, "none"), "--why", "web", "--since", "2026-03-01")
	if status != 0 || !strings.Contains(out, "web was down for 7.0 s") {
		t.Errorf("a stored outage: %d %s%s", status, out, messages)
	}
	os.Remove(path)
	status, _, messages = runHere("-S", filepath.Join(dir, "none"), "--why", "mysql")
	if status != 1 || !strings.Contains(messages, "no control socket") || !strings.Contains(messages, "journal") {
		t.Errorf("%d %s", status, messages)
	}
}
