package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/tokens"
)

// TestClusterKeysRotate checks that existing values stay valid after each key rotates, and new values use the
// new key. An emergency rotation invalidates codes, cookies and tokens, but stored sealed values stay readable.
func TestClusterKeysRotate(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret, _, _ := s.enrollFactors()
	opaque := s.create("clients", map[string]any{
		"client_id": "rows", "grant_types": []string{"client_credentials"}, "scope": "read", "access_token_format": "opaque",
	})
	rows, _ := opaque["client_secret"].(string)
	row := func() string {
		token, _ := s.AsClient("rows", rows).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").
			JSON["access_token"].(string)
		return token
	}
	active := func(token string) {
		t.Helper()
		got := s.AsClient("rows", rows).Await(200, "POST", "/oauth2/introspect", "token="+token).JSON
		assert.Equal(t, true, got["active"], "a token of before")
	}
	code := func(b *testbrowser.Browser) string {
		t.Helper()
		return s.giveConsent(b, b.Open(t, authorizePath("scope", "openid offline_access"))).Get("code")
	}
	rotate := func(name, body string) map[string]any {
		t.Helper()
		return s.Await(200, "POST", "/admin/v1/cluster/keys/"+name+"/rotate", body).JSON
	}
	before := row()
	refresh, _ := s.redeem(200, code(s.Browser))["refresh_token"].(string)
	waiting := code(s.Browser)
	for _, name := range []string{"hash", "tag", "code", "nonce"} {
		got := rotate(name, "")
		assert.Equal(t, 2.0, got["version"])
		assert.Equal(t, "active", got["state"])
	}
	active(before)
	active(row())
	s.redeem(200, waiting)
	refresh, _ = s.webToken(200, "grant_type", "refresh_token", "refresh_token", refresh)["refresh_token"].(string)
	waiting = code(s.Browser) // the session stays valid too

	rotate("code", `{"emergency":true}`)
	s.redeem(400, waiting)
	loginPage := s.Open(t, authorizePath())
	assert.Nil(t, loginPage.ExternalURL, "the old session must have ended")
	require.NotEmpty(t, loginPage.Forms)
	assert.Equal(t, "/login", loginPage.Forms[0].Action)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", refresh)
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	s.redeem(200,
		s.giveConsent(b, b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second)))).Get("code"))

	var states, gossip []string
	for _, k := range s.Await(200, "GET", "/admin/v1/cluster/keys", nil).JSON["items"].([]any) {
		switch k := k.(map[string]any); k["name"] {
		case "code":
			states = append(states, k["state"].(string))
		case "gossip", "gateway-gossip":
			gossip = append(gossip, k["state"].(string))
		}
	}
	assert.Equal(t, "retired retired active", strings.Join(states, " "), "the versions of code are %v", states)
	assert.Equal(t, "active active", strings.Join(gossip, " "), "the keys of gossip are %v", gossip)
	for _, bad := range []string{"pairwise", "gossip", "x"} {
		s.Await(400, "POST", "/admin/v1/cluster/keys/"+bad+"/rotate", "{}")
	}
	before = row()
	rotate("hash", `{"emergency":true}`)
	active(before)
	s.Await(400, "POST", "/admin/v1/cluster/keys/ca/rotate", `{"emergency":true}`)
	if got := rotate("ca", ""); got["version"] != 2.0 {
		t.Errorf("the new CA is %v, want version 2", got)
	}
}

func TestRetiredTagKeyForgesNoRefreshToken(t *testing.T) {
	t.Parallel()
	s := newDirectoryFixture(t)
	stolen := s.node.LocalView()
	s.Await(200, "POST", "/admin/v1/cluster/keys/tag/rotate", `{"emergency":true}`)
	genuine := text(s.passwordLogin(200, "alice", phrase, "openid offline_access"), "refresh_token")
	refresh := tokens.NewRefreshTokens(s.node.ClusterKeys)
	grant, err := refresh.FamilyID(s.node.LocalView(), genuine)
	require.NoError(t, err)
	forged, _, err := refresh.AppendToken(nil, stolen, grant, 9)
	require.NoError(t, err)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", string(forged))
	s.webToken(200, "grant_type", "refresh_token", "refresh_token", genuine)
}

func TestEmergencyRotationEndsWhatAForgeryMayHaveBought(t *testing.T) {
	t.Parallel()
	for name, endsTokens := range map[string]bool{"code": true, "tag": true, "hash": false, "nonce": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newDirectoryFixture(t)
			s.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
			jobs := s.Await(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"jobs","grant_types":["client_credentials"]}`).JSON
			asJobs := s.AsClient("jobs", text(jobs, "client_secret"))
			ofAcme := asJobs.Await(200, "POST", "/t/acme/oauth2/token", "grant_type=client_credentials").JSON
			ofAlice := s.passwordLogin(200, "alice", phrase, "openid offline_access")
			isAccepted := func(below string, answer map[string]any) any {
				return s.Await(200, "POST", below+"/admin/v1/explain", map[string]any{"token": answer["access_token"]}).JSON["accepted"]
			}

			s.Await(200, "POST", "/admin/v1/cluster/keys/"+name+"/rotate", `{"emergency":true}`)

			assert.Equal(t, !endsTokens, isAccepted("", ofAlice), "a user's token")
			assert.Equal(t, !endsTokens, isAccepted("/t/acme", ofAcme), "a token of another tenant")
			assert.Equal(t, true, isAccepted("", s.passwordLogin(200, "alice", phrase, "openid")), "a later token")
		})
	}
}
