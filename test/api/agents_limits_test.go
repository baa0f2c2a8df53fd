package api

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/crypto/bcrypt"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// expectTold checks that the request gets invalid_client, and that the description has the text.
func expectTold(t *testing.T, c *Client, path string, form url.Values, want string) {
	t.Helper()
	got := c.Send("POST", path, form)
	assert.Equal(t, 401, got.Status, "%s: %.300s", path, got.Body)
	assert.Equal(t, "invalid_client", got.Field("error"), path)
	assert.Contains(t, got.Field("error_description"), want, path)
}

const (
	toldNothing = "client authentication failed"
	toldStopped = "its tokens are revoked; stop working"
	toldEnded   = "has reached its end"
)

// testAgentsAreTold checks that only valid credentials reveal why an agent gets no tokens.
func testAgentsAreTold(t *testing.T, f agentFixture) {
	own := newForm("grant_type", "client_credentials")
	agent, owned := f.newAgent("told", "alice", nil), f.newAgent("told-of-owner", f.newPerson("leaver"), nil)
	child, ended := agent.startChild(), agent.startChild()
	// a sweep deletes a child that ended a day ago
	f.Expect(200, "PATCH", "/admin/v1/agents/"+ended.id, jsonObject{"expires_at": time.Now().Unix() - 60})
	expectTold(t, ended.Client, "/oauth2/token", own, "ask the agent that started it")
	f.Expect(200, "POST", "/admin/v1/agents/told/stop", nil)
	f.Expect(204, "DELETE", "/admin/v1/users/"+f.userID("leaver"), nil)
	for want, a := range map[string]testAgent{
		toldStopped: agent, "the agent that started it was stopped": child, "with all agents of its owner": owned,
	} {
		for _, path := range []string{"/oauth2/token", "/oauth2/agents"} {
			expectTold(t, a.Client, path, own, want)
			expectTold(t, f.AsClient(a.id, "wrong"), path, own, toldNothing)
		}
	}
	plain := f.asAgent(f.create("clients", jsonObject{"grant_types": []string{"client_credentials"}, "enabled": false}))
	expectTold(t, plain.Client, "/oauth2/token", own, toldNothing)

	const secret = "a secret from another server, with its slow hash"
	hash, _ := bcrypt.GenerateFromPassword([]byte(secret), bcrypt.MinCost)
	f.create("clients", jsonObject{"client_id": "imported", "grant_types": []string{"client_credentials"}, "client_secret_hash": string(hash)})
	f.newAgent("imported", "alice", nil)
	f.Expect(200, "POST", "/admin/v1/agents/imported/stop", nil)
	expectTold(t, f.AsClient("imported", secret), "/oauth2/token", own, toldStopped)
	expectTold(t, f.AsClient("imported", "wrong"), "/oauth2/token", own, toldNothing)

	f.newAgent("public", "alice", jsonObject{"token_endpoint_auth_method": "none", "redirect_uris": []string{callback}})
	refresh := newForm("client_id", "public", "grant_type", "refresh_token", "refresh_token", "x")
	f.Expect(200, "PATCH", "/admin/v1/agents/public", `{"expires_at":1}`)
	expectTold(t, f.As(""), "/oauth2/token", refresh, toldNothing)
	f.Expect(200, "POST", "/admin/v1/agents/public/stop", nil)
	expectTold(t, f.As(""), "/oauth2/token", refresh, toldNothing)
}

// testAgentsWithKeysAreTold covers client assertions and the JWTs of workloads.
func testAgentsWithKeysAreTold(t *testing.T, f agentFixture) {
	const platform = "https://jobs.example"
	key, stranger := testproof.New(t), testproof.New(t)
	jwks := json.RawMessage(key.JWKS(t, "k1"))
	f.newAgent("signer", "alice", jsonObject{"token_endpoint_auth_method": "private_key_jwt", "jwks": jwks})
	f.newAgent("job", "alice", jsonObject{"token_endpoint_auth_method": oauth.AuthWorkloadJWT})
	f.create("trusted-issuers", jsonObject{"issuer": platform, "jwks": jwks, "client_id": "job"})
	for id, issuer := range map[string]string{"signer": "signer", "job": platform} {
		sign := func(k *testproof.Key, age int64) url.Values {
			at := time.Now().Unix() - age
			claims := jsonObject{"iss": issuer, "sub": id, "aud": f.issuer, "jti": rand.Text(), "iat": at, "exp": at + 120}
			assertion := k.Sign(t, jsonObject{"alg": "ES256", "kid": "k1"}, claims)
			return newForm("token", "x", "client_assertion_type", oauth.ClientAssertionJWT, "client_assertion", assertion)
		}
		const path = "/oauth2/introspect" // only the authentication refuses an agent here
		f.As("").Await(200, "POST", path, sign(key, 0))
		f.Expect(200, "PATCH", "/admin/v1/agents/"+id, `{"expires_at":1}`)
		expectTold(t, f.As(""), path, sign(key, 0), toldEnded)
		f.Expect(200, "POST", "/admin/v1/agents/"+id+"/stop", nil)
		expectTold(t, f.As(""), path, sign(key, 0), toldStopped)
		for _, form := range []url.Values{sign(stranger, 0), sign(key, 1000)} {
			got := f.As("").Send("POST", path, form)
			assert.Equal(t, 401, got.Status, "%s, without a valid JWT: %s", id, got.Body)
			assert.NotContains(t, got.Body, "agent", "%s, without a valid JWT", id)
		}
	}
}

// testAgentConsent checks what the consent page says of an agent, and that nobody is asked after the agent's end.
func testAgentConsent(t *testing.T, f agentFixture) {
	const ofOther, passesOn = "belongs to another person", "pass your access on"
	f.newAgent("her-helper", "alice", jsonObject{"redirect_uris": []string{callback}, "purpose": "Sorts mail", "may_start_agents": false})
	f.newAgent("his-helper", f.newPerson("colleague"), jsonObject{"redirect_uris": []string{callback}, "expires_at": "2099-01-01T00:00:00Z"})
	b := f.newBrowser()
	page := b.SubmitForm(t, b.Open(t, authorizePath("client_id", "her-helper", "scope", "read")), "username", "alice", "password", phrase)
	expectTexts(t, page, "is an agent", "Sorts mail")
	assert.NotContains(t, page.Text, ofOther, "her own agent")
	assert.NotContains(t, page.Text, passesOn, "her own agent")
	request := authorizePath("client_id", "his-helper", "scope", "read")
	page = b.Open(t, request)
	expectTexts(t, page, ofOther, passesOn, "2099-01-01")
	f.Expect(200, "PATCH", "/admin/v1/agents/his-helper", `{"expires_at":1}`)
	late, next := b.SubmitForm(t, page, "decision", "allow"), b.Open(t, request)
	assert.Equal(t, 400, late.Status)
	assert.Equal(t, 400, next.Status)
}

// testAgentKeepsItsName lets a self-registered agent try to update its registration.
func testAgentKeepsItsName(t *testing.T, f agentFixture) {
	invitation := f.create("initial-access-tokens", jsonObject{})
	f.Expect(200, "PUT", "/admin/v1/registration-policy", `{"grant_types":["client_credentials"],"scopes":["read"]}`)
	body := jsonObject{"client_name": "Desk", "grant_types": []string{"client_credentials"}}
	registration := f.As("Bearer "+text(invitation, "token")).Expect(201, "POST", "/oauth2/register", body)
	id := registration.Field("client_id")
	f.newAgent(id, "alice", jsonObject{"name": "Watched", "scope": "read"})
	body["client_id"] = id
	body["client_name"] = "Payroll"
	f.As("Bearer "+registration.Field("registration_access_token")).Expect(401, "PUT", "/oauth2/register/"+id, body)
	name := f.Expect(200, "GET", "/admin/v1/agents/"+id, nil).Field("name")
	assert.Equal(t, "Watched", name, "the agent has renamed itself to %q", name)
}

// testStopByAddress stops a person whom another issuer knows only by her address.
func testStopByAddress(t *testing.T, f agentFixture) {
	s := idJAGReceiver{fixture: f.fixture, key: testproof.New(t)}
	const issuer = "https://mail.example"
	f.create("trusted-issuers", jsonObject{"issuer": issuer, "jwks": json.RawMessage(s.key.JWKS(t, "k1")), "token_exchange": true})
	holder := f.newAgent("holder", "alice", nil)
	addUser := func(name, address string, verified bool) (external, own string) {
		f.create("users", jsonObject{"username": name, "email": address, "email_verified": verified})
		asserted := s.signAs("JWT", jsonObject{"iss": issuer, "sub": strings.ToLower(address), "client_id": nil, "resource": nil})
		return holder.exchange(asserted, "subject_token_type", agentJWT), f.newAgent("of-"+name, name, nil).ownToken()
	}
	for name, typed := range map[string]string{"heidi": "heidi", "ivan": "ivan@mail.example"} {
		external, own := addUser(name, name+"@Mail.example", true)
		f.stop("stops", jsonObject{"user": typed})
		f.expectTokens(core.Revoked, external, own)
	}
	victim, _ := addUser("mallory", "victim@mail.example", false)
	f.stop("stops", jsonObject{"user": "mallory"})
	external, own := addUser("judy", "team@mail.example", true)
	addUser("karl", "team@mail.example", true)
	f.Expect(400, "POST", "/admin/v1/stops", jsonObject{"user": "team@mail.example"})
	f.expectTokens("", victim, external, own)
}

// TestCreationsAreLimited checks the hourly limits on child agents and API keys.
func TestCreationsAreLimited(t *testing.T) {
	t.Parallel()
	s := newFixtureWith(t, map[string]string{"dev": "true", "limits-child-agents": "2", "limits-new-api-keys": "2"}, http.DefaultClient)
	expectLimit := func(got Response) {
		t.Helper()
		wait, _ := strconv.Atoi(got.Header.Get("Retry-After"))
		assert.Equal(t, 429, got.Status, "above the limit: %s", got.Body)
		assert.GreaterOrEqual(t, wait, 1, "above the limit")
		assert.LessOrEqual(t, wait, 3600, "above the limit")
	}
	top := s.newAgent("busy", "alice", nil)
	child := top.startChild()
	top.Expect(200, "POST", "/oauth2/agents/stop", newForm("agent_id", child.startChild().id))
	expectLimit(top.Send("POST", "/oauth2/agents", "name=more"))
	expectLimit(child.Send("POST", "/oauth2/agents", "name=more"))
	top.Expect(200, "POST", "/oauth2/agents/stop", newForm("agent_id", child.id))
	s.newAgent("calm", "alice", nil).startChild()
	alone := s.newAgent("alone", "alice", jsonObject{"may_start_agents": false})
	for range 3 {
		got := alone.Send("POST", "/oauth2/agents", "name=more")
		assert.Equal(t, "unauthorized_client", got.Field("error"), "an agent that may start no agents: %d %s", got.Status, got.Body)
	}
	acme := s.createTenant("acme")
	acme.Await(201, "POST", "/admin/v1/users", jsonObject{"username": "alice"})
	acme.newAgent("busy", "alice", nil).startChild()

	s.create("apis", jsonObject{"name": "orders", "subscription": "open", "context": "/orders"})
	developer, body := s.createDeveloper(), jsonObject{"apis": []string{"orders"}}
	keys := developer.createApp("Shop") + "/api-keys"
	id := developer.Expect(201, "POST", keys, body).Field("id")
	id = developer.Expect(200, "POST", keys+"/"+id+"/regenerate", nil).Field("id")
	expectLimit(developer.Send("POST", keys+"/"+id+"/regenerate", nil))
	expectLimit(developer.Send("POST", developer.createApp("Other")+"/api-keys", body))
	developer.Expect(204, "DELETE", keys+"/"+id, nil)
	for range 3 {
		s.Expect(201, "POST", keys, body)
	}
}
