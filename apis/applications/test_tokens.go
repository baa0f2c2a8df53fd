package applications

import (
	"cmp"
	"context"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// tokenEndpointOf returns where developers get tokens from m.
func tokenEndpointOf(m *state.KeyManager) string {
	return cmp.Or(m.GetEndpoints().GetDisplayToken(), m.GetEndpoints().GetToken())
}

// ActsAsCreated reports whether a key's developers can use its client like one that they have created. For a managed client of the
// built-in key manager they need not prove a secret, since they may replace it.
func ActsAsCreated(k *state.ApplicationKey) bool {
	return !k.GetMapped() || k.GetManaged() && k.GetKeyManagerId() == 0
}

// TokenInput is the JSON form of a request for a test token.
type TokenInput struct {
	Scopes []string `json:"scopes"`
	API    string   `json:"api"` // the only API at which gateways take the token; "": any that the key may call
}

// Token obtains an access token that a developer can use to test an application. id is the ID of an
// application key, the record of one of the application's OAuth clients. The token is that client's,
// like one that she gets with its secret.
func (s *Service) Token(
	ctx context.Context, v *state.View, dev *Developer, application, id string, in TokenInput,
) (keymanagers.Token, error) {
	if err := checkTokens("scopes", in.Scopes); err != nil {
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

	if err := checkTestScopes(v, r.key, in.Scopes); err != nil {
		return keymanagers.Token{}, err
	}
	api, err := findTestedAPI(v, dev, r.key, in.API)
	if err != nil {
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
	client := clientOf(r.app.GetName(), r.key, secrets)
	client.OnlyAPI = api
	client.Mapped = !ActsAsCreated(r.key)
	needsSecret := r.key.GetKeyManagerId() != 0 || client.Mapped
	if needsSecret && secrets.Secret == "" {
		return keymanagers.Token{}, &Refused{CodeNotSupported, fmt.Sprintf("the secret of this client is not known here, so no test token is available; use the token endpoint %s", tokenEndpointOf(r.manager))}
	}

	token, err := issuer.Token(ctx, client, in.Scopes)
	if err != nil {
		return keymanagers.Token{}, &KeyError{r.manager.GetName(), nil, err}
	}
	return token, nil
}

// findTestedAPI returns the API to which a test token of k shall be limited, or nil if name is "".
func findTestedAPI(v *state.View, dev *Developer, k *state.ApplicationKey, name string) (*state.API, error) {
	if name == "" {
		return nil, nil
	}
	if k.GetKeyManagerId() != 0 {
		return nil, validation.Errorf("api", "only a token of the built-in key manager can be limited to one API; leave this out")
	}

	api, err := NewViewer(v, dev).FindAPI(name)
	if err != nil {
		return nil, err
	}
	if api == nil {
		return nil, validation.Errorf("api", "there is no such API; the catalogue lists those that you may use")
	}
	return api, nil
}
