package api

import (
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
)

// checkIDJAGsOfAgents lets agents of the default tenant get ID-JAGs for an agent of another tenant, and ends
// their tokens in every way. acme is that tenant's administrator.
func checkIDJAGsOfAgents(s idJAGProvider, acme *Client, edge *gatewayFixture) {
	s.create("users", jsonObject{"username": "owner"})
	acme.Await(201, "POST", "/admin/v1/users", jsonObject{"username": "owner"})
	taker := acme.newAgent("taker", "owner",
		jsonObject{"grant_types": []oauth.GrantType{oauth.GrantJWTBearer}, "resources": []string{chatAPI}})
	s.turnOn("id_jag", "default", "acme")
	browser, end := s.newBrowser(), time.Now().Unix()+280
	for id, stop := range map[string]func(id, jag string){
		"stopped-agent":  func(id, _ string) { s.Await(200, "POST", "/admin/v1/agents/"+id+"/stop", nil) },
		"owned-agent":    func(_, _ string) { s.Await(200, "POST", "/admin/v1/stops", jsonObject{"user": "owner"}) },
		"revoked-agent":  func(id, _ string) { s.Await(200, "POST", "/admin/v1/revocations", jsonObject{"client_id": id}) },
		"disabled-agent": func(id, _ string) { s.patch("clients/"+id, 200, `{"enabled":false}`) },
		"deleted-agent":  func(id, _ string) { s.Await(204, "DELETE", "/admin/v1/agents/"+id, nil) },
		"stopped-tree":   func(_, jag string) { acme.Await(200, "POST", "/admin/v1/stops", jsonObject{"token": jag}) },
	} {
		agent := s.newAgent(id, "owner", jsonObject{
			"expires_at": end, "redirect_uris": []string{callback}, "scope": "openid", "skip_consent": true,
		})
		s.create("cross-app-rules", jsonObject{
			"name": id, "client_id": id, "audience": acme.BaseURL, "audience_client_id": taker.id,
			"resources": []string{chatAPI}, "scopes": []string{"read"}, "all_users": true,
		})
		login := agent.Await(200, "POST", "/oauth2/token", codeForm(s.signInAs(browser, "alice", "client_id", id, "scope", "openid")))
		jag := agent.Await(200, "POST", "/oauth2/token", idJAGForm(login.Field("id_token"), "audience", acme.BaseURL)).Field("access_token")
		agent.Expect(400, "POST", "/oauth2/revoke", "token="+jag) // a 200 would say that it has ended
		expectMembers(s.t, id+": the ID-JAG", jwtClaims(s.t, jag), jsonObject{"act": jsonObject{"sub": id}, "exp": end})
		last, _ := s.Await(200, "GET", "/admin/v1/agents/"+id, nil).JSON["last_token"].(map[string]any)
		expectMembers(s.t, id+": the last token", last, jsonObject{"id": jwtClaims(s.t, jag)["jti"], "audience": []string{acme.BaseURL}})
		token := taker.Await(200, "POST", "/oauth2/token", assertionForm(jag)).Field("access_token")
		expectMembers(s.t, id+": the token", jwtClaims(s.t, token),
			jsonObject{"act": jsonObject{"sub": taker.id, "act": jsonObject{"iss": s.issuer, "sub": id}}})
		edge.awaitReason("", core.Request{Token: token})

		stop(id, jag)
		expectMembers(s.t, id, taker.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON, jsonObject{"active": false})
		edge.awaitReason(core.Revoked, core.Request{Token: token})
		expectTokenError(taker.Client, id, "invalid_grant", assertionForm(jag))
	}
}
