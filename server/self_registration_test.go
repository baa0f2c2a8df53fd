package server

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestSelfRegistrationWaitsForTheUpgrade checks that a stranger cannot store a field on which older nodes halt.
func TestSelfRegistrationWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{FeatureLevel: 1})
	tenant, _ := n.FSM.View().Tenant("default")
	n.MustPropose(t, &command.PutTenant{Expect: tenant.GetGeneration(), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{
		Registration: &state.RegistrationPolicy{Open: true, GrantTypes: []string{string(oauth.GrantCIBA)}},
	}}})
	s, err := Assemble(n, Config{Now: n.Now})
	require.NoError(t, err)
	const field = "backchannel_authentication_request_signing_alg"
	register := func() error {
		_, err := s.Clients.Register(authz.AsServer(t.Context()), n.FSM.View(), "default", "", map[string]json.RawMessage{
			"grant_types": []byte(`["` + oauth.GrantCIBA + `"]`), "jwks": testproof.New(t).JWKS(t, "k"), field: []byte(`"ES256"`),
		})
		return err
	}
	refused, ok := errors.AsType[*validation.FieldError](register())
	require.True(t, ok)
	assert.Equal(t, field, refused.Field)
	n.MustPropose(t, &command.SetFeatureLevel{Level: 2})
	require.NoError(t, register())
}
