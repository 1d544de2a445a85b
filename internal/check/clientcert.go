package check

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"sync"
	"time"

	"murakumo/internal/check/expr"
	"murakumo/internal/lib/textfile"
)

// readPatience is how long a check waits for the disk if it has a certificate from an earlier run.
const readPatience = 100 * time.Millisecond

// clientCertificates has a *clientCertificate for each pair of files that a check has named. They outlive probes, which are made for each run.
var clientCertificates sync.Map

// clientCertificate is a certificate with its key, which each check reads again. Programs renew the two files one after
// the other, and often write them in place. So the earlier pair stays in use while the files are no good pair.
type clientCertificate struct {
	files expr.KeyPair

	mu        sync.Mutex       // guards what follows; not held during disk access
	reading   chan struct{}    // closed when the files are read; nil: nothing reads them now
	pair      *tls.Certificate // nil: the files have never been good
	cert, key []byte           // the texts of pair
	fault     error            // why the present files are not in use; nil: they are
}

func clientCertificateIn(files expr.KeyPair) *clientCertificate {
	c, _ := clientCertificates.LoadOrStore(files, &clientCertificate{files: files})
	return c.(*clientCertificate)
}

// UnusedRenewal returns why a check of the script shows an earlier client certificate than its files have, or nil.
func UnusedRenewal(s *expr.Script) error {
	for _, files := range s.KeyPairs() {
		if pair, fault := clientCertificateIn(files).last(); pair != nil && fault != nil {
			return forLog(fault)
		}
	}
	return nil
}

func (c *clientCertificate) last() (pair *tls.Certificate, fault error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pair, c.fault
}

// get reads the files and returns the pair to show. Without any pair, nothing is known about the server.
func (c *clientCertificate) get(ctx context.Context) (*tls.Certificate, error) {
	c.mu.Lock()
	if c.reading == nil {
		c.reading = make(chan struct{})
		go c.refresh() // a file system that hangs keeps this one goroutine, and no probe
	}
	done := c.reading
	var impatient <-chan time.Time
	if c.pair != nil {
		impatient = time.After(readPatience)
	}
	c.mu.Unlock()
	select {
	case <-done:
	case <-impatient:
		c.noteSlow(done)
	case <-ctx.Done():
		return nil, failf("reading the client certificate %s: %s", own(c.files.Cert), ctx.Err())
	}
	pair, fault := c.last()
	if pair == nil {
		return nil, cannotTell(ownError(fault))
	}
	return pair, nil
}

// noteSlow makes it the fault that a reading has not ended, unless the files have another one. Its end replaces that.
func (c *clientCertificate) noteSlow(reading chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reading == reading && c.fault == nil {
		c.fault = fmt.Errorf("client certificate: reading %s or its key takes longer than %v; its disk may hang", c.files.Cert, readPatience)
	}
}

// refresh reads the files, and takes them if they are a pair.
func (c *clientCertificate) refresh() {
	cert, _, certErr := textfile.Read(c.files.Cert, textfile.MaxSize)
	key, _, keyErr := textfile.Read(c.files.Key, textfile.MaxSize)
	c.mu.Lock()
	defer c.mu.Unlock()
	err := cmp.Or(certErr, keyErr)
	if err == nil {
		err = c.take(cert, key, time.Now())
	}
	if c.fault = nil; err != nil {
		c.fault = fmt.Errorf("client certificate: %w", err)
	}
	close(c.reading)
	c.reading = nil
}

// take replaces the pair. One that is not valid yet, as from a clock that is ahead, replaces none that is. The caller holds mu.
func (c *clientCertificate) take(cert, key []byte, now time.Time) error {
	if c.pair != nil && bytes.Equal(cert, c.cert) && bytes.Equal(key, c.key) {
		return nil
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil && pair.Leaf == nil {
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
	}
	if err != nil {
		return fmt.Errorf("%s with the key in %s: %w", c.files.Cert, c.files.Key, err)
	}
	if err := checkValidity(pair.Leaf, now, 0); err != nil && c.pair != nil && checkValidity(c.pair.Leaf, now, 0) == nil {
		return fmt.Errorf("%s: %w", c.files.Cert, err)
	}
	c.pair, c.cert, c.key = &pair, cert, key
	return nil
}

// explain adds to the error of a check which certificate it has shown. Servers seldom say why they refuse one.
func (c *clientCertificate) explain(err error, shown *tls.Certificate) error {
	note := "with the client certificate " + c.files.Cert
	if invalid := checkValidity(shown.Leaf, time.Now(), 0); invalid != nil {
		note += ": " + invalid.Error()
	}
	if _, fault := c.last(); fault != nil {
		note += "; that is the earlier pair, because of an error in the new " + fault.Error()
	}
	return failf("%s (%s)", err, own(note))
}

// withClientCertificate runs a request that shows the certificate if the server asks for one. The files are read only then, so
// a server that is down fails its check whatever they contain.
func withClientCertificate(ctx context.Context, files expr.KeyPair, config *tls.Config, request func() error) error {
	var (
		c      = clientCertificateIn(files)
		shown  *tls.Certificate
		unread error
	)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		shown, unread = c.get(ctx)
		return shown, unread
	}
	switch err := request(); {
	case unread != nil:
		return unread
	case err != nil && shown != nil:
		return c.explain(err, shown)
	default:
		return err
	}
}
