package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestWhatEndsTokenReuse(t *testing.T) {
	t.Parallel()
	for format, rotation := range map[string][2]string{
		"jwt": {"keys/rotate", `{"emergency":true}`}, "opaque": {"cluster/keys/hash/rotate", `{}`},
	} {
		admin := adminOf(t, apitest.StartDev(t))
		secret := admin.Expect(201, "POST", "/admin/v1/clients", object{
			"client_id": "app", "token_reuse": true, "access_token_format": format, "scope": "read",
		}).Field("client_secret")
		admin.Expect(201, "POST", "/admin/v1/scopes", object{"name": "read"})

		ask := func() string {
			return admin.AsClient("app", secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
		}
		token := ask()

		expectEnd := func(method, path string, body any) {
			t.Helper()
			assert.Equal(t, token, ask(), "%s before %s", format, path)
			r := admin.Send(method, "/admin/v1/"+path, body)
			require.Less(t, r.Status, 300, r.Body)
			old := token
			token = ask()
			assert.NotEqual(t, old, token, "%s after %s", format, path)
			assert.Contains(t, admin.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).Body, `"active":true`, path)
		}

		admin.Expect(201, "POST", "/admin/v1/clients", object{"client_id": "other"})
		admin.Expect(200, "POST", "/admin/v1/revocations", object{"client_id": "other"})

		expectEnd("POST", "revocations", object{"token": token})
		expectEnd("POST", "revocations", object{"client_id": "app"})
		expectEnd("POST", "revocations", object{"subject": "app"})
		expectEnd("POST", "revocations", object{"all": true})
		expectEnd("POST", rotation[0], rotation[1])
		expectEnd("PATCH", "clients/app", `{"client_name":"App"}`)
		expectEnd("POST", "clients/app/secret", `{"keep":"1h"}`)
		expectEnd("PATCH", "tenants/default", `{"access_token_lifetime":7200}`)
		expectEnd("PATCH", "scopes/read", `{"claim_rules":[{"claim":"tier","value":1}]}`)
		expectEnd("POST", "cluster/snapshot", []byte(admin.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body))
		expectEnd("PATCH", "clients/app", `{"token_reuse":false}`)

		assert.NotEqual(t, token, ask())
	}
}

func TestNoNodeReusesARevokedToken(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	secret := nodes[0].Await(201, "POST", "/admin/v1/clients", `{"client_id":"app","token_reuse":true}`).Field("client_secret")
	for _, node := range nodes {
		ask := func() string {
			return node.AsClient("app", secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
		}
		for range 5 {
			token := ask()
			nodes[0].AsClient("app", secret).Await(200, "POST", "/oauth2/revoke", newForm("token", token))
			assert.NotEqual(t, token, ask())
		}
	}
}
