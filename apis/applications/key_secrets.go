package applications

import (
	"context"
	"errors"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens/destination"
)

func (s *Service) boundSecrets() destination.Secrets {
	return destination.Secrets{Sealer: s.cfg.Seal, Opener: s.cfg.Open}
}

// keyManagerOf returns the key manager (authorization server) where the OAuth client of application key k is
// registered. It returns nil if that key manager was deleted or replaced.
func (s *Service) keyManagerOf(v *state.View, k *state.ApplicationKey) *state.KeyManager {
	m, ok := s.cfg.Registry.Get(v, k.GetTenant(), k.GetKeyManager())
	if !ok || managerID(m) != k.GetKeyManagerId() {
		return nil
	}
	return m
}

// copyFromUpdate saves in k the credentials of c, the OAuth client that a key manager returned from an
// update. It skips the secret if the developer imported the client from an external key manager, because the
// developer may have no right to see it.
func (k *keySecrets) copyFromUpdate(connector keymanagers.Connector, key *state.ApplicationKey, c *keymanagers.Client) {
	known := *c
	if key.GetMapped() && key.GetKeyManagerId() != 0 {
		known.Secret = ""
	}
	k.copyFrom(connector, &known)
}

// storeManagement saves the credentials that a key manager returned for managing k's OAuth client, if they
// differ from those sent. An example is a new registration access token (RFC 7592 §2). Losing it would lock
// Keyraft out, so the write ignores the caller's deadline and permissions. storeManagement returns the
// updated record for the caller's next write. After a concurrent update or a failure, which it logs, it
// returns k.
func (s *Service) storeManagement(
	ctx context.Context, v *state.View, k *state.ApplicationKey, sent *keySecrets, returned map[string]string,
) *state.ApplicationKey {
	if sent.moved || len(returned) == 0 || maps.Equal(sent.Management, returned) {
		return k
	}
	ctx, cancel := context.WithTimeout(authz.AsServer(context.WithoutCancel(ctx)), workTimeout)
	defer cancel()
	stored, err := s.replaceManagement(ctx, v, k, sent.Management, returned)
	if err == nil {
		return stored
	}
	for refusal := new(Refused); errors.As(err, &refusal) && refusal.Code == CodeInProgress && ctx.Err() == nil; {
		var latest *state.ApplicationKey
		if latest, err = s.reloadKey(ctx, k); err == nil && latest.GetConsumerKey() == k.GetConsumerKey() {
			_, err = s.replaceManagement(ctx, v, latest, sent.Management, returned)
		}
	}
	if err != nil {
		s.cfg.Log.Warn("the new registration access token of a key could not be stored", "key", k.FullID(), "error", err)
	}
	return k
}

// replaceManagement replaces the credentials that Keyraft uses to manage k's OAuth client at its key manager,
// such as an RFC 7592 token. It stores `rotated` only if the current credentials still equal `old`. It
// returns the updated record, or k if nothing changed.
func (s *Service) replaceManagement(
	ctx context.Context, v *state.View, k *state.ApplicationKey, old, rotated map[string]string,
) (*state.ApplicationKey, error) {
	secrets, err := s.open(v, k)
	if err != nil || secrets.moved || !maps.Equal(secrets.Management, old) {
		return k, err
	}
	secrets.Management = rotated
	next := proto.CloneOf(k)
	if err := s.sealSecrets(v, next, secrets); err != nil {
		return nil, err
	}
	return s.storeKey(ctx, next, k.GetGeneration(), false)
}

// reloadKey returns the latest committed version of k, the record of an application's OAuth client.
func (s *Service) reloadKey(ctx context.Context, k *state.ApplicationKey) (*state.ApplicationKey, error) {
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	return v.ApplicationKey(k.GetTenant(), k.GetApplication(), k.GetId())
}

// fillUnsent completes `in`, an update of the application key k, with the current values of omitted fields:
// grant types, redirect URIs and scopes. For an OAuth client that was created elsewhere and linked to k, it
// also fills in Settings. Reading those may update k's record, so use the returned record in place of k.
func (s *Service) fillUnsent(
	ctx context.Context, v *state.View, connector keymanagers.Connector, k *state.ApplicationKey, in *KeyInput,
) (*state.ApplicationKey, error) {
	if k.GetMapped() {
		in.existing = k.GetRedirectUris()
	}
	if in.GrantTypes == nil {
		in.GrantTypes = k.GetGrantTypes()
	}
	if in.RedirectURIs == nil {
		in.RedirectURIs = k.GetRedirectUris()
	}
	if in.Scopes == nil {
		in.Scopes = k.GetScopes()
	}
	if in.Settings != nil || !k.GetMapped() {
		return k, nil
	}
	secrets, err := s.open(v, k)
	if err != nil {
		return k, err
	}
	current := clientOf("", k, secrets)
	if len(current.Settings) == 0 {
		if current, err = connector.Read(ctx, current); err != nil {
			return k, err
		}
		k = s.storeManagement(ctx, v, k, secrets, current.Management)
	}
	in.Settings = current.Settings
	return k, nil
}

// secretFromUpdate returns the client secret from client, a key manager's response to a client update. It
// returns "" unless the secret is known to be new. Key managers also return existing secrets,
// which a developer who only imported the client must not see.
func secretFromUpdate(
	connector keymanagers.Connector, k *state.ApplicationKey, before *keySecrets, client *keymanagers.Client,
) seal.Secret {
	if k.GetKeyManagerId() == 0 { // the built-in key manager returns only new secrets
		return client.Secret
	}
	_, keeps := connector.(keymanagers.TokenIssuer) // see copyFrom
	knowsOldSecret := keeps && !k.GetMapped() && !before.moved
	if !knowsOldSecret || before.Secret == client.Secret.Reveal() {
		return ""
	}
	return client.Secret
}
