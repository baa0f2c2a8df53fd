package ca

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

const (
	scheme    = "keyraft"
	dnsDomain = "keyraft.internal"
	// maxID is the maximum length of an ID. It keeps a gossip record below 200 bytes.
	maxID = 64
)

// Identity identifies the holder of a node certificate. It is encoded as the URI SAN
// keyraft://<cluster>/<generation>/<node>.
type Identity struct {
	ClusterID string
	NodeID    string
	// Generation is the cluster's recovery generation when the certificate was issued. It distinguishes
	// current members from members before a recovery or restore.
	Generation uint64
	// Serial is the certificate's serial number in lower-case hex. It distinguishes a removed node from a
	// later node with the same ID. IdentityOf sets it, and IssueCertificate ignores it.
	Serial string
	// KeyHash is the SHA-256 hash of the certificate's public key. Like Serial, only IdentityOf sets it.
	KeyHash [32]byte
}

// String returns the identity in its URI form.
func (id Identity) String() string { return id.toURI().String() }

func (id Identity) toURI() *url.URL {
	return &url.URL{Scheme: scheme, Host: id.ClusterID, Path: "/" + strconv.FormatUint(id.Generation, 10) + "/" + id.NodeID}
}

func (id Identity) validate() error {
	if err := ValidID(id.ClusterID); err != nil {
		return fmt.Errorf("cluster id: %w", err)
	}
	if err := ValidID(id.NodeID); err != nil {
		return fmt.Errorf("node id: %w", err)
	}
	return nil
}

// ValidID checks that a node or cluster ID has 1 to 64 characters from a-z, 0-9 and the hyphen.
func ValidID(id string) error {
	if id == "" {
		return errors.New("an id is missing; choose 1 to 64 of a-z, 0-9 and -")
	}
	if len(id) > maxID {
		return fmt.Errorf("an id has %d characters; choose 1 to %d of a-z, 0-9 and -", len(id), maxID)
	}
	if strings.Trim(id, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		return fmt.Errorf("id %q has a character that is not allowed; choose 1 to %d of a-z, 0-9 and -", id, maxID)
	}
	return nil
}

// DNSName returns the DNS name in a node's certificate. The name is never resolved and does not depend on the
// node's address.
func DNSName(nodeID string) string { return nodeID + "." + dnsDomain }

// IdentityOf reads the identity from a node certificate. It accepts only the form that IssueCertificate
// writes. The caller must verify the chain first.
func IdentityOf(cert *x509.Certificate) (Identity, error) {
	if cert.IsCA {
		return Identity{}, errors.New("the certificate is an authority's, not a node's")
	}
	if len(cert.URIs) != 1 {
		return Identity{}, fmt.Errorf("the certificate has %d URI names, want one, %s://<cluster>/<generation>/<node>", len(cert.URIs), scheme)
	}
	id, err := parseIdentity(cert.URIs[0].String())
	if err != nil {
		return Identity{}, err
	}
	id.KeyHash = sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	if cert.SerialNumber != nil {
		id.Serial = cert.SerialNumber.Text(16)
	}
	return id, nil
}

func parseIdentity(text string) (Identity, error) {
	bad := fmt.Errorf("the certificate's URI name is not of the form %s://<cluster>/<generation>/<node>", scheme)
	rest, ok := strings.CutPrefix(text, scheme+"://")
	if !ok {
		return Identity{}, bad
	}
	parts := strings.Split(rest, "/")
	if len(parts) != 3 {
		return Identity{}, bad
	}
	generation, err := strconv.ParseUint(parts[1], 10, 64)
	if err != nil {
		return Identity{}, bad
	}
	id := Identity{ClusterID: parts[0], Generation: generation, NodeID: parts[2]}
	// Reject non-canonical forms, such as generation 007.
	if id.validate() != nil || id.String() != text {
		return Identity{}, bad
	}
	return id, nil
}
