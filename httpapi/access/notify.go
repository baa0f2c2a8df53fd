package access

import (
	"encoding/base64"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// notifyPrefix is the prefix of the credentials that key managers use to report revocations.
const notifyPrefix = "krn1_"

// NotifyCredential builds the credential that a key manager's server uses to report revoked tokens. It
// contains the tenant and the key manager's name, so that one lookup finds the stored hash.
func NotifyCredential(tenant, keyManager string, secret seal.Secret) string {
	return notifyPrefix + base64.RawURLEncoding.EncodeToString([]byte(tenant+"\x00"+keyManager)) + "." + secret.Reveal()
}

// NotifyKeyManager returns the key manager (external authorization server) named in credential, with which
// that server reports revoked tokens. It returns nil if the credential is malformed or the key manager is
// unknown. The caller must still verify the credential against the stored hash.
func NotifyKeyManager(v *state.View, credential string) *state.KeyManager {
	rest, hasPrefix := strings.CutPrefix(credential, notifyPrefix)
	name, _, hasSecret := strings.Cut(rest, ".")
	if !hasPrefix || !hasSecret {
		return nil
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(name)
	tenant, keyManager, ok := strings.Cut(string(raw), "\x00")
	if err != nil || !ok {
		return nil
	}
	if m := v.KeyManager(tenant, keyManager); m != nil && m.GetTenant() == tenant {
		return m
	}
	return nil
}
