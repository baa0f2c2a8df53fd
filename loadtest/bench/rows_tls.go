package main

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// handshakesAtOnce is the number of clients that connect at the same time. It keeps the server busy, but
// does not overload it.
const handshakesAtOnce = 8

func (s *testbed) tlsSetups() []rowSetup {
	p256 := s.newTLSServers("p256", newP256Key)
	rsa2048 := s.newTLSServers("rsa", func() (crypto.Signer, error) {
		if s.o.small {
			return nil, fmt.Errorf("%w: a smoke test uses only the ECDSA certificate", errSkipped)
		}
		return rsa.GenerateKey(rand.Reader, 2048)
	})
	return []rowSetup{
		{"tls_kept", p256.prepareKept},
		{"tls_full", p256.prepareNode(false)},
		{"tls_resumed", p256.prepareNode(true)},
		{"tls_full_rsa", rsa2048.prepareNode(false)},
	}
}

func newP256Key() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// tlsServers holds a cluster whose nodes present the same certificate.
type tlsServers struct {
	s                       *testbed
	name, certFile, keyFile string
	trust                   func() (*tls.Config, error) // writes the files on first use
	nodes                   *threeNodes
}

func (s *testbed) newTLSServers(name string, newKey func() (crypto.Signer, error)) *tlsServers {
	name = "tls-" + name
	t := &tlsServers{s: s, name: name, certFile: filepath.Join(s.dir, name+".pem"), keyFile: filepath.Join(s.dir, name+"-key.pem")}
	t.nodes = &threeNodes{s: s, name: name, flags: []string{"--tls-cert-file", t.certFile, "--tls-key-file", t.keyFile, "--log-level", "warn"}}
	t.trust = sync.OnceValues(func() (*tls.Config, error) {
		key, err := newKey()
		if err != nil {
			return nil, err
		}
		return t.writeCertificate(key)
	})
	return t
}

// writeCertificate writes a self-signed certificate for the loopback address, and its key. It returns the
// settings of a client that trusts the certificate.
func (t *tlsServers) writeCertificate(key crypto.Signer) (*tls.Config, error) {
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 1, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		Subject: pkix.Name{CommonName: t.name}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cert)
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}, errors.Join(
		os.WriteFile(t.certFile, cert, 0o600),
		os.WriteFile(t.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600),
	)
}

// issueClientCertificate returns a certificate for the DNS name, whose CA is the servers' certificate.
func (t *tlsServers) issueClientCertificate(name string) (tls.Certificate, error) {
	ca, err := tls.LoadX509KeyPair(t.certFile, t.keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := newP256Key()
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		NotBefore: ca.Leaf.NotBefore, NotAfter: ca.Leaf.NotAfter, DNSNames: []string{name},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

func (t *tlsServers) startNodes(ctx context.Context) (err error) {
	if t.nodes.trust, err = t.trust(); err != nil {
		return err
	}
	return t.nodes.start(ctx)
}

// prepareKept prepares the benchmark in which ES256 tokens are requested from a follower over TLS connections
// that stay open.
func (t *tlsServers) prepareKept(ctx context.Context) (runner, error) {
	return func(ctx context.Context) (loadgen.Metrics, error) {
		nodes, err := t.nodes.orderNodes(ctx, atFollower)
		if err != nil {
			return nil, err
		}
		return t.s.measureLoad(ctx, load{
			server: t.nodes.serversOf(nodes[0])[0], client: t.nodes.jwt, mix: loadgen.Mix{Issue: 1}, trust: t.nodes.trust,
		})
	}, t.startNodes(ctx)
}

// prepareNode returns the setup of the benchmark in which each ES256 token is requested over a new
// connection to a follower. If resume is set, the connections use a ticket that the other follower issued.
func (t *tlsServers) prepareNode(resume bool) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		if err := t.startNodes(ctx); err != nil {
			return nil, err
		}
		basic := basicHeader(t.nodes.jwt).Get("Authorization")
		return func(ctx context.Context) (loadgen.Metrics, error) {
			nodes, err := t.nodes.orderNodes(ctx, atFollower)
			if err != nil {
				return nil, err
			}
			h := loadgen.Handshakes{Server: nodes[0].Base, Path: "/oauth2/token", Authorization: basic, TLS: t.nodes.trust}
			if resume {
				h.TicketFrom = nodes[1].Base
				if err := awaitResumption(ctx, h); err != nil {
					return nil, err
				}
			}
			return t.s.measureHandshakes(ctx, t.nodes.serversOf(nodes[0])[0], h)
		}, nil
	}
}

// awaitResumption waits until one node accepts the other's tickets. A new node needs a moment to share its key.
func awaitResumption(ctx context.Context, h loadgen.Handshakes) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout/2)
	defer cancel()
	return proc.RetryUntil(ctx, "a session that resumes at another node", func(ctx context.Context) error {
		workers, err := h.NewWorkers(ctx, 1)
		if err != nil {
			return err
		}
		if kind := workers[0].Do(0).Kind; kind != "" {
			return errors.New(kind)
		}
		return nil
	})
}

func (s *testbed) measureHandshakes(ctx context.Context, v *runningServer, h loadgen.Handshakes) (loadgen.Metrics, error) {
	workers, err := h.NewWorkers(ctx, handshakesAtOnce)
	if err != nil {
		return nil, err
	}
	return resultsOf(loadgen.Run(ctx, loadgen.Load{
		Ops: loadgen.OpNames("issue"), Workers: workers, Warmup: s.o.warmup, Duration: s.o.long, Server: load{server: v}.serverProcess(),
	}))
}
