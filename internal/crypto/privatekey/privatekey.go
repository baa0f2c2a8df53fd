// Package privatekey reads the private keys with which Keyraft proves itself to other servers, and signs client
// assertions with them (RFC 7523 §2.2).
package privatekey

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // x5t only names a certificate
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const (
	minRSABits = 2048
	maxRSABits = 8192
	// assertionLifetime allows for clocks that differ. Entra advises at most ten minutes.
	assertionLifetime = 5 * time.Minute
)

// Key is a private key with what names it at a server. It is safe for concurrent use.
type Key struct {
	Signer      crypto.Signer
	Alg         string            // of its assertions
	ID          string            // kid; may be empty
	Certificate *x509.Certificate // of this key; may be nil
}

var errNoKey = errors.New("give one private key without a passphrase, as PEM or as a JWK: RSA with 2048 to 8192 bits, EC or Ed25519")

// pemBlock also matches PEM whose line breaks were lost in a form or a variable.
var pemBlock = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\s]*)-----END `)

// Parse reads a private JWK, or PEM with one key (PKCS #8, PKCS #1 or SEC 1) and any certificates. Errors never
// quote the text.
func Parse(text string) (*Key, error) {
	read := readPEM
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		read = readJWK
	}
	k, certificates := read(text)
	if k == nil || algOf(k.Signer) == "" {
		return nil, errNoKey
	}
	if k.Alg = cmp.Or(k.Alg, algOf(k.Signer)); k.SignAssertion(url.Values{}, "", "", time.Time{}) != nil {
		return nil, errors.New("the key cannot sign; check the alg of the JWK")
	}
	for _, c := range certificates {
		if k.Fits(c) {
			k.Certificate = c
			return k, nil
		}
	}
	if len(certificates) > 0 {
		return nil, errors.New("the certificate belongs to another key")
	}
	return k, nil
}

func readJWK(text string) (*Key, []*x509.Certificate) {
	var jwk jose.JSONWebKey
	if json.Unmarshal([]byte(text), &jwk) != nil {
		return nil, nil
	}
	signer, _ := jwk.Key.(crypto.Signer)
	return &Key{Signer: signer, Alg: jwk.Algorithm, ID: jwk.KeyID}, jwk.Certificates
}

func readPEM(text string) (k *Key, certificates []*x509.Certificate) {
	for _, block := range pemBlock.FindAllStringSubmatch(text, -1) {
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(block[2]), ""))
		if err != nil {
			return nil, nil
		}

		var parsed any
		switch block[1] {
		case "CERTIFICATE":
			parsed, err = x509.ParseCertificate(der)
		case "PRIVATE KEY":
			parsed, err = x509.ParsePKCS8PrivateKey(der)
		case "RSA PRIVATE KEY":
			parsed, err = x509.ParsePKCS1PrivateKey(der)
		case "EC PRIVATE KEY":
			parsed, err = x509.ParseECPrivateKey(der)
		}

		signer, isKey := parsed.(crypto.Signer)
		if err != nil || isKey && k != nil {
			return nil, nil
		}
		if isKey {
			k = &Key{Signer: signer}
		} else if c, ok := parsed.(*x509.Certificate); ok {
			certificates = append(certificates, c)
		}
	}
	return k, certificates
}

// algOf returns the algorithm that every server accepts for such a key, or "" if the key is unfit.
func algOf(signer crypto.Signer) string {
	switch key := signer.(type) {
	case *rsa.PrivateKey:
		if bits := key.N.BitLen(); minRSABits <= bits && bits <= maxRSABits {
			return "RS256"
		}
	case *ecdsa.PrivateKey:
		return map[string]string{"P-256": "ES256", "P-384": "ES384", "P-521": "ES512"}[key.Params().Name]
	case ed25519.PrivateKey:
		return "EdDSA"
	}
	return ""
}

// Fits reports whether the certificate is for this key.
func (k *Key) Fits(c *x509.Certificate) bool {
	public, ok := k.Signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}

// SignAssertion authenticates the client in the form of one request. A server accepts each assertion once. The
// audience is the server's issuer, or else the endpoint that gets the form.
func (k *Key) SignAssertion(form url.Values, client, audience string, now time.Time) error {
	options := new(jose.SignerOptions).WithType("JWT")
	if k.ID != "" {
		options.WithHeader("kid", k.ID)
	}
	if k.Certificate != nil { // Entra and AD FS find the key by these
		short, long := sha1.Sum(k.Certificate.Raw), sha256.Sum256(k.Certificate.Raw) //nolint:gosec // as above
		options.WithHeader("x5t", base64.RawURLEncoding.EncodeToString(short[:]))
		options.WithHeader("x5t#S256", base64.RawURLEncoding.EncodeToString(long[:]))
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(k.Alg), Key: k.Signer}, options)
	if err != nil {
		return fmt.Errorf("sign a client assertion: %w", err)
	}

	claims, err := json.Marshal(map[string]any{
		"iss": client, "sub": client, "aud": audience, "jti": rand.Text(),
		"iat": now.Unix(), "nbf": now.Add(-time.Minute).Unix(), "exp": now.Add(assertionLifetime).Unix(),
	})
	if err != nil {
		return err
	}
	signed, err := signer.Sign(claims)
	if err != nil {
		return fmt.Errorf("sign a client assertion: %w", err)
	}

	assertion, err := signed.CompactSerialize()
	form.Set("client_id", client)
	form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
	form.Set("client_assertion", assertion)
	return err
}
