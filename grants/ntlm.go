package grants

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/anybase64"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ntlmGrant implements WSO2's grant_type=iwa:ntlm. The first token request is rejected with an NTLM
// challenge, and the second request answers that challenge. They may go to different nodes.
type ntlmGrant struct {
	accept  func(ctx context.Context, v *state.View, client *state.Client, issuer string, message []byte) (*identity.TicketLogin, error)
	subject SubjectFunc
}

func (ntlmGrant) Type() oauth.GrantType { return oauth.GrantNTLM }

// Freshness returns Linearizable, so that disabling a user store takes effect immediately.
func (ntlmGrant) Freshness() state.Freshness { return state.Linearizable }

// Authorize runs the NTLM exchange in the windows_token parameter. It answers the client's first message with
// invalid_grant and a challenge. A valid response to the challenge yields tokens once; any invalid response
// gets a generic invalid_grant. Other errors are invalid_request, invalid_scope, and temporarily_unavailable
// if the domain or directory is unreachable.
func (g ntlmGrant) Authorize(ctx context.Context, in *Input, out *Decision) error {
	message, err := anybase64.Decode(in.Form.Get("windows_token"))
	if err != nil || len(message) == 0 {
		return oauth.InvalidRequest.With("windows_token is needed: an NTLM message in base64")
	}
	if _, err := narrowDetails(in, nil); err != nil { // no user has approved any details
		return err
	}
	login, err := g.accept(ctx, in.View, in.Client, in.Issuer, message)
	if err != nil {
		return err
	}
	out.Use = OneTime{Kind: login.Kind, ID: login.ID, ExpiresAt: login.Until}
	return authorizeWindowsLogin(in, out, login, g.subject)
}
