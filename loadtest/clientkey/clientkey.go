// Package clientkey signs the JWTs that the clients of a benchmark present: assertions and DPoP proofs.
package clientkey

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Key is an ES256 key. It is safe for concurrent use.
type Key struct {
	Thumbprint string // RFC 7638; also the key's ID

	private            jose.JSONWebKey
	assertions, proofs jose.Signer
}

// must is for calls that fail only with another kind of key or claim than this package gives them.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// New generates a key.
func New() *Key {
	private := jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), Algorithm: "ES256", Use: "sig"}
	private.KeyID = base64.RawURLEncoding.EncodeToString(must(private.Thumbprint(crypto.SHA256)))
	embedded := &jose.SignerOptions{EmbedJWK: true}
	return &Key{
		Thumbprint: private.KeyID, private: private,
		assertions: must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private}, nil)),
		proofs:     must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private.Key}, embedded.WithType("dpop+jwt"))),
	}
}

// JWKS returns a key set with the public key.
func (k *Key) JWKS() jose.JSONWebKeySet {
	return jose.JSONWebKeySet{Keys: []jose.JSONWebKey{k.private.Public()}}
}

// SignAssertion returns a JWT with a new jti (RFC 7523 §3).
func (k *Key) SignAssertion(issuer, subject, audience string, life time.Duration) string {
	now := time.Now()
	return must(jwt.Signed(k.assertions).Claims(map[string]any{
		"iss": issuer, "sub": subject, "aud": audience, "jti": rand.Text(), "iat": now.Unix(), "exp": now.Add(life).Unix(),
	}).Serialize())
}

// NewTokenForm returns a client credentials request with private_key_jwt, which the issuer accepts once.
func (k *Key) NewTokenForm(client, issuer string) url.Values {
	return url.Values{
		"grant_type":            {"client_credentials"},
		"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
		"client_assertion":      {k.SignAssertion(client, client, issuer, time.Minute)},
	}
}

// SignProof returns a DPoP proof for one POST to the endpoint (RFC 9449 §4.2). The nonce may be empty.
func (k *Key) SignProof(endpoint, nonce string) string {
	claims := map[string]any{"htm": "POST", "htu": endpoint, "jti": rand.Text(), "iat": time.Now().Unix()}
	if nonce != "" {
		claims["nonce"] = nonce
	}
	return must(jwt.Signed(k.proofs).Claims(claims).Serialize())
}
