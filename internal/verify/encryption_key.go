package verify

import (
	"crypto"
	"crypto/elliptic"
	"fmt"
	"strings"
)

// EncryptionAlgs returns the supported JWE key management algorithms (RFC 7518 §4). RSA1_5 (RFC 8725 §3.2),
// SHA-1 and password-based algorithms are excluded.
func EncryptionAlgs() []string {
	return []string{"RSA-OAEP-256", "ECDH-ES", "ECDH-ES+A128KW", "ECDH-ES+A256KW"}
}

// EncryptionMethods returns the supported JWE content encryption algorithms (RFC 7518 §5).
func EncryptionMethods() []string { return []string{"A128CBC-HS256", "A128GCM", "A256GCM"} }

// EncryptionKey is a public key to encrypt to: *ecdsa.PublicKey or *rsa.PublicKey. The
// kid may be empty.
type EncryptionKey struct {
	ID     string
	Public crypto.PublicKey
}

// FindEncryptionKey returns the first usable key in a JWK set whose use and alg allow encryption with alg. The key
// must be a valid P-256, P-384 or P-521 key, or RSA with 2048 to 8192 bits. Errors wrap
// ErrKey.
func FindEncryptionKey(jwks []byte, alg string) (EncryptionKey, error) {
	entries, err := readEntries(jwks)
	if err != nil {
		return EncryptionKey{}, err
	}

	var skipped error // why the first matching key cannot be used
	for i := range entries {
		j := &entries[i]
		canEncrypt := (j.use == "" || j.use == "enc") && !j.cannotEncrypt
		fitsAlg := j.alg == "" || j.alg == alg
		if j.err != nil || !canEncrypt || !fitsAlg {
			continue
		}

		public, err := j.encryptionKey(alg)
		if j.isLeaked() || public != nil && isExposed(Key{Public: public}, entries) {
			err = errLeaked
		}
		switch {
		case err == nil && public != nil:
			return EncryptionKey{j.kid, public}, nil
		case err != nil && skipped == nil:
			skipped = fmt.Errorf("key %d of the set: %w", i+1, err)
		}
	}

	if skipped != nil {
		return EncryptionKey{}, skipped
	}
	return EncryptionKey{}, fmt.Errorf("%w: the set holds no key of use enc for %s", ErrKey, alg)
}

// encryptionKey returns the public key for encryption with alg, or nil if the key type does not match.
func (j *jwk) encryptionKey(alg string) (crypto.PublicKey, error) {
	switch {
	case strings.HasPrefix(alg, "RSA-") && j.kty == "RSA":
		pub, err := j.parseRSA()
		if err != nil {
			return nil, err
		}
		return pub, Key{Alg: RS256, Public: pub}.Check() // the same checks as for signing keys
	case strings.HasPrefix(alg, "ECDH-ES") && j.kty == "EC":
		for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
			if curve.Params().Name == j.crv {
				var unusedAlg string
				pub, err := j.parseEC(curve, &unusedAlg, "")
				if err != nil {
					return nil, err
				}
				return pub, nil
			}
		}
	}
	return nil, nil
}
