package adminapi

import "github.com/keyraft/keyraft/fsm/state"

// The values of an identity provider's assertion_audience.
const (
	audienceIssuer        = "issuer"
	audienceTokenEndpoint = "token_endpoint"
)

// setAssertionAudience stores the request's assertion_audience in p, which has its private key and replaces old. Without one, a
// provider that had a key keeps what it sends. A first key gets the issuer (RFC 10070), once all nodes can send that.
func (r *request) setAssertionAudience(sent string, old, p *state.IdentityProvider) error {
	switch {
	case sent != "" && sent != audienceIssuer && sent != audienceTokenEndpoint:
		return invalidField("assertion_audience", "it must be "+audienceIssuer+" or "+audienceTokenEndpoint)
	case len(p.GetPrivateKey()) == 0:
		if sent != "" && len(old.GetPrivateKey()) == 0 { // a patch that removes the key still has the stored value
			return invalidField("assertion_audience", "it is for the assertions of a private_key; send that too")
		}
	case sent != "":
		p.AssertsToIssuer = sent == audienceIssuer
	case len(old.GetPrivateKey()) > 0:
		p.AssertsToIssuer = old.GetAssertsToIssuer()
	default:
		p.AssertsToIssuer = r.view.Counters().Level >= 3
	}
	return nil
}

// showAssertionAudience returns assertion_audience for a response, or "" if the provider signs no assertions.
func showAssertionAudience(p *state.IdentityProvider) string {
	switch {
	case len(p.GetPrivateKey()) == 0:
		return ""
	case p.GetAssertsToIssuer():
		return audienceIssuer
	}
	return audienceTokenEndpoint
}
