package api

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestEmergencyRotationLeavesNoOldKey(t *testing.T) {
	t.Parallel()
	c := adminOf(t, apitest.Start(t, map[string]string{"dev": "true"}))
	c.awaitKeys()
	auth := c.newSigningClient("EdDSA")
	token := c.expectSigned(auth, "EdDSA")
	c.rotateKey(200, "ES256", "", false)
	c.Await(200, "POST", "/admin/v1/saml-keys/rotate", "{}")
	c.Await(200, "POST", "/admin/v1/saml-keys/rotate", "{}")
	listUsable := func() map[string]bool {
		usable := map[string]bool{}
		for _, path := range []string{"/admin/v1/keys", "/admin/v1/saml-keys"} {
			var list struct {
				Items []struct{ KID, Certificate, State string }
			}
			require.NoError(t, json.Unmarshal([]byte(c.Await(200, "GET", path, nil).Body), &list))
			for _, k := range list.Items {
				if k.State != "revoked" {
					usable[k.KID+k.Certificate] = true
				}
			}
		}
		return usable
	}
	old := listUsable()
	backup := c.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	wantFresh := func(when string) {
		keys := listUsable()
		assert.Len(t, keys, 5, when)
		for key := range keys {
			assert.False(t, old[key], "%s: %s is usable, want it revoked", when, key)
		}
		r := c.As(auth).Await(200, "POST", "/oauth2/introspect", "token="+token)
		assert.Equal(t, false, r.JSON["active"], "%s: the old token is %s, want it inactive", when, r.Body)
		c.expectSigned(auth, "EdDSA")
	}

	c.Expect(400, "POST", "/admin/v1/keys/rotate?wait=gateways", "{}")
	r := c.Await(200, "POST", "/admin/v1/keys/rotate?wait=gateways", `{"emergency":true}`)
	assert.Equal(t, true, r.JSON["complete"], "got %s, want the new key and a complete receipt", r.Body)
	assert.Equal(t, c.findKey("ES256", "active").KID, r.Field("kid"))
	wantFresh("after the rotation")
	log := c.Expect(200, "GET", "/admin/v1/audit/export", nil).Body
	assert.Equal(t, 1, strings.Count(log, `"action":"replace","kind":"keys"`), "got the audit log %s, want one row for the rotation", log)
	c.Expect(200, "POST", "/admin/v1/cluster/snapshot", []byte(backup))
	wantFresh("after a restore")

	c.Await(200, "POST", "/admin/v1/saml-keys/rotate", `{"emergency":true}`)
	wantFresh("after an emergency of SAML alone")

	next := c.rotateKey(200, "ES256", "", false).Field("kid")
	old[next] = true
	c.Await(200, "POST", "/admin/v1/revocations", map[string]any{"key_id": r.Field("kid")})
	wantFresh("after the active key was revoked by its ID")
}
