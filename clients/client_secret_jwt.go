package clients

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// secretLabel returns the context string used to encrypt client secret s. It contains the tenant, client and
// secret IDs, so the ciphertext cannot be decrypted for another client.
func secretLabel(c *state.Client, s *state.SecretHash) string {
	tenant := c.GetTenant()
	if c.GetSharedBy() != "" { // a shared copy uses the original client's secrets
		tenant = c.GetSharedBy()
	}
	return "client-secret/" + tenant + "/" + c.GetId() + "/" + s.GetId()
}

// newSecret replaces the secrets of c with a new secret and returns it. For client_secret_jwt it stores an
// encrypted copy besides the hash, because verifying an HMAC requires the secret itself.
func (r *Registry) newSecret(v *state.View, m generator, c *state.Client) (string, error) {
	secret, row := m.newSecret(r.cfg.Now())
	if c.GetAuthMethod() == string(oauth.AuthSecretJWT) {
		if r.cfg.Keys.Seal == nil {
			return "", fieldErrorf("token_endpoint_auth_method", "client_secret_jwt is not supported here; use private_key_jwt")
		}
		sealed, err := r.cfg.Keys.Seal(v, secretLabel(c, row), []byte(secret))
		if err != nil {
			return "", err
		}
		row.Sealed = []byte(sealed)
	}
	c.Secrets = []*state.SecretHash{row}
	return secret, nil
}

// normalizeSecrets removes the encrypted copies of c's secrets and keeps only their hashes, unless c uses
// client_secret_jwt. It reports whether c has secrets that its authentication method can use.
func normalizeSecrets(c *state.Client) bool {
	if c.GetAuthMethod() == string(oauth.AuthSecretJWT) {
		return len(c.GetSecrets()) > 0 && !slices.ContainsFunc(c.GetSecrets(), func(s *state.SecretHash) bool { return len(s.GetSealed()) == 0 })
	}
	for _, s := range c.GetSecrets() {
		s.Sealed = nil
	}
	return len(c.GetSecrets()) > 0
}

// verifyMAC verifies a client_secret_jwt assertion with the client's secrets. An expired one gets invalid_client.
func (a *Authenticator) verifyMAC(_ context.Context, v *state.View, client *state.Client, c *credentials) (bool, error) {
	now := max(a.cfg.Now().UnixMilli(), v.Clock())
	for _, s := range client.GetSecrets() {
		if len(s.GetSealed()) == 0 || a.cfg.Keys.Open == nil {
			continue
		}
		secret, err := a.cfg.Keys.Open(v, secretLabel(client, s), string(s.GetSealed()))
		if err != nil {
			return false, err
		}
		if secret == nil || !c.assertion.VerifyMAC(secret) {
			continue
		}
		if hasExpired(s, now) {
			return false, errSecretExpired
		}
		c.secretID = s.GetId()
		return true, nil
	}
	c.fault = "the signature of the client assertion was made with a wrong secret"
	return false, nil
}
