package core

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/verify"
)

// backendKey is one of the gateway's own keys.
type backendKey struct {
	verify.Key
	signer      crypto.Signer
	certificate []byte // in DER
}

// thumbprint returns the x5t of the key's certificate (RFC 7515 §4.1.7).
func (k *backendKey) thumbprint() string {
	sum := sha1.Sum(k.certificate)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// backendKeys are the gateway's own keys.
type backendKeys struct {
	all     []backendKey
	forWSO2 []backendKey // those of RSA if there are any, because the backends of WSO2's gateways expect RS256
}

// pick returns the key that signs.
func (k *backendKeys) pick(wso2 bool) *backendKey {
	if wso2 {
		return &k.forWSO2[0]
	}
	return &k.all[0]
}

func generateKeys() (*backendKeys, error) {
	fast, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	forWSO2, err := rsa.GenerateKey(rand.Reader, 2048) // now, since backends keep the key set that they have fetched
	if err != nil {
		return nil, err
	}
	return describeKeys([]crypto.Signer{fast, forWSO2}, nil)
}

func describeKeys(signers []crypto.Signer, certificates []*x509.Certificate) (*backendKeys, error) {
	keys := new(backendKeys)
	for i, signer := range signers {
		key := backendKey{Key: verify.Key{Alg: verify.RS256, Public: signer.Public()}, signer: signer}
		if public, ok := key.Public.(*ecdsa.PublicKey); ok && public.Curve == elliptic.P256() {
			key.Alg = verify.ES256
		}
		var err error
		if key.ID, err = verify.Thumbprint(key.Public); err != nil || key.Check() != nil {
			return nil, fmt.Errorf("gateway: backend key %d is neither RSA with 2048 bits or more, nor ECDSA with P-256", i+1)
		}
		if key.certificate, err = findCertificate(&key, certificates); err != nil {
			return nil, fmt.Errorf("gateway: make a certificate for backend key %d: %w", i+1, err)
		}
		if keys.all = append(keys.all, key); key.Alg == verify.RS256 {
			keys.forWSO2 = append(keys.forWSO2, key)
		}
	}
	if keys.forWSO2 == nil {
		keys.forWSO2 = keys.all
	}
	return keys, nil
}

// findCertificate returns the key's own certificate, or else a self-signed one, which is the same at every gateway with this key.
func findCertificate(key *backendKey, certificates []*x509.Certificate) ([]byte, error) {
	forKey := func(c *x509.Certificate) bool {
		id, _ := verify.Thumbprint(c.PublicKey) // a key of another kind has none
		return id == key.ID
	}
	if i := slices.IndexFunc(certificates, forKey); i >= 0 {
		return certificates[i].Raw, nil
	}

	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: backendIssuer}, KeyUsage: x509.KeyUsageDigitalSignature,
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280 §4.1.2.5
	}
	random := rand.Reader
	if _, isECDSA := key.signer.(*ecdsa.PrivateKey); isECDSA {
		random = nil // selects RFC 6979
	}
	return x509.CreateCertificate(random, template, template, key.Public, key.signer)
}

// BackendKeys returns the JWK Set (RFC 7517 §5) with which backends verify the gateway's JWTs. It fails only if no key
// can be generated, and is safe for concurrent use.
func (g *Gateway) BackendKeys() ([]byte, error) {
	keys, err := g.backend.keys()
	if err != nil {
		return nil, err
	}
	return encodeKeys(keys.all)
}

// WSO2BackendKeys is BackendKeys for only the keys of WSO2's form, since some of its backends take the first key that they find.
func (g *Gateway) WSO2BackendKeys() ([]byte, error) {
	keys, err := g.backend.keys()
	if err != nil {
		return nil, err
	}
	return encodeKeys(keys.forWSO2)
}

// encodeKeys returns a JWK Set whose keys have their certificates.
func encodeKeys(keys []backendKey) ([]byte, error) {
	var public []verify.Key
	for _, key := range keys {
		public = append(public, key.Key)
	}
	var set struct {
		Keys []map[string]any `json:"keys"`
	}
	if err := json.Unmarshal(verify.AppendJWKS(nil, public), &set); err != nil {
		return nil, err
	}
	for i, jwk := range set.Keys {
		jwk["x5t"], jwk["x5c"] = keys[i].thumbprint(), [][]byte{keys[i].certificate}
	}
	return json.Marshal(set)
}
