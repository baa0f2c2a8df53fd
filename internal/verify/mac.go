package verify

import (
	"crypto/hmac"
	"crypto/sha256"
)

// HS256 is HMAC with SHA-256 (RFC 7518 §3.2). Key and Parse reject it, so a public key can never be used as
// an HMAC secret.
const HS256 = "HS256"

// ParseMAC parses a JWT signed with a client secret (HS256 only). It does not verify the signature.
func ParseMAC(token string) (*Token, error) {
	return parse(token, MaxSize, func(alg string) bool { return alg == HS256 }, false)
}

// VerifyMAC checks the signature of a token from ParseMAC, in constant time.
func (t *Token) VerifyMAC(secret []byte) bool {
	if t.Header.Alg != HS256 || len(secret) == 0 {
		return false
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(t.signed))
	return hmac.Equal(mac.Sum(nil), t.signature)
}
