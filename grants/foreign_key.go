package grants

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/tokens"
)

// maxRootClientID limits the ID of another server's client in the claim root_client, in bytes.
const maxRootClientID = 255

// findForeignKey sets out.RootClient to the client of x if that is another key manager's token, so that its blocks and its key's
// type go on counting. x may be nil. It returns the client's row if that is an application's key, and refuses with code.
func (a *assertions) findForeignKey(in *Input, x *assertion, out *Decision, code oauth.Code) (*state.Subscriber, error) {
	if x == nil || a.readClaims == nil {
		return nil, nil
	}
	m, ok := in.View.KeyManagerOf(in.Tenant.GetId(), x.issuer.GetIssuer())
	if !ok {
		return nil, nil
	}
	_, read := a.readClaims(m, x.claims)
	if len(read.ClientID) > maxRootClientID {
		return nil, code.Withf("the presented token names a client whose ID has more than %d bytes", maxRootClientID)
	}
	out.RootClient = subscription.ForeignRootClient(m.GetId(), read.ClientID) // also if it names none
	key, err := in.View.Subscriber(state.RootClientRef(in.Tenant.GetId(), out.RootClient))
	if key.GetSuspended() {
		return nil, code.With("the presented token belongs to a suspended application")
	}
	return key, err
}

// limitToKey leaves the scopes for which the tokens of an application's key count. key may be nil. r checks roles by itself.
func (r *scopeRequest) limitToKey(key *state.Subscriber) {
	if key != nil {
		limits := tokens.PublishedSubscriber(key)
		r.limitTo(func(scope string) bool { return limits.Allows(scope, true) })
	}
}
