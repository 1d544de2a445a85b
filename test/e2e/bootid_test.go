package e2e

import (
	"crypto/rand"
	"path/filepath"
	"sync"
	"testing"
)

// bootIDs has the file with the boot ID of each namespace whose host has lost its page cache. All
// hosts share one kernel, so [in] mounts that file over the kernel's.
var bootIDs sync.Map

// newBootID gives the programs that start in a namespace from now on another boot ID. It lasts as
// long as the test.
func newBootID(t *testing.T, ns string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "boot_id")
	write(t, file, rand.Text()+"\n", 0o644)
	bootIDs.Store(ns, file)
	t.Cleanup(func() { bootIDs.Delete(ns) })
}
