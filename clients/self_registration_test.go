package clients

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

func TestARegistrationKeepsWhatThePolicyAllows(t *testing.T) {
	t.Parallel()
	const device, plain = "urn:ietf:params:oauth:grant-type:device_code", "[authorization_code] [code] openid"
	withDevice := &state.RegistrationPolicy{GrantTypes: []string{device, "refresh_token"}}
	earlier := &state.Client{GrantTypes: []string{"password"}, Scopes: []string{"orders"}}

	for _, tt := range []struct {
		name, members string
		policy        *state.RegistrationPolicy
		old           *state.Client
		want          string // grant types, response types and scope, or the field that is refused
	}{
		{"a grant type beyond the policy is dropped", `"grant_types":["authorization_code","` + device + `"]`, nil, nil, plain},
		{"so are several, and unknown ones", `"grant_types":["password","client_credentials","urn:unknown","authorization_code"]`, nil, nil, plain},
		{"a response type goes with its grant type", `"grant_types":["authorization_code","implicit"],"response_types":["code","code id_token"]`,
			nil, nil, plain},
		{"the default replaces the last one", `"grant_types":["authorization_code","implicit"],"response_types":["code id_token"]`,
			nil, nil, plain},
		{"refresh tokens alone are of no use", `"grant_types":["password","refresh_token"]`, nil, nil, "grant_types"},
		{"the policy may allow devices, which need no response type", `"grant_types":["` + device + `"],"response_types":["code"]`,
			withDevice, nil, "[" + device + "] [] openid"},
		{"a scope beyond the policy is dropped", `"scope":"orders openid"`, nil, nil, plain},
		{"the last scope is not dropped, as none would mean more", `"scope":"orders"`, nil, nil, "scope"},
		{"nor is one for our own APIs", `"scope":"openid keyraft:admin"`, nil, nil, "scope"},
		{"an update keeps what the client has", `"grant_types":["password"],"scope":"orders"`, nil, earlier, "[password] [] orders"},
	} {
		r := Registration{RedirectURIs: []string{"com.example.app:/cb"}, Scope: "openid"}
		require.NoError(t, json.Unmarshal([]byte("{"+tt.members+"}"), &r), tt.name)

		err := r.applyRegistrationPolicy(tt.old, tt.policy, openIDScopes())
		r = r.withDefaults()
		got := fmt.Sprint(r.GrantTypes, r.ResponseTypes) + " " + r.Scope
		if refusal, ok := errors.AsType[*validation.FieldError](err); ok {
			got = refusal.Field
		}
		assert.Equal(t, tt.want, got, tt.name)
	}
}
