package grants_test

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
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

func FuzzParseCAs(f *testing.F) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	f.Add(grants.FormatPEM([][]byte{server.Certificate().Raw}))
	f.Add("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n")
	f.Fuzz(func(t *testing.T, text string) {
		if all, err := grants.ParseCAs(text); err == nil {
			assert.Equal(t, all, must(grants.ParseCAs(grants.FormatPEM(all)))(t))
		}
	})
}
