// Package signers lets a library outside the node sign tokens: OpenSSL for speed, or a PKCS #11 module for
// keys that never leave a device (ADR 21, docs/operate/signers.md).
//
// Signer is the interface that package tokens uses. Helper implements it with a process of the program
// keyraft-signer, so the node stays static Go and survives a crash of the library.
package signers

import (
	"context"
	"errors"
	"slices"
)

// BuiltIn is the name under which the APIs show the node's own signing code.
const BuiltIn = "builtin"

// ErrBusy means that the signer works, but too many requests wait for it.
var ErrBusy = errors.New("too many requests wait for the signer")

// Signer signs with keys outside the node's process. It is safe for concurrent use. Its errors contain no
// secret, but may name files, so they are for operators only.
type Signer interface {
	// Describe returns the signer's present state without waiting.
	Describe() Info
	// Sign returns the JWS signature of message (RFC 7518 §3).
	Sign(ctx context.Context, key *Key, message []byte) ([]byte, error)

	// The other methods need a device.

	// GenerateKey creates a key in the device. The caller sets Tenant, Alg and Label; GenerateKey sets ID and
	// Public.
	GenerateKey(ctx context.Context, key *Key) error
	// ListKeys returns ID and Label of the device's keys whose label starts with prefix.
	ListKeys(ctx context.Context, prefix string) ([]Key, error)
	// DestroyKey removes the key with this ID and Label from the device. A missing key is no error.
	DestroyKey(ctx context.Context, key *Key) error
}

// Info describes a signer.
type Info struct {
	Name    string
	Kind    string   // openssl or pkcs11
	Tenants []string // who may choose the signer; "*" means all
	Algs    []string // empty if the signer has never been up
	Err     error    // why the signer is down; nil if it is up
}

// Allows reports whether the tenant may choose the signer.
func (i Info) Allows(tenant string) bool {
	return slices.Contains(i.Tenants, tenant) || slices.Contains(i.Tenants, allTenants)
}

// Key is a signing key as a Signer sees it.
type Key struct {
	Tenant string // its signatures count against this tenant's share of the sessions
	Alg    string

	Private []byte // PKCS #8, for OpenSSL

	ID     []byte // CKA_ID of a key in a device
	Label  string // CKA_LABEL
	Public any    // *rsa.PublicKey, *ecdsa.PublicKey or ed25519.PublicKey
}

// Set holds the devices of a node by name. It must not change after the node has started.
type Set map[string]Signer
