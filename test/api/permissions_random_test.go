package api

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// sharedClient is the client of the application that the first tenant shares with the second.
const sharedClient = "shared"

// powerEnv is a node and its model. Each sequence uses two new tenants, which the model calls a and
// b.
type powerEnv struct {
	*powerModel
	t       *rapid.T
	node    *apitest.Node
	client  *Client
	key     ed25519.PrivateKey // signs the trusted issuer's assertions
	number  int                // of this sequence
	logins  int
	script  []string
	names   []string          // pairs of value and shell variable
	secrets map[string]string // by "tenant/client" and "tenant admin"
	ids     map[string]string // user IDs and generated client IDs, by "tenant/name"
	app     string            // path of the shared application
}

// maxPowerTokens limits the number of tokens checked after each step.
const maxPowerTokens = 8

var (
	powerTenants = []string{"a", "b"}
	powerClients = []string{"one", "two", sharedClient} // "one" gets JWTs; "two" gets opaque tokens with pairwise subjects
	powerUsers   = []string{"ann", "bob"}
	powerScopes  = []string{"read", "pay", "keyraft:admin"}
)

// TestAccessMatchesModelAfterRandomChanges applies random changes to two tenants and compares the node with powerModel
// after each. It runs 100 sequences; use -rapid.checks=5000 for more, or -rapid.seed to repeat one. A failure prints
// the shortest sequence as shell commands.
func TestAccessMatchesModelAfterRandomChanges(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	client := adminOf(t, node)
	sequences := 0
	rapid.Check(t, func(t *rapid.T) {
		sequences++
		w := &powerEnv{
			powerModel: &powerModel{suspended: map[string]bool{}, off: map[string]bool{}, roles: map[string]bool{}, sees: map[string]bool{}},
			t:          t, node: node, client: client, number: sequences, key: ed25519.NewKeyFromSeed([]byte(strings.Repeat("k", ed25519.SeedSize))),
			secrets: map[string]string{}, ids: map[string]string{},
		}
		w.names = []string{node.URL, "$STS", node.AdminToken(), "$KEYRAFT_TOKEN"}
		w.createTenants()
		for _, s := range rapid.SliceOfN(rapid.Custom(drawPowerStep), 1, 25).Draw(t, "steps") {
			w.runStep(&s)
			w.compareTokens()
		}
		w.checkSharedCopy()
	})
}

// failSequence ends the sequence, and prints how to repeat it.
func (w *powerEnv) failSequence(format string, args ...any) {
	w.t.Helper()
	w.t.Logf("%s\nTo repeat it, start keyraft server --dev, set STS and KEYRAFT_TOKEN to what it prints, and run:\n%s", fmt.Sprintf(format, args...), strings.Join(w.script, "\n"))
	w.t.Fatal(format) // rapid shrinks a failure only if its message is the same in every run
}

// pathOf returns the path prefix of a model tenant on the node.
func (w *powerEnv) pathOf(tenant string) string { return fmt.Sprintf("/t/%s%d", tenant, w.number) }

// sendAndRecord sends a request and records it as a curl command. save has the form "VARIABLE=field",
// or is empty.
func (w *powerEnv) sendAndRecord(auth, method, path, body, save string) Response {
	w.t.Helper()
	req := w.client.As(auth).NewRequest(method, path, body)
	command := "curl -s -X " + method
	if user, password, ok := req.BasicAuth(); ok {
		command += " -u " + w.shellQuote(user+":"+password)
	} else {
		command += " -H " + w.shellQuote("Authorization: "+auth)
	}
	if strings.HasPrefix(body, "{") {
		command += " -H 'Content-Type: application/json'"
	}
	if body != "" {
		command += " -d " + w.shellQuote(body)
	}
	command += " " + w.shellQuote(w.node.URL+path)
	a, err := w.client.Do(req)
	require.NoError(w.t, err)
	variable, member, _ := strings.Cut(save, "=")
	if value := a.Field(member); variable != "" && value != "" {
		command = variable + "=$(" + command + " | jq -r ." + member + ")"
		w.names = append(w.names, value, "$"+variable)
	}
	w.script = append(w.script, fmt.Sprintf("%s # %d", command, a.Status))
	return a
}

// shellQuote writes a text for a shell, with variables in place of secrets.
func (w *powerEnv) shellQuote(text string) string {
	text = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`).Replace(text)
	return `"` + strings.NewReplacer(w.names...).Replace(text) + `"`
}

// mustSend sends a request as the operator and requires success.
func (w *powerEnv) mustSend(method, path, body, save string) Response {
	w.t.Helper()
	a := w.sendAndRecord("Bearer "+w.node.AdminToken(), method, path, body, save)
	if a.Status >= 300 {
		w.failSequence("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return a
}

func (w *powerEnv) createTenants() {
	w.t.Helper()
	public := base64.RawURLEncoding.EncodeToString(w.key.Public().(ed25519.PublicKey))
	for _, tenant := range powerTenants {
		path := w.pathOf(tenant)
		id := strings.TrimPrefix(path, "/t/")
		w.mustSend("POST", "/admin/v1/tenants", `{"id":"`+id+`"}`, "")
		w.secrets[tenant+" admin"] = w.mustSend("POST", "/admin/v1/tenants/"+id+"/admin-tokens", `{"name":"x"}`,
			"ADMIN_"+tenant+"=token").Field("token")

		path += "/admin/v1/"
		for _, role := range []string{"clerk", "admin"} {
			w.mustSend("POST", path+"roles", `{"name":"`+role+`"}`, "")
		}
		w.mustSend("POST", path+"scopes", `{"name":"read"}`, "")
		w.mustSend("POST", path+"scopes", `{"name":"pay","roles":["clerk"]}`, "")
		w.mustSend("POST", path+"trusted-issuers", `{"issuer":"https://login.example","audiences":["model"],"map_to_user":true,"max_lifetime":"24h","jwks":{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":"`+public+`"}]}}`, "")

		for client, more := range map[string]string{"one": `"access_token_format":"jwt"`, "two": `"access_token_format":"opaque","subject_type":"pairwise","redirect_uris":["https://two.example/cb"]`} {
			w.secrets[tenant+"/"+client] = w.mustSend("POST", path+"clients", `{"client_id":"`+client+`","scope":"read pay keyraft:admin keyraft:applications","skip_consent":true,`+more+`,`+
				`"grant_types":["client_credentials","urn:ietf:params:oauth:grant-type:jwt-bearer","urn:ietf:params:oauth:grant-type:token-exchange"]}`, "SECRET_"+tenant+"_"+client+"=client_secret").Field("client_secret")
		}
		for _, user := range powerUsers {
			w.ids[tenant+"/"+user] = w.mustSend("POST", path+"users", `{"username":"`+user+`"}`, "").Field("id")
		}
	}

	w.app = "/devportal/v1/applications/" + w.mustSend("POST", w.pathOf("a")+"/devportal/v1/applications", `{"name":"Shared"}`, "").Field("id")
	key := w.mustSend("POST", w.pathOf("a")+w.app+"/keys", `{"key_type":"PRODUCTION","grant_types":["client_credentials"],"scopes":["read"]}`, "SECRET_shared=consumer_secret")
	for _, tenant := range powerTenants {
		w.ids[tenant+"/"+sharedClient] = key.Field("consumer_key")
		w.secrets[tenant+"/"+sharedClient] = key.Field("consumer_secret")
	}
}

// clientID is a client's name on the node.
func (w *powerEnv) clientID(client string) string {
	if client == sharedClient {
		return w.ids["a/"+sharedClient]
	}
	return client
}

// basic returns the Basic Authorization header of a client.
func (w *powerEnv) basic(tenant, client string) string {
	return apitest.BasicAuth(w.clientID(client), w.secrets[tenant+"/"+client])
}

// signAssertion returns the trusted issuer's assertion for a user. It is valid for a day.
func (w *powerEnv) signAssertion(user string) string {
	w.t.Helper()
	w.logins++
	now := time.Now().Unix()
	payload := []byte(apitest.ToJSON(map[string]any{
		"iss": "https://login.example", "sub": user, "aud": "model", "iat": now, "exp": now + 80_000, "jti": fmt.Sprint(w.number, "-", w.logins),
	}))
	text := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"EdDSA","kid":"k","typ":"JWT"}`)) + "." + base64.RawURLEncoding.EncodeToString(payload)
	return text + "." + base64.RawURLEncoding.EncodeToString(ed25519.Sign(w.key, []byte(text)))
}

// checkTokenRequest requests a token and compares the outcome with the model.
func (w *powerEnv) checkTokenRequest(tenant, client, form string, expected bool, newToken *powerToken) {
	w.t.Helper()
	newToken.name = fmt.Sprintf("T%d", len(w.script))
	a := w.sendAndRecord(w.basic(tenant, client), "POST", w.pathOf(tenant)+"/oauth2/token", form, newToken.name+"=access_token")
	newToken.text = a.Field("access_token")
	if (a.Status == http.StatusOK) != expected {
		w.failSequence("client %s of tenant %s gets a token: %v, the model says %v; %s", client, tenant, a.Status == http.StatusOK, expected, a.Body)
	}
	if !expected {
		return
	}
	if scope := a.Field("scope"); scope != "" && scope != strings.Join(newToken.scopes, " ") {
		w.failSequence("the token has the scope %q, the model says %q", scope, newToken.scopes)
	}
	newToken.tenant = tenant
	newToken.client = client
	w.tokens = append(w.tokens, newToken)
	if len(w.tokens) > maxPowerTokens {
		w.tokens = w.tokens[1:]
	}
}

// powerStep is one step of a sequence. Each kind of step uses only some fields.
type powerStep struct {
	kind, tenant, client, user, scope string
	token                             int // index into the list of tokens
}

func drawPowerStep(t *rapid.T) powerStep {
	pick := func(label string, from ...string) string { return rapid.SampledFrom(from).Draw(t, label) }
	return powerStep{
		kind: pick("kind", "client's token", "user's token", "user's token", "exchange", "exchange", "introspect", "introspect", "revoke", "read",
			"switch a client", "switch a user", "switch a tenant", "role", "revoke all", "share", "see any", "rewrite"),
		tenant: pick("tenant", powerTenants...), client: pick("client", powerClients...),
		user: pick("user", powerUsers...), scope: pick("scope", powerScopes...),
		token: rapid.IntRange(0, maxPowerTokens-1).Draw(t, "token"),
	}
}

// runStep makes the request of a step, and changes the model.
func (w *powerEnv) runStep(s *powerStep) {
	w.t.Helper()
	tenant, client, user, scope := s.tenant, s.client, s.user, s.scope
	if slices.Contains([]string{"exchange", "introspect", "revoke", "read"}, s.kind) && len(w.tokens) == 0 {
		return
	}

	var token *powerToken
	if len(w.tokens) > 0 {
		token = w.tokens[s.token%len(w.tokens)]
	}

	switch s.kind {
	case "client's token":
		w.checkTokenRequest(tenant, client, "grant_type=client_credentials&scope=read",
			w.getsToken(tenant, client, "", "read"), &powerToken{scopes: []string{"read"}})
	case "user's token":
		if client == sharedClient {
			client = "one"
		}
		scopes := slices.Compact([]string{"read", scope})
		form := url.Values{
			"grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"}, "assertion": {w.signAssertion(user)}, "scope": {strings.Join(scopes, " ")},
		}
		if scope == "pay" && !w.getsToken(tenant, client, user, scope) { // she gets a token without the scope for which she lacks a role
			scope = "read"
			scopes = scopes[:1]
		}
		w.checkTokenRequest(tenant, client, form.Encode(), w.getsToken(tenant, client, user, scope), &powerToken{user: user, scopes: scopes})
	case "exchange":
		if client == sharedClient {
			client = "two"
		}
		form := url.Values{
			"grant_type": {"urn:ietf:params:oauth:grant-type:token-exchange"}, "subject_token": {token.text},
			"subject_token_type": {"urn:ietf:params:oauth:token-type:access_token"}, "scope": {scope},
		}
		w.checkTokenRequest(tenant, client, form.Encode(), w.canExchange(tenant, client, token, scope),
			&powerToken{user: token.user, scopes: []string{scope}, source: token})
	case "introspect":
		a := w.sendAndRecord(w.basic(tenant, client), "POST", w.pathOf(tenant)+"/oauth2/introspect", "token="+token.text, "")
		expected := w.getsToken(tenant, client, "", "read") && w.seesActive(tenant, client, token)
		if seen := a.JSON["active"] == true; seen != expected {
			w.failSequence("client %s of tenant %s sees that %s is active: %v, the model says %v", client, tenant, token.name, seen, expected)
		}
	case "revoke":
		w.sendAndRecord(w.basic(tenant, client), "POST", w.pathOf(tenant)+"/oauth2/revoke", "token="+token.text, "")
		if w.getsToken(tenant, client, "", "read") && w.isOwn(tenant, client, token) {
			w.revokeMatching(func(t *powerToken) bool { return t == token })
		}
	case "read":
		a := w.sendAndRecord("Bearer "+token.text, "GET", w.pathOf(tenant)+"/admin/v1/users", "", "")
		if read := a.Status == http.StatusOK; read != w.canRead(tenant, token) {
			w.failSequence("%s reads the users of tenant %s: %v, the model says %v", token.name, tenant, read, !read)
		}
	default:
		w.runAdminStep(s.kind, tenant, client, user, scope)
	}
}

// runAdminStep makes one change by an administrator, or by a developer.
func (w *powerEnv) runAdminStep(step, tenant, client, user, scope string) {
	w.t.Helper()

	path := w.pathOf(tenant) + "/admin/v1/"
	flip := func(of map[string]bool, key string) bool {
		of[key] = !of[key]
		return of[key]
	}
	if client == sharedClient { // its administrators are those of the first tenant
		path, tenant = w.pathOf("a")+"/admin/v1/", "a"
	}

	switch step {
	case "switch a client":
		off := flip(w.off, tenant+"/"+client)
		if client == sharedClient {
			w.off["b/"+client] = off
		}
		w.mustSend("PATCH", path+"clients/"+w.clientID(client), fmt.Sprintf(`{"enabled":%v}`, !off), "")
		if off {
			w.revokeMatching(func(t *powerToken) bool { return t.client == client && (t.tenant == tenant || client == sharedClient) })
		}
	case "switch a user":
		off := flip(w.off, tenant+"/"+user)
		w.mustSend("PATCH", path+"users/"+w.ids[tenant+"/"+user], fmt.Sprintf(`{"enabled":%v}`, !off), "")
		if off {
			w.revokeMatching(func(t *powerToken) bool { return t.tenant == tenant && t.user == user })
		}
	case "switch a tenant":
		if tenant == "a" {
			tenant = "b" // the first one has the shared application
		}
		verb := map[bool]string{true: "suspend", false: "resume"}[flip(w.suspended, tenant)]
		w.mustSend("POST", "/admin/v1/tenants/"+strings.TrimPrefix(w.pathOf(tenant), "/t/")+"/"+verb, "", "")
	case "role":
		role := roleOf[scope]
		if role == "" {
			role = "clerk"
		}
		if !flip(w.roles, tenant+"/"+user+"/"+role) {
			w.revokeMatching(func(t *powerToken) bool {
				needsRole := slices.ContainsFunc(t.scopes, func(scope string) bool { return roleOf[scope] == role })
				return t.tenant == tenant && t.user == user && needsRole
			})
		}
		roles := slices.DeleteFunc([]string{"clerk", "admin"}, func(r string) bool { return !w.roles[tenant+"/"+user+"/"+r] })
		w.mustSend("PATCH", path+"users/"+w.ids[tenant+"/"+user], apitest.ToJSON(map[string]any{"roles": roles}), "")
	case "revoke all":
		if scope == "read" {
			w.mustSend("POST", path+"revocations", `{"client_id":"`+w.clientID(client)+`"}`, "")
			w.revokeMatching(func(t *powerToken) bool { return t.client == client && (t.tenant == tenant || client == sharedClient) })
			return
		}
		subject := w.ids[tenant+"/"+user]
		if scope == "pay" {
			subject = user // by name
		}
		w.mustSend("POST", path+"revocations", `{"subject":"`+subject+`"}`, "")
		w.revokeMatching(func(t *powerToken) bool { return t.tenant == tenant && t.user == user })
	case "see any":
		w.sees[tenant+"/"+client] = true
		w.mustSend("PATCH", path+"clients/"+w.clientID(client), `{"introspection":"any"}`, "")
	case "share":
		w.changeShare()
	case "rewrite":
		w.tryRewriteClient(tenant)
	}
}

// changeShare offers the application of the first tenant, has it accepted, or ends the share.
func (w *powerEnv) changeShare() {
	w.t.Helper()
	if w.suspended["b"] {
		return
	}
	bearerOf := func(tenant string) string { return "Bearer " + w.secrets[tenant+" admin"] }
	var a Response
	switch w.share {
	case "":
		a = w.sendAndRecord(bearerOf("a"), "PATCH", w.pathOf("a")+w.app, `{"tenants":["`+strings.TrimPrefix(w.pathOf("b"), "/t/")+`"]}`, "")
		w.share = "offered"
	case "offered":
		a = w.sendAndRecord(bearerOf("b"), "POST", w.pathOf("b")+w.app+"/accept", "", "")
		w.share = "active"
	default:
		a = w.sendAndRecord(bearerOf("b"), "DELETE", w.pathOf("b")+w.app, "", "")
		w.share = ""
		w.revokeMatching(func(t *powerToken) bool { return t.tenant == "b" && t.client == sharedClient })
	}
	if a.Status >= 300 {
		w.failSequence("the share: %d %s", a.Status, a.Body)
	}
}

// checkSharedCopy ends each sequence, because random steps rarely reach this state. The owner widens the
// client of an accepted application, and the copy in the second tenant must gain nothing.
func (w *powerEnv) checkSharedCopy() {
	w.t.Helper()
	if w.suspended["b"] {
		return
	}
	for w.share != "active" {
		w.changeShare()
	}
	client := "/admin/v1/clients/" + w.clientID(sharedClient)
	w.mustSend("PATCH", w.pathOf("a")+client, `{"scope":"read extra","introspection":"any"}`, "")
	w.checkTokenRequest("b", sharedClient, "grant_type=client_credentials&scope=extra", false, &powerToken{})
	if got := w.mustSend("GET", w.pathOf("b")+client, "", ""); got.Field("introspection") == "any" {
		w.failSequence("the copy inherited a privilege: %s", got.Body)
	}
}

// tryRewriteClient tries to change a registration through a mapped key, as a developer who knows the client's
// secret.
func (w *powerEnv) tryRewriteClient(tenant string) {
	w.t.Helper()
	if !w.getsToken(tenant, "one", "bob", "read") {
		return
	}

	path := w.pathOf(tenant)
	before := w.mustSend("GET", path+"/admin/v1/clients/one", "", "")
	form := url.Values{
		"grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"}, "assertion": {w.signAssertion("bob")}, "scope": {"keyraft:applications"},
	}
	bob := "Bearer " + w.sendAndRecord(w.basic(tenant, "one"), "POST", path+"/oauth2/token", form.Encode(),
		"BOB=access_token").Field("access_token")

	app := path + "/devportal/v1/applications"
	app += "/" + w.sendAndRecord(bob, "POST", app, `{"name":"Mine"}`, "APP=id").Field("id")
	key := app + "/keys/" + w.sendAndRecord(bob, "POST", app+"/map-keys",
		`{"key_type":"PRODUCTION","consumer_key":"one","consumer_secret":"`+w.secrets[tenant+"/one"]+`"}`, "KEY=id").Field("id")

	w.sendAndRecord(bob, "PUT", key, `{"grant_types":["client_credentials","authorization_code"],"redirect_uris":["https://bob.example/cb"],"scopes":["read"]}`, "")
	w.sendAndRecord(bob, "POST", key+"/regenerate-secret", "", "")
	w.sendAndRecord(bob, "DELETE", app, "", "")

	after := w.mustSend("GET", path+"/admin/v1/clients/one", "", "")
	for _, member := range []string{"redirect_uris", "scope", "grant_types", "enabled"} {
		if fmt.Sprint(before.JSON[member]) != fmt.Sprint(after.JSON[member]) {
			w.failSequence("a developer has changed %s of the client one from %v to %v", member, before.JSON[member], after.JSON[member])
		}
	}
	if a := w.sendAndRecord(w.basic(tenant, "one"), "POST", path+"/oauth2/introspect", "token=x", ""); a.Status != http.StatusOK {
		w.failSequence("a developer has taken the secret of the client one away: %d %s", a.Status, a.Body)
	}
}

// compareTokens compares the state of every known token with the model.
func (w *powerEnv) compareTokens() {
	w.t.Helper()
	steps := len(w.script)
	for _, t := range w.tokens {
		for _, tenant := range powerTenants {
			asker := w.node.AdminToken()
			if tenant != t.tenant {
				asker = w.secrets[tenant+" admin"]
			}
			a := w.sendAndRecord("Bearer "+asker, "POST", w.pathOf(tenant)+"/oauth2/introspect", "token="+t.text, "")
			expected := w.isActive(t) && tenant == t.tenant
			if active := a.JSON["active"] == true; active != expected {
				w.failSequence("%s is active at tenant %s: %v, the model says %v", t.name, tenant, active, expected)
			}
			w.script = w.script[:steps] // it changes nothing
		}
	}
}
