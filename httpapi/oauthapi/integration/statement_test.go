package integration

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const directory = "https://directory.example"

// setRegistrationPolicy sets the default tenant's registration policy.
func (n *node) setRegistrationPolicy(t testing.TB, policy *state.RegistrationPolicy) {
	t.Helper()
	n.must(t, &command.PutTenant{
		Expect: tenantGeneration(n), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{Registration: policy}},
	})
}

// statementClaims returns the claims of a software statement, modified by change. A nil value removes a
// claim.
func statementClaims(change map[string]any) map[string]any {
	return testproof.WithChanges(map[string]any{
		"iss": directory, "software_id": "s1", "client_name": "As Stated",
		"redirect_uris": []string{"https://stated.example/cb"}, "scope": "openid",
	}, change)
}

func statementBody(t testing.TB, statement string, extra map[string]any) string {
	t.Helper()
	body, err := json.Marshal(testproof.WithChanges(map[string]any{"software_statement": statement}, extra))
	require.NoError(t, err)
	return string(body)
}

// TestSoftwareStatementsAreValidated checks the validation of software statements (RFC 7591 §2.3, RFC 8725).
func TestSoftwareStatementsAreValidated(t *testing.T) {
	t.Parallel()
	n := start(t)
	key, other, rs256 := testproof.New(t), testproof.New(t), testproof.NewRSA(t, "RS256")
	n.setRegistrationPolicy(t, &state.RegistrationPolicy{StatementIssuers: []*state.StatementIssuer{
		{Issuer: directory, Jwks: key.JWKS(t, "k"), SoftwareIds: []string{"s1", "s2"}},
		{Issuer: "https://other.example", Jwks: other.JWKS(t, "k")},
		{Issuer: "https://ps256.example", Jwks: rs256.JWKSWithoutAlg(t, "k"), Alg: "PS256"},
		{Issuer: "https://named.example", Jwks: rs256.JWKS(t, "k"), Alg: "PS256"},
	}})
	token := n.mustCreateInitialToken(t, "default", 0)
	sign := func(header, change map[string]any) string {
		return key.Sign(t, testproof.WithChanges(map[string]any{"alg": "ES256", "kid": "k"}, header), statementClaims(change))
	}

	now := n.now().Unix()
	for name, tt := range map[string]struct{ statement, code string }{
		"unsigned":                  {"eyJhbGciOiJub25lIn0.eyJpc3MiOiJodHRwczovL2RpcmVjdG9yeS5leGFtcGxlIn0.", "invalid_software_statement"},
		"alg none with a signature": {sign(map[string]any{"alg": "none"}, nil), "invalid_software_statement"},
		"HMAC":                      {sign(map[string]any{"alg": "HS256"}, nil), "invalid_software_statement"},
		"another alg than the key":  {sign(map[string]any{"alg": "ES384"}, nil), "invalid_software_statement"},
		"a foreign issuer":          {sign(nil, map[string]any{"iss": "https://evil.example"}), "unapproved_software_statement"},
		"no issuer":                 {sign(nil, map[string]any{"iss": nil}), "unapproved_software_statement"},
		"another issuer's key": {other.Sign(t, map[string]any{"alg": "ES256", "kid": "k"}, statementClaims(nil)),
			"invalid_software_statement"},
		"of one, in another's name": {sign(nil, map[string]any{"iss": "https://other.example"}), "invalid_software_statement"},
		"an unknown key":            {sign(map[string]any{"kid": "k2"}, nil), "invalid_software_statement"},
		"its own key in the header": {other.Sign(t, map[string]any{"alg": "ES256", "jwk": json.RawMessage(`{"kty":"EC"}`)},
			statementClaims(nil)), "invalid_software_statement"},
		"expired":                {sign(nil, map[string]any{"exp": now - 100}), "invalid_software_statement"},
		"not yet good":           {sign(nil, map[string]any{"nbf": now + 100}), "invalid_software_statement"},
		"of tomorrow":            {sign(nil, map[string]any{"iat": now + 100}), "invalid_software_statement"},
		"for another server":     {sign(nil, map[string]any{"aud": "https://other-sts.example"}), "invalid_software_statement"},
		"a client assertion":     {sign(map[string]any{"typ": "client-authentication+jwt"}, nil), "invalid_software_statement"},
		"an access token":        {sign(map[string]any{"typ": "at+jwt"}, nil), "invalid_software_statement"},
		"about no software":      {sign(nil, map[string]any{"software_id": nil}), "invalid_software_statement"},
		"about another software": {sign(nil, map[string]any{"software_id": "s9"}), "unapproved_software_statement"},
		"another alg than stated": {rs256.Sign(t, map[string]any{"alg": "RS256", "kid": "k"},
			statementClaims(map[string]any{"iss": "https://ps256.example"})), "invalid_software_statement"},
		"the alg of the key, which is not the one stated": {rs256.Sign(t, map[string]any{"alg": "RS256", "kid": "k"},
			statementClaims(map[string]any{"iss": "https://named.example"})), "invalid_software_statement"},
		"crit":               {sign(map[string]any{"crit": []string{"x"}, "x": 1}, nil), "invalid_software_statement"},
		"a privileged scope": {sign(nil, map[string]any{"scope": "keyraft:admin"}), "invalid_client_metadata"},
		"a script to go to":  {sign(nil, map[string]any{"redirect_uris": []string{"javascript:alert(1)"}}), "invalid_redirect_uri"},
		"very long":          {sign(nil, map[string]any{"x": string(make([]byte, 3000))}), "invalid_software_statement"},
		"no JWT":             {"a.b.c", "invalid_software_statement"},
	} {
		resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, statementBody(t, tt.statement, nil))
		assert.Equal(t, 400, resp.status, "%s: %s", name, resp.text)
		assert.Equal(t, tt.code, resp.errorCode(), "%s: %s", name, resp.text)
	}

	n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, `{"redirect_uris":["https://app.example/cb"],"software_statement":7}`).expectStatus(t, 400, "invalid_software_statement")
	assert.Empty(t, n.view().ListClients("default", "", 100))

	for name, statement := range map[string]string{
		"without end": sign(nil, nil), "with its type": sign(map[string]any{"typ": "JWT"}, nil),
		"for this server": sign(nil, map[string]any{"aud": issuer, "exp": now + 100}),
		"of the other issuer": other.Sign(t, map[string]any{"alg": "ES256"},
			statementClaims(map[string]any{"iss": "https://other.example", "software_id": "any"})),
	} {
		resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, statementBody(t, statement, nil))
		assert.Equal(t, 201, resp.status, "%s: %s", name, resp.text)
		assert.Equal(t, statement, resp.json["software_statement"], name)
	}
}

// TestStatementsMeetConditions checks that bound claims restrict a shared directory's statements to the
// intended organizations, and that its other JWTs are rejected.
func TestStatementsMeetConditions(t *testing.T) {
	t.Parallel()
	n := start(t)
	key := testproof.New(t)
	n.setRegistrationPolicy(t, &state.RegistrationPolicy{StatementIssuers: []*state.StatementIssuer{
		{Issuer: directory, Jwks: key.JWKS(t, "k"), BoundClaims: []*state.BoundClaim{{Name: "org_id", Patterns: []string{"acme", "globex"}}}},
	}})
	token := n.mustCreateInitialToken(t, "default", 0)
	for name, tt := range map[string]struct {
		change map[string]any
		status int
		code   string
	}{
		"another organisation": {map[string]any{"org_id": "evil"}, 400, "unapproved_software_statement"},
		"no organisation":      {nil, 400, "unapproved_software_statement"},
		"an ID token":          {map[string]any{"org_id": "acme", "typ": "ID"}, 400, "invalid_software_statement"},
		"an access token":      {map[string]any{"org_id": "acme", "token_use": "access"}, 400, "invalid_software_statement"},
		"one that is meant":    {map[string]any{"org_id": "globex"}, 201, ""},
	} {
		resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token,
			statementBody(t, key.Sign(t, map[string]any{"alg": "ES256", "kid": "k"}, statementClaims(tt.change)), nil))
		assert.Equal(t, tt.status, resp.status, "%s: %s", name, resp.text)
		assert.Equal(t, tt.code, resp.errorCode(), "%s: %s", name, resp.text)
	}
}

// TestStatementOverridesTheRequest checks that a statement overrides the request in registrations and updates,
// and is returned unchanged. The client controls all other fields.
func TestStatementOverridesTheRequest(t *testing.T) {
	t.Parallel()
	n := start(t)
	key, another := testproof.New(t), testproof.New(t)
	n.setRegistrationPolicy(t, &state.RegistrationPolicy{
		RequireStatement: true, StatementIssuers: []*state.StatementIssuer{{Issuer: directory, Jwks: key.JWKS(t, "k")}},
	})
	token := n.mustCreateInitialToken(t, "default", 0)
	sign := func(change map[string]any) string {
		return key.Sign(t, map[string]any{"alg": "ES256", "kid": "k"}, statementClaims(change))
	}

	n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, webApp).expectStatus(t, 400, "invalid_client_metadata") // none is there

	first := sign(map[string]any{
		"exp": n.now().Unix() + 60, "jwks": json.RawMessage(another.JWKS(t, "c")), "skip_consent": true, "introspection": "any",
	})
	resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, statementBody(t, first, map[string]any{
		"client_name": "As Asked", "redirect_uris": []string{"https://evil.example/cb"},
		"contacts": []string{"a@app.example"}, "jwks_uri": "https://evil.example/jwks",
		"token_endpoint_auth_method": "private_key_jwt", "software_id": "s9",
	}))
	resp.expectStatus(t, 201, "")

	holds := func(resp *response, statement, name string) {
		t.Helper()
		uris, _ := resp.json["redirect_uris"].([]any)
		assert.Equal(t, statement, resp.json["software_statement"], resp.text)
		assert.Equal(t, name, resp.json["client_name"])
		require.Len(t, uris, 1)
		assert.Equal(t, "https://stated.example/cb", uris[0])
		assert.Equal(t, "s1", resp.json["software_id"])
	}
	holds(resp, first, "As Stated")

	id := resp.json["client_id"].(string)
	row := n.view().Client("default", id)
	assert.Empty(t, row.GetJwksUri())
	require.NotEmpty(t, row.GetJwks())
	assert.False(t, row.GetSkipConsent())
	assert.False(t, row.GetIntrospectAny())
	assert.Len(t, row.GetContacts(), 1)

	path, own := oauthapi.RegisterPath+"/"+id, resp.json["registration_access_token"].(string)
	holds(n.sendMetadata(t, "GET", path, own, ""), first, "As Stated")

	n.advanceClock(time.Hour) // the statement has expired, but its values remain
	put := func(extra map[string]any) *response {
		t.Helper()
		body, err := json.Marshal(testproof.WithChanges(map[string]any{
			"client_id": id, "client_name": "Mine", "redirect_uris": []string{"https://evil.example/cb"},
			"token_endpoint_auth_method": "private_key_jwt",
		}, extra))
		require.NoError(t, err)
		resp := n.sendMetadata(t, "PUT", path, own, string(body))
		if next, ok := resp.json["registration_access_token"].(string); ok {
			own = next
		}
		return resp
	}

	holds(put(nil), first, "As Stated")
	put(map[string]any{"software_statement": first}).expectStatus(t, 400, "invalid_software_statement")
	put(map[string]any{"software_statement": sign(map[string]any{"software_id": "s2"})}).expectStatus(t, 400, "unapproved_software_statement")

	second := sign(map[string]any{"client_name": "Stated Anew", "jwks": json.RawMessage(another.JWKS(t, "c"))})
	holds(put(map[string]any{"software_statement": second}), second, "Stated Anew")
}

// TestStatementIsRefusedWhenKeysCannotBeFetched checks that statements are rejected, without a 500, when the issuer's
// keys cannot be fetched.
func TestStatementIsRefusedWhenKeysCannotBeFetched(t *testing.T) {
	t.Parallel()
	n := start(t)
	key := testproof.NewRSA(t, "PS256")
	const uri = directory + "/jwks"
	n.setRegistrationPolicy(t, &state.RegistrationPolicy{
		Open: true, StatementIssuers: []*state.StatementIssuer{{Issuer: directory, JwksUri: uri, Alg: "PS256"}},
	})
	statement := key.Sign(t, map[string]any{"alg": "PS256", "kid": "k"}, statementClaims(nil))
	resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, "", statementBody(t, statement, nil))
	assert.Equal(t, 503, resp.status, "%v %s", resp.header, resp.text)
	assert.Equal(t, "temporarily_unavailable", resp.errorCode())
	assert.NotEmpty(t, resp.header.Get("Retry-After"))
	n.published.Store(uri, key.JWKSWithoutAlg(t, "k"))
	n.advanceClock(time.Minute)
	n.sendMetadata(t, "POST", oauthapi.RegisterPath, "", statementBody(t, statement, nil)).expectStatus(t, 201, "")
	n.sendMetadata(t, "POST", oauthapi.RegisterPath, "",
		statementBody(t, testproof.NewRSA(t, "PS256").Sign(t, map[string]any{"alg": "PS256", "kid": "k"}, statementClaims(nil)),
			nil)).expectStatus(t, 400, "invalid_software_statement")
}
