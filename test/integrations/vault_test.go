package integrations

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideVault(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "vault", 8200)
	g.installConda("vault", "2.0.1")
	g.startKeyraft()
	vault := "http://" + g.addr(8200)
	g.setenv("VAULT_ADDR", vault)
	g.setenv("VAULT_TOKEN", "root")
	g.startScript("exec vault server -dev -dev-no-store-token -dev-root-token-id=root -dev-listen-address="+g.addr(8200), 8200)
	g.runScript(`until curl -sf -H "X-Vault-Token: root" $VAULT_ADDR/v1/sys/mounts/secret; do sleep 1; done`)
	g.run("Let programs sign in")

	g.check("person signs in with groups", func(t *testing.T) {
		g.run("Let people sign in")
		g.runScript("keyraft group create admins")
		g.createDeviceUser("--group admins")
		link := g.runScript("vault write -field=auth_url auth/oidc/oidc/auth_url redirect_uri=http://localhost:8250/oidc/callback")
		b := testbrowser.New(http.DefaultClient, g.node.Issuer, func() string { return g.node.URL })
		resultPage := b.SubmitForm(t, b.Open(t, strings.TrimPrefix(link, g.node.Issuer)), "username", "alice", "password", devicePassword)
		if resultPage.ExternalURL == nil {
			t.Fatalf("the login does not return to Vault: %s", resultPage.Text)
		}
		// Vault gives the policy only if the claim groups names the group.
		g.runScript(`ID=$(vault write -field=id identity/group name=admins type=external policies=for-admins)
			vault write identity/group-alias name=admins canonical_id=$ID mount_accessor=$(vault read -field=accessor sys/auth/oidc)`)
		got := send(t, "GET", vault+"/v1/auth/oidc/oidc/callback?"+resultPage.ExternalURL.RawQuery, "")
		assert.Contains(t, got.body, "for-admins", "%d", got.status)
	})
	g.check("identity token gets an access token", func(t *testing.T) {
		g.run("Trust Vault's identity tokens")
		g.runScript(`echo 'path "identity/oidc/token/reports" { capabilities = ["read"] }' | vault policy write backup -`)
		g.setenv("VAULT_TOKEN", g.run("Sign in as a program"))
		assert.Contains(t, g.run("Get a Keyraft token"), "access_token")
	})
	g.checkTokens(tokenChecks{
		clientID: "backup",
		issue: func() string {
			return g.runScript("keyraft token issue --client-id backup --client-secret-file backup.secret")
		},
		accepts: func(t *testing.T, token string) bool {
			resp, err := http.Post(vault+"/v1/auth/jwt/login", "application/json", strings.NewReader(`{"role":"backup","jwt":"`+token+`"}`))
			require.NoError(t, err)
			defer resp.Body.Close()
			return resp.StatusCode == http.StatusOK
		},
		ignoresRevocation: true,
	})
}
