package tokens

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/mldsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/verify"
)

// rsaBits is the size of RSA signing keys, the minimum of RFC 7518 §3.3. It signs three times as fast as 3072
// bits, and is sufficient because each key is used only for weeks.
const rsaBits = 2048

// NewSigningKey generates a key pair for a tenant and algorithm, with the private key sealed. The key id is
// its thumbprint (RFC 7638). The caller sets the activation time and stores it.
func NewSigningKey(ring *seal.Keyring, tenant, alg string) (*state.SigningKey, error) {
	return newSigningKey(ring, tenant, alg, GenerateRSAKey)
}

// GenerateRSAKey returns a new random key whose modulus has the given number of bits.
func GenerateRSAKey(bits int) (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, bits) }

// RSAKeySource is GenerateRSAKey, or a cheaper function in a test. It must be safe for concurrent use and
// never return a key twice.
type RSAKeySource func(bits int) (*rsa.PrivateKey, error)

func newSigningKey(ring *seal.Keyring, tenant, alg string, rsaKeys RSAKeySource) (*state.SigningKey, error) {
	private, kid, err := generateNamedKey(alg, rsaKeys)
	if err != nil {
		return nil, fmt.Errorf("generate a signing key for %s: %w", alg, err)
	}
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		return nil, fmt.Errorf("encode a public key for %s: %w", alg, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, fmt.Errorf("encode a signing key for %s: %w", alg, err)
	}
	sealed, err := ring.Seal(signingKeyLabel(tenant, kid, alg), der)
	clear(der)
	if err != nil {
		return nil, fmt.Errorf("seal a signing key for %s: %w", alg, err)
	}
	return &state.SigningKey{Tenant: tenant, Id: kid, Alg: alg, Sealed: sealed, PublicKey: public}, nil
}

// signingKeyLabel returns the label (associated data) that ties an encrypted private key to its tenant, kid
// and algorithm. The tenant is prefixed with its length, so that labels cannot collide.
func signingKeyLabel(tenant, kid, alg string) string {
	return fmt.Sprintf("signing-key/%d:%s/%s/%s", len(tenant), tenant, alg, kid)
}

// generateNamedKey returns a key with its kid. That is its thumbprint, so only another key avoids one that begins with a dash.
func generateNamedKey(alg string, rsaKeys RSAKeySource) (private crypto.Signer, kid string, err error) {
	for range 8 { // rsaKeys may have only one
		if private, err = generateKey(alg, rsaKeys); err != nil {
			return nil, "", err
		}
		if kid, err = verify.Thumbprint(private.Public()); !strings.HasPrefix(kid, "-") {
			break
		}
	}
	return private, kid, err
}

func generateKey(alg string, rsaKeys RSAKeySource) (crypto.Signer, error) {
	switch alg {
	case verify.ES256:
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case verify.EdDSA:
		_, private, err := ed25519.GenerateKey(rand.Reader)
		return private, err
	case verify.PS256, verify.RS256:
		return rsaKeys(rsaBits)
	}
	if parameters, ok := verify.MLDSAParameters(alg); ok {
		return mldsa.GenerateKey(parameters)
	}
	return nil, fmt.Errorf("algorithm %q is none of %v", alg, state.SigningAlgs())
}

// openSigningKey decrypts a stored private key and verifies that it matches the stored key ID.
func openSigningKey(ring *seal.Keyring, row *state.SigningKey) (crypto.Signer, error) {
	der, err := ring.Open(signingKeyLabel(row.GetTenant(), row.GetId(), row.GetAlg()), row.GetSealed())
	if err != nil {
		return nil, fmt.Errorf("open signing key %s: %w", row.GetId(), err)
	}
	defer clear(der)
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("signing key %s is damaged: rotate it", row.GetId()) // the library's text could quote the key
	}
	private, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("signing key %s can't sign: rotate it", row.GetId())
	}
	public := verify.Key{ID: row.GetId(), Alg: row.GetAlg(), Public: private.Public()}
	kid, err := verify.Thumbprint(private.Public())
	if err = errors.Join(err, public.Check()); err != nil {
		return nil, fmt.Errorf("signing key %s: %w", row.GetId(), err)
	}
	if kid != row.GetId() {
		return nil, fmt.Errorf("signing key %s does not match its stored id: rotate it", row.GetId())
	}
	return private, nil
}

// publicKey parses and validates the public key of a signing key row.
func publicKey(row *state.SigningKey) (verify.Key, error) {
	parsed, err := x509.ParsePKIXPublicKey(row.GetPublicKey())
	if err != nil {
		return verify.Key{}, fmt.Errorf("public part of signing key %s: %w", row.GetId(), err)
	}
	k := verify.Key{ID: row.GetId(), Alg: row.GetAlg(), Public: parsed}
	if err := k.Check(); err != nil {
		return verify.Key{}, fmt.Errorf("public part of signing key %s: %w", row.GetId(), err)
	}
	return k, nil
}
