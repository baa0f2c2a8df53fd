package applications

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
)

// checkUpdate completes and validates an update of r's key. A value that the caller could not ask for may stay only while the
// client has it, so another key manager is asked in that case. That can replace the key's credentials, so use the returned record.
func (s *Service) checkUpdate(
	ctx context.Context, v *state.View, dev *Developer, r readyKey, asked KeyInput,
) (*state.ApplicationKey, *KeyInput, error) {
	k := r.key
	read := func() (client keymanagers.Client, err error) {
		if k, client, err = s.callClient(ctx, v, r.connector, "", k, r.connector.Read); err != nil {
			return client, &KeyError{r.manager.GetName(), k, err}
		}
		return client, nil
	}

	if asked.Settings == nil && (k.GetMapped() || k.GetKeyManagerId() != 0) {
		asked.Settings = clientOf("", k, &keySecrets{}).Settings
		if len(asked.Settings) == 0 && k.GetMapped() {
			client, err := read()
			if err != nil {
				return nil, nil, err
			}
			asked.Settings = client.Settings
		}
	}

	vendor, _ := s.cfg.Registry.Vendor(r.manager.GetType())
	in := asked.completeFrom(&vendor, k)
	settings, err := s.check(v, dev, r.app, r.manager, k, in)
	if err != nil {
		return nil, nil, err
	}

	if _, errAsNew := s.check(v, dev, r.app, r.manager, nil, in); errAsNew != nil && k.GetKeyManagerId() != 0 {
		client, err := read()
		if err != nil {
			return nil, nil, err
		}
		left := subtractLost(&vendor, k, client)
		if asked.Scopes != nil {
			asked.Scopes = in.Scopes // without those that the server had added
		}
		in = asked.completeFrom(&vendor, left)
		if settings, err = s.check(v, dev, r.app, r.manager, left, in); err != nil {
			return nil, nil, err
		}
	}

	in.Settings = settings
	return k, in, nil
}

// completeFrom returns a copy of the update that has k's grant types, redirect URIs and scopes where it omits them. It leaves out
// the scopes that another key manager has added by itself.
func (in KeyInput) completeFrom(vendor *keymanagers.Vendor, k *state.ApplicationKey) *KeyInput {
	in.KeyType = k.GetKeyType()
	if in.GrantTypes == nil {
		in.GrantTypes = k.GetGrantTypes()
	}
	if in.RedirectURIs == nil {
		in.RedirectURIs = k.GetRedirectUris()
	}
	if in.Scopes == nil {
		if in.Scopes = k.GetScopes(); k.GetKeyManagerId() != 0 {
			onlyInSettings := subtract(scopesOf(vendor, nil, clientOf("", k, &keySecrets{}).Settings), k.GetScopes())
			in.Scopes = subtract(listNamedScopes(k), onlyInSettings)
		}
	}
	return &in
}

// noteRemovedSettings gives next, without values, each setting that only old has. That tells another key manager's connector to
// remove it, and takeAnswer to see whether it is gone.
func noteRemovedSettings(old, next *state.ApplicationKey) {
	if next.GetKeyManagerId() == 0 {
		return
	}
	dropEmptySettings(next)
	settings := clientOf("", next, &keySecrets{}).Settings
	for _, setting := range old.GetSettings() {
		if settings[setting.GetName()] == nil {
			settings[setting.GetName()] = nil
		}
	}
	setSettings(next, settings)
}

func dropEmptySettings(k *state.ApplicationKey) {
	k.Settings = slices.DeleteFunc(k.Settings, func(s *state.ConnectorSetting) bool { return len(s.GetValues()) == 0 })
}

// subtractLost returns a copy of k without the values that its client no longer has, going by the key manager's answer.
func subtractLost(vendor *keymanagers.Vendor, k *state.ApplicationKey, answer keymanagers.Client) *state.ApplicationKey {
	now, left := clientOf("", k, &keySecrets{}).WithAnswer(answer), proto.CloneOf(k)
	keep := func(list *[]string, present []string) {
		*list = slices.DeleteFunc(*list, func(item string) bool { return !slices.Contains(present, item) })
	}
	keep(&left.GrantTypes, now.GrantTypes)
	keep(&left.RedirectUris, now.RedirectURIs)
	left.Scopes = slices.Clone(listNamedScopes(k))
	left.CheckedScopes = slices.Clone(listNamedScopes(k))
	keep(&left.Scopes, now.Scopes)
	keep(&left.CheckedScopes, scopesOf(vendor, now.Scopes, now.Settings))
	for _, setting := range left.GetSettings() {
		keep(&setting.Values, now.Settings[setting.GetName()])
	}
	return left
}
