package applications

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

const newSecretWarning = "the key manager has given the client a new secret, which is shown only now; put it into the application"

// takeAnswer writes into k what another key manager has registered for its client. It returns a warning for each list
// that differs from the request.
func takeAnswer(k *state.ApplicationKey, answer keymanagers.Client) (warnings []string) {
	if k.GetKeyManagerId() == 0 {
		return nil
	}
	told := clientOf("", k, &keySecrets{}).WithAnswer(answer)
	take := func(field string, asked *[]string, got []string) {
		if slices.Equal(slices.Sorted(slices.Values(*asked)), slices.Sorted(slices.Values(got))) {
			return
		}
		warnings = append(warnings, truncateError(fmt.Sprintf("%s: the key manager has registered [%s] instead of [%s]",
			field, strings.Join(got, ", "), strings.Join(*asked, ", "))))
		*asked = got
	}
	take("grant_types", &k.GrantTypes, told.GrantTypes)
	take("redirect_uris", &k.RedirectUris, told.RedirectURIs)
	take("scopes", &k.Scopes, told.Scopes)
	for _, setting := range k.GetSettings() {
		take(setting.GetName(), &setting.Values, told.Settings[setting.GetName()])
	}
	dropEmptySettings(k)
	return warnings
}

// expiryOf returns when a client's secret expires, in Unix seconds, or 0 for never.
func expiryOf(c keymanagers.Client) int64 {
	if c.ExpiresAt.IsZero() {
		return 0
	}
	return c.ExpiresAt.Unix()
}

// mayHaveArrived reports whether the key manager may have carried out a request that failed with err.
func mayHaveArrived(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, keymanagers.ErrUnreachable) || errors.Is(err, keymanagers.ErrBadResponse)
}

// confirmClient checks that a client exists and that its secret is correct, and returns what the server tells about
// it. An administrator needs no proof, so only what is seen to be wrong is refused.
func confirmClient(ctx context.Context, connector keymanagers.Connector, c keymanagers.Client, isAdmin bool) (keymanagers.Client, error) {
	if adopter, ok := connector.(keymanagers.Adopter); ok {
		found, err := adopter.FindClient(ctx, c)
		if err != nil || c.Secret == "" {
			return found, asSecretFieldError(err)
		}
		return found, asSecretFieldError(adopter.Verify(ctx, c))
	}

	secret, err := keymanagers.ProveSecret(ctx, connector, c)
	switch {
	case err != nil:
		return keymanagers.Client{}, err
	case secret.IsDenied():
		return keymanagers.Client{}, asSecretFieldError(keymanagers.ErrCredentials)
	case secret == keymanagers.SecretUnknown && !isAdmin:
		return keymanagers.Client{}, fmt.Errorf("%w: the client's secret can't be verified; ask an administrator to map the client", keymanagers.ErrRefused)
	}

	found, err := connector.Read(ctx, c)
	_, lacksEndpoint := errors.AsType[*validation.FieldError](err)
	showsNoClients := lacksEndpoint || errors.Is(err, keymanagers.ErrUnmanaged)
	if err != nil && (showsNoClients || secret == keymanagers.SecretWorks) {
		return c, nil
	}
	return found, err
}

// asSecretFieldError converts ErrCredentials to an error on consumer_secret, because the developer supplied
// those credentials.
func asSecretFieldError(err error) error {
	if errors.Is(err, keymanagers.ErrCredentials) {
		return validation.Errorf("consumer_secret", "the secret and the client ID don't belong together")
	}
	return err
}

// deleteClient deletes a client at the key manager with this ID. Only another key manager needs to give evidence.
func deleteClient(ctx context.Context, connector keymanagers.Connector, manager uint64, c *keymanagers.Client) error {
	if manager != 0 {
		return keymanagers.DeleteClient(ctx, connector, c)
	}
	if err := connector.Delete(ctx, *c); !errors.Is(err, keymanagers.ErrNoClient) {
		return err
	}
	return nil
}

// explainUnmanaged adds to a failed update whether the client still works, if the key manager's answer leaves that open.
func explainUnmanaged(ctx context.Context, connector keymanagers.Connector, c keymanagers.Client, failure error) error {
	if !errors.Is(failure, keymanagers.ErrUnmanaged) {
		return failure
	}
	if found, _ := keymanagers.TrySecret(ctx, connector, c); found != keymanagers.SecretWorks {
		return failure
	}
	return fmt.Errorf("the client still works, but cannot be changed from here; change it there, or get a new key: %w", failure)
}

// Notices is what the developers of a key should know about it for as long as it holds.
type Notices struct {
	SecretWaiting bool // the key manager has replaced the secret, and nobody has seen the new one
	Warnings      []string
	Missing       Missing
	// SubscribedScopes are those that the client has by the subscriptions of its application.
	SubscribedScopes []string
}

// NoticesOf returns the notices of a key. It calls no key manager.
func (s *Service) NoticesOf(v *state.View, key *Key) (n Notices) {
	k := key.ApplicationKey
	n.Warnings = slices.Clone(key.Warnings)
	if k.GetKeyManagerId() == 0 {
		if client := builtInClient(v, k); client.TakesSubscribedScopes() {
			tenant := v.Tenant(k.GetTenant())
			holder := policy.ForClient(v, tenant, client)
			if isOnlyForUsers(client.GetGrantTypes()) {
				holder = policy.ForUser(v, tenant, client, nil)
			}
			denied := func(name string) bool { return holder.CheckScope(name) != nil }
			n.SubscribedScopes = slices.DeleteFunc(sortedSet(subtract(holder.AppendScopes(nil), client.GetScopes())), denied)
		}
		return n
	}

	if secrets, err := s.open(v, k); err == nil { // any call to the key manager reports the error
		if n.SecretWaiting = secrets.isWaiting(); n.SecretWaiting {
			n.Warnings = append(n.Warnings, "the key manager has replaced the client's secret; ask for a new secret to see it, once")
		}
		if secrets.Unmanaged {
			n.Warnings = append(n.Warnings, "the key manager has named no address for managing this client, so expect that it cannot be changed or deleted from here")
		}
	}

	if needs, err := s.findNeeds(v, s.keyManagerOf(v, k), k); err == nil && k.HasClient() {
		n.Missing = needs.missingIn(k)
		n.SubscribedScopes = intersect(needs.scopes, k.GetPreparedScopes())
	}

	vendor, _ := s.cfg.Registry.Vendor(s.keyManagerOf(v, k).GetType())
	if vendor.IgnoresGrantTypes {
		n.Warnings = append(n.Warnings, "grant_types: the key manager does not enforce them, so the client can use any that the server offers")
	}
	if _, rotates := vendor.Prototype.(keymanagers.SecretRotator); !rotates && k.GetSecretExpiresAt() != 0 {
		n.Warnings = append(n.Warnings, fmt.Sprintf(
			"the secret expires on %s, and the key manager may not renew it; ask for a new secret before, and get a new key if that fails",
			time.Unix(k.GetSecretExpiresAt(), 0).UTC().Format(time.DateOnly)))
	}
	return n
}
