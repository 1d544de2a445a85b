package check

import (
	"context"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/lib/textfile"
	"murakumo/internal/lib/wake"
)

// rereadPause is the time between two readings that failed checks cause. A reading parses hundreds of certificates.
const rereadPause = 5 * time.Second

// The places in which crypto/x509 looks on Linux.
var (
	authorityFiles = []string{
		"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
		"/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
	}
	authorityFolders = []string{"/etc/ssl/certs", "/etc/pki/tls/certs"}
)

// authorities outlive probes, which are made for each run.
var authorities systemAuthorities

// systemAuthorities are those that the system trusts. crypto/x509 reads them once in the life of a process, so a
// server with a certificate of a new authority would fail its check until a restart.
type systemAuthorities struct {
	first  sync.Once
	pool   atomic.Pointer[x509.CertPool] // nil: no check has needed them
	wanted atomic.Pointer[wake.Signal]   // wakes FollowAuthorities; nil: that does not run
	missed atomic.Pointer[time.Time]     // when an unknown authority caused a reading last
}

// RereadAuthorities lets checks use the authorities that the system has now. It does not wait for the disk.
func RereadAuthorities() { authorities.reread() }

// get returns the authorities. Only its first call reads files.
func (a *systemAuthorities) get() *x509.CertPool {
	a.first.Do(func() {
		pool, _ := readAuthorities()
		a.pool.Store(pool)
	})
	return a.pool.Load()
}

// rereadIfUnknown asks for a reading if a check has failed for an unknown authority. A later check gets the result.
func (a *systemAuthorities) rereadIfUnknown(err error) {
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); !unknown {
		return
	}
	if last := a.missed.Load(); last == nil || time.Since(*last) >= rereadPause {
		a.missed.Store(new(time.Now()))
		a.reread()
	}
}

// reread asks for a reading, after the one that may be under way.
func (a *systemAuthorities) reread() {
	if wanted := a.wanted.Load(); wanted != nil && a.pool.Load() != nil {
		wanted.Set()
	}
}

// FollowAuthorities does the readings that reloads and failed checks ask for, until ctx is done. So no
// probe waits for the disk. If a reading finds nothing, the earlier authorities stay.
func FollowAuthorities(ctx context.Context) error {
	wanted := wake.New()
	authorities.wanted.Store(&wanted)
	defer authorities.wanted.CompareAndSwap(&wanted, nil)
	for {
		if authorities.pool.Load() != nil { // a check may have asked before this began
			authorities.readUntil(ctx)
		}
		select {
		case <-wanted:
		case <-ctx.Done():
			return nil
		}
	}
}

// readUntil returns after a reading, or when ctx is done. Nothing can cancel a read on a file system
// that hangs, so that is left behind, and the daemon stops in time.
func (a *systemAuthorities) readUntil(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if pool, found := readAuthorities(); found {
			a.pool.Store(pool)
		}
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// readAuthorities reads what crypto/x509 would: the first file that exists, and all in the folders.
func readAuthorities() (pool *x509.CertPool, found bool) {
	files, folders := authorityFiles, authorityFolders
	if file := os.Getenv("SSL_CERT_FILE"); file != "" {
		files = []string{file}
	}
	if list := os.Getenv("SSL_CERT_DIR"); list != "" {
		folders = filepath.SplitList(list)
	}
	pool = x509.NewCertPool()
	add := func(file string) error {
		text, _, err := textfile.Read(file, textfile.MaxSize)
		found = pool.AppendCertsFromPEM(text) || found
		return err
	}
	for _, file := range files {
		if add(file) == nil {
			break
		}
	}
	for _, folder := range folders {
		entries, _ := os.ReadDir(folder) // each distribution lacks some
		for _, e := range entries {
			_ = add(filepath.Join(folder, e.Name())) // it can be a folder
		}
	}
	return pool, found
}
