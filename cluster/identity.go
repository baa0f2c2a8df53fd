package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/storage"
)

// identity holds this node's ID, certificate and encrypted private key. It is stored as node.json in the data
// folder.
type identity struct {
	Format     int    `json:"format"` // see dataFormat
	ClusterID  string `json:"cluster_id"`
	NodeID     string `json:"node_id"`
	Generation uint64 `json:"generation"`
	NonVoter   bool   `json:"non_voter"`
	CA         []byte `json:"ca"`          // DER
	Cert       []byte `json:"certificate"` // DER
	SealedKey  []byte `json:"sealed_key"`  // PKCS #8
	// The member that admitted this node. It relays this node's first request to the leader.
	IntroducerID   string `json:"introducer_id,omitempty"`
	IntroducerAddr string `json:"introducer_addr,omitempty"`
	// The CAs whose certificates this node accepts (DER). Empty means CA alone.
	Trusted [][]byte `json:"trusted,omitempty"`

	// While the node runs, renewLoop owns CA, Cert, SealedKey and Trusted. Others read these fields.
	cert  atomic.Pointer[tls.Certificate]
	pool  atomic.Pointer[x509.CertPool]
	trust atomic.Pointer[authorities]
	// sealedWith is the ID of the sealing key that the stored file needs.
	sealedWith atomic.Pointer[string]
}

const identityFile = "node.json"

// dataFormat marks data folders and joining nodes. Feature levels count only within one format.
const dataFormat = 1

// checkFormat returns an error unless this binary can read the data folder dir, to which id belongs.
func (id *identity) checkFormat(dir string) error {
	switch {
	case id.Format < dataFormat:
		return fmt.Errorf("the data folder %s was written by %w", dir, command.ErrUnreleased)
	case id.Format > dataFormat:
		return fmt.Errorf("the data folder %s has the format %d, which is unknown to this binary: %w", dir, id.Format, command.ErrNewer)
	}
	if err := findEarlierFormat(dir); err != nil {
		return fmt.Errorf("the data folder %s was written by %w", dir, err)
	}
	return nil
}

// owner names this node in its Raft log.
func (id *identity) owner() string { return id.ClusterID + "/" + id.NodeID }

func nodeKeyLabel(cluster, node string) string { return "node-key/" + cluster + "/" + node }

// loadIdentity reads node.json. It returns nil if the file does not exist.
func loadIdentity(dir string, keys *seal.Keyring) (*identity, error) {
	raw, err := os.ReadFile(filepath.Join(dir, identityFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read this node's identity: %w", err)
	}
	id := &identity{}
	if err := parseIdentity(raw, id); err != nil {
		return nil, identityError(dir, err)
	}
	if err := id.open(keys); err != nil {
		return nil, fmt.Errorf("%w; if the sealing key is right, %s is damaged: put it back from a copy, or replace the node ('keyraft operator remove ID', 'keyraft operator join-token')", err, identityFile)
	}
	return id, nil
}

// readIdentity reads node.json, and leaves the node's key encrypted.
func readIdentity(dir string) (*identity, error) {
	raw, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err != nil {
		return nil, err
	}
	id := &identity{}
	return id, parseIdentity(raw, id)
}

func parseIdentity(raw []byte, id *identity) error {
	if err := json.Unmarshal(raw, id); err != nil {
		return fmt.Errorf("%s is damaged: %w", identityFile, err)
	}
	return nil
}

// open decrypts the node's private key and builds the TLS certificate and the CA pool.
func (id *identity) open(keys *seal.Keyring) error {
	key, err := keys.Open(nodeKeyLabel(id.ClusterID, id.NodeID), id.SealedKey)
	if err != nil {
		return fmt.Errorf("open this node's key: %w", err)
	}
	cert, err := ca.NodeCertificate(id.Cert, key, id.CA)
	if err != nil {
		return err
	}
	if named, err := ca.IdentityOf(cert.Leaf); err != nil || named.Generation != id.Generation {
		return errors.Join(err, fmt.Errorf("the generation %d differs from the one in this node's certificate", id.Generation))
	}
	trusted := id.Trusted
	if len(trusted) == 0 {
		trusted = [][]byte{id.CA}
	}
	pool, err := ca.NewPool(trusted...)
	if err != nil {
		return err
	}
	id.sealedWith.Store(new(seal.KeyIDOf(id.SealedKey)))
	id.pool.Store(pool)
	id.cert.Store(cert)
	id.trust.Store(&authorities{Issuer: id.CA, Trusted: trusted})
	return nil
}

// save writes node.json atomically.
func (id *identity) save(dir string) error {
	id.Format = dataFormat
	raw, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return storage.WriteFile(filepath.Join(dir, identityFile), raw)
}

// issuedCertificate is a new node certificate with its serial number as the node's record stores it.
type issuedCertificate struct {
	*x509.Certificate
	serial string
}

// issueCertificate issues a node certificate for a certificate signing request.
func issueCertificate(authority *ca.Authority, csr []byte, id ca.Identity, now time.Time) (*issuedCertificate, error) {
	cert, err := authority.IssueCertificate(csr, id, now)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParseCertificate(cert)
	if err != nil {
		return nil, err
	}
	got, err := ca.IdentityOf(parsed)
	return &issuedCertificate{parsed, got.Serial}, err
}

func (id *identity) tlsCertificate() (*tls.Certificate, error) { return id.cert.Load(), nil }

func (id *identity) caPool() *x509.CertPool { return id.pool.Load() }

func (id *identity) certSerial() string {
	got, err := ca.IdentityOf(id.cert.Load().Leaf)
	if err != nil {
		return ""
	}
	return got.Serial
}
