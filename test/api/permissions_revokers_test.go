package api

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const revocationsWithReceipt = "/admin/v1/revocations?wait=gateways"

// forEachRevoker runs a test with an admin token that only revokes, and with a client's token.
func forEachRevoker(t *testing.T, test func(t *testing.T, p *fakeProvider, revoker *Client)) {
	t.Parallel()
	for name, create := range map[string]func(p *fakeProvider) string{
		"admin token": func(p *fakeProvider) string {
			return text(p.create("tenants/default/admin-tokens", object{"name": "fraud", "revoke_only": true}), "token")
		},
		"token of the cluster": func(p *fakeProvider) string {
			return text(p.create("admin-tokens", object{"name": "fraud", "revoke_only": true}), "token")
		},
		"scope": func(p *fakeProvider) string {
			return p.createMachine("fraud", object{"scope": "keyraft:revoke"}).askOwnToken("scope", "keyraft:revoke")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newFakeProvider(t, nil)
			test(t, p, p.As("Bearer "+create(p)))
		})
	}
}

func TestARevokerEndsAPersonByHerProvidersSubject(t *testing.T) {
	forEachRevoker(t, func(t *testing.T, p *fakeProvider, revoker *Client) {
		asserted := p.workloadDoor(p.URL, object{"name": "same"})("84211")
		colleague, token := p.tokenAs("93", "bob"), p.tokenAs("84211", "erin")

		done := revoker.Expect(200, "POST", revocationsWithReceipt, object{"subject": "84211"})
		assert.Equal(t, true, done.JSON["complete"])
		assert.NotContains(t, done.Body, "erin")
		assert.False(t, p.isActiveToken(token))
		assert.True(t, p.isRevoked(asserted))
		assert.True(t, asksPassword(p.Open(t, authorizePath())), "her session goes on")
		assert.True(t, p.isActiveToken(colleague))

		revoker.Expect(200, "POST", revocationsWithReceipt, object{"subject": "has no account"})
		revoker.expectCLI(0, "token", "revoke", "--subject", "93", "--wait", "gateways")
		revoker.expectCLI(0, "token", "receipt")
		assert.False(t, p.isActiveToken(colleague))

		// A client or a user name that equals her subject is not she.
		for _, subject := range []string{"web", "alice"} {
			bystander, namesake := p.newBrowser(), p.tokenAs(subject, "x"+subject)
			expectAccountPage(t, p.openAccount(bystander))
			other := p.tokenAs("other", "other")
			revoker.Expect(200, "POST", revocationsWithReceipt, object{"subject": subject})
			assert.False(t, p.isActiveToken(namesake), subject)
			assert.True(t, p.isActiveToken(other), subject)
			expectAccountPage(t, bystander.Open(t, "/account"))
		}
	})
}

func TestARevokerCanDoNothingElse(t *testing.T) {
	forEachRevoker(t, func(t *testing.T, p *fakeProvider, revoker *Client) {
		token := p.tokenAs("93", "bob")
		for _, target := range []object{
			{"all": true}, {"client_id": "web"}, {"subject": "web"}, {"subject": "apikey:1"}, {"token": token}, {"key_id": "k"},
			{"application": "a"}, {"api_key": "k"}, {"root": "r"}, {"session": "s"}, {"subject": "93", "key_manager": "corp"},
		} {
			revoker.Expect(403, "POST", revocationsWithReceipt+"&force=true", target)
		}
		assert.True(t, p.isActiveToken(token))

		parameter := regexp.MustCompile(`\{[^}]+\}`)
		for _, route := range p.node.Routes {
			isManagement := strings.HasPrefix(route.Path, "/admin/") || strings.HasPrefix(route.Path, "/devportal/")
			if isManagement && route.Path != "/admin/v1/revocations" && route.Path != "/admin/v1/receipt" {
				answer := revoker.Send(route.Method, parameter.ReplaceAllString(route.Path, "default"), nil)
				assert.Contains(t, []int{400, 401, 403}, answer.Status, "%s %s", route.Method, route.Path)
			}
		}
		assert.NotEqual(t, true, revoker.Send("POST", "/oauth2/introspect", newForm("token", token)).JSON["active"])
	})
}

func TestOnlyAClientThatWasGivenTheBuiltInScopeRevokes(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	revoke := func(status int, token string) {
		t.Helper()
		s.As("Bearer "+token).Expect(status, "POST", "/admin/v1/revocations", object{"subject": "84211"})
	}

	s.patch("clients/web", 200, `{"scope":"openid keyraft:revoke","skip_consent":true}`)
	login := s.signIn(s.Open(t, authorizePath("scope", "openid keyraft:revoke")))
	revoke(403, text(s.redeem(200, callbackParams(t, login).Get("code")), "access_token"))

	job := s.createMachine("job", nil)
	before := proto.CloneOf(s.node.LocalView().Client("default", "job"))
	before.Scopes = []string{"keyraft:revoke"}
	s.storeAsBefore(&command.PutClient{Client: before, Expect: before.GetGeneration()})
	s.patch("clients/job", 200, `{"client_name":"Job"}`)
	revoke(403, job.askOwnToken("scope", "keyraft:revoke"))

	s.patch("clients/job", 200, `{"scope":"read"}`)
	s.patch("clients/job", 200, `{"scope":"keyraft:revoke"}`)
	revoke(200, job.askOwnToken("scope", "keyraft:revoke"))

	s.storeAsBefore(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "keyraft:revoke"}})
	s.patch("scopes/keyraft:revoke", 200, `{"description":"Our own"}`)
	revoke(403, job.askOwnToken("scope", "keyraft:revoke"))
}

func TestARevokerReachesNobodyByHerUserName(t *testing.T) {
	forEachRevoker(t, func(t *testing.T, p *fakeProvider, revoker *Client) {
		bystander := p.newBrowser()
		expectAccountPage(t, p.openAccount(bystander))
		done := revoker.Expect(200, "POST", revocationsWithReceipt, object{"subject": "alice"})
		assert.Zero(t, done.JSON["found"].(object)["users"])
		expectAccountPage(t, bystander.Open(t, "/account"))
	})
}

func TestAtLevel2ARevokingClientIsRefused(t *testing.T) {
	t.Parallel()
	client := object{"client_id": "fraud", "grant_types": []string{"client_credentials"}, "scope": "keyraft:revoke"}
	assert.Contains(t, newLevel2Fixture(t).Expect(400, "POST", "/admin/v1/clients", client).Body, "needs feature level 3")
}
