package grants

import (
	"cmp"
	"crypto/subtle"
	"encoding/hex"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

const typeAPIKey = "urn:keyraft:params:oauth:token-type:api-key"

// exchangeAPIKey decides the exchange of an API key for an access token, with which a service can take keys although
// it verifies only JWTs. The token is for one of the key's APIs, has at most its scopes there, and is revoked with it.
func exchangeAPIKey(in *Input, now int64, out *Decision) error {
	if in.Form.Get("actor_token") != "" || in.Form.Get("actor_token_type") != "" || in.Client.GetAgent() != nil {
		return oauth.InvalidRequest.With("an API key cannot be exchanged by an agent, or with an actor_token")
	}

	key, err := findActiveAPIKey(in, now)
	if err != nil {
		return err
	}
	api, err := chooseAPIOfKey(in, key, now)
	if err != nil {
		return err
	}

	parent := &tokens.TokenInfo{}
	parent.Application = key.GetApplication()
	parent.DerivedFrom = []string{verify.KindAPIKey + ":" + key.GetId()}
	s := &presentedToken{local: parent, audience: api.GetAudience()}
	if !mayExchange(in.Client, s) {
		return errNotExchangeable("subject", "is a key for an API whose audience is not among the client's token_exchange_subjects")
	}

	s.audience = slices.DeleteFunc(slices.Clone(s.audience), func(a string) bool { return isSharedAudience(in, a) })
	switch {
	case len(s.audience) == 0:
		return oauth.InvalidTarget.With("a token for this key's API would be good elsewhere too; give the API an audience of its own")
	case key.GetSandbox():
		return oauth.InvalidRequest.With("this is a sandbox key, which only a gateway can keep apart from production")
	case len(key.GetNetworks()) > 0:
		return oauth.InvalidRequest.With("this API key is limited to networks, which only a gateway can check")
	case slices.ContainsFunc(in.Audience, func(a string) bool { return !oauth.HasAudience(s.audience, a) }):
		return oauth.InvalidTarget.With("an API key gives a token only for one API; name only its audience in resource")
	}

	out.Subject = state.APIKeySubject(key.GetApplication())
	if err := checkNotLocal(in.View, in.Tenant.GetId(), out.Subject, oauth.InvalidRequest); err != nil {
		return err
	}
	out.Authorization = &state.Authorization{Subject: out.Subject}
	out.Until = min(now+state.APIKeyTokenLife, cmp.Or(key.GetExpiresAt(), now+state.APIKeyTokenLife))
	out.parents = []*verify.Claims{&parent.Claims}
	out.markers = append(out.markers, key.Marker(), api.KeysMarker())
	out.skipsConsent = true
	out.apiKey = key

	if out.Audience, err = exchangedAudience(in, s); err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, nil); err != nil {
		return err
	}

	r, granted := scopesForClient(in), key.GrantedScopes() // as at a gateway, without the scopes that these include
	if key.GetAllScopes() {
		rule := in.View.ScopesOfAPI(in.Tenant.GetId(), api.GetName())
		granted = slices.DeleteFunc(granted, func(scope string) bool { return !rule.HasScope(scope) })
	}
	r.Limit = func(scope string) bool { return slices.Contains(granted, scope) }
	out.Scope, err = r.decide(in.Scope)
	return err
}

// isSharedAudience reports whether APIs without an audience accept a token for this one, as they do for the issuer and the tenant's
// default, or a client may take it for its ID token.
func isSharedAudience(in *Input, audience string) bool {
	if policy := in.audiencePolicy(); policy.posesAsIDToken(audience) {
		return true
	}
	cluster := in.View.Cluster()
	defaults := []string{tokens.IssuerOf(cluster, in.Tenant.GetId()), in.Tenant.GetSettings().GetDefaultAudience()}
	return oauth.HasAudience(slices.Concat(defaults, tokens.OtherIssuers(cluster, in.Tenant)), audience)
}

var errInactiveAPIKey = errNotExchangeable("subject", "is not an active API key for this API; an administrator can have it explained")

// findActiveAPIKey returns the key in subject_token, unless gateways would refuse it at every API.
func findActiveAPIKey(in *Input, now int64) (*state.APIKey, error) {
	tenant, text := in.Tenant.GetId(), in.Form.Get("subject_token")
	hash, ok := match.HashKeyOf(tenant, text)
	if !ok {
		return nil, errInactiveAPIKey
	}

	key, err := in.View.APIKey(tenant, hash.ID())
	if err != nil {
		return nil, err
	}
	if key == nil || subtle.ConstantTimeCompare([]byte(hash), hex.AppendEncode(nil, key.GetHash())) != 1 {
		return nil, errInactiveAPIKey
	}

	// Such keys are deleted only in batches.
	_, revoked := in.View.IsRevoked(tenant, "", verify.KindKeyManager, match.Resident, key.GetHead(), key.GetCreatedAt()/1000)
	expired := key.GetExpiresAt() != 0 && key.GetExpiresAt() <= now
	if expired || revoked || key.GetSuspended() {
		return nil, errInactiveAPIKey
	}
	return key, nil
}

// chooseAPIOfKey returns the API that the token is for, if a gateway would accept the key there. Of several versions with one
// audience, it takes the first that does.
func chooseAPIOfKey(in *Input, key *state.APIKey, now int64) (chosen *state.API, err error) {
	errNotNamed := oauth.InvalidTarget.With("name the API that the token is for; send its audience in resource")
	names := listAPIsOfKey(in, key)
	if len(names) == 0 {
		return nil, errNotNamed
	}

	for _, name := range names {
		switch api, err := in.View.API(in.Tenant.GetId(), name); {
		case err != nil:
			return nil, err
		case api == nil, api.HasEnded(now), !in.View.AdmitsAPIKey(api, key):
		case chosen == nil:
			chosen = api
		case !oauth.ShareAudience(chosen.GetAudience(), api.GetAudience()):
			return nil, errNotNamed
		}
	}
	if chosen == nil {
		return nil, errInactiveAPIKey
	}
	return chosen, nil
}

// listAPIsOfKey returns the key's only API, or else those whose audience the request names, or else those that the client stands for.
// A key that was made for one API gets a token for a successor if the request names an audience, or if that API admits it no more.
func listAPIsOfKey(in *Input, key *state.APIKey) (names []string) {
	if only := key.OnlyAPIs(); len(only) == 1 {
		return only
	}
	if len(key.GetApis()) == 1 && len(in.Audience) == 0 {
		if api, _ := in.View.API(in.Tenant.GetId(), key.GetApis()[0]); api != nil && in.View.AdmitsAPIKey(api, key) {
			return key.GetApis()
		}
	}

	audiences := in.Audience
	if len(audiences) == 0 {
		audiences = slices.Concat(in.Client.GetExchangeSubjects(), []string{in.Client.GetId()})
	}
	for _, audience := range audiences {
		in.View.EachAudienceRule(in.Tenant.GetId(), oauth.NormalizeAudience(audience), func(rule *state.AudienceRule) bool {
			if key.IsFor(rule.GetApi()) && !slices.Contains(names, rule.GetApi()) {
				names = append(names, rule.GetApi())
			}
			return true
		})
	}
	return names
}
