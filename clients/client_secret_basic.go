package clients

import (
	"bytes"
	"encoding/base64"
	"strings"
	"unicode/utf8"

	"github.com/keyraft/keyraft/internal/oauth"
)

// maxHeader is the maximum size of a Basic header in bytes. It fits a fully percent-encoded ID and secret.
const maxHeader = 4096

// basicCredentials reads client_secret_basic credentials (RFC 6749 §2.3.1, RFC 7617).
func (r *Request) basicCredentials() credentials {
	c := credentials{method: oauth.AuthSecretBasic}
	basic, ok := ParseBasic(r.Authorization)
	if !ok {
		c.malformed = !isEmptyBasic(r.Authorization)
		return c
	}
	c.id = basic.ID
	c.secret = basic.Secret
	c.formID = r.ID
	if basic.RawSecret != basic.Secret {
		c.rawSecret = basic.RawSecret
	}
	return c
}

// isEmptyBasic reports whether a Basic header has neither ID nor secret, as libraries send it that were given no client.
func isEmptyBasic(header []byte) bool {
	scheme, text, _ := bytes.Cut(header, []byte(" "))
	return bytes.EqualFold(scheme, []byte("Basic")) && string(text) == "Og==" // a colon alone
}

// repeatedCredentials reads a request with a secret in both the header, which c is from, and the form. Unless the two
// agree, it returns invalid_request.
func (r *Request) repeatedCredentials(c *credentials) (credentials, error) {
	sameSecret := r.Secret == c.secret || r.Secret == c.rawSecret
	if !sameSecret || r.ID != "" && r.ID != c.id {
		return credentials{}, errSeveralMethods
	}
	return credentials{method: c.method, id: c.id, secret: r.Secret, sentTwice: true}, nil
}

// BasicAuth holds the credentials of a Basic Authorization header.
type BasicAuth struct {
	ID     string // form-decoded
	Secret string // form-decoded; equal to RawSecret if the secret is not valid form encoding
	// RawSecret is the secret as it was sent. RFC 6749 §2.3.1 requires form encoding, but many clients, such as
	// curl, Kafka and Quarkus, do not encode.
	RawSecret string
}

// ParseBasic parses a Basic Authorization header. It requires canonical padded base64, a colon and a non-empty
// ID. Each part is form-decoded once and must be UTF-8 without control characters.
func ParseBasic(header []byte) (basic BasicAuth, ok bool) {
	scheme, text, found := bytes.Cut(header, []byte(" "))
	if !found || !bytes.EqualFold(scheme, []byte("Basic")) || len(text) > maxHeader || bytes.ContainsAny(text, "\r\n") {
		return BasicAuth{}, false
	}

	var stack [256]byte // most headers fit
	raw, err := base64.StdEncoding.Strict().AppendDecode(stack[:0], text)
	if err != nil {
		return BasicAuth{}, false
	}
	id, secret, found := strings.Cut(string(raw), ":")
	if !found {
		return BasicAuth{}, false
	}

	if id, ok = formDecode(id); !ok || id == "" {
		return BasicAuth{}, false
	}
	decoded, ok := formDecode(secret)
	if !ok {
		decoded, ok = secret, isPrintable(secret)
	}
	return BasicAuth{ID: id, Secret: decoded, RawSecret: secret}, ok
}

// formDecode decodes application/x-www-form-urlencoded text, and allocates only if needed. It accepts bytes
// that should have been encoded, because many clients send them. It returns false if a percent escape is
// invalid or the result contains a control character.
func formDecode(s string) (string, bool) {
	if strings.ContainsAny(s, "%+") {
		out := make([]byte, 0, len(s))
		for i := 0; i < len(s); i++ {
			b := s[i]
			switch b {
			case '+':
				b = ' '
			case '%':
				if i+2 >= len(s) {
					return "", false
				}
				hi, lo := hexValue(s[i+1]), hexValue(s[i+2])
				if hi < 0 || lo < 0 {
					return "", false
				}
				b = byte(hi<<4 | lo)
				i += 2
			}
			out = append(out, b)
		}
		s = string(out)
	}
	return s, isPrintable(s)
}

// isPrintable reports whether s is UTF-8 without ASCII control characters.
func isPrintable(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] == 0x7f {
			return false
		}
	}
	return utf8.ValidString(s)
}

func hexValue(b byte) int {
	switch {
	case '0' <= b && b <= '9':
		return int(b - '0')
	case 'a' <= b|0x20 && b|0x20 <= 'f':
		return int(b|0x20-'a') + 10
	}
	return -1
}
