package grants

import (
	"context"
	"errors"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// tester is a developer who asks for a test token.
type tester struct {
	id   string      // in the form of Application.Owner
	user *state.User // nil for a program
}

// IssueForClient issues a client credentials token without authenticating the client, so that its managers
// can test it. All other checks of the token endpoint apply. The token also ends with maker, the user or program that asks for
// it, in the form of Application.Owner, unless that is "". v should be linearizable.
func (p *Pipeline) IssueForClient(ctx context.Context, v *state.View, client *state.Client, maker, scope string, out *Response) error {
	grant, err := p.findGrant(string(oauth.GrantClientCredentials))
	if err != nil {
		return err
	}
	tenant, _ := v.Tenant(client.GetTenant())
	x := &tokenRequest{auth: clients.Authenticated{Client: client, View: v}, tester: tester{id: maker}}
	if maker != "" && !strings.HasPrefix(maker, state.ClientOwner) {
		if x.tester.user, err = v.User(client.GetTenant(), maker); err != nil && !errors.Is(err, state.ErrNotFound) {
			return err
		}
		if !v.IsActive(x.tester.user) {
			return errUserDenied
		}
	}
	return p.authorizeAndMint(ctx, v, tenant, client, grant, &Request{Scope: scope, Form: noForm{}}, x, out)
}

// noForm is a Form without parameters.
type noForm struct{}

func (noForm) Get(string) string   { return "" }
func (noForm) All(string) []string { return nil }
