package applications

import (
	"cmp"
	"context"
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

// tokenEndpointOf returns where developers get tokens from m.
func tokenEndpointOf(m *state.KeyManager) string {
	return cmp.Or(m.GetEndpoints().GetDisplayToken(), m.GetEndpoints().GetToken())
}

// Token obtains an access token that a developer can use to test an application. id is the ID of an
// application key, the record of one of the application's OAuth clients.
func (s *Service) Token(
	ctx context.Context, v *state.View, dev *Developer, application, id string, scopes []string,
) (keymanagers.Token, error) {
	if err := checkTokens("scopes", scopes); err != nil {
		return keymanagers.Token{}, err
	}
	r, err := s.loadReadyKey(v, dev, application, id)
	if err != nil {
		return keymanagers.Token{}, err
	}
	if err := s.mayObtainCredentials(ctx, v, dev, r); err != nil {
		return keymanagers.Token{}, err
	}
	if r.key.GoesOnWithout(r.app) { // nothing else would refuse its tokens
		return keymanagers.Token{}, &Refused{CodeForbidden, "the application is suspended; ask an administrator to bring it back"}
	}
	if !r.manager.GetTokenGeneration() {
		return keymanagers.Token{}, &Refused{
			CodeNotSupported, fmt.Sprintf("an administrator has disabled test tokens for the key manager %q; use its token endpoint %s", r.manager.GetName(), tokenEndpointOf(r.manager)),
		}
	}
	if err := checkTestScopes(v, r.key, scopes); err != nil {
		return keymanagers.Token{}, err
	}
	issuer, ok := r.connector.(keymanagers.TokenIssuer)
	if !ok {
		return keymanagers.Token{}, s.unsupportedError(r.manager, "issue tokens to anyone but the client itself")
	}
	secrets, err := s.open(v, r.key)
	if err != nil {
		return keymanagers.Token{}, err
	}
	needsSecret := r.key.GetKeyManagerId() != 0 || r.key.GetMapped()
	if needsSecret && secrets.Secret == "" {
		return keymanagers.Token{}, &Refused{CodeNotSupported, fmt.Sprintf("the secret of this client is not known here, so no test token is available; use the token endpoint %s", tokenEndpointOf(r.manager))}
	}
	client := clientOf(r.app.GetName(), r.key, secrets)
	client.Tester = dev.Owner
	token, err := issuer.Token(ctx, client, scopes)
	if err != nil {
		return keymanagers.Token{}, &KeyError{r.manager.GetName(), nil, err}
	}
	if client.Tester == "" && r.key.GetKeyManagerId() == 0 { // it ends with its tenant anyway
		return token, nil
	}
	if _, err := s.proposeWithNewKey(ctx, &command.RecordTestToken{Token: s.describeTestToken(ctx, v, dev, r, token)}); err != nil {
		return keymanagers.Token{}, err
	}
	return token, nil
}

// describeTestToken returns the record by which a test token ends with its user and its tenant. An admin token is no user.
func (s *Service) describeTestToken(
	ctx context.Context, v *state.View, dev *Developer, r readyKey, token keymanagers.Token,
) *state.TestToken {
	t := &state.TestToken{Tenant: dev.Tenant, User: dev.Owner}
	if dev.Owner != "" && r.app.BelongsTo(dev.Owner, dev.Groups) {
		t.Application = r.app.GetId()
	}
	lifetime := r.manager.TokenLifetime()
	if r.key.GetKeyManagerId() == 0 { // one record stands for her earlier tokens too
		tenant, _ := v.Tenant(dev.Tenant)
		client, _ := v.Client(dev.Tenant, r.key.GetConsumerKey())
		t.Target, lifetime = state.TesterLink(t.GetUser(), r.key.GetConsumerKey()), state.LongestAccessLifetime(tenant, client)
	} else {
		t.Target, t.Issuers = wire.TokenTarget(token.AccessToken.Reveal()), r.manager.IssuersIn(dev.Tenant)
		t.KeyManager, t.KeyManagerId, t.Global = r.manager.GetName(), r.manager.GetId(), r.manager.GetGlobal()
		if text := token.AccessToken.Reveal(); t.GetTarget() == wire.OpaqueTarget(text) { // its server may take other spellings too
			t.TokenId, _ = s.cfg.Registry.FindTokenID(ctx, v, r.manager, text)
		}
	}
	t.ExpiresAt = state.RevocationExpiry(s.cfg.Now().Unix(), max(int64(token.ExpiresIn.Seconds()), lifetime))
	return t
}
