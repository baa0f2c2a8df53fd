package integration

import (
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestAHangingClusterDoesNotStopAnotherOfTheSameName(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.putTrustedIssuer(func(*state.TrustedIssuer) {})
	w.MustPropose(t, &command.PutTrustedIssuer{
		Issuer: &state.TrustedIssuer{Tenant: "default", Name: "west", Issuer: w.idp.issuer, Kind: "jwt", JwksUri: "https://west.example/jwks"},
	})
	w.fetched = func(string) ([]byte, error) {
		<-t.Context().Done()
		return nil, t.Context().Err()
	}
	w.expectClaims(w.requestJWTBearer(w.signAssertion()))
}
