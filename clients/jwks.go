package clients

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// jwk holds the public JWK fields that are stored (RFC 7517 §4, RFC 7518 §6, RFC 9964).
type jwk struct {
	Type   string   `json:"kty"`
	Use    string   `json:"use,omitempty"`
	Ops    []string `json:"key_ops,omitempty"`
	Alg    string   `json:"alg,omitempty"`
	ID     string   `json:"kid,omitempty"`
	Curve  string   `json:"crv,omitempty"`
	X      string   `json:"x,omitempty"`
	Y      string   `json:"y,omitempty"`
	N      string   `json:"n,omitempty"`
	E      string   `json:"e,omitempty"`
	Public string   `json:"pub,omitempty"`
	Chain  []string `json:"x5c,omitempty"`
	SHA1   string   `json:"x5t,omitempty"`
	Thumbs string   `json:"x5t#S256,omitempty"`
}

func (r *Registration) hasJWKS() bool { return len(r.JWKS) > 0 && string(r.JWKS) != "null" }

// jwkSet holds the public fields of a JWK set, including the fields that signature verification ignores.
type jwkSet struct {
	Keys []jwk `json:"keys"`
}

// decodeJWKSet decodes a JWK set. It leaves out each key that is malformed (RFC 7517 §5).
func decodeJWKSet(document []byte) (set jwkSet, err error) {
	var raw struct {
		Keys []json.RawMessage `json:"keys"`
	}
	err = json.Unmarshal(document, &raw)
	for _, text := range raw.Keys {
		var key jwk
		if json.Unmarshal(text, &key) == nil {
			set.Keys = append(set.Keys, key.publicPart())
		}
	}
	return set, err
}

// publicPart returns the members that are known to be public for the key's type. Of an unknown type, only the labels
// stay, so that a warning can name the key.
func (k jwk) publicPart() jwk {
	public := jwk{Type: k.Type, Use: k.Use, Ops: k.Ops, Alg: k.Alg, ID: k.ID, Curve: k.Curve}
	switch k.Type {
	case "RSA":
		public.N = k.N
		public.E = k.E
	case "EC":
		public.X = k.X
		public.Y = k.Y
	case "OKP":
		public.X = k.X
	case "AKP":
		public.Public = k.Public
	default:
		return public
	}
	public.Chain = k.Chain
	public.SHA1 = k.SHA1
	public.Thumbs = k.Thumbs
	return public
}

// PublicKeySet returns what may be stored of a JWK set that verify.ImportJWKS has accepted.
func PublicKeySet(document []byte) ([]byte, error) {
	set, err := decodeJWKSet(document)
	if err != nil {
		return nil, err
	}
	for i := range set.Keys { // only the key itself is used, and these could hold anything
		set.Keys[i].Chain = nil
		set.Keys[i].Thumbs = ""
	}
	return json.Marshal(set)
}

// jwkSet decodes the client's JWKS. The result is empty if the client has no valid JWKS.
func (r *Registration) jwkSet() jwkSet {
	if !r.hasJWKS() || len(r.JWKS) > maxJWKS {
		return jwkSet{}
	}
	set, _ := decodeJWKSet(r.JWKS) // normalizeJWKS reports a malformed set
	return set
}

// warnOfSkippedKeys returns a warning for each key of the client's JWKS that cannot be used.
func (r *Registration) warnOfSkippedKeys() (warnings []*validation.FieldError) {
	if !r.hasJWKS() || len(r.JWKS) > maxJWKS {
		return nil
	}
	set, err := verify.ReadJWKS(r.JWKS)
	if err != nil {
		return nil // normalizeJWKS decides whether the client needs a signature key
	}
	for _, key := range set.Skipped {
		warnings = append(warnings, metadataError("jwks", fmt.Sprintf("jwks: %s", key.Message())))
	}
	return warnings
}

// normalizeJWKS validates the client's JWKS and returns the JSON to store, or nil if the client has none. The
// JSON keeps signature keys, encryption keys and certificates.
func (r *Registration) normalizeJWKS() ([]byte, error) {
	if !r.hasJWKS() {
		return nil, nil
	}
	if len(r.JWKS) > maxJWKS {
		return nil, fieldErrorf("jwks", "at most %d bytes", maxJWKS)
	}
	set := r.jwkSet()
	// A key without "use" may both sign and encrypt, so it is stored unchanged.
	keepsDocument := r.needsEncryptionKey() || slices.ContainsFunc(set.Keys, func(k jwk) bool { return k.Use == "enc" || len(k.Chain) > 0 })
	parsed, err := verify.ImportJWKS(r.JWKS)
	switch {
	// A certificate's key may be of any type that TLS accepts.
	case errors.Is(err, verify.ErrNoKey) && keepsDocument && !r.needsSigningKey():
	case err != nil:
		return nil, fieldErrorf("jwks", "%v", err)
	case !keepsDocument && len(parsed.Skipped) == 0: // a skipped key stays in the record, so that its warning stays
		return verify.AppendJWKS(nil, parsed.Keys), nil
	}
	return json.Marshal(set)
}

// needsSigningKey reports whether the client uses private_key_jwt or signed request objects.
func (r *Registration) needsSigningKey() bool {
	return r.AuthMethod == string(oauth.AuthPrivateKeyJWT) || r.signsRequests()
}

// signsRequests reports whether the client signs its authorization requests or CIBA requests.
func (r *Registration) signsRequests() bool {
	return r.RequestObjectAlg != "" || r.RequireRequestObject || r.BackchannelRequestAlg != ""
}

// ownEncryption reports whether the client's access tokens are encrypted to its own key.
func (r *Registration) ownEncryption() bool {
	return r.AccessTokenEncryptedAlg != "" && (r.AccessTokenEncryptedFor == "" || r.AccessTokenEncryptedFor == r.ClientID)
}

// needsEncryptionKey reports whether any token or response is encrypted to the client's keys.
func (r *Registration) needsEncryptionKey() bool {
	return r.IDTokenEncryptedAlg != "" || r.UserinfoEncryptedAlg != "" || r.ownEncryption()
}
