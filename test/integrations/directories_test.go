package integrations

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideSambaAD(t *testing.T) {
	testsuite.Join(t, "directories")
	g := openGuide(t, "samba-ad")
	g.requireDebian("samba", "samba-ad-provision", "winbind", "openssl")
	g.replace("/etc/samba/tls", g.dir)
	g.run("Create a certificate")
	d := testpeer.StartSamba(t, g.runScript("cat tls.conf"), "ldap server require strong auth = yes")
	g.setenv("SMB_CONF_PATH", d.ConfigPath())
	g.replace("ldaps://dc1.lab.example", d.TLSURL+" --server-name dc1.lab.example --timeout 30s")
	g.run("Create a service account")
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.checkDirectory(directoryChecks{
		store: "LAB", otherName: "alice@lab.example",
		resetBob: func() {
			d.RunTool(g.t, "user", "setpassword", "bob", "--newpassword=initial password", "--must-change-at-next-login")
		},
		disableAlice: func() { g.runScript("samba-tool user disable alice") },
	})
}

func TestGuide389DS(t *testing.T) {
	testsuite.Join(t, "directories")
	g := openGuide(t, "389-ds")
	g.requireDebian("389-ds-base", "ldap-utils", "openssl")
	d := testpeer.StartDS389(t)
	g.writeFile("ca.pem", d.CA)
	g.writeFile("manager.password", testpeer.ManagerPassword)
	g.replace("cn=Directory Manager", testpeer.ManagerDN)
	g.replace("ldap://127.0.0.1:3389", d.URL)
	g.replace("ldaps://ldap.example.com", d.TLSURL+" --server-name ldap.example.com --timeout 30s")
	g.run("Create a service account")
	g.startKeyraft()
	g.run("Set up Keyraft")
	set := func(dn, name, value string) {
		d.ApplyLDIF(g.t, "dn: "+dn+"\nchangetype: modify\nreplace: "+name+"\n"+name+": "+value+"\n")
	}
	g.checkDirectory(directoryChecks{
		store: "CORP", otherName: "alice@example.com",
		resetBob: func() {
			set("cn=config", "passwordMustChange", "on")
			set("uid=bob,ou=people,"+testpeer.BaseDN, "userPassword", "initial password")
		},
		disableAlice: func() { set("uid=alice,ou=people,"+testpeer.BaseDN, "nsAccountLock", "true") },
	})
}

// directoryChecks describes a directory with the users alice and bob. alice has the role employee.
type directoryChecks struct {
	store        string
	otherName    string // a second login name of alice
	resetBob     func() // gives bob "initial password", which he must change
	disableAlice func()
}

// tokenResponse holds the members of a token response or an error response.
type tokenResponse struct {
	Access      string `json:"access_token"`
	Refresh     string `json:"refresh_token"`
	Description string `json:"error_description"`
}

// checkDirectory checks logins with directory passwords, and what a change in the directory does to tokens.
func (g *guide) checkDirectory(c directoryChecks) {
	g.t.Helper()

	g.runScript(`keyraft tenant set default 'grant_types=["password","refresh_token"]'
		keyraft scope create orders --role employee
		keyraft client create --id shop --name Shop --grant password,refresh_token --scope "openid offline_access orders" --set skip_consent=true --secret-out shop.secret`)
	secret := g.runScript("cat shop.secret")

	request := func(t *testing.T, form url.Values) (out tokenResponse) {
		req, err := http.NewRequestWithContext(t.Context(), "POST", g.node.URL+"/oauth2/token", strings.NewReader(form.Encode()))
		require.NoError(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.SetBasicAuth("shop", secret)
		resp, err := g.admin.HTTP.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&out))
		return out
	}

	signIn := func(t *testing.T, name, password string) tokenResponse {
		return request(t, url.Values{
			"grant_type": {"password"}, "username": {name}, "password": {password}, "scope": {"openid offline_access orders"},
		})
	}

	var alice tokenResponse
	g.check("login with a role from a group", func(t *testing.T) {
		for _, name := range []string{"alice", c.store + `\alice`, c.otherName} {
			alice = signIn(t, name, testpeer.UserPassword)
			assert.NotEmpty(t, alice.Access, "%s: %s", name, alice.Description)
		}
	})

	g.check("wrong password refused", func(t *testing.T) {
		assert.Empty(t, signIn(t, "alice", "wrong").Access, "a wrong password is accepted")
	})

	g.check("password change demanded", func(t *testing.T) {
		c.resetBob()
		assert.Contains(t, signIn(t, "bob", "initial password").Description, "change it at https://password.")
		out, err := g.tryScript("keyraft user-store check " + c.store + " --username bob")
		require.Error(t, err)
		assert.Contains(t, out, "must be changed")
	})

	g.check("revoked token refused", func(t *testing.T) {
		before := send(t, "GET", g.node.URL+"/oauth2/userinfo", alice.Access).status
		g.runScript("keyraft user end-logins --yes @" + c.store + "/alice")
		after := send(t, "GET", g.node.URL+"/oauth2/userinfo", alice.Access).status
		assert.Equal(t, http.StatusOK, before)
		assert.Equal(t, http.StatusUnauthorized, after)
	})

	g.check("disabled user gets no tokens", func(t *testing.T) {
		refresh := func() tokenResponse {
			return request(t, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {alice.Refresh}})
		}

		alice = signIn(t, "alice", testpeer.UserPassword)
		alice = refresh()
		require.NotEmpty(t, alice.Access, "a refresh before the change: %s", alice.Description)

		c.disableAlice()
		assert.Empty(t, refresh().Access, "a disabled user gets a token")
		assert.Equal(t, http.StatusUnauthorized, send(t, "GET", g.node.URL+"/oauth2/userinfo", alice.Access).status, "her earlier token")
		assert.Empty(t, signIn(t, "alice", testpeer.UserPassword).Access, "a disabled user gets a token")
	})
}
