package mysql

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// This file authenticates both ends of a MariaDB copy with the cluster key.

// probeProtocol marks a connection that only tries the handshake.
const probeProtocol = "murakumo-probe"

// detachedProtocol marks a copy that outlives the primary's daemon. No other process can continue a
// TLS session, so a second session begins in the same connection, with the roles swapped. The donor
// then sends the size of its data, in 8 bytes, and the copy.
const detachedProtocol = "murakumo-detached"

// certificateOf returns a certificate that only hosts with this cluster key have.
func certificateOf(key string) (*tls.Certificate, error) {
	private := privateKeyOf(key)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotAfter:     time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	return &tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: private}, err
}

func privateKeyOf(key string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(database.Secret(key, "mysql copy"))
}

// copyTLSConfig returns the TLS settings for one connection, from the current keys. The donor
// presents its first key, and the peer responds with the same key. So a peer that has completed its
// handshake knows that the donor accepts it, although TLS 1.3 would report a refusal later.
func copyTLSConfig(keys []string, protocols ...string) *tls.Config {
	var shown string // the key that the peer has presented
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificateOf(keys[0]) },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificateOf(shown) },
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // the key is compared instead of names and times
		VerifyConnection: func(state tls.ConnectionState) error {
			for _, key := range keys {
				if privateKeyOf(key).Public().(ed25519.PublicKey).Equal(state.PeerCertificates[0].PublicKey) {
					shown = key
					return nil
				}
			}
			return otherKey.With(problem.None{}).Err()
		},
	}
}

// dialDonor connects to the daemon of a primary, and completes the handshake.
func dialDonor(ctx context.Context, opts *Options, from database.Source, protocols ...string) (net.Conn, error) {
	port := parseConnInfo(from.ConnInfo).copy
	if port == "" {
		return nil, donorNotReady.With(ofDonor{Donor: from.Host}).Err()
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	dialer := &tls.Dialer{Config: copyTLSConfig(opts.Keys(), protocols...)}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(from.Host.String(), port))
	if isDialError(err) {
		return nil, donorUnreachable.With(donorFailure{Donor: from.Host, Error: err}).AttachTo(err)
	}
	return conn, err
}

// isDialError reports whether err means that no TCP connection was established.
func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}
