package federation

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"io"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// A browser keeps the provider's ID token in one cookie. At logout it is sent as id_token_hint, so that the provider does not ask for
// confirmation. More cookies would exceed the headers that proxies accept by default, so a large token is compressed instead.
const (
	maxPlainHint = 2200 // bytes of a token that fits as it is
	maxHintToken = 7000 // bytes; servers commonly refuse a URL of more than 8 KiB
)

// hintLabel returns the encryption label that binds an ID token to its provider.
func hintLabel(p *state.IdentityProvider) string {
	return "id token/" + p.GetId() + "/" + p.GetIssuer()
}

// sealHint returns an ID token in the form that the browser keeps, or "" if it is too large to be a hint.
func (l *Broker) sealHint(v *state.View, p *state.IdentityProvider, token string) (string, error) {
	switch {
	case len(token) <= maxPlainHint:
		return l.cfg.Seal(v, hintLabel(p), []byte(token))
	case len(token) > maxHintToken:
		return "", nil
	}

	// Base64 hides the repetitions in the claims, so they are decoded first. The other two parts come before them.
	header, rest, _ := strings.Cut(token, ".")
	payload, signature, _ := strings.Cut(rest, ".")
	claims, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil {
		return "", err
	}

	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	if _, err := w.Write(append([]byte(header+"."+signature+"."), claims...)); err != nil {
		return "", err
	}
	if err := w.Close(); err != nil {
		return "", err
	}
	return l.cfg.Seal(v, hintLabel(p), packed.Bytes())
}

// openHint returns the ID token in a result of sealHint, or "" if it is not the one of this provider and subject.
func (l *Broker) openHint(v *state.View, p *state.IdentityProvider, hint, subject string) (string, error) {
	plain, err := l.cfg.Open(v, hintLabel(p), hint)
	if err != nil {
		return "", err
	}

	token := string(plain)
	if r, err := zlib.NewReader(bytes.NewReader(plain)); err == nil { // no JWT begins with zlib's header
		unpacked, err := io.ReadAll(io.LimitReader(r, maxHintToken))
		if err != nil {
			return "", err
		}
		header, rest, _ := strings.Cut(string(unpacked), ".")
		signature, claims, _ := strings.Cut(rest, ".")
		token = header + "." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + "." + signature
	}

	if t, err := verify.ParseUpTo(token, maxHintToken); err == nil && t.Claims.Subject == subject {
		return token, nil
	}
	return "", nil
}
