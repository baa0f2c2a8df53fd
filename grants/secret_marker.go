package grants

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// A token names the client secret that has got it, so that it can end with that secret if it leaks (ADR 4). A refresh token
// names none: without a valid secret it is of no use, and its user should stay signed in.

// recordSecret adds the client's secret to an origin that ID tokens get too. markOwnToken does that for all other tokens.
func (p *Pipeline) recordSecret(x *tokenRequest) {
	if x.out.Authorization == nil && x.in.assertedUser == nil {
		return
	}
	for _, entry := range p.markOwnToken(x, "") {
		if !slices.Contains(x.out.DerivedFrom, entry) {
			x.out.DerivedFrom = append(x.out.DerivedFrom, entry)
		}
	}
}

// markOwnToken is markClient for the client of the request, followed by the entry for its secret if it has sent one.
func (p *Pipeline) markOwnToken(x *tokenRequest, scope string) []string {
	if scope == "" && x.auth.SecretID == "" {
		return nil
	}
	return p.loadMarkers(clientScope{x.in.Client.GetId(), scope, x.auth.SecretID})
}

// inheritUnnamedSecret makes the token c end with any old secret of its parent's clients, if the parent is too old to name one.
func inheritUnnamedSecret(v *state.View, c, parent *verify.Claims) {
	if !v.MayLackSecretMarker(parent.IssuedAt) {
		return
	}
	verify.ForEachTarget(parent, func(kind, client string) bool {
		if kind == verify.KindClient {
			c.AddTarget(state.MarkerKind, state.SecretMarker(client, ""))
		}
		return true
	})
}
