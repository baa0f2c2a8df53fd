package verify_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestARenamingHidesNothingThatLimitsAToken(t *testing.T) {
	t.Parallel()
	mapping := verify.ClaimMapping{Renamed: []verify.Rename{
		{Remote: "preferred_username", Local: "login"}, {Remote: "may_act", Local: "helper"}, {Remote: "jti", Local: "id"},
		{Remote: "email_verified", Local: "checked"},
	}}
	for name, isClient := range map[string]bool{"service-account-web": true, "ann": false} {
		const limits = `"jti":"1","may_act":{"sub":"bot"},"email_verified":false`
		claims, err := verify.ParseClaims(`{"sub":"7","azp":"web",` + limits + `,"preferred_username":"` + name + `"}`)
		require.NoError(t, err)
		_, err = mapping.Apply(claims)
		require.NoError(t, err)
		assert.Equal(t, isClient, claims.ForClient, name)
		assert.Contains(t, claims.Raw, "may_act")
		assert.Contains(t, claims.Raw, `"jti"`)
		assert.Contains(t, claims.Raw, `"email_verified":false`)
		assert.NotContains(t, claims.Raw, "preferred_username")
	}
}
