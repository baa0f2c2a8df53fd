package transport

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
)

// DialJoin opens a TLS connection (*tls.Conn) to the cluster for a new node that has no certificate yet. addr
// and the CA fingerprint come from the node's join token. The server must present a node certificate signed
// by that CA, so that the caller never sends the token's secret to an impostor. Connecting is limited by ctx
// and to 10 s. The caller sets later deadlines.
func DialJoin(ctx context.Context, addr string, fingerprint [32]byte) (net.Conn, error) {
	dialer := &net.Dialer{KeepAliveConfig: keepAlive()}
	dial := func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }
	return DialJoinWith(ctx, dial, addr, fingerprint)
}

// DialJoinWith is like DialJoin, but opens the underlying connection with dial.
func DialJoinWith(
	ctx context.Context, dial func(context.Context, string) (net.Conn, error), addr string, fingerprint [32]byte,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultHandshake)
	defer cancel()

	raw, err := dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("dial the cluster port of %s: %w", addr, err)
	}

	c := tls.Client(raw, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		NextProtos:             []string{protoJoin},
		InsecureSkipVerify:     true, // verifyPinned verifies against the pinned CA
		VerifyConnection:       func(cs tls.ConnectionState) error { return verifyPinned(cs, fingerprint, time.Now()) },
	})
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, explainHandshake(addr, err)
	}
	if c.ConnectionState().NegotiatedProtocol != protoJoin {
		_ = raw.Close()
		return nil, explainHandshake(addr, errors.New("the server does not support joining; is this the cluster port?"))
	}
	return c, nil
}

// verifyPinned checks that the server's certificate was issued by the CA with this SHA-256 fingerprint.
func verifyPinned(cs tls.ConnectionState, fingerprint [32]byte, now time.Time) error {
	for _, presented := range cs.PeerCertificates {
		if sha256.Sum256(presented.Raw) != fingerprint {
			continue
		}

		authority, err := ca.ParseAuthority(presented.Raw)
		if err != nil {
			return err
		}
		roots := x509.NewCertPool()
		roots.AddCert(authority)
		leaf := cs.PeerCertificates[0]
		if _, err := leaf.Verify(x509.VerifyOptions{
			Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		}); err != nil {
			return fmt.Errorf("the server's certificate is not valid for the token's cluster: %w", err)
		}

		id, err := ca.IdentityOf(leaf)
		if err != nil {
			return err
		}
		if cluster := ca.ClusterOf(authority); id.ClusterID != cluster {
			return fmt.Errorf("the server belongs to cluster %q, but its authority to cluster %q", id.ClusterID, cluster)
		}
		return nil
	}
	return errors.New("the server does not belong to the cluster that created the join token: its authority does not match the token's fingerprint; check the address or ask for a new token")
}
