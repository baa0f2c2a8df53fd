package verify_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/verify"
)

func TestARenamingHidesNothingThatLimitsAToken(t *testing.T) {
	t.Parallel()
	mapping := verify.ClaimMapping{Renamed: []verify.Rename{
		{Remote: "preferred_username", Local: "login"}, {Remote: "may_act", Local: "helper"}, {Remote: "jti", Local: "id"},
	}}
	for name, isClient := range map[string]bool{"service-account-web": true, "ann": false} {
		claims, err := verify.ParseClaims(`{"sub":"7","jti":"1","azp":"web","may_act":{"sub":"bot"},"preferred_username":"` + name + `"}`)
		require.NoError(t, err)
		_, err = mapping.Apply(claims)
		require.NoError(t, err)
		assert.Equal(t, isClient, claims.HasMarkOfClient(), name)
		assert.Contains(t, claims.Raw, "may_act")
		assert.Contains(t, claims.Raw, `"jti"`)
		assert.NotContains(t, claims.Raw, "preferred_username")
	}
}
