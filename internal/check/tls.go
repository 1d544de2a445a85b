package check

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"time"

	"murakumo/internal/check/expr"
)

func init() { newProbe["tls_check"] = tlsCheck }

// tlsCheck makes a handshake and checks the server's certificate: whether it is for the
// host, if that is a name, and how long it is valid. The handshake proves that the server
// has the private key. tlsCheck does not verify the authority, because clients may trust
// an internal one that this host does not know. https_get does.
func tlsCheck(c expr.Call) Probe {
	host, days := serverName(c), c.Int("days_left")
	address := hostPort(c.Text("host"), c.Int("port"))
	return func(ctx context.Context) error {
		conn, err := dial(ctx, "tcp", address)
		if err != nil {
			return err
		}
		defer conn.Close() // see startOptionalTLS
		secure := tls.Client(conn, &tls.Config{
			ServerName:         host,
			InsecureSkipVerify: true, // see above
		})
		if err := secure.HandshakeContext(ctx); err != nil {
			return stepError(ctx, "tls "+own(address)+": handshake", err)
		}
		// After a handshake there is always one.
		cert := secure.ConnectionState().PeerCertificates[0]
		if _, err := netip.ParseAddr(host); err != nil {
			if err := cert.VerifyHostname(host); err != nil {
				return failf("tls %s: %s", own(address), err)
			}
		}
		if err := checkValidity(cert, time.Now(), days); err != nil {
			return failf("tls %s: %s", own(address), err)
		}
		return nil
	}
}

// serverName returns the name that a check asks for (SNI), and that the certificate must have.
func serverName(c expr.Call) string { return cmp.Or(c.Text("name"), c.Text("host")) }

// checkValidity returns an error if a certificate is not valid now and for some more days.
func checkValidity(cert *x509.Certificate, now time.Time, days int) error {
	const day = 24 * time.Hour
	date := func(t time.Time) own { return own(t.UTC().Format("2006-01-02 15:04 UTC")) }
	left := cert.NotAfter.Sub(now)
	switch {
	case now.Before(cert.NotBefore):
		return failf("the certificate is not valid before %s", date(cert.NotBefore))
	case left < 0:
		return failf("the certificate expired on %s", date(cert.NotAfter))
	case left < time.Duration(days)*day:
		in := textf("%d days", int(left/day))
		if left/day == 1 {
			in = textf("1 day")
		}
		return failf("the certificate expires on %s, in %s, expected %d or more", date(cert.NotAfter), in, days)
	}
	return nil
}
