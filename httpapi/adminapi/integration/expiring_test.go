package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestAKeyAtAnotherKeyManagerExpiresOnlyInItsOwnTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustApply(&command.PutKeyManager{
		KeyManager: &state.KeyManager{Tenant: "default", Name: "okta", Type: "oidc", Issuer: "https://okta.example", Global: true},
	})
	w.mustApply(&command.PutApplication{Application: &state.Application{Tenant: "acme", Id: "a1", Name: "Shop"}})
	w.mustApply(&command.PutApplicationKey{Key: &state.ApplicationKey{
		Tenant: "acme", Application: "a1", Id: "k1", KeyManager: "okta", KeyManagerId: w.fsm.View().KeyManager("default", "okta").GetId(),
		KeyType: "PRODUCTION", State: state.KeyCreated, ConsumerKey: "at-okta", SecretExpiresAt: time.Now().Add(time.Hour).Unix(),
	}})

	assert.Contains(t, toJSON(w.expectJSON(200, "GET", "/t/acme/admin/v1/expiring", "")), `"at-okta"`)
	assert.NotContains(t, toJSON(w.expectJSON(200, "GET", "/admin/v1/expiring", "")), `"at-okta"`)
}
