package upgrade

import (
	"net/url"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	clientsPath    = "/admin/v1/clients"
	scopesPath     = "/admin/v1/scopes"
	formerTokenURL = "https://id.example/token"
)

// level3 is the part of contents that feature level 3 has added.
type level3 struct {
	// HopService exchanges the tokens of HopCaller.
	HopCaller  proc.Client `json:"hop_caller"`
	HopService proc.Client `json:"hop_service"`

	RevokerToken  string      `json:"revoker_token"`
	RevokerClient proc.Client `json:"revoker_client"`

	// Moved is a client of the tenant that has taken over from a former server.
	Moved proc.Client `json:"moved"`

	OwnLogin ownLogin `json:"own_login"`
}

// fillLevel3 stores what feature level 3 has added, and notes the calls that show what each record means.
func (f *filler) fillLevel3() {
	if f.readLevel() < 3 {
		return
	}

	f.Level3 = &level3{}
	f.fillGrantedScopes()
	f.fillVersionBlocks()
	f.fillKeysAtSubscriptions()
	f.fillHop()
	f.fillRevokers()
	f.fillMovedTenant()
	f.fillOwnLogin()
	f.fillProviderHabits()
}

// checkLevel3 verifies what no call shows, and what also survives a restore.
func (s *site) checkLevel3(c *contents) {
	s.t.Helper()
	if c.Level3 == nil {
		return
	}

	s.checkHop(c)
	s.checkRevoker(c, s.issueTokenFor(c.Level3.RevokerClient, oauth.ScopeRevoke))
	s.checkFormerEndpoint(c)
	s.checkOwnLogin(c)
}

// checkLevel3InSameCluster verifies the admin token and the logins, which a restore ends.
func (s *site) checkLevel3InSameCluster(c *contents) {
	s.t.Helper()
	if c.Level3 == nil {
		return
	}

	s.checkRevoker(c, c.Level3.RevokerToken)
	s.checkAssertedLogins(c)
}

func (s *site) issueTokenFor(c proc.Client, scope string) string {
	s.t.Helper()
	return s.asClient(c).Await(200, "POST", "/oauth2/token", url.Values{"grant_type": {"client_credentials"}, "scope": {scope}}).
		Field("access_token")
}

// readClaims returns the claims of a JWT that the node has just issued.
func (s *site) readClaims(token string) (claims object) {
	s.t.Helper()
	parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
	require.NoError(s.t, err)
	require.NoError(s.t, parsed.UnsafeClaimsWithoutVerification(&claims))
	return claims
}

// operationsFor returns an operation for each scope, whose path is the name of that scope.
func (f *filler) operationsFor(scopes ...string) (operations []object) {
	for _, scope := range scopes {
		operations = append(operations, object{"method": "GET", "path": "/" + scope, "scopes": []string{f.named(scope)}})
	}
	return operations
}

// addClosedAPI stores an API that needs an approval, with new scopes and their operationsFor. It returns its path.
func (f *filler) addClosedAPI(name string, scopes ...string) string {
	for _, scope := range scopes {
		f.create(scopesPath, object{"name": f.named(scope)})
	}
	f.create(apisPath, object{
		"name": f.named(name), "context": "/" + f.named(name), "audience": "https://" + f.named(name) + ".example",
		"subscription": "approval", "api_keys": true, "operations": f.operationsFor(scopes...),
	})
	return apisPath + "/" + f.named(name)
}

// subscribe approves all scopes of an API, and returns the path of the subscription. holder is "application" or "client_id".
func (f *filler) subscribe(api, holder, id string) string {
	created := f.create(subscriptionsPath, object{"api": f.named(api), holder: id, "all_scopes": true})
	return subscriptionsPath + "/" + url.PathEscape(created.Field("id"))
}

// noteGet notes a call of the operation that needs a scope.
func (f *filler) noteGet(passes bool, by call, api, scope string) {
	by.Method, by.Path = "GET", "/"+f.named(api)+"/"+scope
	f.noteCall(passes, by)
}

// fillGrantedScopes stores an API that has gained one scope with its subscribers, one without them, and has lost a third.
func (f *filler) fillGrantedScopes() {
	path := f.addClosedAPI("depot", "count", "dropped")
	application, key := f.addCaller("warehouse")
	registered := f.addClient("", "registered", object{"scope": f.named("count")})
	subscriptions := []string{f.subscribe("depot", "application", application), f.subscribe("depot", "client_id", registered.ID)}

	viewer := f.add(applicationsPath, "id", object{"name": f.named("viewer")}).Field("id")
	f.subscribe("depot", "application", viewer)
	created := f.create(applicationsPath+"/"+viewer+"/keys", object{
		"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": []string{f.named("dropped")},
	})
	narrow := proc.Client{ID: created.Field("consumer_key"), Secret: created.Field("consumer_secret")}

	f.create(scopesPath, object{"name": f.named("granted")})
	f.create(scopesPath, object{"name": f.named("withheld")})
	f.Await(200, "PATCH", path, object{"operations": f.operationsFor("count")})
	f.Await(200, "PATCH", path+"?grant_new_scopes=true", object{"operations": f.operationsFor("count", "granted")})
	f.Await(200, "PATCH", path+"?grant_new_scopes=false", object{"operations": f.operationsFor("count", "granted", "withheld")})
	f.remove(scopesPath + "/" + f.named("dropped"))
	testwait.Until(f.t, "the deleted scope to leave its client", func() bool {
		return f.Await(200, "GET", clientsPath+"/"+narrow.ID, nil).Field("scope") == ""
	})

	for _, subscription := range subscriptions {
		f.keep(subscription, "state", "scopes", "all_scopes")
	}
	for _, scope := range []string{"count", "granted", "withheld"} {
		f.noteGet(scope != "withheld", call{Caller: "an approved application", Client: key}, "depot", scope)
		f.noteGet(scope == "count", call{Caller: "a client that names a scope", Client: registered}, "depot", scope)
		f.noteGet(false, call{Caller: "a key whose only scope was deleted", Client: narrow}, "depot", scope)
	}
}

// fillVersionBlocks stores two versions. The second leaves one subscriber out, and another is blocked at both.
func (f *filler) fillVersionBlocks() {
	path := f.addClosedAPI("fleet", "drive")
	applications, keys, subscriptions := map[string]string{}, map[string]proc.Client{}, map[string]string{}
	names := []string{"follower", "left-out", "banned"}
	for _, name := range names {
		applications[name], keys[name] = f.addCaller(name)
		subscriptions[name] = f.subscribe("fleet", "application", applications[name])
	}

	f.create(path+"/versions", object{
		"name": f.named("fleet2"), "context": "/" + f.named("fleet2"), "left_out": []string{"application/" + applications["left-out"]},
	})
	f.keep(apisPath+"/"+f.named("fleet2"), "succeeds", "left_out")
	f.Await(200, "PATCH", subscriptions["banned"], object{"state": "blocked"})

	for _, name := range names {
		f.noteGet(name != "banned", call{Caller: name, Client: keys[name]}, "fleet", "drive")
		f.noteGet(name == "follower", call{Caller: name, Client: keys[name]}, "fleet2", "drive")
	}
}

// fillKeysAtSubscriptions stores an API key that has followed a later subscription, but does not work at an open API.
func (f *filler) fillKeysAtSubscriptions() {
	f.addClosedAPI("maps", "route")
	f.add(apisPath, "name", object{"name": f.named("news"), "context": "/" + f.named("news"), "subscription": "open", "api_keys": true})
	application, _ := f.addCaller("imported")
	keys := applicationsPath + "/" + application + "/api-keys"
	limited := call{Caller: "an API key at subscriptions", Bearer: f.create(keys, object{"at_subscriptions": true}).Field("key")}
	plain := call{Caller: "an API key for all APIs", Bearer: f.create(keys, object{}).Field("key")}
	f.subscribe("maps", "application", application)

	f.noteGet(true, limited, "maps", "route")
	f.noteGet(false, limited, "news", "today")
	f.noteGet(true, plain, "news", "today")
}

func (f *filler) fillHop() {
	f.addClosedAPI("checkout", "order")
	f.addClosedAPI("payments", "charge", "refund")
	f.Level3.HopCaller = f.addClient("", "storefront", object{"scope": f.named("order")})
	f.subscribe("checkout", "client_id", f.Level3.HopCaller.ID)
	f.Level3.HopService = f.addClient("", "checkout", object{"hops": []object{{"from": f.named("order"), "to": f.named("charge")}}})
}

func (s *site) checkHop(c *contents) {
	s.t.Helper()
	token := s.issueTokenFor(c.Level3.HopCaller, "order-"+c.Name)
	exchange := func(status int, scope string) apitest.Response {
		return s.asClient(c.Level3.HopService).Await(status, "POST", "/oauth2/token", url.Values{
			"grant_type": {string(oauth.GrantTokenExchange)}, "scope": {scope + "-" + c.Name},
			"subject_token": {token}, "subject_token_type": {string(oauth.TypeAccessToken)},
		})
	}

	assert.Subset(s.t, s.readClaims(exchange(200, "charge").Field("access_token")), object{
		"sub": c.Level3.HopCaller.ID, "aud": "https://payments-" + c.Name + ".example", "scope": "charge-" + c.Name,
	})
	exchange(400, "refund")
}

func (f *filler) fillRevokers() {
	f.Level3.RevokerClient = f.addClient("", "fraud", object{"scope": oauth.ScopeRevoke})
	f.Level3.RevokerToken = f.create("/admin/v1/tenants/default/admin-tokens", object{"name": f.named("fraud"), "revoke_only": true}).
		Field("token")
}

// checkRevoker requires that a token which could only revoke people has gained no right, and lost none.
func (s *site) checkRevoker(c *contents, token string) {
	s.t.Helper()
	revoker, subject := s.As("Bearer "+token), newSubject()
	person := s.signInAtOwnLogin(c, subject, nil).Field("access_token")
	s.checkToken(c, "the token of a person", person, true)
	revoker.Await(200, "POST", "/admin/v1/revocations", object{"subject": subject})
	s.checkToken(c, "the token of a revoked person", person, false)

	revoker.Await(403, "POST", "/admin/v1/revocations", object{"client_id": c.Web.ID})
	revoker.Await(403, "GET", "/admin/v1/users", nil)
}

// fillMovedTenant stores a tenant with the endpoints of a former server, and with a record for the built-in scope of revokers.
func (f *filler) fillMovedTenant() {
	tenant := "/t/" + f.named("moved")
	f.add("/admin/v1/tenants", "id", object{
		"id": f.named("moved"), "former_token_endpoint": formerTokenURL, "former_userinfo_endpoint": "https://id.example/me",
	})
	f.add(tenant+scopesPath, "name", object{"name": oauth.ScopeRevoke, "description": "Ends the logins of people"})
	f.Level3.Moved = f.addClient(tenant, "moved", nil)
	f.issueToken(tenant, f.Level3.Moved) // waits for the tenant's signing key
}

func (s *site) checkFormerEndpoint(c *contents) {
	s.t.Helper()
	key := testproof.New(s.t)
	send := func(named, nonce string) apitest.Response {
		return apitest.RetryUnavailable(200, func() apitest.Response {
			claims := testproof.NewClaims("POST", named, s.now().Unix())
			if nonce != "" {
				claims["nonce"] = nonce
			}
			return s.asClient(c.Level3.Moved).
				Send("POST", "/t/moved-"+c.Name+"/oauth2/token", "grant_type=client_credentials", "DPoP", key.SignProof(s.t, claims))
		})
	}

	nonce := send(formerTokenURL, "").Header.Get("DPoP-Nonce")
	assert.Equal(s.t, "DPoP", send(formerTokenURL, nonce).Field("token_type"))
	assert.Equal(s.t, "invalid_dpop_proof", send("https://id.example/other", nonce).Field("error"))
}
