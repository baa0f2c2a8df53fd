package api

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestStoppingATreeByItsIDReachesAnotherServersToken(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.trustWorld(otherIssuer)
	gate := f.addExchanger()
	for _, path := range []string{"stops", "revocations"} {
		for _, issuer := range []string{f.world.URL, otherIssuer} {
			id := path + issuer
			jwt := f.jwt(object{"iss": issuer, "aud": "sts", "jti": id})
			token, kept := gate.exchangeJWT(200, jwt), gate.exchangeJWT(200, f.jwt(object{"iss": issuer, "aud": "sts"}))
			f.Expect(200, "POST", "/admin/v1/"+path, object{"root": id})
			f.expect(core.Revoked, token, id)
			f.expect("", kept, "another tree")
			gate.exchangeJWT(400, jwt)
		}
		f.expect(core.Revoked, f.jwt(object{"jti": path + f.world.URL}), "the token itself")
	}
}

const otherIssuer = "https://other.example"

func (c *Client) exchangeJWT(status int, jwt string) string {
	c.t.Helper()
	return c.Expect(status, "POST", "/oauth2/token", agentExchangeForm(jwt, "subject_token_type", agentJWT)).Field("access_token")
}

func TestNoReceiptIsCompleteForATokenThatItsServerDoesNotKnow(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	token := f.opaque("abc", object{"scope": "read", "exp": time.Now().Unix() + 600})
	got := revokeAndWait(&f.Client, object{"key_manager": "world", "token": "world_ab"})
	assert.Equal(t, false, got["complete"])
	assert.Empty(t, got["ended"])
	f.expect(core.Revoked, f.opaque("ab", object{"scope": "read"}), "the text is revoked all the same")
	assert.Equal(t, true, revokeAndWait(&f.Client, object{"key_manager": "world", "token": token})["complete"])
}

func TestANoticeEndsItsTokenWhateverTypeItNames(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	server, gate := f.As("Bearer "+text(f.create("key-managers/world/notify-credential", nil), "credential")), f.addExchanger()
	for _, kind := range []string{"JWT", "Default", ""} {
		jwt, opaque := f.jwt(object{"jti": "id" + kind, "aud": "sts"}), f.opaque("a"+kind, object{"scope": "read"})
		exchanged := gate.exchangeJWT(200, jwt)
		for sent, token := range map[string]string{"id" + kind: jwt, opaque: opaque} {
			f.expect("", token, sent)
			server.Expect(200, "POST", "/internal/data/v1/notify", object{
				"type": "token_revocation", "accessToken": sent, "tokenType": kind, "expiryTime": time.Now().Add(time.Hour).UnixMilli(),
			})
			f.expect(core.Revoked, token, sent)
		}
		f.expect(core.Revoked, exchanged, "exchanged from id"+kind)
	}
	feed := f.Expect(200, "GET", "/gateway/v1/revocations?since=0", nil).Body
	assert.NotContains(t, feed, "world_a")
	assert.Contains(t, feed, `"idJWT"`)
}

func TestANoticePublishesNoTokenThatAPatternKnows(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_handling": []object{{"kind": "custom", "value": "world_.+"}}})
	server := f.As("Bearer " + text(f.create("key-managers/world/notify-credential", nil), "credential"))
	token := f.opaque("a", object{"scope": "read"})
	f.expect("", token, "before the notice")
	server.Expect(200, "POST", "/internal/data/v1/notify", object{
		"type": "token_revocation", "accessToken": token, "tokenType": "JWT", "expiryTime": time.Now().Add(time.Hour).UnixMilli(),
	})
	f.expect(core.Revoked, token, "after the notice")
	assert.NotContains(t, f.Expect(200, "GET", "/gateway/v1/revocations?since=0", nil).Body, token)
}

// withAlgorithm returns a JWT with another header. Only a server that introspects it can tell that the signature does not fit.
func withAlgorithm(jwt, alg string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"`+alg+`"}`)) + jwt[strings.Index(jwt, "."):]
}

func TestAJWTThatOnlyItsServerCanVerifyKeepsItsLimitsAndItsID(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false,"token_handling":[{"kind":"reference","value":"eyJ"}]}`)
	active := func(jwt, alg string) string {
		jwt = withAlgorithm(jwt, alg)
		f.answers.Store(jwt, object{"active": true, "scope": "read"})
		return jwt
	}
	jwt := f.jwt(nil)
	f.expect("", active(jwt, "HS256"), "plain")
	f.awaitReason(core.Bound, core.Request{Token: active(f.jwt(object{"cnf": object{"jkt": strings.Repeat("A", 43)}}), "HS256")})
	f.awaitReason(core.Inactive, core.Request{Token: active(f.jwt(object{"sub": 7}), "HS256")})
	f.awaitReason(core.Inactive, core.Request{Token: active(strings.Replace(jwt, ".", "..", 1), "HS256")})
	revokeAndWait(&f.Client, object{"key_manager": "world", "token": active(jwt, "HS256")})
	f.expect(core.Revoked, active(jwt, "HS384"), "another text with its jti")

	jwt = f.jwt(nil)
	server := f.As("Bearer " + text(f.create("key-managers/world/notify-credential", nil), "credential"))
	server.Expect(200, "POST", "/internal/data/v1/notify", object{
		"type": "token_revocation", "accessToken": active(jwt, "HS256"), "expiryTime": time.Now().Add(time.Hour).UnixMilli(),
	})
	f.expect(core.Revoked, active(jwt, "HS384"), "after a notice")
}

func TestAnIntrospectedTokenCountsFromItsEarlierLogin(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "bob"})
	later := time.Now().Unix() + 20
	for want, told := range map[core.Reason]int64{"": later, core.Revoked: later - 600} {
		jwt := f.jwt(object{"sub": "bob", "iat": later, "auth_time": later})
		f.answers.Store(jwt, object{"active": true, "scope": "read", "auth_time": told})
		f.expect(want, jwt, "the answer has the earlier login")
	}
}

func TestAnIntrospectionMakesNoJWTLookNewerOrValidSooner(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	now := time.Now().Unix()
	older, early := f.jwt(object{"sub": "ann", "iat": now - 100}), f.jwt(object{"nbf": now + 300})
	f.answers.Store(older, object{"active": true, "scope": "read", "iat": now + 20})
	f.answers.Store(early, object{"active": true, "scope": "read", "nbf": now - 100})
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "ann"})
	f.expect(core.Revoked, older, "it was issued before the revocation")
	f.awaitReason(core.NotYetValid, core.Request{Token: early})
}

func TestAJWTWithAVeryLongIDCanBeRevoked(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	jwt := f.jwt(object{"jti": strings.Repeat("x", 1025)})
	f.expect("", jwt, "before")
	revokeAndWait(&f.Client, object{"key_manager": "world", "token": jwt})
	f.expect(core.Revoked, jwt, "after")
}

func TestAnIntrospectionDoesNotProlongAJWT(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	end := time.Now().Unix() + 300
	for told, want := range map[int64]int64{end + 100: end, end - 100: end - 100} {
		jwt := f.jwt(object{"exp": end})
		f.answers.Store(jwt, object{"active": true, "scope": "read", "exp": told})
		f.expect("", jwt, "it is valid")
		identity, err := f.g.Validate(t.Context(), core.Request{Token: jwt})
		require.NoError(t, err)
		assert.Equal(t, want, identity.Expires)
	}
}

func TestAKeyLimitsATokenUnderAnyNameOfItsClient(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	gate, app := f.addExchanger(), f.createApp("Shop")
	tokenOf := func(client string) string {
		jwt := f.jwt(object{"azp": "front", "aud": "sts", "scp": nil, "iat": time.Now().Unix() + 20})
		f.answers.Store(jwt, object{"active": true, "token_type": "Bearer", "azp": "front", "client_id": client})
		return jwt
	}
	trial := tokenOf("trial")
	exchanged := gate.exchangeJWT(200, trial)
	m := f.node.LocalView().KeyManager("default", "world")
	for client, keyType := range map[string]string{"live": "PRODUCTION", "trial": "SANDBOX"} {
		f.commit(&command.PutApplicationKey{Key: &state.ApplicationKey{
			Tenant: "default", Application: path.Base(app), Id: client, KeyManager: "world", KeyManagerId: m.GetId(), KeyType: keyType,
			State: state.KeyCreated, ConsumerKey: client,
		}})
	}
	for what, token := range map[string]string{"of the sandbox key": trial, "exchanged before it became one": exchanged} {
		f.expect("", token, what)
		identity, err := f.g.Validate(t.Context(), core.Request{Token: token})
		require.NoError(t, err)
		assert.Equal(t, "SANDBOX", identity.KeyType, what)
	}

	early := tokenOf("live")
	f.answers.Store(early, object{"active": true, "token_type": "Bearer", "nbf": time.Now().Unix() + 600})
	gate.exchangeJWT(400, early)
	gate.exchangeJWT(200, tokenOf("live"))
	f.Await(200, "PATCH", app, object{"enabled": false})
	gate.exchangeJWT(400, tokenOf("live"))
}

// addWorldAs adds another key manager with world's keys, and waits until the gateway has them.
func (f *foreignFixture) addWorldAs(name, issuer string, isGlobal bool) {
	f.t.Helper()
	f.create("key-managers", object{
		"name": name, "type": "oidc", "issuer": issuer, "global": isGlobal,
		"certificates": object{"kind": "jwks", "value": f.world.URL + "/jwks"},
	})
	f.awaitReason("", core.Request{Token: f.jwt(object{"iss": issuer, "iat": time.Now().Unix() + 30})})
}

// addIDJAGClient returns a client, and a function that signs ID-JAGs of otherIssuer for it.
func (f *foreignFixture) addIDJAGClient() (*Client, func(subject string, ahead int64) string) {
	f.turnOn("id_jag", "default")
	f.trustWorld(otherIssuer)
	made := f.create("clients", object{"client_id": "editor", "grant_types": []oauth.GrantType{oauth.GrantJWTBearer}})
	return f.AsClient("editor", text(made, "client_secret")), func(subject string, ahead int64) string {
		return f.jwt(object{
			"typ": oauth.TypIDJAG, "iss": otherIssuer, "sub": subject, "aud": f.issuer, "client_id": "editor", "iat": time.Now().Unix() + ahead,
		})
	}
}

func TestRevokingAllRefusesEarlierIDJAGs(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	editor, sign := f.addIDJAGClient()
	gate, jag, jwt := f.addExchanger(), sign("ann", 0), f.jwt(object{"iss": otherIssuer, "aud": "sts"})
	revokeAndWait(&f.Client, object{"all": true, "key_manager": "resident"})
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(jag))
	gate.exchangeJWT(200, jwt)
	revokeAndWait(&f.Client, object{"all": true})
	editor.Expect(400, "POST", "/oauth2/token", assertionForm(jag))
	gate.exchangeJWT(200, jwt) // a workload cannot choose when its JWT is renewed
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(sign("ann", 5)))
}

func TestATokenFromAFastClockStaysRevokedWhenItLeavesTheCache(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.close()
	f.foreignTTL = time.Second
	f.startGateway()
	ahead := time.Now().Unix() + 50
	early := core.Request{Token: f.opaque("early", object{"sub": "ann", "iat": ahead, "exp": ahead + 600})}
	f.awaitReason("", early)
	seenAt := time.Now()
	f.revokeAt("world", "subject", "ann")
	testwait.Until(t, "the cached answer is too old", func() bool { return time.Since(seenAt) > f.foreignTTL })
	for range 3 {
		assert.Equal(t, core.Revoked, f.reason(early))
	}
	f.expect("", f.opaque("later", object{"sub": "ann", "iat": ahead + 1}), "a later token")
}

func TestAGlobalKeyManagerIsAskedAboutATenantsAssertions(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	acme := f.addTenant("acme")
	f.patch("key-managers/world", 200, `{"self_validate_jwt":false}`)
	acme.Await(201, "POST", "/admin/v1/clients",
		object{"client_id": "job", "grant_types": []oauth.GrantType{oauth.GrantJWTBearer, oauth.GrantClientCredentials}})
	acme.Await(201, "POST", "/admin/v1/trusted-issuers",
		object{"issuer": f.world.URL, "jwks_uri": f.world.URL + "/jwks", "audiences": []string{"sts"}, "client_id": "job"})
	for by, admin := range map[string]*Client{"tenant": acme, "operator": &f.Client} {
		for _, refusal := range []string{"invalid_grant", "invalid_client"} {
			jwt, user := f.jwt(object{"aud": "sts", "scp": nil}), by+"-"+refusal
			form := assertionForm(jwt)
			if refusal == "invalid_client" {
				form = newForm("grant_type", "client_credentials", "client_assertion", jwt, "client_assertion_type", oauth.ClientAssertionJWT)
			}
			ask := func(field string) string { return f.As("").Send("POST", "/t/acme/oauth2/token", form).Field(field) }
			assert.Equal(t, refusal, ask("error"), "not active")
			f.answers.Store(jwt, object{"active": true, "token_type": "Bearer", "username": user})
			token := ask("access_token")
			f.expectIn("acme", "", token, user)
			revokeAndWait(admin, object{"key_manager": "world", "subject": user})
			f.expectIn("acme", core.Revoked, token, user)
			assert.Equal(t, refusal, ask("error"), "revoked by a name that only the answer has")
		}
	}
}

func TestATenantsExchangedTokensEndWhenAGlobalKeyManagerIsReadOtherwise(t *testing.T) {
	t.Parallel()
	for _, tokenType := range []string{"both", "direct"} {
		f := newForeignFixture(t, object{"global": true, "token_type": tokenType, "alias": "sts"})
		acme := f.addTenant("acme")

		trusted := []string{otherIssuer}
		if tokenType == "direct" {
			trusted = append(trusted, f.world.URL)
		}
		for _, issuer := range trusted {
			acme.Await(201, "POST", "/admin/v1/trusted-issuers",
				object{"issuer": issuer, "jwks_uri": f.world.URL + "/jwks", "audiences": []string{"sts"}, "token_exchange": true})
		}

		made := acme.Await(201, "POST", "/admin/v1/clients", object{"client_id": "gate", "grant_types": []string{agentExchange}})
		gate := f.AsClient("gate", made.Field("client_secret"))

		for _, c := range []struct {
			issuer, patch string
			want          core.Reason
		}{
			{f.world.URL, `{"description":"new"}`, ""},
			{f.world.URL, `{"client_claims":["app","azp"]}`, core.Revoked},
			{f.world.URL, `{"scope_claims":["permissions"]}`, ""},
			{f.world.URL, `{"subject_claim":"uid"}`, core.Revoked},
			{f.world.URL, `{"self_validate_jwt":false}`, core.Revoked},
			{otherIssuer, `{"subject_claim":"email"}`, ""},
		} {
			claims := object{"iss": c.issuer, "aud": "sts", "scp": nil, "uid": "u7", "iat": time.Now().Unix() + 3} // after any cut-off
			form := agentExchangeForm(f.jwt(claims), "subject_token_type", agentJWT)
			token := gate.Await(200, "POST", "/t/acme/oauth2/token", form).Field("access_token")

			f.patch("key-managers/world", 200, c.patch)
			f.expectIn("acme", c.want, token, tokenType+c.patch)
		}
	}
}

func TestRevokingASubjectWithoutAnAccountRefusesHerEarlierIDJAGs(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	editor, sign := f.addIDJAGClient()
	ann, bea := sign("ann", 0), sign("bea", 0)
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(ann))
	revokeAndWait(&f.Client, object{"subject": "ann"})
	editor.Expect(400, "POST", "/oauth2/token", assertionForm(ann))
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(bea))
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(sign("ann", 5)))
	editor.Expect(400, "POST", "/oauth2/token", assertionForm(f.jwt(object{ // a new one from her earlier login
		"typ": oauth.TypIDJAG, "iss": otherIssuer, "sub": "ann", "aud": f.issuer, "client_id": "editor",
		"iat": time.Now().Unix() + 5, "auth_time": time.Now().Unix() - 600,
	})))

	unseen := sign("carl", 0)
	f.Expect(200, "POST", "/admin/v1/revocations?force=true", object{"subject": "carl"})
	editor.Expect(400, "POST", "/oauth2/token", assertionForm(unseen))
	editor.Expect(200, "POST", "/oauth2/token", assertionForm(sign("carl", 1)))

	unseen = sign("dan", 0)
	f.Expect(200, "POST", "/admin/v1/revocations?force=true", object{"subject": otherIssuer + "#dan"})
	editor.Expect(400, "POST", "/oauth2/token", assertionForm(unseen))
}

func TestAQualifiedSubjectMeansHerPlainNameToo(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	editor, sign := f.addIDJAGClient()
	token := editor.Expect(200, "POST", "/oauth2/token", assertionForm(sign("ann", 0))).Field("access_token")
	f.Expect(200, "POST", "/admin/v1/revocations?force=true", object{"subject": f.world.URL + "#ann"})
	f.expect("", token, "the same subject at another issuer")
	f.Expect(200, "POST", "/admin/v1/revocations?force=true", object{"subject": otherIssuer + "#ann"})
	f.expect(core.Revoked, token, "her own issuer")
}

func TestARepeatedRevocationWaitsForTheIDThatItHasLearned(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	target := object{"key_manager": "world", "token": "world_abc"}
	first := f.expectJSON(200, "POST", "/admin/v1/revocations", target)
	f.opaque("abc", object{"jti": "1", "scope": "read"})
	testwait.Until(t, "a later position", func() bool { return revokeAndWait(&f.Client, target)["seq"].(float64) > first["seq"].(float64) })
}

// lateAnswer is an introspection response that is made only when it is asked for.
type lateAnswer func() object

func (a lateAnswer) MarshalJSON() ([]byte, error) { return json.Marshal(a()) }

func TestAnIntrospectionInFlightIsNotKeptUnderNewSettings(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	changed := make(chan struct{})
	change := sync.OnceFunc(func() {
		defer close(changed)
		f.Send("PATCH", "/admin/v1/key-managers/world", object{"subject_claim": "uid"})
		f.Send("POST", "/admin/v1/revocations?wait=gateways", object{"key_manager": "world", "subject": "ann"})
	})
	f.answers.Store("world_abc", lateAnswer(func() object {
		change()
		return object{"active": true, "client_id": "shop", "scope": "read", "sub": "1", "uid": "ann"}
	}))
	assert.NotEmpty(t, f.reason(core.Request{Token: "world_abc"}))
	testwait.Receive(t, "the change", changed)
	f.expect(core.Revoked, "world_abc", "by the new claim")
}

func TestAValidTokenPassesIfItsKeyManagerChangesDuringItsIntrospection(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	testwait.Until(t, "an introspection that outlasts a change", func() bool { // on a slow machine, one may time out
		name := strings.ToLower(rand.Text())
		change := sync.OnceFunc(func() {
			f.Send("PATCH", "/admin/v1/key-managers/world", object{"scope_claims": []string{name}})
			f.Send("POST", "/admin/v1/revocations?wait=gateways", object{"key_manager": "world", "subject": name})
		})
		f.answers.Store("world_"+name, lateAnswer(func() object {
			change()
			return object{"active": true, "client_id": "shop", "scope": "read", "sub": "1"}
		}))
		return f.reason(core.Request{Token: "world_" + name}) == ""
	})
}

func TestAnIssuerThatAdmitsLessEndsItsTokens(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.trustWorld(otherIssuer)
	gate := f.addExchanger()
	for _, step := range []struct {
		patch string
		want  core.Reason
	}{
		{`{"bound_claims":{"sub":["ann"]}}`, core.Revoked},
		{`{"bound_claims":{"sub":["ann","bob"]}}`, ""},
		{`{"bound_claims":{"sub":["ann"]}}`, core.Revoked},
		{`{"clients":["gate"]}`, core.Revoked},
		{`{"scopes":["read"]}`, core.Revoked},
		{`{"bound_claims":null,"clients":[],"scopes":[]}`, ""},
		{`{"client_mapping":[{"client_id":"gate","bound_claims":{"sub":["ann","bob"]}}]}`, ""},
		{`{"client_mapping":[{"client_id":"gate","bound_claims":{"sub":["ann"]}}]}`, core.Revoked},
		{`{"max_lifetime":7200,"claim_mapping":[{"remote":"azp","local":"origin"}]}`, ""},
		{`{"max_lifetime":1800}`, core.Revoked},
		{`{"claim_mapping":[]}`, core.Revoked},
		{`{"token_exchange":false}`, core.Revoked},
	} {
		token := gate.exchangeJWT(200, f.jwt(object{"iss": otherIssuer, "aud": "sts", "sub": "ann"}))
		f.patch("trusted-issuers/~"+base64.RawURLEncoding.EncodeToString([]byte(otherIssuer)), 200, step.patch)
		f.expect(step.want, token, step.patch)
	}
}
