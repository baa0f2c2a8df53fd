package verify

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/mldsa"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
)

// jwk holds the JWK fields that this package uses (RFC 7517 §4, RFC 7518 §6, RFC 8037 §2, RFC 9964).
type jwk struct {
	kty, use, alg, kid, crv, x, y, n, e, pub string

	certificate string // the first of x5c

	cannotVerify  bool // key_ops is present and lacks "verify"
	cannotEncrypt bool // key_ops has entries, and none allows encryption
	secret        bool // it has a private or symmetric part
}

// readJWK reads one JWK into j. It returns false if the JWK is malformed. A member that is null counts as
// missing, because some libraries write every member that they know.
func (s *scanner) readJWK(j *jwk) bool {
	return s.readObject(func(name string) bool {
		if s.peek() == 'n' {
			return s.skipValue()
		}

		j.secret = j.secret || isSecretMember(name)
		switch name {
		case "kty":
			return s.readPlain(&j.kty)
		case "use":
			return s.readPlain(&j.use)
		case "alg":
			return s.readPlain(&j.alg)
		case "kid":
			return s.readPlain(&j.kid)
		case "crv":
			return s.readPlain(&j.crv)
		case "x":
			return s.readPlain(&j.x)
		case "y":
			return s.readPlain(&j.y)
		case "n":
			return s.readPlain(&j.n)
		case "e":
			return s.readPlain(&j.e)
		case "pub":
			return s.readPlain(&j.pub)
		case "x5c":
			start, chain := s.at, []string(nil)
			ok := s.skipValue()
			if ok && json.Unmarshal([]byte(s.text[start:s.at]), &chain) == nil && len(chain) > 0 {
				j.certificate = chain[0]
			}
			return ok
		case "key_ops":
			return s.keyOps(j)
		default:
			return s.checkCase(name, jwkNames) && s.skipValue()
		}
	})
}

// isSecretMember reports whether a JWK member holds a private or symmetric key (RFC 7518 §6, RFC 9964).
func isSecretMember(name string) bool {
	switch name {
	case "d", "p", "q", "dp", "dq", "qi", "oth", "k", "priv":
		return true
	}
	return false
}

var jwkNames = []string{
	"kty", "use", "key_ops", "alg", "kid", "crv", "x", "y", "n", "e", "d", "p", "q", "dp", "dq", "qi", "oth", "k", "pub", "priv",
}

func (s *scanner) keyOps(j *jwk) bool {
	j.cannotVerify = true
	mayEncrypt := false
	return s.readArray(func(int) bool {
		var op string
		ok := s.readPlain(&op)
		switch op {
		case "verify":
			j.cannotVerify = false
		case "encrypt", "wrapKey", "deriveKey", "deriveBits":
			mayEncrypt = true
		}
		j.cannotEncrypt = !mayEncrypt // an empty list forbids nothing: WebCrypto exports every public ECDH key with one
		return ok
	})
}

var errLeaked = fmt.Errorf("%w: a private or symmetric key is published; treat that key as leaked", ErrKey)

// isLeaked reports whether the JWK contains a private or symmetric key, which must never be published.
func (j *jwk) isLeaked() bool { return j.secret || j.kty == "oct" }

// isForSignatures reports whether use and key_ops allow the JWK to verify JWTs. A SPIFFE bundle marks such a
// key with the use jwt-svid (SPIFFE JWT-SVID §6.1).
func (j *jwk) isForSignatures() bool {
	fitsUse := j.use == "" || j.use == "sig" || j.use == "jwt-svid"
	return fitsUse && !j.cannotVerify
}

// key builds the public key. isSupported is false if the JWK is not a supported signature key.
func (j *jwk) key() (k Key, isSupported bool, err error) {
	if j.isLeaked() {
		return k, false, errLeaked
	}
	if j.kty == "" {
		return k, false, fmt.Errorf("%w: kty is missing", ErrKey)
	}
	if !j.isForSignatures() || j.alg != "" && !knownAlg(j.alg) {
		return k, false, nil
	}

	k = Key{ID: j.kid, Alg: j.alg, algInferred: j.alg == ""}
	switch j.kty + " " + j.crv {
	case "EC P-256":
		k.Public, err = j.parseEC(elliptic.P256(), &k.Alg, ES256)
	case "EC P-384":
		k.Public, err = j.parseEC(elliptic.P384(), &k.Alg, ES384)
	case "EC P-521":
		k.Public, err = j.parseEC(elliptic.P521(), &k.Alg, ES512)
	case "OKP Ed25519":
		var x []byte
		if x, err = decodeFixed(j.x, ed25519.PublicKeySize); err == nil {
			k.Public = ed25519.PublicKey(x)
		}
		k.defaultAlg(EdDSA)
	case "RSA ":
		k.Public, err = j.parseRSA()
		k.defaultAlg(RS256)
	case "AKP ":
		k.Public, err = j.parseMLDSA()
	default:
		return Key{}, false, nil
	}
	if err != nil {
		return k, false, err
	}

	if err := k.Check(); err != nil {
		return k, false, err
	}
	return k, true, nil
}

func (k *Key) defaultAlg(alg string) {
	k.Alg = cmp.Or(k.Alg, alg)
}

// parseEC returns the JWK's EC public key and checks that it lies on curve. If the algorithm name *alg is
// empty, parseEC sets it to `usual`, the curve's default algorithm.
func (j *jwk) parseEC(curve elliptic.Curve, alg *string, usual string) (*ecdsa.PublicKey, error) {
	*alg = cmp.Or(*alg, usual)
	size := (curve.Params().BitSize + 7) / 8
	x, err := decodeFixed(j.x, size)
	if err != nil {
		return nil, err
	}
	y, err := decodeFixed(j.y, size)
	if err != nil {
		return nil, err
	}
	pub, err := ecdsa.ParseUncompressedPublicKey(curve, append(append([]byte{4}, x...), y...))
	if err != nil {
		return nil, fmt.Errorf("%w: its point is not on %s", ErrKey, curve.Params().Name)
	}
	return pub, nil
}

func (j *jwk) parseRSA() (*rsa.PublicKey, error) {
	n, err := bytesOf(j.n)
	if err != nil {
		return nil, err
	}
	e, err := bytesOf(j.e)
	if err != nil {
		return nil, err
	}

	minimal := func(number []byte) bool { return len(number) > 0 && number[0] != 0 }
	if !minimal(n) || !minimal(e) {
		return nil, fmt.Errorf("%w: n and e must be there, without leading zero bytes (RFC 7518 §6.3.1)", ErrKey)
	}
	exceeds31Bits := len(e) > 4 || len(e) == 4 && e[0] > 0x7f
	if len(n) > maxRSABits/8 || exceeds31Bits {
		return nil, fmt.Errorf("%w: n has at most %d bits and e at most 31", ErrKey, maxRSABits)
	}

	exp := 0
	for _, b := range e {
		exp = exp<<8 | int(b)
	}
	return &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: exp}, nil
}

func (j *jwk) parseMLDSA() (*mldsa.PublicKey, error) {
	raw, err := bytesOf(j.pub)
	if err != nil {
		return nil, err
	}
	if parameters, ok := MLDSAParameters(j.alg); ok && len(raw) == parameters.PublicKeySize() {
		return mldsa.NewPublicKey(parameters, raw) // every text of that size is a key
	}
	return nil, fmt.Errorf("%w: an AKP key needs the alg ML-DSA-44, ML-DSA-65 or ML-DSA-87, and a pub of that size (RFC 9964)", ErrKey)
}

func decodeFixed(text string, size int) ([]byte, error) {
	b, err := bytesOf(text)
	if err != nil {
		return b, err
	}
	if len(b) != size {
		return nil, fmt.Errorf("%w: a coordinate must have %d bytes", ErrKey, size)
	}
	return b, nil
}

// bytesOf decodes strict base64url. The caller must reject line breaks first, as decoding ignores them.
func bytesOf(text string) ([]byte, error) {
	b, err := encoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%w: a member is not base64url without padding", ErrKey)
	}
	return b, nil
}

// MarshalJWK encodes a public key as a JWK, or returns an error if the key is invalid. use is the JWK's "use"
// field, such as "sig", and is omitted if empty.
func MarshalJWK(k Key, use string) ([]byte, error) {
	if err := k.Check(); err != nil {
		return nil, err
	}
	return appendJWK(nil, k, use), nil
}

// AppendJWKS appends the signing keys to dst as a JWK set. It omits alg if it was inferred, and skips keys
// that fail Check.
func AppendJWKS(dst []byte, keys []Key) []byte {
	dst = append(dst, `{"keys":[`...)
	first := true
	for _, k := range keys {
		if k.Check() != nil {
			continue
		}
		if !first {
			dst = append(dst, ',')
		}
		first = false
		dst = appendJWK(dst, k, "sig")
	}
	return append(dst, "]}"...)
}

// appendJWK appends a validated key as a JWK.
func appendJWK(dst []byte, k Key, use string) []byte {
	dst = append(dst, '{')
	switch pub := k.Public.(type) {
	case *ecdsa.PublicKey:
		dst = appendMember(dst, "kty", "EC")
		dst = appendMember(dst, "crv", pub.Params().Name)
		if point, err := pub.Bytes(); err == nil { // cannot fail after Check
			half := len(point) / 2
			dst = appendMember(dst, "x", base64.RawURLEncoding.EncodeToString(point[1:1+half]))
			dst = appendMember(dst, "y", base64.RawURLEncoding.EncodeToString(point[1+half:]))
		}
	case ed25519.PublicKey:
		dst = appendMember(dst, "kty", "OKP")
		dst = appendMember(dst, "crv", "Ed25519")
		dst = appendMember(dst, "x", base64.RawURLEncoding.EncodeToString(pub))
	case *rsa.PublicKey:
		dst = appendMember(dst, "kty", "RSA")
		dst = appendMember(dst, "n", base64.RawURLEncoding.EncodeToString(pub.N.Bytes()))
		dst = appendMember(dst, "e", base64.RawURLEncoding.EncodeToString(big.NewInt(int64(pub.E)).Bytes()))
	case *mldsa.PublicKey:
		dst = appendMember(dst, "kty", "AKP")
		dst = appendMember(dst, "pub", base64.RawURLEncoding.EncodeToString(pub.Bytes()))
	}

	if !k.algInferred {
		dst = appendMember(dst, "alg", k.Alg)
	}
	if k.ID != "" {
		dst = appendMember(dst, "kid", k.ID)
	}
	if use != "" {
		dst = appendMember(dst, "use", use)
	}
	return append(dst, '}')
}

// appendMember appends "name":"value" to an open JSON object. value must have no control characters.
func appendMember(dst []byte, name, value string) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	dst = append(append(append(dst, '"'), name...), `":"`...)
	for i := range len(value) {
		if value[i] == '"' || value[i] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, value[i])
	}
	return append(dst, '"')
}
