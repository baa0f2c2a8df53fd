package applications

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// Limits of one API key. Gateways hold every key in memory.
const (
	maxKeyNetworks = 32
	maxAPIName     = 255
)

// APIKeyInput holds the settings of a new API key.
type APIKeyInput struct {
	Name     string
	APIs     []string // the only ones at which it works; empty: all that admit the application, now and later
	KeyType  string   // "" means Production
	Scopes   []string // nil: those that the application has at its APIs, now and later
	Networks []string // addresses or CIDR networks; empty: every address
	Lifetime int64    // seconds; 0: the key never expires

	AtSubscriptions bool // beside APIs, it works at all to which the application is subscribed
}

// KeyApplicant is an application for which a developer may create API keys.
type KeyApplicant struct {
	v   *state.View
	dev *Developer
	app *state.Application
}

// FindApplicant returns the application if the developer may create API keys for it. An API key stands for a
// client credentials token, so the developer must be allowed to create a client that gets such tokens.
func (s *APIKeys) FindApplicant(v *state.View, dev *Developer, application string) (*KeyApplicant, error) {
	app, m, err := s.Applications.loadAppAndManager(v, dev, application, match.Resident)
	if err != nil {
		return nil, err
	}
	tenant := v.Tenant(dev.Tenant)
	grants := m.GetGrantTypes()
	allowsGrant := len(grants) == 0 || slices.Contains(grants, string(oauth.GrantClientCredentials))
	switch {
	case !tenant.AllowsAPIKeys():
		return nil, &Refused{CodeForbidden, "the tenant requires DPoP or does not allow client_credentials, so it has no API keys; use an OAuth client"}
	case !dev.Admin && (!m.GetRegistration() || !allowsGrant):
		return nil, &Refused{CodeForbidden, "developers may not create clients for client_credentials at the built-in key manager; ask an administrator for an API key"}
	}
	return &KeyApplicant{v: v, dev: dev, app: app}, nil
}

// CheckAPI returns a *Refused unless the application may have keys of this type for the API.
func (p *KeyApplicant) CheckAPI(api *state.API, isSandbox bool) error {
	switch {
	case api.GetDisabled():
		return &Refused{CodeConflict, fmt.Sprintf("the API %q is disabled", api.GetName())}
	case api.GetUnconfirmed():
		return &Refused{CodeConflict, fmt.Sprintf("the API %q admits nobody until an administrator has confirmed it", api.GetName())}
	case api.GetKeysOff() || !api.AcceptsOwnTokens():
		return &Refused{CodeForbidden, fmt.Sprintf("the API %q accepts no API keys; use an access token, or ask an administrator", api.GetName())}
	}
	err := policy.CallerOf(p.v, p.dev.Tenant, p.app, isSandbox).CheckAPI(api.GetName(), api.Rule())
	if refusal, ok := errors.AsType[*policy.APIRefusal](err); ok {
		return &Refused{CodeForbidden, refusal.Error()}
	}
	return err
}

// isApproving reports whether an administrator makes the key for an application without an owner.
func (p *KeyApplicant) isApproving() bool { return p.dev.Admin && p.app.GetOwner() == "" }

// holder returns the holder for the application's API keys of one type.
func (p *KeyApplicant) holder(isSandbox bool) (*policy.Holder, error) {
	return holderOf(p.v, p.app, policy.Key{IsApproved: p.isApproving(), IsSandbox: isSandbox})
}

// OfferedScopes returns the scopes that the API names and that a key of the application may have there, sorted.
func (p *KeyApplicant) OfferedScopes(api *state.API, isSandbox bool) ([]string, error) {
	holder, err := p.holder(isSandbox)
	if err != nil {
		return nil, err
	}
	scopes, err := holder.ListScopesAt(api.GetName())
	return append([]string{}, scopes...), err
}

// checkAPIs returns an error unless each API that k names admits it, and then the scopes that these name.
func (p *KeyApplicant) checkAPIs(k *state.APIKey) (named []string, err error) {
	if len(k.GetApis()) > state.MaxAPIKeyAPIs {
		return nil, validation.Errorf("apis", "name at most %d, or none for a key that works at all", state.MaxAPIKeyAPIs)
	}
	for _, name := range k.GetApis() {
		api, err := NewViewer(p.v, p.dev).FindAPI(name[:min(len(name), maxAPIName+1)])
		if err != nil {
			return nil, err
		}
		if api == nil {
			return nil, validation.Errorf("apis", "there is no such API; the catalogue lists those that you may use")
		}
		if err := p.CheckAPI(api, k.GetSandbox()); err != nil {
			return nil, err
		}
		named = append(named, api.SubscribableScopes()...)
	}
	return named, nil
}

// checkScopes returns a *validation.FieldError unless the developer may name the scopes of k. ofAPIs are those of the APIs that k names.
func (p *KeyApplicant) checkScopes(k *state.APIKey, ofAPIs []string) error {
	if len(state.FitIntoAPIKey(k.GetScopes())) < len(k.GetScopes()) {
		const text = "an API key can name at most %d scopes of %d bytes in all; name only those that it needs"
		return validation.Errorf("scopes", text, state.MaxAPIKeyScopes, state.MaxAPIKeyScopeBytes)
	}

	holder, err := p.holder(k.GetSandbox())
	if err != nil {
		return err
	}
	if err := checkTokens("scopes", k.GetScopes()); err != nil {
		return err
	}

	offered, err := holder.ListScopesForAPIKey(k.GetApis()...)
	if err != nil {
		return err
	}

	for _, scope := range subtract(k.GetScopes(), offered) {
		switch err = holder.CheckScope(scope); {
		case strings.HasPrefix(scope, oauth.OwnScopes) || policy.NeedsUser(scope):
			return validation.Errorf("scopes", "an API key cannot have the scope %s", scope)
		case errors.Is(err, policy.ErrUnknown):
			return validation.Errorf("scopes", "the tenant has no scope %.100s; an administrator can create it", scope)
		case err != nil:
			return explainDenial(err, scope, 0)
		case slices.Contains(ofAPIs, scope):
			return explainDenial(policy.ErrNotSubscribed, scope, 0)
		}
		if err := checkChoice(p.v, p.dev, p.app, 0, k.GetSandbox(), []string{scope}); err != nil {
			return err
		}
	}
	return nil
}

// buildRecord validates the settings of a new API key and returns its record, without the key.
func (s *APIKeys) buildRecord(v *state.View, dev *Developer, application string, in *APIKeyInput) (*state.APIKey, error) {
	applicant, err := s.FindApplicant(v, dev, application)
	if err != nil {
		return nil, err
	}
	switch {
	case len([]rune(in.Name)) > maxApplicationName || !isDisplaySafe(in.Name):
		return nil, validation.Errorf("name", "at most %d characters without control characters", maxApplicationName)
	case in.KeyType != "" && in.KeyType != Production && in.KeyType != Sandbox:
		return nil, validation.Errorf("key_type", "%s or %s", Production, Sandbox)
	case in.Lifetime < 0 || in.Lifetime > state.Never:
		return nil, validation.Errorf("expires_in", "give up to a hundred years, or leave it out for a key that never expires")
	}
	networks, err := parseNetworks(in.Networks)
	if err != nil {
		return nil, err
	}
	key := &state.APIKey{
		Tenant: dev.Tenant, Application: application, Name: in.Name, Apis: sortedSet(in.APIs), Scopes: sortedSet(in.Scopes),
		AllScopes: in.Scopes == nil, Networks: networks, Sandbox: in.KeyType == Sandbox, Approved: applicant.isApproving(), Lifetime: in.Lifetime,
		AtSubscriptions: in.AtSubscriptions,
	}
	ofAPIs, err := applicant.checkAPIs(key)
	if err != nil {
		return nil, err
	}
	return key, applicant.checkScopes(key, ofAPIs)
}

// parseNetworks returns the networks in CIDR notation, without duplicates.
func parseNetworks(input []string) (networks []string, err error) {
	if len(input) > maxKeyNetworks {
		return nil, validation.Errorf("networks", "at most %d", maxKeyNetworks)
	}
	for _, text := range input {
		network, err := match.ParseNetwork(text)
		if err != nil {
			return nil, validation.Errorf("networks", "%s", err)
		}
		if !slices.Contains(networks, network.String()) {
			networks = append(networks, network.String())
		}
	}
	return networks, nil
}
