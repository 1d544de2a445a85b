package config

import (
	"crypto/tls"
	"time"
)

// portOverTLS is the port of DNS over TLS (RFC 7858).
const portOverTLS = 853

// TLS has the settings of DNS over TLS. It is not served if Cert is empty.
type TLS struct {
	Port      uint16
	Cert, Key string // paths of PEM files
}

// checkTLS checks the settings of DNS over TLS and reads its files.
func (l *loader) checkTLS(c *Config) {
	cert, hasCert := l.given["tls-cert"]
	key, hasKey := l.given["tls-key"]
	if port, ok := l.given["tls-port"]; ok && !hasCert && !hasKey && !l.partial {
		l.Ignore(port.Place, port.Key, "has no effect without tls-cert and tls-key")
	}
	switch {
	case hasCert && !hasKey && !l.partial:
		l.Problem(cert.Place, "tls-key", "is missing: tls-cert needs it")
	case hasKey && !hasCert && !l.partial:
		l.Problem(key.Place, "tls-cert", "is missing: tls-key needs it")
	}
	if c.TLS.Cert == "" || c.TLS.Key == "" {
		return
	}
	for _, other := range []struct {
		key  string
		port uint16
	}{{"port", c.Port}, {"gossip-port", c.Gossip.Port}} {
		if c.TLS.Port == other.port {
			at := cert.Place
			if port, ok := l.given["tls-port"]; ok {
				at = port.Place
			}
			l.Problem(at, "tls-port", "tls-port and %s are both %d", other.key, other.port)
		}
	}
	certData, hasCert := l.certificate(cert, c.TLS.Cert)
	keyData, info, hasKey := l.file(key, c.TLS.Key)
	// A running node keeps the paths of an unusable pair: its DNS server reports that, and waits for the files.
	if !hasCert || !hasKey {
		return
	}
	pair, err := tls.X509KeyPair(certData, keyData)
	if err != nil {
		l.unusable(key, "%s for %s: %s", c.TLS.Key, c.TLS.Cert, err)
		return
	}
	if now := time.Now(); now.After(pair.Leaf.NotAfter) {
		l.Warning(cert.Place, cert.Key, "%s expired on %s: clients that verify it will refuse it", c.TLS.Cert, pair.Leaf.NotAfter.UTC().Format(time.DateOnly))
	}
	l.warnAccess(key, c.TLS.Key, info)
}
