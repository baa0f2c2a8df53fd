package wso2

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func TestScopesOfWSO2AreTranslated(t *testing.T) {
	t.Parallel()
	v := teststate.New(t, func(b *state.Batch) {
		settings := state.NewTenantSettings()
		settings.Wso2Compatibility = true
		b.PutTenant(&state.Tenant{Id: "on", Settings: settings})
		b.PutTenant(&state.Tenant{Id: "off", Settings: state.NewTenantSettings()})
		b.PutScope(&state.Scope{Tenant: "on", Name: "apim:api_view"})
	})
	for _, tt := range []struct {
		name, tenant, asked, want string
		refusal                   error
	}{
		{"other scopes stay", "on", "read write", "read write", nil},
		{"a placeholder asks for nothing", "on", "default am_application_scope", "", nil},
		{"those of the developer API become one", "on", "apim:subscribe read apim:app_manage", "keyraft:applications read", nil},
		{"those of the admin API give nothing", "on", "apim:subscribe apim:admin", "keyraft:applications", nil},
		{"alone they are refused, as an empty scope asks for all", "on", "default apim:admin", "", oauth.InvalidScope},
		{"a scope that the tenant defines stays", "on", "apim:api_view", "apim:api_view", nil},
		{"nothing changes without wso2_compatibility", "off", "default apim:subscribe", "default apim:subscribe", nil},
	} {
		got, err := TranslateScope(v, tt.tenant, tt.asked)
		assert.ErrorIs(t, err, tt.refusal, tt.name)
		assert.Equal(t, tt.want, got, tt.name)
	}
}
