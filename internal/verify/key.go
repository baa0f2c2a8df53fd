package verify

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/mldsa"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// Algorithms that tokens may be signed with (RFC 7518 §3.1, RFC 8037, RFC 9864, RFC 9964).
// Each key has exactly one.
const (
	ES256   = "ES256"
	ES384   = "ES384"
	ES512   = "ES512"
	RS256   = "RS256"
	RS384   = "RS384"
	RS512   = "RS512"
	PS256   = "PS256"
	PS384   = "PS384"
	PS512   = "PS512"
	EdDSA   = "EdDSA"
	Ed25519 = "Ed25519" // the fully specified name of EdDSA; see SameAlg
	MLDSA44 = "ML-DSA-44"
	MLDSA65 = "ML-DSA-65"
	MLDSA87 = "ML-DSA-87"
)

// ErrKey is wrapped by every error for an invalid key or key set.
var ErrKey = errors.New("the key is not usable")

// ErrNoKey means that a valid key set has no key for verifying signatures. Such errors also wrap ErrKey.
var ErrNoKey = errors.New("the set holds no key that verifies " + algNames)

// algNames lists the supported algorithms for error messages.
const algNames = "ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65 or ML-DSA-87"

// SupportedAlgs returns the signature algorithms that this package verifies, in order of preference.
func SupportedAlgs() []string {
	return []string{ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, MLDSA44, MLDSA65, MLDSA87}
}

// SameAlg reports whether two names mean the same algorithm. EdDSA and Ed25519 do, because Ed25519 is the only
// Edwards curve here (RFC 9864 §2.2).
func SameAlg(a, b string) bool { return a == b || isEdwardsAlg(a) && isEdwardsAlg(b) }

func isEdwardsAlg(alg string) bool { return alg == EdDSA || alg == Ed25519 }

// MLDSAParameters returns the parameter set that an ML-DSA algorithm names. ok is false for any other algorithm.
func MLDSAParameters(alg string) (parameters mldsa.Parameters, ok bool) {
	switch alg {
	case MLDSA44:
		return mldsa.MLDSA44(), true
	case MLDSA65:
		return mldsa.MLDSA65(), true
	case MLDSA87:
		return mldsa.MLDSA87(), true
	}
	return parameters, false
}

const (
	minRSABits = 2048
	maxRSABits = 8192 // larger keys allow denial of service
	minRSAExp  = 65537
	maxKeyID   = 256
)

// Key is a public signing key: *ecdsa.PublicKey, ed25519.PublicKey, *rsa.PublicKey or
// *mldsa.PublicKey, with the one algorithm it may be used with. The kid may be empty.
type Key struct {
	ID, Alg string
	Public  crypto.PublicKey

	algInferred bool // the JWK had no alg
}

func knownAlg(alg string) bool {
	switch alg {
	case ES256, ES384, ES512, EdDSA, Ed25519, MLDSA44, MLDSA65, MLDSA87:
		return true
	}
	return isRSAAlg(alg)
}

// algOfCurve returns the one signature algorithm of a curve (RFC 7518 §3.4), or "" for an unsupported curve.
func algOfCurve(curve elliptic.Curve) string {
	switch curve {
	case elliptic.P256():
		return ES256
	case elliptic.P384():
		return ES384
	case elliptic.P521():
		return ES512
	}
	return ""
}

// isRSAAlg reports whether alg is an RSA signature algorithm.
func isRSAAlg(alg string) bool {
	switch alg {
	case RS256, RS384, RS512, PS256, PS384, PS512:
		return true
	}
	return false
}

// CheckDefaultAlg returns an error unless a record may name alg for the keys that name none. Only an RSA key leaves a choice. ""
// stands for RS256.
func CheckDefaultAlg(alg string) error {
	if alg != "" && !isRSAAlg(alg) {
		return errors.New("one of RS256, RS384, RS512, PS256, PS384 and PS512 is needed; any other key has only one algorithm")
	}
	return nil
}

// WithAlg returns the key with the algorithm alg, if the key has no explicit alg and is compatible. Otherwise
// it returns the key unchanged. alg must come from the registration, never from the token (RFC 8725 §3.1).
func (k Key) WithAlg(alg string) Key {
	if named := (Key{ID: k.ID, Alg: alg, Public: k.Public}); k.algInferred && alg != "" && named.checkAlg() == nil {
		return named
	}
	return k
}

// Check verifies that the key is valid and matches its algorithm. EC points must be on the curve. RSA keys
// need 2048 to 8192 bits and an odd exponent of at least 65537.
func (k Key) Check() error {
	if len(k.ID) > maxKeyID || !utf8.ValidString(k.ID) {
		return fmt.Errorf("%w: kid must be at most %d bytes of UTF-8", ErrKey, maxKeyID)
	}
	for i := range len(k.ID) {
		if k.ID[i] < 0x20 || k.ID[i] == 0x7f {
			return fmt.Errorf("%w: kid holds a control character", ErrKey)
		}
	}
	if err := k.checkAlg(); err != nil {
		return err
	}
	switch pub := k.Public.(type) {
	case *ecdsa.PublicKey:
		if _, err := pub.ECDH(); err != nil { // checks the point
			return fmt.Errorf("%w: its point is not on %s", ErrKey, pub.Params().Name)
		}
	case *rsa.PublicKey:
		if pub.N.Bit(0) == 0 {
			return fmt.Errorf("%w: the RSA modulus is even", ErrKey)
		}
	}
	return nil
}

// checkAlg verifies that the key's type, curve and size match its algorithm. It is cheap enough to run for
// every signature verification.
func (k Key) checkAlg() error {
	switch pub := k.Public.(type) {
	case *ecdsa.PublicKey:
		if pub != nil && k.Alg != "" && k.Alg == algOfCurve(pub.Curve) {
			return nil
		}
		return fmt.Errorf("%w: an EC key needs P-256 with ES256, P-384 with ES384 or P-521 with ES512", ErrKey)
	case ed25519.PublicKey:
		if len(pub) == ed25519.PublicKeySize && isEdwardsAlg(k.Alg) {
			return nil
		}
		return fmt.Errorf("%w: an Ed25519 key needs 32 bytes and EdDSA or Ed25519", ErrKey)
	case *rsa.PublicKey:
		if pub == nil || pub.N == nil || !isRSAAlg(k.Alg) {
			return fmt.Errorf("%w: an RSA key needs RS256, RS384, RS512, PS256, PS384 or PS512", ErrKey)
		}
		if n := pub.N.BitLen(); n < minRSABits || n > maxRSABits {
			return fmt.Errorf("%w: an RSA modulus has %d to %d bits", ErrKey, minRSABits, maxRSABits)
		}
		if pub.E < minRSAExp || pub.E&1 == 0 {
			return fmt.Errorf("%w: an RSA exponent is odd and at least %d", ErrKey, minRSAExp)
		}
		return nil
	case *mldsa.PublicKey:
		if pub != nil && k.Alg == pub.Parameters().String() {
			return nil
		}
		return fmt.Errorf("%w: an ML-DSA key needs the name of its parameter set as alg", ErrKey)
	}
	return fmt.Errorf("%w: only EC, Ed25519, RSA and ML-DSA public keys verify tokens", ErrKey)
}

// KeySet holds the keys of one issuer. It is immutable; a new set replaces it.
type KeySet struct {
	keys []Key
	byID map[string][]Key
}

// NewKeySet validates the keys and returns them as a set. Several keys may have the same kid (RFC 7517 §4.5).
func NewKeySet(keys []Key) (*KeySet, error) {
	set := &KeySet{keys: slices.Clone(keys), byID: make(map[string][]Key, len(keys))}
	for i, k := range set.keys {
		if err := k.Check(); err != nil {
			return nil, fmt.Errorf("key %d of the set: %w", i+1, err)
		}
		set.byID[k.ID] = append(set.byID[k.ID], k)
	}
	return set, nil
}

// maxCandidates limits the keys that are tried for one token, because each try costs a signature check.
const maxCandidates = 8

// Verify checks a token's signature and returns the key that made it. It tries the keys with the token's kid.
// A kid is optional (RFC 7515 §4.1.4, RFC 7517 §4.5): a token without a kid may belong to any key, and a key
// without a kid may have signed any token. registeredAlg is the algorithm registered for the signer, or "".
// It applies to keys that have no alg of their own.
//
// Errors wrap ErrUnknownKey if the set has no such key, and ErrSignature otherwise.
func (s *KeySet) Verify(t *Token, registeredAlg string) (Key, error) {
	candidates := s.findCandidates(t.Header.KeyID)
	if len(candidates) == 0 {
		return Key{}, fmt.Errorf("%w", ErrUnknownKey)
	}

	var err error
	tried := 0
	for _, key := range candidates {
		key = key.WithAlg(registeredAlg)
		if SameAlg(key.Alg, t.Header.Alg) {
			tried++
		} else if err != nil {
			continue // keep the error of a key that fits better
		}
		if err = t.Verify(key); err == nil {
			return key, nil
		}
		if tried == maxCandidates {
			break
		}
	}
	return Key{}, err
}

// findCandidates returns the keys that may have signed a token with this kid. The caller must not change them.
func (s *KeySet) findCandidates(kid string) []Key {
	if kid == "" {
		return s.keys
	}
	if keys := s.byID[kid]; keys != nil {
		return keys
	}
	return s.byID[""]
}

// Lookup returns the first key with the given kid. If the set has only one key, it also returns that key when
// kid is empty or the key has no kid. For third-party tokens use Verify, which tries every key that could
// match.
func (s *KeySet) Lookup(kid string) (Key, bool) {
	if keys := s.byID[kid]; keys != nil {
		return keys[0], true
	}
	if len(s.keys) == 1 && (kid == "" || s.keys[0].ID == "") {
		return s.keys[0], true
	}
	return Key{}, false
}

// Len is the number of keys.
func (s *KeySet) Len() int { return len(s.keys) }
