package redis

import (
	"os"
	"path/filepath"
	"testing"
)

// TestSameStart: the file of the package is still there, and the server runs with a copy that has the same port.
func TestSameStart(t *testing.T) {
	r := prepare(t, 1)[0]
	text, err := os.ReadFile(r.config)
	ok(t, err)
	packaged := r.config
	r.config = filepath.Join(r.dir, "6379.conf")
	ok(t, os.WriteFile(r.config, text, 0o600))
	r.start()
	fails(t, r.CheckReady(t.Context()), "the server runs with "+r.config)

	ok(t, os.WriteFile(r.config, []byte("include "+packaged+"\n"), 0o600))
	ok(t, r.CheckReady(t.Context()))
}
