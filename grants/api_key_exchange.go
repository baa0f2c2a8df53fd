package grants

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/tokens"
)

const typeAPIKey = "urn:keyraft:params:oauth:token-type:api-key"

// exchangeAPIKey decides the exchange of an API key for an access token, with which a service can take keys although
// it verifies only JWTs. The token is for the key's API, has at most its scopes, and is revoked with it.
func exchangeAPIKey(in *Input, now int64, out *Decision) error {
	if in.Form.Get("actor_token") != "" || in.Form.Get("actor_token_type") != "" || in.Client.GetAgent() != nil {
		return oauth.InvalidRequest.With("an API key cannot be exchanged by an agent, or with an actor_token")
	}
	key, api, err := findActiveAPIKey(in, now)
	if err != nil {
		return err
	}
	parent := &tokens.TokenInfo{}
	parent.Application, parent.DerivedFrom = key.GetApplication(), []string{verify.KindAPIKey + ":" + key.GetId()}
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
		return oauth.InvalidTarget.With("an API key gives a token only for its own API; leave out resource and audience")
	}
	out.Subject = state.APIKeySubject(key.GetApplication())
	if err := checkNotLocal(in.View, in.Tenant.GetId(), out.Subject, oauth.InvalidRequest); err != nil {
		return err
	}
	out.Authorization = &state.Authorization{Subject: out.Subject}
	out.Until = min(now+state.APIKeyTokenLife, cmp.Or(key.GetExpiresAt(), now+state.APIKeyTokenLife))
	out.parents = []*verify.Claims{&parent.Claims}
	out.links = append(out.links, key.Link(), api.KeysLink())
	out.skipsConsent, out.apiKey = true, key
	if out.Audience, err = exchangedAudience(in, s); err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, nil); err != nil {
		return err
	}
	r, granted := scopesForClient(in), key.GrantedScopes() // as at a gateway, without the scopes that these include
	r.Limit = func(scope string) bool { return slices.Contains(granted, scope) }
	out.Scope, err = r.decide(in.Scope)
	return err
}

// isSharedAudience reports whether more than one API may accept a token for the audience, or a client may take it for its ID token.
// APIs without an audience take the issuer and the tenant's default.
func isSharedAudience(in *Input, audience string) bool {
	if policy := in.audiencePolicy(); policy.posesAsIDToken(audience) {
		return true
	}
	apis := 0
	in.View.EachAudienceRule(in.Tenant.GetId(), oauth.NormalizeAudience(audience), func(*state.AudienceRule) bool {
		apis++
		return true
	})
	cluster, _ := in.View.Cluster()
	defaults := []string{tokens.IssuerOf(cluster, in.Tenant.GetId()), in.Tenant.GetSettings().GetDefaultAudience()}
	return apis > 1 || oauth.HasAudience(slices.Concat(defaults, tokens.OtherIssuers(cluster, in.Tenant)), audience)
}

// findActiveAPIKey returns the key in subject_token and its API, if a gateway would accept it there.
func findActiveAPIKey(in *Input, now int64) (*state.APIKey, *state.API, error) {
	tenant, text := in.Tenant.GetId(), in.Form.Get("subject_token")
	inactive := errNotExchangeable("subject", "is not an active API key; an administrator can have it explained")
	hash, ok := match.HashAPIKey(text)
	if !ok {
		return nil, nil, inactive
	}
	var api *state.API
	key, err := in.View.APIKey(tenant, hash.ID())
	if err == nil {
		api, err = in.View.API(tenant, key.GetApi())
	}
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return nil, nil, err
	}
	if sum := sha256.Sum256([]byte(text)); err != nil || subtle.ConstantTimeCompare(sum[:], key.GetHash()) != 1 {
		return nil, nil, inactive
	}
	isRevokedWith := func(kind, target string) bool { // such keys are deleted only in batches
		_, revoked := in.View.IsRevoked(tenant, "", kind, target, key.GetHead(), key.GetCreatedAt()/1000)
		return revoked
	}
	isOrphan := api.GetKeyBinding() != key.GetBinding()
	hasExpired := key.GetExpiresAt() != 0 && key.GetExpiresAt() <= now
	isRevoked := isOrphan || isRevokedWith(verify.KindApplication, key.GetApplication()) ||
		isRevokedWith(verify.KindKeyManager, match.Resident)
	subscribed, err := in.View.Subscription(tenant, api.GetName(), subscription.OfApplication("", key.GetApplication()))
	if err != nil {
		return nil, nil, err
	}
	isSubscribed := api.Rule().Decide(subscribed.Access(), key.GetSandbox()) == subscription.Admitted
	isAdmitted := isSubscribed && api.TakesKeys() && !key.GetSuspended()
	if hasExpired || isRevoked || !isAdmitted {
		return nil, nil, inactive
	}
	return key, api, nil
}
