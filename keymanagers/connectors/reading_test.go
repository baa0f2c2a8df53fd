package connectors_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/auth0"
	"github.com/keyraft/keyraft/keymanagers/connectors/entra"
	"github.com/keyraft/keyraft/keymanagers/connectors/keycloak"
	"github.com/keyraft/keyraft/keymanagers/connectors/okta"
	"github.com/keyraft/keyraft/keymanagers/connectors/openam"
)

func TestConnectorsTellUsersFromMachines(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		vendor        keymanagers.Vendor
		user, machine string // access tokens of the client shop; the user is known as erin
	}{
		{
			keycloak.Vendor(),
			`{"sub":"7f","typ":"Bearer","azp":"shop","sid":"s","preferred_username":"erin"}`,
			`{"sub":"8e","typ":"Bearer","azp":"shop","sid":"s","preferred_username":"service-account-shop"}`,
		},
		{okta.Vendor(), `{"sub":"erin","cid":"shop","uid":"00u"}`, `{"sub":"shop","cid":"shop"}`},
		{auth0.Vendor(), `{"sub":"erin","azp":"shop"}`, `{"sub":"shop@clients","azp":"shop"}`},
		{
			entra.Vendor(),
			`{"sub":"x","oid":"7f","azp":"shop","azpacr":"1","scp":"read","preferred_username":"erin"}`,
			`{"sub":"8e","oid":"8e","appid":"shop","appidacr":"1","roles":["read"]}`,
		},
		{
			openam.Vendor(),
			`{"sub":"(usr!erin)","subname":"erin","aud":"shop","tokenName":"access_token","auth_time":1}`,
			`{"sub":"(age!shop)","aud":"shop","tokenName":"access_token","auth_time":1}`,
		},
	} {
		mapping := verify.ClaimMapping{Reading: tt.vendor.DefaultReading()}
		for _, payload := range []string{tt.user, tt.machine} {
			c, err := verify.ParseClaims(payload)
			require.NoError(t, err)
			_, err = mapping.ReadAccessToken(c)
			require.NoError(t, err, payload)
			assert.Equal(t, "shop", c.ClientID, payload)
			assert.Equal(t, payload == tt.user, c.ForUser, payload)

			revocation := verify.Revocation{Kind: verify.KindSubject, Target: "erin"}
			assert.Equal(t, payload == tt.user, verify.CoversToken(revocation, c), payload)
		}
	}
}
