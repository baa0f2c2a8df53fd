package interop

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	ownRealms = "../../cmd/keyraft/internal/importer/keycloak/testdata/realms"
	// testSecret replaces the secrets and passwords that the test cannot know.
	testSecret = "known-to-both-servers-in-this-test"
)

// TestImportedRealmsGiveKeycloaksTokens gives the same files to a real Keycloak and to "keyraft import". Then it asks both
// for tokens, with each client and user. Every claim and lifetime must be equal, or the import's report must name it.
//
// KEYRAFT_REALMS names a folder with more realm files.
func TestImportedRealmsGiveKeycloaksTokens(t *testing.T) {
	testsuite.Join(t, "keycloak-import")
	files, _ := filepath.Glob(filepath.Join(ownRealms, "*.json"))
	require.NotEmpty(t, files)
	if folder := os.Getenv("KEYRAFT_REALMS"); folder != "" {
		more, _ := filepath.Glob(filepath.Join(folder, "*.json"))
		require.NotEmpty(t, more, "no realm in %s", folder)
		files = append(files, more...)
	}
	keycloak, node := startEmptyKeycloak(t), start(t)
	for i, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			c := &comparison{t: t, reported: map[string]bool{}, failed: map[string]bool{}}
			c.loadKeycloak(keycloak, file)
			c.loadKeyraft(node, fmt.Sprint("realm", i), file)
			c.compareClients()
			reported := slices.Sorted(maps.Keys(c.reported))
			t.Logf("%d grants, %d equal values, %d passwords from the file; reported differences: %v", c.grants, c.equal, c.passwords, reported)
			assert.Positive(t, c.grants, "nothing was compared")
			if filepath.Dir(file) == filepath.Clean(ownRealms) { // a line in the report must not replace a conversion
				assert.Subset(t, []string{"acr", "clientAddress", "clientHost", "sub", "updated_at", "username"}, reported)
			}
		})
	}
}

// startEmptyKeycloak returns the URL of a Keycloak in whose master realm the client keyraft administers with testSecret.
// KEYRAFT_KEYCLOAK_URL names one that runs already.
func startEmptyKeycloak(t *testing.T) string {
	if address := os.Getenv("KEYRAFT_KEYCLOAK_URL"); address != "" {
		return address
	}
	requirePrograms(t, "java", "mvn")
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	folders := peers.Folders{Source: "../../loadtest/peers", Cache: filepath.Join(cache, "keyraft", "peers"), Data: t.TempDir()}
	require.NoError(t, os.Mkdir(filepath.Join(folders.Data, "import"), 0o700))
	peer := peers.NewKeycloakOnDisk()
	require.NoError(t, peer.Prepare(t.Context(), folders))
	t.Setenv("KC_BOOTSTRAP_ADMIN_CLIENT_ID", "keyraft")
	t.Setenv("KC_BOOTSTRAP_ADMIN_CLIENT_SECRET", testSecret)
	running, err := peer.Start(t.Context(), folders, -1)
	require.NoError(t, err)
	t.Cleanup(running.Stop)
	return running.URL
}

// realmSide is one of the two servers with the realm.
type realmSide struct {
	admin, oauth  proc.API
	introspection string // path
}

type comparison struct {
	t                 *testing.T
	keycloak, keyraft realmSide
	text              string            // of the file
	report            map[string]string // the gaps by "KIND NAME", or by "server"

	reported, failed         map[string]bool
	grants, equal, passwords int
}

func (c *comparison) call(side realmSide, method, path string, body, into any) {
	c.t.Helper()
	require.NoError(c.t, side.admin.Call(c.t.Context(), method, path, body, into), "%s %s", method, path)
}

func (c *comparison) loadKeycloak(address, file string) {
	text, err := os.ReadFile(file)
	require.NoError(c.t, err)
	c.text = string(text)
	var realm struct{ Realm string }
	require.NoError(c.t, json.Unmarshal(text, &realm))
	calls := &http.Client{Timeout: 5 * time.Minute}
	signIn := func(path string) realmSide {
		var answer tokenAnswer
		master := proc.API{Base: address + "/realms/master/protocol/openid-connect", HTTP: calls}
		require.NoError(c.t, master.Call(c.t.Context(), "POST", "/token", clientForm("keyraft", testSecret), &answer))
		return realmSide{admin: proc.API{Base: address + "/admin/realms" + path, Token: answer.Access, HTTP: calls}}
	}
	path := "/" + url.PathEscape(realm.Realm)
	c.call(signIn(""), "PUT", "/master", map[string]any{"accessTokenLifespan": 1800}, nil)
	c.call(signIn(""), "POST", "", json.RawMessage(text), nil)
	c.keycloak = signIn(path) // only a new token has the roles for the new realm
	c.t.Cleanup(func() { assert.NoError(c.t, c.keycloak.admin.Call(context.Background(), "DELETE", "", nil, nil)) })
	c.keycloak.oauth = proc.API{Base: address + "/realms" + path + "/protocol/openid-connect", HTTP: calls}
	c.keycloak.introspection = "/token/introspect"
	c.call(c.keycloak, "PUT", "", map[string]any{"bruteForceProtected": false, "passwordPolicy": ""}, nil)
	_ = c.keycloak.admin.Call(c.t.Context(), "DELETE", "/authentication/required-actions/VERIFY_PROFILE", nil, nil) // old realms lack it
	c.call(c.keycloak, "POST", "/clients", map[string]any{
		"clientId": "inspector", "secret": testSecret, "attributes": map[string]any{"allow.token.introspection.without.audience.check": true},
	}, nil)
}

func (c *comparison) loadKeyraft(node server, tenant, file string) {
	root := realmSide{admin: proc.API{Base: node.URL + "/admin/v1", Token: node.AdminToken, HTTP: proc.NewHTTP()}}
	c.call(root, "POST", "/tenants", map[string]any{"id": tenant}, nil)
	grants := []string{"password", "client_credentials", "refresh_token", "authorization_code"}
	c.call(root, "PATCH", "/tenants/"+tenant, map[string]any{"grant_types": grants, "narrow_scopes": true}, nil)
	c.keyraft = realmSide{root.admin, proc.API{Base: node.URL + "/t/" + tenant + "/oauth2", HTTP: root.admin.HTTP}, "/introspect"}
	c.keyraft.admin.Base = node.URL + "/t/" + tenant + "/admin/v1"

	args := []string{"import", "keycloak", file, "--tenant", tenant, "--new-secrets", "--output", "json"}
	cmd := exec.CommandContext(c.t.Context(), testsuite.Keyraft(c.t), args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_ADDR="+node.URL, "KEYRAFT_TOKEN="+node.AdminToken)
	cmd.Stderr = os.Stderr
	out, _ := cmd.Output() // it fails if a record is refused
	var report struct {
		Rows []struct {
			Kind, Name, Result string
			Gaps               []struct{ What string }
		}
	}
	require.NoError(c.t, json.Unmarshal(out, &report))
	c.report = map[string]string{}
	for _, row := range report.Rows {
		if row.Kind != "server" {
			row.Kind += " " + row.Name
		}
		c.report[row.Kind] += fmt.Sprint(row.Result, row.Gaps)
	}
	c.call(c.keyraft, "POST", "/clients", map[string]any{"client_id": "inspector", "client_secret": testSecret, "introspection": "any"}, nil)
}

// isRefused reports whether the report refuses a record.
func (c *comparison) isRefused(record string) bool {
	refused := strings.HasPrefix(c.report[record], "refused")
	if refused {
		c.reported["refused "+record] = true
	}
	return refused
}

type keycloakUser struct {
	ID, Username, password string
	Enabled                bool
}

// prepareUsers returns the users who can sign in. They keep their passwords if the test can guess them.
func (c *comparison) prepareUsers() (usable []keycloakUser) {
	var users []keycloakUser
	c.call(c.keycloak, "GET", "/users?max=20", nil, &users)
	c.call(c.keycloak, "POST", "/clients", map[string]any{"clientId": "guesser", "secret": testSecret, "directAccessGrantsEnabled": true}, nil)
	for _, user := range users {
		if !user.Enabled || c.isRefused("user "+user.Username) {
			continue
		}
		var found struct{ Items []keycloakUser }
		c.call(c.keyraft, "GET", "/users?username="+url.QueryEscape(user.Username), nil, &found)
		require.Len(c.t, found.Items, 1, "the user %s is neither imported nor refused", user.Username)
		guesses := []string{user.Username, "password", "demo"}
		i := slices.IndexFunc(guesses, func(guess string) bool {
			return c.keycloak.oauth.Call(c.t.Context(), "POST", "/token", passwordForm("guesser", testSecret, user.Username, guess), nil) == nil
		})
		if user.password = testSecret; i >= 0 {
			user.password = guesses[i]
			c.passwords++
		} else {
			c.call(c.keycloak, "PUT", "/users/"+user.ID+"/reset-password", map[string]any{"type": "password", "value": testSecret}, nil)
			c.call(c.keyraft, "POST", "/users/"+found.Items[0].ID+"/password", map[string]any{"password": testSecret}, nil)
		}
		usable = append(usable, user)
	}
	return usable
}

func passwordForm(client, secret, user, password string) url.Values {
	form := url.Values{"grant_type": {"password"}, "client_id": {client}, "username": {user}, "password": {password}}
	if secret != "" {
		form.Set("client_secret", secret)
	}
	return form
}

type keycloakClient struct {
	ID, ClientID, Secret                                                   string
	Enabled, PublicClient, BearerOnly                                      bool
	StandardFlowEnabled, DirectAccessGrantsEnabled, ServiceAccountsEnabled bool
	RedirectURIs, OptionalClientScopes                                     []string
}

// importedClient holds the lifetimes of refresh tokens, which Keyraft's responses do not show.
type importedClient struct {
	Grants       []string `json:"grant_types"`
	Idle         float64  `json:"refresh_token_idle_lifetime"`
	Total        float64  `json:"refresh_token_lifetime"`
	OfflineIdle  float64  `json:"offline_token_idle_lifetime"`
	OfflineTotal float64  `json:"offline_token_lifetime"`
}

func (c *comparison) compareClients() {
	var clients []keycloakClient
	c.call(c.keycloak, "GET", "/clients", nil, &clients)
	users := c.prepareUsers()
	builtins := []string{"account", "account-console", "admin-cli", "broker", "realm-management", "security-admin-console", "inspector"}
	for _, client := range clients {
		if !slices.Contains(builtins, client.ClientID) && !c.isRefused("client "+client.ClientID) {
			c.compareClient(client, users)
		}
	}
}

func (c *comparison) compareClient(client keycloakClient, users []keycloakUser) {
	var imported importedClient
	path := "/clients/" + url.PathEscape(client.ClientID)
	c.call(c.keyraft, "GET", path, nil, &imported)
	if !client.Enabled || client.BearerOnly {
		return
	}
	// The password grant stands in for the login pages. Both servers map claims alike for all grants of users.
	var settings map[string]any
	c.call(c.keycloak, "GET", "/clients/"+client.ID, nil, &settings)
	settings["directAccessGrantsEnabled"], settings["consentRequired"] = true, false
	if client.PublicClient {
		client.Secret = ""
	} else if strings.Contains(c.report["client "+client.ClientID], "its secret") {
		client.Secret, settings["secret"] = testSecret, testSecret
		c.call(c.keyraft, "POST", path+"/secret", map[string]any{"client_secret": testSecret}, nil)
	}
	c.call(c.keycloak, "PUT", "/clients/"+client.ID, settings, nil)
	grants := slices.Compact(slices.Sorted(slices.Values(append(imported.Grants, "password"))))
	c.call(c.keyraft, "PATCH", path, map[string]any{"grant_types": grants, "skip_consent": true}, nil)

	// Keycloak acts on these two, and refuses them for some users.
	isSpecial := func(scope string) bool { return scope == "offline_access" || scope == "organization" }
	optional := strings.Join(slices.DeleteFunc(client.OptionalClientScopes, isSpecial), " ")
	if client.ServiceAccountsEnabled && !client.PublicClient {
		for _, scope := range []string{"", optional} {
			c.compareGrant(clientForm(client.ClientID, client.Secret), scope, imported)
		}
	}
	if client.DirectAccessGrantsEnabled || client.StandardFlowEnabled && len(client.RedirectURIs) > 0 {
		for _, user := range users {
			for _, scope := range []string{"openid", strings.TrimSpace("openid " + optional), "openid offline_access"} {
				c.compareGrant(passwordForm(client.ClientID, client.Secret, user.Username, user.password), scope, imported)
			}
		}
	}
}

type tokenAnswer struct {
	Access  string  `json:"access_token"`
	ID      string  `json:"id_token"`
	Refresh string  `json:"refresh_token"`
	Idle    float64 `json:"refresh_expires_in"`
	Scope   string
}

func (c *comparison) compareGrant(form url.Values, scope string, imported importedClient) {
	if scope != "" {
		form.Set("scope", scope)
	}

	who := fmt.Sprintf("client %s, user %q, scope %q", form.Get("client_id"), form.Get("username"), scope)
	report := c.report["server"] + c.report["client "+form.Get("client_id")] + c.report["user "+form.Get("username")]

	var theirs, ours tokenAnswer
	theirErr := c.keycloak.oauth.Call(c.t.Context(), "POST", "/token", form, &theirs)
	ourErr := c.keyraft.oauth.Write(c.t.Context(), "POST", "/token", form, &ours)
	if theirErr != nil {
		isNarrowed := strings.Contains(scope, "offline_access") && !strings.Contains(ours.Scope, "offline_access")
		assert.True(c.t, ourErr != nil || isNarrowed, "%s: only Keycloak refuses: %v", who, theirErr)
		return
	}

	require.NoError(c.t, ourErr, who)
	c.grants++

	want, got := c.collectClaims(c.keycloak, theirs), c.collectClaims(c.keyraft, ours)
	assert.ElementsMatch(c.t, slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got)), who)
	for place := range want {
		if expiry, ok := want[place]["exp"].(float64); ok && got[place] != nil {
			c.compareLifetime(who+": "+place, expiry-want[place]["iat"].(float64), got[place]["exp"].(float64)-got[place]["iat"].(float64), report)
		}
		c.compareClaims(who+": "+place, want[place], got[place], report)
	}

	assert.Equal(c.t, theirs.Refresh != "", ours.Refresh != "", "%s: a refresh token", who)
	switch {
	case theirs.Idle == 0: // Keycloak shows none for an offline token without a maximum
	case strings.Contains(ours.Scope, "offline_access"):
		c.compareLifetime(who+": offline token", theirs.Idle, min(imported.OfflineIdle, imported.OfflineTotal), report)
	default:
		c.compareLifetime(who+": refresh token", theirs.Idle, min(imported.Idle, imported.Total), report)
	}
}

func (c *comparison) compareLifetime(what string, theirs, ours float64, report string) {
	if ours < theirs && strings.Contains(report, fmt.Sprintf("cut to %.0f seconds", ours)) {
		c.reported["a shorter lifetime"] = true
		return
	}
	// Keycloak reads its clock several times for one token. Our realms' lifetimes are minutes apart.
	assert.InDelta(c.t, theirs, ours, 20, "%s: the lifetime", what)
}

// collectClaims returns the claims by the place where an application finds them.
func (c *comparison) collectClaims(side realmSide, answer tokenAnswer) map[string]map[string]any {
	decode := func(token string) (claims map[string]any) {
		payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
		require.NoError(c.t, err)
		require.NoError(c.t, json.Unmarshal(payload, &claims))
		return claims
	}
	var introspection, userinfo map[string]any
	form := url.Values{"client_id": {"inspector"}, "client_secret": {testSecret}, "token": {answer.Access}}
	require.NoError(c.t, side.oauth.Call(c.t.Context(), "POST", side.introspection, form, &introspection))
	require.Equal(c.t, true, introspection["active"], side.oauth.Base)
	places := map[string]map[string]any{"access token": decode(answer.Access), "introspection": introspection}
	if answer.ID != "" {
		side.oauth.Token = answer.Access
		require.NoError(c.t, side.oauth.Call(c.t.Context(), "GET", "/userinfo", nil, &userinfo))
		places["ID token"], places["userinfo"] = decode(answer.ID), userinfo
	}
	return places
}

// listFacts returns the claims as lines such as `"realm_access" "roles" [] "clerk"`, so that order does not count but
// type and form do. It leaves out what differs between any two tokens or servers.
func listFacts(claims map[string]any) map[string]bool {
	facts := map[string]bool{}

	var walk func(path string, value any)
	walk = func(path string, value any) {
		if value == "" { // the report says of all empty values that they are left out
			return
		}
		switch value := value.(type) {
		case map[string]any:
			for name, member := range value {
				walk(path+strconv.Quote(name)+" ", member)
			}
		case []any:
			for _, item := range value {
				walk(path+"[] ", item)
			}
		default:
			facts[strings.Replace(path, `"aud" [] `, `"aud" `, 1)+fmt.Sprintf("%#v", value)] = true
		}
	}

	for name, value := range claims {
		switch name {
		case "iss", "iat", "exp", "nbf", "jti", "sid", "at_hash", "auth_time", "derived_from": // about the token, not its subject
		case "scope":
			for scope := range strings.FieldsSeq(value.(string)) {
				walk(`"scope" `, scope)
			}
		default:
			walk(strconv.Quote(name)+" ", value)
		}
	}
	return facts
}

func (c *comparison) compareClaims(what string, theirs, ours map[string]any, report string) {
	// Keyraft's tokens always have these, for RFC 9068 and for revocation.
	for _, name := range []string{"client_id", "sub", "amr", "ev", "gid", "aut", "tenant", "login_scope", "token_use"} {
		if theirs[name] == nil {
			delete(ours, name)
		}
	}
	if ours["aud"] == ours["iss"] { // in place of none
		delete(ours, "aud")
	}
	if subject, _ := theirs["sub"].(string); !strings.Contains(c.text, subject) { // each server has made one up
		delete(theirs, "sub")
		delete(ours, "sub")
	}

	want, got := listFacts(theirs), listFacts(ours)
	for fact := range want {
		if got[fact] {
			c.equal++
		} else {
			c.expectReported(what, "only Keycloak has", fact, report)
		}
	}

	for fact := range got {
		if !want[fact] {
			c.expectReported(what, "only Keyraft has", fact, report)
		}
	}
}

// introspectionLine matches a line of the report that is only about introspection, and captures the outermost claim.
var introspectionLine = regexp.MustCompile(`introspection shows the claim "([^".]*)[^"]*"`)

// expectReported fails unless the report quotes the claim, or the client, role or scope in which the servers differ.
func (c *comparison) expectReported(what, side, fact, report string) {
	if scope, ok := strings.CutPrefix(fact, `"scope" `); ok && strings.Contains(c.report["scope "+strings.Trim(scope, `"`)], "name out of") {
		report += scope
	}
	if strings.HasSuffix(what, "introspection") {
		report = introspectionLine.ReplaceAllString(report, `"$1"`)
	} else {
		report = introspectionLine.ReplaceAllString(report, "")
	}
	for name := range strings.FieldsSeq(fact) {
		if name[0] == '"' && strings.Contains(report, name) {
			if !c.reported[strings.Trim(name, `"`)] {
				c.t.Logf("%s: %s %s, as reported", what, side, fact)
			}
			c.reported[strings.Trim(name, `"`)] = true
			return
		}
	}
	if claim := side + strings.Fields(fact)[0]; !c.failed[claim] {
		c.failed[claim] = true
		c.t.Errorf("%s: %s %s, and the report is silent", what, side, fact)
	}
}
