// Package verify parses and validates JWTs. Nodes and gateways share it, so they agree on every token.
//
// Call Parse (syntax), KeySet.Verify (signature) and Token.Check (type, issuer, audience,
// times). Then use CoversToken or ForEachTarget to check revocations. Trust nothing in a Token before Verify.
// For a DPoP proof (RFC 9449), use ParseProof, Proof.Check and a ReplayCache.
//
// The parser is strict, so that a token has only one encoding. It requires the compact form, canonical
// unpadded base64url and valid UTF-8. It rejects duplicate fields at any depth (after unescaping), case
// variants of registered names, crit and b64. Dates with a fraction of a second are rounded down.
// Keys in a header (jwk, jku, x5u, x5c) are never used, except the
// jwk of a DPoP proof. ECDSA signatures are malleable (s and n−s), so identify a token by jti, not by its
// text or hash.
//
// Times are in seconds and sizes in bytes. Errors wrap one of the Err values and quote nothing but an alg. A
// KeySet is immutable and safe for concurrent use. A Token belongs to one goroutine until Check has returned.
//
// Sources: RFC 7515, 7517, 7518, 7519, 7638, 8037, 8705, 8725, 9068, 9449, 9864, 9964.
package verify

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// Reasons for rejecting a token. Callers map them to their endpoint's error codes.
var (
	ErrMalformed  = errors.New("the token is malformed")
	ErrSignature  = errors.New("the token's signature does not verify")
	ErrUnknownKey = errors.New("the token's key is unknown")
	ErrExpired    = errors.New("the token has expired")
	ErrNotYet     = errors.New("the token is not valid yet")
	ErrLifetime   = errors.New("the token's lifetime is longer than allowed")
	ErrIssuer     = errors.New("the token is from another issuer")
	ErrAudience   = errors.New("the token is for another audience")
	ErrType       = errors.New("the token has the wrong type")
)

// MaxSize is the maximum length of a token in bytes. It is checked before decoding.
const MaxSize = 16 << 10

// usualSize is the decoded size of header and payload up to which Parse uses a stack buffer.
const usualSize = 1536

// encoding is strict base64url. It still ignores line breaks, so checkText must reject them beforehand.
var encoding = base64.RawURLEncoding.Strict()

// Token is a parsed compact JWS (RFC 7515 §7.1). Its claims are untrusted until Verify succeeds.
type Token struct {
	Header Header
	Claims Claims
	Others []Member // the claims that Claims has no field for; only ParseWithOthers sets them

	signed    string // header "." payload, as sent: what the signature covers
	signature []byte
	cache     *SignatureCache // nil: every check computes
}

// Header holds the JOSE header fields that this package uses. Other fields are checked for syntax and
// ignored.
type Header struct {
	Alg         string // one that this package verifies
	Type        string // typ, as sent; "" when missing
	KeyID       string // kid; "" when missing
	ContentType string // cty; "" when missing
}

// Parse reads a compact JWS and checks its form, not its signature. Every error
// wraps ErrMalformed.
func Parse(token string) (*Token, error) { return parse(token, MaxSize, knownAlg, false) }

// ParseWithOthers is Parse for a caller that needs further claims, and would otherwise read the payload again.
func ParseWithOthers(token string) (*Token, error) { return parse(token, MaxSize, knownAlg, true) }

// ParseUpTo is Parse for a token that may have more than MaxSize bytes, because it comes straight from its issuer.
func ParseUpTo(token string, maxSize int) (*Token, error) {
	return parse(token, maxSize, knownAlg, false)
}

// ParseAnyAlgorithm is Parse for a token that its own server will check, so that it may have an algorithm that this package lacks.
func ParseAnyAlgorithm(token string) (*Token, error) {
	return parse(token, MaxSize, func(alg string) bool { return alg != "" }, false)
}

func parse(token string, maxSize int, accepts func(alg string) bool, keepsOthers bool) (*Token, error) {
	header, payload, t, err := decodeParts(token, maxSize)
	if err != nil {
		return nil, err
	}
	var names [32]string
	s := scanner{text: header, names: names[:0]}
	if !s.readDocument(func() bool { return s.readHeader(&t.Header) }) {
		return nil, fmt.Errorf("%w: header: %s", ErrMalformed, s.why)
	}
	if !accepts(t.Header.Alg) {
		return nil, fmt.Errorf("%w: header: %w", ErrMalformed, algError(t.Header.Alg))
	}
	s = scanner{text: payload, names: names[:0], keepsOthers: keepsOthers}
	if !s.readDocument(func() bool { return s.readClaims(&t.Claims) }) {
		return nil, fmt.Errorf("%w: payload: %s", ErrMalformed, s.why)
	}
	t.Claims.Type = t.Header.Type
	t.Claims.Alg = t.Header.Alg
	t.Claims.KeyID = t.Header.KeyID
	t.Claims.Raw = payload
	t.Others = s.others
	return t, nil
}

// decodeParts decodes the three parts of a compact JWS. header and payload are returned as unparsed JSON.
func decodeParts(token string, maxSize int) (header, payload string, t *Token, err error) {
	dot1, dot2, err := checkText(token, maxSize)
	if err != nil {
		return "", "", nil, err
	}
	if header, payload, err = decode(token[:dot1], token[dot1+1:dot2]); err != nil {
		return "", "", nil, err
	}
	t = &Token{signed: token[:dot2], signature: make([]byte, encoding.DecodedLen(len(token)-dot2-1))}
	if _, err := encoding.Decode(t.signature, []byte(token[dot2+1:])); err != nil {
		return "", "", nil, fmt.Errorf("%w: the signature is not strict base64url", ErrMalformed)
	}
	return header, payload, t, nil
}

// isBase64URL marks the alphabet of RFC 4648 §5. A table is several times faster than comparisons, because the
// processor cannot predict whether the next character is a letter or a digit.
var isBase64URL = func() (table [256]bool) {
	for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_" {
		table[c] = true
	}
	return table
}()

// checkText returns the positions of the two dots in a compact JWS. It rejects characters outside the
// base64url alphabet.
func checkText(token string, maxSize int) (dot1, dot2 int, err error) {
	if len(token) > maxSize {
		return 0, 0, fmt.Errorf("%w: it is longer than %d bytes", ErrMalformed, maxSize)
	}
	dot1, dot2 = -1, -1
	for i := range len(token) {
		switch c := token[i]; {
		case isBase64URL[c]:
		case c != '.':
			return 0, 0, fmt.Errorf("%w: byte %d is not of the base64url alphabet; send the compact form without spaces", ErrMalformed, i)
		case dot1 < 0:
			dot1 = i
		case dot2 < 0:
			dot2 = i
		default:
			return 0, 0, fmt.Errorf("%w: it has more than three parts; send a signed token in compact form", ErrMalformed)
		}
	}
	switch {
	case dot2 < 0:
		return 0, 0, fmt.Errorf("%w: it has fewer than three parts; send a signed token in compact form", ErrMalformed)
	case dot1 == 0 || dot2 == dot1+1 || dot2 == len(token)-1:
		return 0, 0, fmt.Errorf("%w: one of its three parts is empty; unsigned tokens are not accepted", ErrMalformed)
	}
	return dot1, dot2, nil
}

// decode decodes header and payload from base64url into a single string and returns the two parts.
func decode(header, payload string) (string, string, error) {
	var stack [usualSize]byte
	buf := stack[:0]
	if encoding.DecodedLen(len(header)+len(payload)) > usualSize {
		buf = make([]byte, 0, encoding.DecodedLen(len(header))+encoding.DecodedLen(len(payload)))
	}
	buf, err := encoding.AppendDecode(buf, []byte(header))
	if err != nil {
		return "", "", fmt.Errorf("%w: the header is not strict base64url", ErrMalformed)
	}
	cut := len(buf)
	if buf, err = encoding.AppendDecode(buf, []byte(payload)); err != nil {
		return "", "", fmt.Errorf("%w: the payload is not strict base64url", ErrMalformed)
	}
	all := string(buf)
	return all[:cut], all[cut:], nil
}

// readHeader parses the JOSE header into h. It returns false if it is invalid.
func (s *scanner) readHeader(h *Header) bool {
	return s.readObject(func(name string) bool {
		if s.peek() == 'n' && name != "crit" && name != "b64" {
			return s.checkCase(name, headerNames) && s.skipValue()
		}
		switch name {
		case "alg":
			return s.readNonEmpty(&h.Alg)
		case "typ":
			return s.readPlain(&h.Type)
		case "kid":
			return s.readPlain(&h.KeyID)
		case "cty":
			return s.readPlain(&h.ContentType)
		case "crit":
			return s.fail("crit is present, and no extension is supported (RFC 7515 §4.1.11)")
		case "b64":
			return s.fail("b64 is not allowed in a JWT (RFC 7797 §7)")
		default:
			return s.checkCase(name, headerNames) && s.skipValue()
		}
	})
}

// headerNames and claimNames list registered names whose case variants are rejected, because a
// case-insensitive decoder would confuse them.
var (
	headerNames = []string{"alg", "typ", "kid", "cty", "crit", "b64", "jwk", "jku", "x5u", "x5c", "x5t", "x5t#S256", "enc", "zip"}
	claimNames  = []string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti", "client_id", "scope", "cnf", "azp", "act", "may_act", "nonce"}
)

// checkCase returns false if the JSON field name differs only by case from an entry of names, as "ALG" does
// from "alg". It returns true for an exact match or an unrelated name.
func (s *scanner) checkCase(name string, names []string) bool {
	for i := range len(name) {
		if c := name[i]; c >= 0x80 || 'A' <= c && c <= 'Z' {
			for _, known := range names {
				if name != known && strings.EqualFold(name, known) {
					return s.fail("a member differs from a registered name only by case")
				}
			}
			break
		}
	}
	return true
}
