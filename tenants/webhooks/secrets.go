package webhooks

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// DefaultOverlap is how long a replaced secret goes on signing, unless the caller says otherwise.
const DefaultOverlap = 24 * time.Hour

// The form of a secret in Standard Webhooks. The sizes are bytes before the encoding.
const (
	secretPrefix   = "whsec_"
	minKey, maxKey = 24, 64
)

var errSealed = errors.New("its secret can't be opened with the keys of this cluster; rotate it")

// FormatSecret returns a key as receivers' libraries take it. They need padded base64, and not base64url.
func FormatSecret(key []byte) string { return secretPrefix + base64.StdEncoding.EncodeToString(key) }

func parseSecret(text string) ([]byte, error) {
	key, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, secretPrefix)) // the next line compares
	if FormatSecret(key) != text || len(key) < minKey || len(key) > maxKey {
		return nil, validation.Errorf("secret", "give %s and then %d to %d random bytes in base64 with padding, or leave it out to get one",
			secretPrefix, minKey, maxKey)
	}
	return key, nil
}

func secretLabel(w *state.Webhook) string {
	return "webhook\x00" + w.GetTenant() + "\x00" + w.GetName()
}

// SetSecret seals a secret into w. The one that it replaces goes on signing for the overlap, and any older one ends. If w has
// this secret already, only an overlap of 0 changes something. A malformed secret gives a *validation.FieldError.
func (s *Sender) SetSecret(v *state.View, w *state.Webhook, secret string, overlap time.Duration) error {
	key, err := parseSecret(secret)
	if err != nil {
		return err
	}
	if !s.HasSecret(v, w, secret) {
		w.FormerSecret = w.GetSecret()
		w.FormerUntil = s.Now().Add(overlap).UnixMilli()
		w.Secret, err = s.Seal(v, secretLabel(w), key)
	}
	if overlap == 0 || w.GetFormerSecret() == "" {
		w.FormerSecret = ""
		w.FormerUntil = 0
	}
	return err
}

// HasSecret reports whether secret is the present one of w, which may be nil.
func (s *Sender) HasSecret(v *state.View, w *state.Webhook, secret string) bool {
	key, _ := s.Open(v, secretLabel(w), w.GetSecret()) // nil if it cannot be opened
	return key != nil && hmac.Equal([]byte(FormatSecret(key)), []byte(secret))
}

// sign returns the header webhook-signature. The signatures share one line, since libraries read only one.
func (s *Sender) sign(v *state.View, w *state.Webhook, id string, at time.Time, body []byte) (string, error) {
	secrets := []string{w.GetSecret()}
	if at.UnixMilli() < w.GetFormerUntil() {
		secrets = append(secrets, w.GetFormerSecret())
	}
	var signatures []string
	for _, sealed := range secrets {
		if key, _ := s.Open(v, secretLabel(w), sealed); key != nil {
			mac := hmac.New(sha256.New, key)
			mac.Write(fmt.Appendf(nil, "%s.%d.%s", id, at.Unix(), body))
			signatures = append(signatures, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
		}
	}
	if signatures == nil {
		return "", errSealed
	}
	return strings.Join(signatures, " "), nil
}
