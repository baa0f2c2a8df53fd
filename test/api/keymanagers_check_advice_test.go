package api

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/check"
)

func TestCheckBeginsWithAVerdictAndRepeatsNoHint(t *testing.T) {
	t.Parallel()
	f, _ := newShapeFixture(t, tokenShape{jwt: `"iss":ISS,"iat":IAT,"exp":EXP,"client_id":"shop","scope":"read","aud":"https://orders.example"`})

	got := f.runCLI("key-manager", "check", "corp")

	assert.Equal(t, 0, got.code, got.out)
	verdict, _, _ := strings.Cut(got.out, "\n")
	assert.Equal(t, "Machines can call your APIs with this server's tokens, and users are untested.", verdict)
	assert.Equal(t, 1, strings.Count(got.out, "let a user sign in"))
	assert.Contains(t, got.err, "limitations, which keep no token from working: registration")
}

func TestCheckOfADisabledKeyManagerPromisesNoCall(t *testing.T) {
	t.Parallel()
	f, _ := newShapeFixture(t, tokenShape{jwt: `"iss":ISS,"iat":IAT,"exp":EXP,"client_id":"shop","scope":"read","aud":"https://a.example"`})
	f.Expect(200, "PATCH", corpManager, object{"enabled": false})

	verdict := f.check(nil)["verdict"]

	assert.False(t, verdict.OK)
	assert.Equal(t, "This key manager is disabled, so none of its tokens is accepted.", verdict.Detail)
}

func TestIntrospectionOfKeyraftsOwnTokenProvesNothing(t *testing.T) {
	t.Parallel()
	f, _ := newShapeFixture(t, tokenShape{answer: `"client_id":"shop","iat":IAT,"exp":EXP,"scope":"read","aud":"https://orders.example"`})
	f.expectCLI(1, "key-manager", "check", "corp", "--save")

	steps := f.check(nil)

	assert.False(t, steps["verdict"].OK)
	for _, step := range []string{"introspection", "gateway", "api"} {
		assert.Equal(t, check.WorksUntested, steps[step].Works, step)
		assert.Contains(t, steps[step].Command, "--client-id", step)
	}
}

func TestCheckComparesAUsersTokenWithThatOfKeyraftsOwnClient(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	f.server.change(func() {
		f.server.clients["keyraft"]["scope"] = "read"
		f.server.tokens["HERTOKENHERTOKENHERTOKENHE"] = object{"active": true, "client_id": "web", "scope": "read", "username": "ann"}
	})

	steps := f.check(object{"client_id": "web", "client_secret": "web-secret", "token": "HERTOKENHERTOKENHERTOKENHE"})

	assert.Contains(t, steps["user_api"].Settings["user_marks"], "username", "%+v", steps["user_api"])
}

func TestCheckProposesTheOtherWayToSendASecret(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{postOnly: true})

	steps := f.check(nil)

	assert.Equal(t, check.WorksYes, steps["access_token"].Works)
	assert.Contains(t, steps["client_secret"].Fix, "client_secret_post")
}

func TestSignInOfTheCheckUsesTheClientForUsersAndANonce(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	f.Expect(200, "PATCH", corpManager, object{"endpoints": object{"authorize": f.server.URL + "/authorize"}})

	begun := f.Expect(200, "POST", corpManager+"/check/sign-in",
		object{"client_id": "shop", "client_secret": "secret", "user_client_id": "spa", "scopes": []string{"openid"}})

	request, err := url.Parse(begun.Field("url"))
	require.NoError(t, err)
	assert.Equal(t, "spa", request.Query().Get("client_id"))
	assert.NotEmpty(t, request.Query().Get("nonce"))
	assert.Equal(t, "user_client_id", f.Expect(400, "POST", corpManager+"/check", `{"user_client_secret":"alone"}`).Field("field"))
}

func TestCheckGivesTheCommandForATrustedIssuer(t *testing.T) {
	t.Parallel()
	const dated = `"iss":ISS,"iat":IAT,"exp":EXP,`
	dex := tokenShape{jwt: dated + `"sub":"CgNhbm4","aud":"web","at_hash":"x","email":"ann@corp.example","email_verified":true`}
	for name, tt := range map[string]struct {
		access, id tokenShape
		isPerson   bool
	}{
		"Dex":               {access: dex, isPerson: true},
		"Kubernetes 1.34.3": {access: tokenShape{jwt: dated + `"sub":"system:serviceaccount:shop:default","aud":["sts"]`}},
		"Vault 2.0.1":       {access: tokenShape{answer: `"sub":"7"`}, id: dex, isPerson: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, server := newShapeFixture(t, tokenShape{})
			f.Expect(200, "PATCH", corpManager, `{"endpoints":{"introspect":null}}`)
			f.Expect(201, "POST", "/admin/v1/users", `{"username":"ann@corp.example"}`)
			token, idToken := server.mint(tt.access), server.mint(tt.id)

			steps := f.check(object{"token": token, "id_token": idToken})

			assert.Contains(t, steps["verdict"].Detail, "trusted issuer")
			assert.Equal(t, tt.isPerson, strings.Contains(steps["trusted_issuer"].Command, "--map-to-user"))
			f.paste(steps["trusted_issuer"].Command)
			if idToken != "" {
				token = idToken
			}
			gate := f.Expect(201, "POST", "/admin/v1/clients", object{
				"client_id": "gate", "grant_types": []string{agentExchange}, "scope": "read", "skip_consent": true,
			})
			f.AsClient("gate", gate.Field("client_secret")).Expect(200, "POST", "/oauth2/token",
				newForm("grant_type", agentExchange, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:jwt"))
		})
	}
}

func TestCheckTellsTheOpaqueTokensOfTwoServersApart(t *testing.T) {
	t.Parallel()
	const anything = `[A-Za-z0-9._~+/=-]`
	for name, tt := range map[string]struct{ prefix, rival string }{
		"by their length":              {"AT-1-ticket-", anything + "{30}"},
		"without the other's prefix":   {"", "AT-" + anything + "+"},
		"by a change of the other one": {"AT-1-", anything + "{30}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newHabitFixture(t, habits{tokenPrefix: tt.prefix})
			f.Expect(201, "POST", "/admin/v1/key-managers", object{
				"name": "first", "type": "oidc", "issuer": "https://first.example", "self_validate_jwt": false,
				"endpoints": object{"introspect": f.server.URL + "/introspect"}, "token_handling": []object{{"kind": "custom", "value": tt.rival}},
			})

			for range 2 {
				if found := f.check(nil)["gateway"]; !found.OK {
					require.NotEmpty(t, found.Command, "%+v", found)
					f.paste(found.Command + " --yes")
				}
			}

			assert.Equal(t, check.WorksYes, f.check(nil)["gateway"].Works)
		})
	}
}
