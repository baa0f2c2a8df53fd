package subscriptions

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
)

// ParseSubscribedKeyType reports whether the key type of a subscription means the sandbox alone. Production, which is the default,
// covers sandbox keys too.
func ParseSubscribedKeyType(api *state.API, keyType string) (sandboxOnly bool, err error) {
	switch {
	case keyType != "" && keyType != subscription.Production && keyType != subscription.Sandbox:
		return false, validation.Errorf("key_type", "%s or %s", subscription.Production, subscription.Sandbox)
	case keyType == subscription.Sandbox && !api.GetSandbox():
		return false, validation.Errorf("key_type", "the API has no sandbox, so this would cover no key")
	}
	return keyType == subscription.Sandbox, nil
}

// ParseScopes returns the member scopes of a request without repetitions, or a *validation.FieldError unless all are the API's.
func ParseScopes(api *state.API, names []string) (scopes []string, err error) {
	if len(names) > state.MaxSubscribedScopes {
		return nil, validation.Errorf("scopes", "at most %d; leave them out for all", state.MaxSubscribedScopes)
	}
	all := api.SubscribableScopes()
	for _, name := range names {
		if !slices.Contains(all, name) {
			has := cmp.Or(strings.Join(all[:min(len(all), 20)], ", "), "none")
			return nil, validation.Errorf("scopes", "the API has no scope %.100q to give; it has %s", name, has)
		}
		if !slices.Contains(scopes, name) {
			scopes = append(scopes, name)
		}
	}
	return scopes, nil
}
