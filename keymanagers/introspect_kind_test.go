package keymanagers

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/verify"
)

// TestIntrospectionAdmitsNoIDToken checks that an active introspection response does not admit ID tokens.
func TestIntrospectionAdmitsNoIDToken(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		typ, payload, scope string
		wantWrongKind       bool
	}{
		{"JWT", `{"typ":"ID"}`, "read", true},
		{"JWT", `{"aud":"c","auth_time":1}`, "", true},
		{"JWT", `{"aud":"c","auth_time":1}`, "read", false},
		{"application/okta-internal-at+jwt", `{"cid":"c"}`, "", false},
	} {
		jwt, err := verify.ParseClaims(tt.payload)
		require.NoError(t, err)
		jwt.Type = tt.typ
		assert.Equal(t, tt.wantWrongKind, isWrongKind(jwt, &verify.Claims{ClientID: "c", Scope: tt.scope}), "%+v", tt)
	}
}
