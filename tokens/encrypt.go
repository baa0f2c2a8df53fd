package tokens

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// DefaultEncryption is the content encryption used if a client registers only a key management algorithm
// (OpenID Connect Registration §2).
const DefaultEncryption = "A128CBC-HS256"

// EncryptJWE encrypts inner to a key from the client's jwks and appends the compact JWE (RFC 7516) to dst.
// cty is "JWT" for a nested JWT (RFC 7519 §5.2) and "" otherwise. It never compresses. An error
// wraps verify.ErrKey or names the unsupported algorithm.
func EncryptJWE(dst, jwks []byte, alg, enc, cty string, inner []byte) ([]byte, error) {
	if err := checkEncryptionAlg(alg); err != nil {
		return dst, err
	}
	key, err := verify.FindEncryptionKey(jwks, alg)
	if err != nil {
		return dst, fmt.Errorf("encrypt for the client: %w", err)
	}
	return EncryptTo(dst, key, alg, enc, cty, inner)
}

// EncryptTo encrypts the plaintext inner with the public key and appends the compact JWE (RFC 7516) to dst.
// alg, enc and cty are the JWE header values. An empty enc means DefaultEncryption.
func EncryptTo(dst []byte, key verify.EncryptionKey, alg, enc, cty string, inner []byte) ([]byte, error) {
	enc = cmp.Or(enc, DefaultEncryption)
	if err := checkEncryptionAlg(alg); err != nil {
		return dst, err
	}
	if !slices.Contains(verify.EncryptionMethods(), enc) {
		return dst, fmt.Errorf("encrypt with %q: not supported; update the client's registration", enc)
	}
	var opts jose.EncrypterOptions
	if cty != "" {
		opts.WithContentType(jose.ContentType(cty))
	}
	recipient := jose.Recipient{Algorithm: jose.KeyAlgorithm(alg), Key: key.Public, KeyID: key.ID}
	e, err := jose.NewEncrypter(jose.ContentEncryption(enc), recipient, &opts)
	if err != nil {
		return dst, fmt.Errorf("encrypt for the client: %w", err)
	}
	object, err := e.Encrypt(inner)
	if err != nil {
		return dst, fmt.Errorf("encrypt for the client: %w", err)
	}
	text, err := object.CompactSerialize()
	if err != nil {
		return dst, fmt.Errorf("encrypt for the client: %w", err)
	}
	return append(dst, text...), nil
}

func checkEncryptionAlg(alg string) error {
	if !slices.Contains(verify.EncryptionAlgs(), alg) {
		return fmt.Errorf("encrypt with %q: not supported; update the client's registration", alg)
	}
	return nil
}

// IsEncrypted reports whether token is a compact JWE (RFC 7516 §7.1). The server issues such tokens for
// resource servers but cannot decrypt them.
func IsEncrypted(token string) bool {
	header, rest, _ := strings.Cut(token, ".")
	if strings.Count(rest, ".") != 3 || len(header) > maxEncryptedHeader {
		return false
	}
	raw, err := base64.RawURLEncoding.DecodeString(header)
	var fields struct {
		Enc string `json:"enc"`
	}
	return err == nil && json.Unmarshal(raw, &fields) == nil && fields.Enc != ""
}

// ErrEncrypted is returned for a request about an encrypted token. The resource server must decrypt it and
// send the signed token inside.
var ErrEncrypted = oauth.InvalidRequest.With("the token is encrypted to its resource server's key, so this server cannot read it; decrypt it there and send the signed token inside")

// maxEncryptedHeader limits the size of a JWE header that is parsed, in bytes of base64url.
const maxEncryptedHeader = 4 << 10
