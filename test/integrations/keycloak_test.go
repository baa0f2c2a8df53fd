package integrations

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startKeycloak starts Keycloak with an empty realm "corp", and signs kcadm.sh in. It returns Keycloak's URL.
func (g *guide) startKeycloak() string {
	t := g.t
	peer := peers.NewKeycloak()
	g.setVersion(peer.Version)
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	folders := peers.Folders{Source: "../../loadtest/peers", Cache: filepath.Join(cache, "keyraft", "peers"), Data: t.TempDir()}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	require.NoError(t, peer.Prepare(ctx, folders))
	t.Setenv("KC_BOOTSTRAP_ADMIN_USERNAME", "admin")
	t.Setenv("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin")
	keycloak, err := peer.Start(ctx, folders, -1)
	require.NoError(t, err)
	t.Cleanup(func() {
		keycloak.Stop()
		if !t.Failed() {
			os.Remove(keycloak.Log)
			os.Remove(keycloak.Log + ".out")
		}
	})
	g.addToPath(filepath.Join(folders.Cache, "keycloak", "keycloak-"+peer.Version, "bin"))
	g.setenv("KC_OPTS", testjava.QuickJVM+" -Duser.home="+g.dir) // kcadm.sh keeps its login in the home folder
	g.runScript("kcadm.sh config credentials --realm master --user admin --password admin --server " + keycloak.URL + `
		kcadm.sh create realms -s realm=corp -s enabled=true`)
	return keycloak.URL
}

func TestGuideKeycloak(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "keycloak")
	for _, name := range []string{"java", "mvn", "jq", "openssl"} {
		g.requireProgram(name)
	}
	keycloak := g.startKeycloak()
	endpoints := keycloak + "/realms/corp/protocol/openid-connect"
	g.replace("http://127.0.0.1:8180", keycloak)
	g.run("Set up Keycloak")
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.setenv("KEYRAFT_GATEWAY_CLOCK_SKEW", "1s") // the check of an expired token waits for this time
	(&proxyGuide{guide: g}).startGateway()
	g.run("Create a client in Keycloak")

	ask := func(t *testing.T, method, token string) response {
		return send(t, "GET", "http://"+g.addr(gatewayPort)+"/validate?api=orders", token, "X-Forwarded-Method",
			method, "X-Forwarded-Uri", "/orders/5")
	}
	// expect waits for a reason, because keys and settings reach the gateway with a short delay.
	expect := func(t *testing.T, method, token, reason string) {
		t.Helper()
		testwait.Within(t, patience, "the gateway gives the reason '"+reason+"'", func() bool {
			got := ask(t, method, token)
			return got.header.Get("X-Keyraft-Reason") == reason && (got.status == http.StatusNoContent) == (reason == "")
		})
	}
	revokeInKeycloak := func() string {
		token := g.issueByPage()
		g.runScript(`curl -sf -u "$CLIENT:$(cat shop.secret)" -d token="$TOKEN" ` + endpoints + "/revoke")
		return token
	}
	g.check("valid token accepted", func(t *testing.T) { expect(t, "GET", g.issueByPage(), "") })
	g.check("scopes by method", func(t *testing.T) { expect(t, "DELETE", g.issueByPage(), "insufficient_scope") })
	g.check("other audience refused", func(t *testing.T) {
		// A token for Keycloak's admin API has the audience realm-management.
		token := g.runScript(`curl -sf -u "keyraft:$SECRET" -d grant_type=client_credentials ` + endpoints + "/token | jq -r .access_token")
		expect(t, "GET", token, "wrong_audience")
	})
	g.check("ID token refused", func(t *testing.T) {
		token := g.runScript(`curl -sf -u "$CLIENT:$(cat shop.secret)" -d grant_type=client_credentials -d scope=openid ` + endpoints + "/token | jq -r .id_token")
		expect(t, "GET", token, "wrong_type")
	})
	g.check("forged token refused", func(t *testing.T) {
		token := g.issueByPage()
		other := g.issueByPage()
		expect(t, "GET", token[:len(token)-20]+other[len(other)-20:], "bad_signature")
	})
	g.check("revoked token refused", func(t *testing.T) {
		token := g.issueByPage()
		expect(t, "GET", token, "")
		g.run("Revoke a token")
		expect(t, "GET", token, "revoked")
	})
	g.check("expired token refused", func(t *testing.T) {
		g.runScript("kcadm.sh update realms/corp -s accessTokenLifespan=1")
		token := g.issueByPage()
		g.runScript("kcadm.sh update realms/corp -s accessTokenLifespan=3600")
		expect(t, "GET", token, "expired")
	})
	g.check("revocation in Keycloak needs introspection", func(t *testing.T) {
		expect(t, "GET", revokeInKeycloak(), "")
		g.runScript("keyraft key-manager update corp --set self_validate_jwt=false --yes")
		expect(t, "GET", revokeInKeycloak(), "inactive")
		expect(t, "GET", g.issueByPage(), "")
	})
}
