package applications

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// MapKey maps an OAuth client that already exists at a key manager to an application, and returns the key
// (an application key). consumerKey is the client ID. secret must be the client's secret; only an
// administrator may omit it. Deleting the key later does not delete the client.
func (s *Service) MapKey(
	ctx context.Context, v *state.View, dev *Developer, application string, in *KeyInput, consumerKey string, secret seal.Secret,
) (*Key, error) {
	app, m, err := s.loadAppAndManager(v, dev, application, in.KeyManager)
	if err != nil {
		return nil, err
	}
	if !m.GetOutOfBand() {
		return nil, &Refused{CodeConflict, fmt.Sprintf("the key manager %q does not allow mapping existing clients", m.GetName())}
	}
	if in.KeyType != Production && in.KeyType != Sandbox {
		return nil, validation.Errorf("key_type", "%s or %s", Production, Sandbox)
	}
	if consumerKey == "" || len(consumerKey) > maxAttribute || !isDisplaySafe(consumerKey) {
		return nil, validation.Errorf("consumer_key", "the client_id at the key manager is needed")
	}
	if err := keymanagers.CheckNotOwnClient(m, "consumer_key", consumerKey); err != nil {
		return nil, err
	}

	connector, err := s.cfg.Registry.ConnectorFor(v, m)
	if err != nil {
		return nil, err
	}

	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		switch isRetry, err := isRetryFor(ctx, k); {
		case err != nil:
			return nil, err
		case isRetry && k.GetMapped():
			return s.finishMapping(ctx, v, connector, app, k)
		}
	}
	if err := checkKeyLimit(v, app.GetTenant(), keys); err != nil {
		return nil, err
	}

	client := keymanagers.Client{ID: consumerKey, Secret: secret, Application: app.GetId()}
	k := &state.ApplicationKey{Tenant: app.GetTenant(), Application: app.GetId(), Id: newKeyID(), KeyManager: m.GetName(),
		KeyManagerId: managerID(m), KeyType: in.KeyType, State: state.KeyCreated, Mapped: true, ConsumerKey: consumerKey}
	noteRequest(ctx, k)
	noteAuthor(ctx, dev, k)
	if in.Managed {
		if !isAdminOf(dev, m) {
			return nil, &Refused{CodeForbidden, "only an administrator can let developers change a mapped client; leave managed out"}
		}
		k.Managed = true
	}

	// Some servers take a blank secret for a public client's.
	if strings.TrimSpace(secret.Reveal()) == "" && !isAdminOf(dev, m) {
		return nil, validation.Errorf("consumer_secret", "the client's own secret is needed; an administrator of the key manager may leave it out")
	}
	found, err := confirmClient(ctx, connector, client, isAdminOf(dev, m))
	if err != nil {
		return nil, &KeyError{m.GetName(), nil, err}
	}

	if err := mayAdopt(ctx, v, dev, app, connector, &found); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(keys, k.HasPlaceOf) {
		return nil, refuseSecondKey(k)
	}

	k.GrantTypes = found.GrantTypes
	k.RedirectUris = found.RedirectURIs
	k.Scopes = found.Scopes
	secrets := &keySecrets{}
	secrets.copyFrom(connector, &keymanagers.Client{Secret: secret, Management: found.Management})
	if err := s.sealSecrets(v, k, secrets); err != nil {
		return nil, err
	}

	shortCtx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	stored, err := s.storeKey(shortCtx, k, 0)
	if err != nil {
		return nil, err
	}

	// Adopt last, so that a rejected key leaves the client unchanged.
	key, err := s.adoptClient(ctx, connector, app, stored)
	if err != nil {
		deletion := &command.DeleteApplicationKey{
			Tenant: k.GetTenant(), Application: k.GetApplication(), Id: k.GetId(), Expect: stored.GetGeneration(),
			ByDeveloper: !dev.Admin,
		}
		_, undone := s.proposeWithNewKey(shortCtx, deletion)
		return nil, errors.Join(err, undone)
	}
	return key, nil
}

// refuseSecondKey returns the error for mapping a client as k, whose place another key of the application has.
func refuseSecondKey(k *state.ApplicationKey) error {
	remedy := "delete that key first, or use another application"
	if k.GetKeyManagerId() == 0 {
		remedy = "delete that key first, or to keep both, ask an administrator to set the client's application to " + k.GetApplication()
	}
	return &Refused{CodeExists, fmt.Sprintf("the application already has a %s key at the key manager %q; %s",
		k.GetKeyType(), k.GetKeyManager(), remedy)}
}

// finishMapping answers the retry of the request that has stored k.
func (s *Service) finishMapping(
	ctx context.Context, v *state.View, connector keymanagers.Connector, app *state.Application, k *state.ApplicationKey,
) (*Key, error) {
	isNewer, err := v.IsClientNewer(k.GetTenant(), k.GetConsumerKey(), k.GetCreatedAt(), k.GetGeneration())
	if err != nil {
		return nil, err
	}
	if k.GetKeyManagerId() == 0 && isNewer { // its secret is unproven
		return nil, &Refused{CodeConflict, "the client of this key was deleted; delete the key, and map the new client"}
	}
	return s.adoptClient(ctx, connector, app, k)
}

// adoptClient assigns the client of the stored key k to its application, if the connector can. The client's tokens then name that
// application, and the tenants that share it get their copies.
func (s *Service) adoptClient(
	ctx context.Context, connector keymanagers.Connector, app *state.Application, k *state.ApplicationKey,
) (*Key, error) {
	adopter, ok := connector.(keymanagers.Adopter)
	if !ok {
		return &Key{ApplicationKey: k}, nil
	}
	err := adopter.AdoptClient(ctx, keymanagers.Client{ID: k.GetConsumerKey(), Application: app.GetId()})
	if err != nil {
		return nil, &KeyError{k.GetKeyManager(), nil, err}
	}
	if len(app.ActiveShares()) > 0 { // only a mapped client is shared
		k, err = s.storeKey(ctx, k, k.GetGeneration())
	}
	return &Key{ApplicationKey: k}, err
}
