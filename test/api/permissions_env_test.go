package api

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/portal"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/tokens"
)

// principal is a caller with its credentials. Each request carries one credential.
type principal struct {
	name        string
	tenant      string // "" for cluster-wide credentials
	bearer      string // admin token, gateway credential or access token from a fresh login
	staleBearer string // access token from a login an hour ago; users only
	basic       string
	cookie      string // session from a fresh login
	client      string // client ID; "" for a user
	userID      string
	renewLogin  func() // keeps the login fresh, however long the test takes; users only
}

// permissionTenant is a tenant with its principals and the values for placeholders.
type permissionTenant struct {
	id, path   string
	principals map[string]*principal
	values     map[string]string // by placeholder of bodies and queries
}

// permissionEnv is a node with two tenants that have the same kinds of principals.
type permissionEnv struct {
	t      *testing.T
	node   *apitest.Node
	minter *tokens.Minter
	rows   []permission
	kinds  []command.Kind // commands that a rejected request must not cause
	made   int
	shared map[string]pathObject // objects that are only read
	// refused holds the requests that must not change anything, by request ID.
	refused   map[string]refusedRequest
	server    string          // the address that records name as their server's
	secrets   map[string]bool // all that requests and responses have carried
	dryWrites int             // that readers have made in dry runs
	// forwardedFor, if set, is sent as X-Forwarded-For. The test is the node's trusted proxy.
	forwardedFor string
}

type refusedRequest struct {
	asked  string
	status int
}

// permissionResult is a response with the number of commands that its request caused.
type permissionResult struct {
	status   int
	body     string
	location string
	id       string // request ID
	changes  uint64 // commands that were proposed meanwhile
}

// backgroundCommands are proposed by background jobs, or to count rejected requests. The audit log shows
// whether a request caused such a change.
var backgroundCommands = []command.Command{
	&command.IndexAudit{}, &command.RecordUses{}, &command.NoteKeySetUse{}, &command.PutSignalStream{}, &command.ReserveKey{},
	&command.RecordCounts{},
	&command.RecordWebhookProgress{},
	&command.AppendAudit{}, &command.TrimAudit{}, &command.Expire{}, &command.ClockAdvance{}, &command.TermStart{}, &command.SetFeatureLevel{},
	&command.PutSigningKey{}, &command.DropSigningKey{}, &command.PutClusterKey{}, &command.PutKeyManagerKeys{}, &command.EraseTenant{},
	&command.PutPendingChange{}, &command.DeletePendingChange{}, &command.RecordAttempt{}, &command.ReviewAPIKeys{},
	&command.ContinueAPIChange{}, &command.ContinueMigration{},
}

func newPermissionEnv(t *testing.T, rows []permission) *permissionEnv {
	t.Helper()
	w := &permissionEnv{
		t: t, rows: rows, shared: map[string]pathObject{}, refused: map[string]refusedRequest{},
		server: startServerThatHangsUp(t), secrets: map[string]bool{webhookKey: true, oldHash: true},
		// Use production mode, which accepts fewer credentials than dev mode.
		node: apitest.Start(t, map[string]string{
			"bootstrap": "true", "seal-key-in-data-dir": "true", "cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0",
			"outbound-allow": "127.0.0.1/32", "outbound-proxy": "none",
			"admin-allow": "127.0.0.1/32," + ourNetwork, "proxy-trusted": "127.0.0.1/32",
		}),
	}
	w.secrets[w.node.AdminToken()] = true
	var err error
	w.minter, err = tokens.NewMinter(w.node.SigningKeys, "permissions")
	require.NoError(t, err)
	for k := range command.Kind(1024) {
		_, err := command.New(k, command.Version)
		if err == nil && !slices.ContainsFunc(backgroundCommands, func(b command.Command) bool { return b.Kind() == k }) {
			w.kinds = append(w.kinds, k)
		}
	}
	return w
}

func startServerThatHangsUp(t *testing.T) (address string) {
	t.Helper()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(c net.Conn, _ http.ConnState) { _ = c.Close() }
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// writeOffGateways forgets the processes that have polled. The node would otherwise close them during some later
// request, and that request would seem to have changed something.
func (w *permissionEnv) writeOffGateways() {
	w.t.Helper()
	records, err := w.node.LocalView().GatewayInstances()
	require.NoError(w.t, err)
	for _, record := range records {
		w.propose(&command.WriteOffGatewayInstance{Gateway: record.GetGateway(), Name: record.GetName(), Records: []string{record.GetId()}})
	}
}

// countChanges counts the commands that requests have caused until now.
func (w *permissionEnv) countChanges() (n uint64) {
	for _, k := range w.kinds {
		n += w.node.WriteCount(k)
	}
	return n
}

// send sends one request. credential is empty, or a header name and value.
func (w *permissionEnv) send(method, path, body string, credential ...string) permissionResult {
	w.t.Helper()
	header := []string{"Origin", w.node.URL} // as in a form post from the node's own pages
	if body != "" && !strings.HasPrefix(body, "{") && !strings.Contains(body, "=") {
		header = append(header, "Content-Type", "application/octet-stream")
	}
	if len(credential) == 2 && credential[1] != "" {
		header = append(header, credential...)
	}
	if strings.Contains(path, "/portal/session") {
		header = append(header, portal.Header, "1")
	}
	if w.forwardedFor != "" {
		header = append(header, "X-Forwarded-For", w.forwardedFor)
	}
	before := w.countChanges()
	r := NewClient(w.t, w.node.URL, "").Send(method, path, body, header...)
	w.noteSecrets(body, r.Body)
	return permissionResult{r.Status, r.Body, r.Header.Get("Location"), r.Header.Get("X-Request-Id"), w.countChanges() - before}
}

// mustSend sends a request as the operator and requires success.
func (w *permissionEnv) mustSend(method, path, body string) map[string]any {
	w.t.Helper()
	a := w.send(method, path, body, "Authorization", "Bearer "+w.node.AdminToken())
	out := map[string]any{}
	require.Less(w.t, a.status, 300, "%s %s %s: %s", method, path, body, a.body)
	if a.body != "" {
		require.NoError(w.t, json.Unmarshal([]byte(a.body), &out), "%s %s: %s", method, path, a.body)
	}
	return out
}

// newName returns an unused name.
func (w *permissionEnv) newName() string {
	w.made++
	return fmt.Sprintf("n%d", w.made)
}

// userKinds lists each kind of user with its role and requested scope.
var userKinds = map[string]struct{ role, scope string }{
	"admin":     {"admin", "openid keyraft:admin"},
	"reader":    {"keyraft-reader", "openid keyraft:read"},
	"apis":      {"publisher", "openid keyraft:apis"},
	"developer": {"", "openid keyraft:applications"},
	"user":      {"", "openid"},
}

// populateTenant creates a tenant with one principal of each kind.
func (w *permissionEnv) populateTenant(id string) *permissionTenant {
	w.t.Helper()
	w.mustSend("POST", "/admin/v1/tenants", `{"id":"`+id+`","settings":{"wso2_compatibility":true,"wso2_gateways":true,
		"session_management":true,"scope_patterns":["open:.*"]}}`)
	at := &permissionTenant{id: id, path: "/t/" + id, principals: map[string]*principal{}, values: map[string]string{"tenant": id}}
	admin := at.path + "/admin/v1/"
	add := func(p *principal) { at.principals[p.name] = p }
	add(&principal{name: "operator", bearer: w.node.AdminToken()})
	add(&principal{name: "nobody"})
	add(&principal{
		name: "admin-key", tenant: id, bearer: w.mustSend("POST", "/admin/v1/tenants/"+id+"/admin-tokens", `{"name":"ci"}`)["token"].(string),
	})
	readKey := w.mustSend("POST", "/admin/v1/tenants/"+id+"/admin-tokens", `{"name":"audit","read_only":true}`)
	add(&principal{name: "read-key", tenant: id, bearer: readKey["token"].(string)})
	edge := w.mustSend("POST", "/admin/v1/gateways", `{"name":"edge-`+id+`","tenants":["`+id+`"]}`)
	add(&principal{name: "gateway", tenant: id, bearer: edge["credential"].(string)})

	w.mustSend("POST", admin+"roles", `{"name":"publisher"}`)
	w.mustSend("POST", admin+"roles", `{"name":"admin"}`)
	w.mustSend("POST", admin+"apis", `{"name":"keyed","subscription":"open"}`)
	w.mustSend("POST", admin+"scopes", `{"name":"read"}`)
	w.mustSend("POST", admin+"identity-providers",
		`{"name":"linked","issuer":"https://`+w.server+`/linked","client_id":"x","clients":["none"]}`)
	w.mustSend("POST", admin+"scopes", `{"name":"keyraft:apis","roles":["publisher"]}`)
	w.mustSend("POST", admin+"clients", `{"client_id":"console","scope":"openid keyraft:admin keyraft:read keyraft:apis keyraft:applications"}`)
	for name, p := range userKinds {
		add(w.createUser(id, name, p.role, p.scope))
	}
	at.values["username"] = "user"

	grants := `["client_credentials","authorization_code","urn:ietf:params:oauth:grant-type:device_code","urn:openid:params:grant-type:ciba"]`
	secret := w.mustSend("POST", admin+"clients",
		`{"client_id":"shop","scope":"openid read","grant_types":`+grants+`,"response_types":["code"],"redirect_uris":["https://app.example/cb"],"backchannel_token_delivery_mode":"poll"}`)["client_secret"].(string)
	add(&principal{name: "client", tenant: id, client: "shop", basic: apitest.BasicAuth("shop", secret), bearer: w.tokenOfClient(id, "shop")})
	at.values["client"] = "shop"

	w.mustSend("PUT", admin+"registration-policy", `{"grant_types":["client_credentials"],"scopes":["read"],"max_per_address":1000}`)
	self, token := w.registerSelf(at)
	selfID, selfSecret := self["client_id"].(string), self["client_secret"].(string)
	add(&principal{name: "self", tenant: id, client: selfID, basic: apitest.BasicAuth(selfID, selfSecret), bearer: token})
	return at
}

// registerSelf registers a client by an initial access token, and gives it an access token.
func (w *permissionEnv) registerSelf(at *permissionTenant) (map[string]any, string) {
	w.t.Helper()
	invitation := w.mustSend("POST", at.path+"/admin/v1/initial-access-tokens", `{}`)["token"].(string)
	a := w.send("POST", at.path+"/oauth2/register", `{"client_name":"itself","grant_types":["client_credentials"],"scope":"read"}`, "Authorization", "Bearer "+invitation)
	record := map[string]any{}
	require.Equal(w.t, http.StatusCreated, a.status, "a registration: %s", a.body)
	require.NoError(w.t, json.Unmarshal([]byte(a.body), &record), "a registration")
	return record, w.tokenOfClient(at.id, record["client_id"].(string))
}

// createUser creates a user with sessions and access tokens from a fresh login and from an hour ago.
// It hashes no password.
func (w *permissionEnv) createUser(tenant, name, role, scope string) *principal {
	w.t.Helper()
	path := "/t/" + tenant
	if tenant == tokens.DefaultTenant {
		path = ""
	}
	roles := `[]`
	if role != "" {
		roles = `["` + role + `"]`
	}
	id := w.mustSend("POST", path+"/admin/v1/users", `{"username":"`+name+`","roles":`+roles+`}`)["id"].(string)
	token := func(login int64) string {
		return w.mint(&tokens.Claims{Tenant: tenant, Subject: id, ClientID: "console", Scope: scope, AuthTime: login, Grant: tokens.NewGrantID()})
	}
	p := &principal{name: name, tenant: tenant, userID: id, staleBearer: token(time.Now().Unix() - 3600)}
	var login time.Time
	p.renewLogin = func() {
		if time.Since(login) > time.Minute {
			login = time.Now()
			p.bearer = token(login.Unix())
			p.cookie = w.createSession(tenant, id)
		}
	}
	p.renewLogin()
	return p
}

func (w *permissionEnv) tokenOfClient(tenant, client string) string {
	w.t.Helper()
	return w.mint(&tokens.Claims{Tenant: tenant, Subject: client, ClientID: client, Scope: "read"})
}

// mint signs an access token as the token endpoint of a tenant does.
func (w *permissionEnv) mint(c *tokens.Claims) string {
	w.t.Helper()
	view := w.node.LocalView()
	issuer, err := w.node.SigningKeys.Issuer(view, c.Tenant)
	require.NoError(w.t, err)
	c.Audience = []string{issuer}
	c.IssuedAt = time.Now().Unix()
	c.Expires = time.Now().Unix() + 3600
	token, err := w.minter.AppendJWT(w.t.Context(), nil, view, c)
	require.NoError(w.t, err)
	return string(token)
}

// createSession creates a fresh session for a user and returns its cookie.
func (w *permissionEnv) createSession(tenant, user string) string {
	w.t.Helper()
	view := w.node.LocalView()
	secret := []byte(tokens.NewGrantID())
	hashes, err := w.node.ClusterKeys.HashSecret(view, secret)
	require.NoError(w.t, err)
	row, err := view.User(tenant, user)
	require.NoError(w.t, err)
	require.NotNil(w.t, row)
	now := time.Now().Unix()
	session := &state.Session{
		Tenant: tenant, Id: tokens.NewGrantID(), User: user, Secret: hashes[0][:], AuthTime: now, Amr: []string{"pwd"}, ExpiresAt: now + 3600,
	}
	w.propose(&command.PutSession{Session: session, UserGeneration: row.GetGeneration()})
	plain := []byte(apitest.ToJSON(map[string]any{"t": tenant, "i": session.GetId(), "s": secret, "u": now, "l": 3600}))
	cookie, err := tokens.NewSealer(w.node.ClusterKeys, tokens.KeyCode).Seal(view, "session cookie", plain)
	require.NoError(w.t, err)
	var suffix string
	if tenant != tokens.DefaultTenant {
		suffix = "-" + tenant
	}
	// Forms belong to a browser, which this cookie names.
	return "keyraft-flow" + suffix + "=" + strings.Repeat("f", 43) + "; keyraft-session" + suffix + "=" + cookie
}

// createOfflineGrant gives the client "shop" an offline grant of a user, and returns its ID.
func (w *permissionEnv) createOfflineGrant(tenant, user string) string {
	w.t.Helper()
	view, id := w.node.LocalView(), tokens.NewGrantID()
	w.propose(&command.Redeem{
		Authorization: &state.Authorization{Tenant: tenant, ClientId: "shop", User: user, Subject: user, Grant: id},
		Family: &state.RefreshFamily{
			Id: id, Hash: make([]byte, 32), Offline: true, Head: view.Head(), ExpiresAt: time.Now().Unix() + 3600,
		},
		Decided: &command.Decided{
			Tenant: view.Tenant(tenant).GetGeneration(), Client: view.Client(tenant, "shop").GetGeneration(), Head: view.Head(),
		},
	})
	return id
}

func (w *permissionEnv) propose(c command.Command) {
	w.t.Helper()
	result, err := w.node.Propose(w.t.Context(), c)
	require.NoError(w.t, errors.Join(err, result.Err()), "%T", c)
}

// pathObject is an object that a path refers to.
type pathObject struct {
	id    string
	token string // registration access token, or API key
}

// createSuffixes maps collections without a POST route to the path suffix that creates their objects.
var createSuffixes = map[string]string{
	"/api/identity/oauth2/v1.0/scopes/name":             "",
	"/api/am/devportal/v3/applications/{id}/oauth-keys": "/generate-keys",
}

// statesBeforeDecisions has the state that a subscription needs for each of these routes.
var statesBeforeDecisions = map[string]string{
	"/admin/v1/subscriptions/{id}/approve": "requested", "/admin/v1/subscriptions/{id}/unblock": "blocked",
}

// fixedObjects lists objects that always exist, or that the test does not need to create.
var fixedObjects = map[string]string{
	"/scim/v2/Users": "x", "/scim/v2/Groups": "x", "/scim/v2/Schemas": "x", "/scim/v2/ResourceTypes": "User",
	"/admin/v1/cluster/members": "none", "/admin/v1/cluster/keys": "code", "/login/callback": "none", "/login/ended": "none",
	"/device":                     "none",
	"/signals/identity-providers": "none", "/signals/key-managers": "none",
	"/portal/assets/{build}": "index.js", "/portal": "a", "/portal/{a}": "b", "/portal/{a}/{b}": "c", "/portal/{a}/{b}/{c}": "d",
}

var assetName = regexp.MustCompile(`/assets/([\w.-]+)`)

// createObject creates, as maker, the object for the last segment of pattern. collection is the parent
// path with real IDs.
func (w *permissionEnv) createObject(at *permissionTenant, pattern, collection string, maker *principal) pathObject {
	w.t.Helper()
	if id := fixedObjects[pattern]; id != "" {
		return pathObject{id: id}
	}

	owner, _, _ := strings.Cut(strings.TrimPrefix(collection, "/admin/v1/users/"), "/")
	switch pattern {
	case "/assets", "/portal/assets":
		a := w.send("GET", map[string]string{"/assets": "/account", "/portal/assets": "/portal"}[pattern], "")
		return pathObject{id: assetName.FindStringSubmatch(a.body)[1]}
	case "/admin/v1/users/{id}/sessions":
		w.createSession(at.id, owner)
		sessions := w.mustSend("GET", at.path+collection, "")["items"].([]any)
		return pathObject{id: sessions[0].(map[string]any)["id"].(string)}
	case "/admin/v1/users/{id}/grants":
		return pathObject{id: w.createOfflineGrant(at.id, owner)}
	case "/admin/v1/users/{id}/consents":
		w.propose(&command.PutConsent{Consent: &state.Consent{Tenant: at.id, User: owner, ClientId: "shop", Scopes: []string{"read"}}})
		return pathObject{id: "shop"}
	case "/admin/v1/users/{id}/credentials":
		add := newPasskeyCommand(at.id, owner)
		w.propose(add)
		return pathObject{id: add.GetCredential().GetId()}
	case "/admin/v1/gateways/{id}/instances":
		id := strings.Split(collection, "/")[4]
		w.propose(&command.PutGatewayInstance{Instance: &state.GatewayInstance{Id: id, Gateway: id, Name: "web", Status: state.InstanceClosed}})
		return pathObject{id: "web"}
	case wso2Applications + "/{id}/api-keys":
		var key struct{ APIKey string }
		a := w.send("POST", at.path+collection+"/PRODUCTION/generate", "{}", "Authorization", "Bearer "+w.node.AdminToken())
		require.NoError(w.t, json.Unmarshal([]byte(a.body), &key), a.body)
		return pathObject{"PRODUCTION", key.APIKey}
	case "/devportal/v1/apis", "/api/am/devportal/v3/apis", "/api/am/publisher/v4/apis":
		name := "listed-in-" + at.id
		w.mustSend("POST", at.path+"/admin/v1/api-imports", `{"name":"`+name+`","document":"{openapi: 3.1.0, paths: {/a: {get: {}}}}"}`)
		return pathObject{id: name}
	case "/admin/v1/bin", "/devportal/v1/bin":
		records := map[string]string{"/admin/v1/bin": "/admin/v1/apis", "/devportal/v1/bin": "/devportal/v1/applications"}[pattern]
		id := w.createObject(at, records, records, maker).id
		deleted := w.send("DELETE", at.path+records+"/"+id, "", "Authorization", "Bearer "+maker.bearer)
		require.Equal(w.t, http.StatusNoContent, deleted.status, deleted.body)
		return pathObject{id: text(w.mustSend("GET", at.path+pattern+"?search="+id, "")["items"].([]any)[0].(object), "entry")}
	case "/admin/v1/lockouts":
		user := w.createObject(at, "/admin/v1/users", "/admin/v1/users", maker)
		return pathObject{id: w.mustSend("GET", at.path+"/admin/v1/users/"+user.id, "")["username"].(string)}
	case "/admin/v1/pending-changes", "/admin/v1/pending-changes/{id}":
		return pathObject{id: "none"}
	case "/oauth2/register", "/api/identity/oauth2/dcr/v1.1/register":
		registration, _ := w.registerSelf(at)
		return pathObject{registration["client_id"].(string), registration["registration_access_token"].(string)}
	}

	if last, elsewhere := createSuffixes[pattern]; elsewhere {
		collection = collection[:strings.LastIndex(collection, "/")] + last
		pattern = pattern[:strings.LastIndex(pattern, "/")] + last
	}
	i := slices.IndexFunc(w.rows, func(p permission) bool { return p.route() == "POST "+pattern })
	require.GreaterOrEqual(w.t, i, 0, "nothing makes what %s/{…} names: teach permissionWorld.object how", pattern)

	below := at.path
	if !w.isTenanted("POST", pattern) {
		below = ""
	}
	a := w.send("POST", below+collection, w.fillPlaceholders(w.rows[i].body, &permissionRequest{at: at, who: maker, own: true}),
		"Authorization", "Bearer "+maker.bearer)
	registration := map[string]any{}
	require.Less(w.t, a.status, 300, "POST %s%s as %s: %s", below, collection, maker.name, a.body)
	require.NoError(w.t, json.Unmarshal([]byte(a.body), &registration), a.body)

	if strings.HasSuffix(pattern, "/secrets") { // the answer has the key's id
		secrets := w.mustSend("GET", below+collection, "")["items"].([]any)
		return pathObject{id: secrets[len(secrets)-1].(map[string]any)["id"].(string)}
	}
	for _, name := range []string{"subscriptionId", "applicationId", "keyMappingId", "id", "name", "client_id", "issuer", "entity_id"} {
		if id, ok := registration[name].(string); ok && id != "" {
			return pathObject{id: id}
		}
	}
	w.t.Fatalf("POST %s%s says no id: %s", below, collection, a.body)
	return pathObject{}
}

func (w *permissionEnv) isTenanted(method, path string) bool {
	return slices.ContainsFunc(w.node.Routes, func(r httpapi.Route) bool { return r.Method == method && r.Path == path && r.Tenanted })
}

// pathOf fills a row's path parameters with objects created as maker. Set fresh if the request may change
// them.
func (w *permissionEnv) pathOf(at *permissionTenant, row *permission, maker *principal, fresh bool) (string, pathObject) {
	w.t.Helper()

	var pattern, path string
	var last pathObject
	for _, segment := range strings.Split(row.path, "/")[1:] {
		if !strings.HasPrefix(segment, "{") {
			pattern, path = pattern+"/"+segment, path+"/"+segment
			continue
		}

		key := at.id + " " + maker.name + " " + pattern
		record, ok := w.shared[key]
		last = record
		if pattern == "/admin/v1/tenants" && (!fresh || w.isTenanted(row.method, row.path)) {
			last = pathObject{id: at.id}
		} else if strings.HasSuffix(row.path, "/undelete") {
			last = w.createObject(at, pattern, path, maker)
			deleted := w.send("DELETE", at.path+path+"/"+encodePathID(last.id), "", "Authorization", "Bearer "+maker.bearer)
			require.Equal(w.t, http.StatusNoContent, deleted.status, deleted.body)
		} else if before, isDecision := statesBeforeDecisions[row.path]; isDecision {
			body := w.fillPlaceholders(`{"api":"{api}","client_id":"{spare}","state":"`+before+`"}`, &permissionRequest{at: at, who: maker, own: true})
			made := w.send("POST", at.path+path, body, "Authorization", "Bearer "+maker.bearer)
			var record struct{ ID string }
			require.NoError(w.t, json.Unmarshal([]byte(made.body), &record), made.body)
			last = pathObject{id: record.ID}
		} else if !ok || fresh {
			last = w.createObject(at, pattern, path, maker)
			if !fresh {
				w.shared[key] = last
			}
		}

		pattern, path = pattern+"/"+segment, path+"/"+encodePathID(last.id)
	}

	return path, last
}

// encodePathID encodes an ID for use in a path.
func encodePathID(id string) string {
	if strings.Contains(id, "/") {
		return "~" + base64.RawURLEncoding.EncodeToString([]byte(id))
	}
	return url.PathEscape(id)
}
