package gatewayserver

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/refusals"
)

const (
	// minOwnSecret is the length below which a request's credential is not looked for, since it would match plain words.
	minOwnSecret = 8
	// jwtPrefix is how a JSON object begins in base64.
	jwtPrefix = "eyJ"
)

// secretPrefixes begin the secrets that Keyraft makes, and JWTs.
var secretPrefixes = [...]string{
	match.OpaquePrefix, match.APIKeyPrefix, "krr1_", "krb1_", "krd1_", "krn1_", "krj1_", "kri_", "krr_", "whsec_", jwtPrefix,
}

// secrets holds the credentials of a request. Some are empty. A caller may have repeated them where a log would show them.
type secrets [2 + len(keyHeaders{}.all)]string

// pickCredential returns the token or API key by which a request has shown who its caller is, or "".
func pickCredential(r *core.Request, who *core.Identity) string {
	switch {
	case who.Anonymous:
		return ""
	case who.Principal == core.PrincipalAPIKey:
		return cmp.Or(r.APIKey, r.Token)
	}
	return r.Token
}

// listSecrets returns all that a refused request has presented. For an accepted one, it returns only the credential that has counted.
// The caller can choose the others freely, and could erase with them what she has called.
func (in *inputs) listSecrets() secrets {
	if in.who != nil {
		return secrets{in.credential}
	}

	authorization := in.values[inAuthorization]
	list := secrets{authorization[strings.LastIndexByte(authorization, ' ')+1:], in.keys.other}
	for i, h := range in.keys.all {
		list[2+i] = h.value
	}
	return list
}

// overlap reports whether text holds one of the secrets, or is a long part of one.
func (s *secrets) overlap(text string) bool {
	return slices.ContainsFunc(s[:], func(secret string) bool {
		if len(secret) < minOwnSecret {
			return false
		}
		return strings.Contains(text, secret) || len(text) >= refusals.MinSecret && strings.Contains(secret, text)
	})
}

// hideIn returns up to limit bytes of text, without the secrets and without what has the form of one, even if it is percent-encoded.
// The text around a secret stays, so that nobody can hide a name by adding a secret to it.
func (s *secrets) hideIn(text string, limit int) string {
	text = s.replaceIn(text)
	if strings.Contains(text, "%") {
		text = s.replaceEncoded(text)
	}
	return text[:min(len(text), limit)]
}

func (s *secrets) replaceEncoded(text string) string {
	segments := strings.Split(text, "/")
	for i, segment := range segments {
		plain, err := url.PathUnescape(segment)
		if err != nil {
			continue
		}
		if hidden := s.replaceIn(plain); hidden != plain {
			segments[i] = url.PathEscape(hidden)
		}
	}
	return strings.Join(segments, "/")
}

func (s *secrets) replaceIn(text string) string {
	for _, secret := range s {
		if len(secret) >= minOwnSecret {
			text = strings.ReplaceAll(text, secret, refusals.Hidden)
		}
	}

	var hidden []byte
	done := 0
	for i := 0; i < len(text)-refusals.MinSecret; i++ {
		if length := measureSecret(text, i); length > 0 {
			hidden = append(append(hidden, text[done:i]...), refusals.Hidden...)
			done = i + length
			i = done
		}
	}
	if done == 0 {
		return text
	}
	return string(hidden) + text[done:]
}

// measureSecret returns the length of the JWT or the secret of Keyraft's that begins at text[start], or 0.
func measureSecret(text string, start int) int {
	rest := text[start:]
	if rest[0] != 'k' && rest[0] != 'w' && rest[0] != 'e' {
		return 0
	}
	found := slices.IndexFunc(secretPrefixes[:], func(prefix string) bool { return strings.HasPrefix(rest, prefix) })
	if found < 0 {
		return 0
	}
	prefix := secretPrefixes[found]
	if start > 0 && isAlphanumeric(text[start-1]) && !strings.HasSuffix(prefix, "1_") { // the others occur in names, such as honeyJar
		return 0
	}

	length, dots := len(prefix), 0
	for ; length < len(rest) && (isAlphanumeric(rest[length]) || strings.IndexByte("-_.", rest[length]) >= 0); length++ {
		if rest[length] == '.' {
			dots++
		}
	}
	if length < len(prefix)+refusals.MinSecret || prefix == jwtPrefix && dots < 2 {
		return 0
	}
	return length
}

func isAlphanumeric(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9'
}
