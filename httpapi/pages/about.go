package pages

import "github.com/keyraft/keyraft/fsm/state"

// clientLinks holds a client's privacy policy and terms of service URLs (OpenID Connect Registration §2). The
// client's logo is left out: it could imitate another site and let its host track users.
type clientLinks struct{ Policy, Terms string }

// clientLinksOf returns the policy and terms links of the request's client. They are empty if there is no
// client.
func (x *pageRequest) clientLinksOf(r *state.AuthorizationRequest) clientLinks {
	c := x.view.ClientOf(r)
	return clientLinks{c.GetPolicyUri(), c.GetTosUri()}
}
