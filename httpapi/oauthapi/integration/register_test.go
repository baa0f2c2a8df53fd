package integration

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
)

// mustCreateInitialToken creates an initial access token for a tenant.
func (n *node) mustCreateInitialToken(t testing.TB, tenant string, uses int) string {
	t.Helper()
	created, err := n.svc.Clients.NewInitialToken(context.Background(), n.view(), tenant, time.Hour, uses)
	require.NoError(t, err)
	return created.Token
}

// sendMetadata sends client metadata with a bearer token.
func (n *node) sendMetadata(t testing.TB, method, path, token, body string) *response {
	t.Helper()
	header := []string{"Content-Type", "application/json"}
	if token != "" {
		header = append(header, "Authorization", "Bearer "+token)
	}
	return n.do(t, method, path, body, header...)
}

// dynamicClient is a client that has registered itself.
type dynamicClient struct{ id, secret, token, path string }

func (n *node) mustRegister(t testing.TB, token, body string) dynamicClient {
	t.Helper()
	resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, body)
	require.Equal(t, 201, resp.status, "register: %s", resp.text)
	text := func(name string) string { s, _ := resp.json[name].(string); return s }
	return dynamicClient{
		text("client_id"), text("client_secret"), text("registration_access_token"), strings.TrimPrefix(text("registration_client_uri"), issuer),
	}
}

const webApp = `{"redirect_uris":["https://app.example/cb"],"client_name":"App"}`

func TestAClientCannotEscapeTheExpiryOfItsSecret(t *testing.T) {
	t.Parallel()
	n := start(t)
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), webApp)
	end := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	_, err := n.svc.Clients.UpdateSecrets(t.Context(), n.view(), "default", c.id, clients.SecretChange{ExpiresAt: &end}, 0)
	require.NoError(t, err)
	switchTo := func(method string) *response {
		return n.sendMetadata(t, "PUT", c.path, c.token,
			`{"client_id":"`+c.id+`","redirect_uris":["https://app.example/cb"],"token_endpoint_auth_method":"`+method+`"}`)
	}
	for _, method := range []string{"none", "client_secret_jwt"} {
		refusal := switchTo(method)
		refusal.expectStatus(t, 400, "invalid_client_metadata")
		assert.Contains(t, refusal.text, "has an expiry", method)
	}
	assert.EqualValues(t, end, switchTo("client_secret_post").json["client_secret_expires_at"])
}

func TestAClientRegistersItself(t *testing.T) {
	t.Parallel()
	n := start(t)
	token := n.mustCreateInitialToken(t, "default", 2)
	resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, `{"redirect_uris":["https://app.example/cb"],"client_name":"App","scope":"openid email","unknown":{"a":1},"contacts":["a@app.example"]}`)
	resp.expectStatus(t, 201, "")
	for name, want := range map[string]any{
		"client_name": "App", "scope": "openid email", "token_endpoint_auth_method": "client_secret_basic", "client_secret_expires_at": 0.0,
		"self_registered": true, "unknown": nil,
		"registration_client_uri": issuer + oauthapi.RegisterPath + "/" + resp.json["client_id"].(string),
	} {
		assert.Equal(t, want, resp.json[name], name)
	}
	assert.Equal(t, []any{"authorization_code"}, resp.json["grant_types"])
	c := n.mustRegister(t, token, webApp)
	assert.NotEmpty(t, c.secret)
	assert.NotEmpty(t, c.token)
	assert.Equal(t, oauthapi.RegisterPath+"/"+c.id, c.path)
	n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, webApp).expectStatus(t, 401, "invalid_token") // spent
	assert.Equal(t, issuer+oauthapi.RegisterPath, n.do(t, "GET", oauthapi.OpenIDPath, "").json["registration_endpoint"],
		"discovery does not name the endpoint")
}

func TestAClientWithoutATokenLearnsThatRegistrationIsClosed(t *testing.T) {
	t.Parallel()
	n := start(t)
	assert.Contains(t, n.sendMetadata(t, "POST", oauthapi.RegisterPath, "", webApp).text, "registration is closed")
	assert.Contains(t, n.sendMetadata(t, "POST", oauthapi.RegisterPath, "kri_x.y", webApp).text, "invalid or expired")
}

func TestUnauthorizedRegistrationsAreRefused(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	good, acme := n.mustCreateInitialToken(t, "default", 5), n.mustCreateInitialToken(t, "acme", 5)
	for name, token := range map[string]string{
		"none": "", "another tenant's": acme, "half": good[:len(good)-1], "another secret": good[:len(good)-4] + "AAAA",
		"a word": "kri_x.y", "long": "kri_" + strings.Repeat("x", 4000) + ".y",
	} {
		n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, webApp).expectStatus(t, 401, "invalid_token")
		require.False(t, t.Failed(), "%v", name)
	}
	n.do(t, "POST", oauthapi.RegisterPath+"?access_token="+good, webApp, "Content-Type", "application/json").
		expectStatus(t, 401, "invalid_token")
	n.do(t, "POST", oauthapi.RegisterPath, webApp, "Content-Type", "application/json",
		"Authorization", basicAuth("x", good)).expectStatus(t, 401, "invalid_token")
	n.sendMetadata(t, "POST", "/t/acme"+oauthapi.RegisterPath, acme, webApp).expectStatus(t, 201, "")
	n.advanceClock(2 * time.Hour)
	n.sendMetadata(t, "POST", oauthapi.RegisterPath, good, webApp).expectStatus(t, 401, "invalid_token")
	assert.Empty(t, n.view().ListClients("default", "", 10))
}

// TestConcurrentRegistrationsRespectTheTokensUses sends 20 concurrent registrations to three nodes with a token
// that allows three uses.
func TestConcurrentRegistrationsRespectTheTokensUses(t *testing.T) {
	t.Parallel()
	n := start(t)
	nodes := []*node{n, serve(t, n.testEnv), serve(t, n.testEnv)}
	token := n.mustCreateInitialToken(t, "default", 3)
	var creations, refusals atomic.Int64
	var all sync.WaitGroup
	for i := range 20 {
		at := nodes[i%3]
		all.Go(func() {
			switch resp := at.sendMetadata(t, "POST", oauthapi.RegisterPath, token, webApp); resp.status {
			case 201:
				creations.Add(1)
			case 401:
				refusals.Add(1)
			default:
				t.Errorf("%d %s", resp.status, resp.text)
			}
		})
	}
	all.Wait()
	assert.EqualValues(t, 3, creations.Load())
	assert.EqualValues(t, 17, refusals.Load())
	assert.Len(t, n.view().ListClients("default", "", 100), 3)
}

func TestInvalidMetadataIsRefused(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Expect: tenantGeneration(n), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{
		Registration: &state.RegistrationPolicy{Scopes: []string{"orders"}}}}})
	n.createClient(t, clients.Registration{
		ClientID: "first", AuthMethod: "none", RedirectURIs: []string{"com.example.app:/cb"}, GrantTypes: []string{"authorization_code"},
	})
	token := n.mustCreateInitialToken(t, "default", 0)

	const cb = `"redirect_uris":["https://app.example/cb"]`
	for name, tt := range map[string]struct{ body, code string }{
		"no redirect URI":           {`{"grant_types":["authorization_code"]}`, "invalid_redirect_uri"},
		"a script":                  {`{"redirect_uris":["JaVaScRiPt:alert(1)"]}`, "invalid_redirect_uri"},
		"a host that begins as one": {`{"redirect_uris":["http://localhost.evil.test/cb"]}`, "invalid_redirect_uri"},
		"data":                      {`{"redirect_uris":["data:text/html,x"]}`, "invalid_redirect_uri"},
		"an address that goes on":   {`{"redirect_uris":["http://127.0.0.1.evil.test/cb"]}`, "invalid_redirect_uri"},
		"a wildcard":                {`{"redirect_uris":["https://*.app.example/cb"]}`, "invalid_redirect_uri"},
		"somebody before the host":  {`{"redirect_uris":["https://app.example@evil.test/cb"]}`, "invalid_redirect_uri"},
		"a fragment":                {`{"redirect_uris":["https://app.example/cb#x"]}`, "invalid_redirect_uri"},
		"relative":                  {`{"redirect_uris":["/cb"]}`, "invalid_redirect_uri"},
		"a look-alike":              {`{"redirect_uris":["https://\u0430pp.example/cb"]}`, "invalid_redirect_uri"},
		"too many": {`{"redirect_uris":["https://a.example/` + strings.Repeat(`x","https://a.example/`, 1000) + `y"]}`,
			"invalid_redirect_uri"},
		"a private key":               {`{` + cb + `,"token_endpoint_auth_method":"private_key_jwt","jwks":{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo","d":"nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A"}]}}`, "invalid_client_metadata"},
		"code without its grant":      {`{` + cb + `,"grant_types":["refresh_token"],"response_types":["code"]}`, "invalid_client_metadata"},
		"alg none":                    {`{` + cb + `,"id_token_signed_response_alg":"none"}`, "invalid_client_metadata"},
		"a policy that is a script":   {`{` + cb + `,"policy_uri":"javascript:alert(1)"}`, "invalid_client_metadata"},
		"a name with a line end":      {`{` + cb + `,"client_name":"x\ny"}`, "invalid_client_metadata"},
		"a sector by a refused host":  {`{` + cb + `,"subject_type":"pairwise","sector_identifier_uri":"http://0.0.0.0:0/s"}`, "invalid_client_metadata"},
		"none with client_credential": {`{` + cb + `,"token_endpoint_auth_method":"none","grant_types":["client_credentials"]}`, "invalid_client_metadata"},
		"two key sets":                {`{` + cb + `,"jwks_uri":"https://app.example/jwks","jwks":{"keys":[]}}`, "invalid_client_metadata"},
		"no object":                   {`[]`, "invalid_client_metadata"},
		"a member twice":              {`{` + cb + `,` + cb + `}`, "invalid_client_metadata"},
		"a number for a name":         {`{` + cb + `,"client_name":7}`, "invalid_client_metadata"},
		"a very long name":            {`{` + cb + `,"client_name":"` + strings.Repeat("x", 60_000) + `"}`, "invalid_client_metadata"},
		"nothing said is the default": {`{}`, "invalid_client_metadata"},
		"client_credentials":          {`{"grant_types":["client_credentials"]}`, "invalid_client_metadata"},
		"a privileged scope":          {`{` + cb + `,"scope":"openid keyraft:admin"}`, "invalid_client_metadata"},
		"implicit":                    {`{` + cb + `,"grant_types":["implicit"],"response_types":["id_token"]}`, "invalid_client_metadata"},
		"an unsigned statement":       {`{` + cb + `,"software_statement":"eyJhbGciOiJub25lIn0"}`, "invalid_software_statement"},
		"a logo that is a script":     {`{` + cb + `,"logo_uri":"javascript:alert(1)"}`, "invalid_client_metadata"},
		"a name that turns":           {`{` + cb + `,"client_name":"x\u202ey"}`, "invalid_client_metadata"},
		"another's sector":            {`{` + cb + `,"subject_type":"pairwise","sector_identifier_uri":"https://other.example/s"}`, "invalid_client_metadata"},
	} {
		resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, tt.body)
		assert.Equal(t, 400, resp.status, "%s: %s", name, resp.text)
		assert.Equal(t, tt.code, resp.errorCode(), "%s: %s", name, resp.text)
	}

	n.mustRegister(t, token, `{`+cb+`,"scope":"openid orders"}`) // which the policy names
}

func tenantGeneration(n *node) uint64 {
	t := n.view().Tenant("default")
	return t.GetGeneration()
}

// TestRegistrationIgnoresPrivilegedFields checks that privileged fields are treated as unknown fields
// in registrations and updates.
func TestRegistrationIgnoresPrivilegedFields(t *testing.T) {
	t.Parallel()
	n := start(t)
	const grab = `,"client_secret":"x","skip_consent":true,"introspection":"any","enabled":true,"access_token_lifetime":99999,"resources":["https://api.example"],"self_registered":false,"generation":9`
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), `{"client_id":"chosen","redirect_uris":["https://app.example/cb"]`+grab+`}`)

	check := func() {
		t.Helper()
		row := n.view().Client("default", c.id)
		require.NotNil(t, row)
		assert.NotEqual(t, "chosen", c.id)
		assert.False(t, row.GetSkipConsent())
		assert.False(t, row.GetIntrospectAny())
		assert.Zero(t, row.GetAccessTokenLifetime())
		assert.Empty(t, row.GetResources())
		assert.True(t, row.GetSelfRegistered())
	}
	check()

	resp := n.sendMetadata(t, "PUT", c.path, c.token,
		`{"client_id":"`+c.id+`","redirect_uris":["https://app.example/cb"]`+strings.Replace(grab, `"client_secret":"x",`, "", 1)+`}`)
	resp.expectStatus(t, 200, "")
	check()

	// The operator's settings survive the client's own update.
	stored := n.view().Client("default", c.id)
	settings := clients.FromClient(stored).Registration
	settings.Resources, settings.SkipConsent = []string{"https://api.example"}, true
	_, err := n.svc.Clients.Update(context.Background(), n.view(), "default", c.id, &settings, 0)
	require.NoError(t, err)

	token, _ := resp.json["registration_access_token"].(string)
	n.sendMetadata(t, "PUT", c.path, token, `{"client_id":"`+c.id+`","redirect_uris":["https://app.example/cb2"]}`).expectStatus(t, 200, "")
	row := n.view().Client("default", c.id)
	assert.True(t, row.GetSkipConsent())
	require.Len(t, row.GetResources(), 1)
	assert.Equal(t, "https://app.example/cb2", row.GetRedirectUris()[0])
}

// TestAClientCannotUndoAnAdministratorsScope checks that the scope survives because giving it ends the registration access token.
func TestAClientCannotUndoAnAdministratorsScope(t *testing.T) {
	t.Parallel()
	n := start(t)
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), `{"redirect_uris":["https://app.example/cb"]}`)
	stored := n.view().Client("default", c.id)
	settings := clients.FromClient(stored).Registration
	settings.Scope = "openid extra"
	_, err := n.svc.Clients.Update(context.Background(), n.view(), "default", c.id, &settings, 0)
	require.NoError(t, err)
	update := `{"client_id":"` + c.id + `","redirect_uris":["https://app.example/cb"],"scope":"openid"}`
	n.sendMetadata(t, "PUT", c.path, c.token, update).expectStatus(t, 401, "invalid_token")
	row := n.view().Client("default", c.id)
	assert.ElementsMatch(t, []string{"openid", "extra"}, row.GetScopes())
}

// TestAClientKeepsAScopeThatThePolicyNoLongerOffers checks that the client's own update does not drop what it was given.
func TestAClientKeepsAScopeThatThePolicyNoLongerOffers(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.setRegistrationPolicy(t, &state.RegistrationPolicy{Scopes: []string{"extra"}})
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), `{"redirect_uris":["https://app.example/cb"],"scope":"openid extra"}`)
	n.setRegistrationPolicy(t, &state.RegistrationPolicy{})
	update := `{"client_id":"` + c.id + `","redirect_uris":["https://app.example/cb2"],"scope":"openid extra more"}`
	n.sendMetadata(t, "PUT", c.path, c.token, update).expectStatus(t, 200, "")
	row := n.view().Client("default", c.id)
	assert.ElementsMatch(t, []string{"openid", "extra"}, row.GetScopes())
}

// TestTheClientManagesItself tests the client configuration endpoint (RFC 7592).
func TestTheClientManagesItself(t *testing.T) {
	t.Parallel()
	n := start(t)
	initial := n.mustCreateInitialToken(t, "default", 0)
	c, other := n.mustRegister(t, initial, webApp), n.mustRegister(t, initial, webApp)

	got := n.sendMetadata(t, "GET", c.path, c.token, "")
	got.expectStatus(t, 200, "")
	assert.Equal(t, c.id, got.json["client_id"])
	assert.Equal(t, c.token, got.json["registration_access_token"])
	assert.Nil(t, got.json["client_secret"])

	put := func(extra string) string {
		return `{"client_id":"` + c.id + `","redirect_uris":["https://app.example/new"]` + extra + `}`
	}
	for name, tt := range map[string]struct{ token, path, body string }{
		"another client's token":   {other.token, c.path, put("")},
		"an initial access token":  {initial, c.path, put("")},
		"no token":                 {"", c.path, put("")},
		"a client that is unknown": {c.token, oauthapi.RegisterPath + "/nobody", put("")},
	} {
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			resp := n.sendMetadata(t, method, tt.path, tt.token, map[bool]string{true: tt.body}[method == "PUT"])
			assert.Equal(t, 401, resp.status, "%s: %s %s", name, method, resp.text)
			assert.Equal(t, "invalid_token", resp.errorCode(), "%s: %s", name, method)
		}
	}

	for name, body := range map[string]string{
		"another id": `{"client_id":"other","redirect_uris":["https://app.example/new"]}`, "no id": `{"redirect_uris":["https://app.example/new"]}`,
		"another secret": put(`,"client_secret":"guess"`), "a token": put(`,"registration_access_token":"` + c.token + `"`),
		"a time":       put(`,"client_id_issued_at":1`),
		"a bad policy": put(`,"scope":"admin"`),
	} {
		resp := n.sendMetadata(t, "PUT", c.path, c.token, body)
		assert.Equal(t, 400, resp.status, "%s: %s", name, resp.text)
		assert.Equal(t, "invalid_client_metadata", resp.errorCode(), name)
	}

	changed := n.sendMetadata(t, "PUT", c.path, c.token, put(`,"client_secret":"`+c.secret+`"`))
	changed.expectStatus(t, 200, "")
	next, _ := changed.json["registration_access_token"].(string)
	assert.NotEmpty(t, next)
	assert.NotEqual(t, c.token, next)
	assert.Nil(t, changed.json["client_secret"])
	assert.Nil(t, changed.json["client_name"])
	n.sendMetadata(t, "GET", c.path, c.token, "").expectStatus(t, 401, "invalid_token") // it has rotated

	_, err := n.svc.Clients.RotateSecret(context.Background(), n.view(), "default", c.id, time.Nanosecond, 0)
	require.NoError(t, err)
	n.sendMetadata(t, "GET", c.path, next, "").expectStatus(t, 200, "") // only a rotation without any overlap ends it
	n.sendMetadata(t, "PUT", c.path, next, put(`,"client_secret":"`+c.secret+`"`)).expectStatus(t, 400, "invalid_client_metadata")

	before := n.view().Head()
	resp := n.sendMetadata(t, "DELETE", c.path, next, "")
	assert.Equal(t, 204, resp.status, "delete: %s", resp.text)
	assert.Equal(t, before+1, n.view().Head(), "the client's tokens were not revoked")
	n.sendMetadata(t, "GET", c.path, next, "").expectStatus(t, 401, "invalid_token")
	n.sendMetadata(t, "DELETE", c.path, next, "").expectStatus(t, 401, "invalid_token")
}

// TestDisabledClientCannotManageItself checks that a disabled client's registration access token is rejected.
func TestDisabledClientCannotManageItself(t *testing.T) {
	t.Parallel()
	n := start(t)
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), webApp)
	disabled := false
	_, err := n.svc.Clients.Update(context.Background(), n.view(), "default", c.id, &clients.Registration{
		Enabled: &disabled, RedirectURIs: []string{"https://app.example/cb"},
	}, 0)
	require.NoError(t, err)
	for method, body := range map[string]string{"GET": "", "DELETE": "", "PUT": `{"client_id":"` + c.id + `","redirect_uris":["https://app.example/cb"],"enabled":true}`} {
		n.sendMetadata(t, method, c.path, c.token, body).expectStatus(t, 401, "invalid_token")
	}
	row := n.view().Client("default", c.id)
	require.NotNil(t, row, "it is enabled again, or gone")
	assert.True(t, row.GetDisabled(), "it is enabled again, or gone")
}

// TestSectorListIsFetchedAgainAfterAChange checks that the sector identifier list is fetched again when its URL or a
// redirect URI changes. Otherwise a client could join another's sector.
func TestSectorListIsFetchedAgainAfterAChange(t *testing.T) {
	t.Parallel()
	n := start(t)
	const at = "https://sector.example/list"
	n.published.Store(at, []byte(`["https://a.example/cb","https://b.example/cb"]`))
	body := func(extra string) string {
		return `{` + extra + `"redirect_uris":["https://a.example/cb","https://b.example/cb"],"subject_type":"pairwise","sector_identifier_uri":"` + at + `"}`
	}
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), body(""))
	id := `"client_id":"` + c.id + `",`

	put := func(body string) *response {
		t.Helper()
		resp := n.sendMetadata(t, "PUT", c.path, c.token, body)
		if next, ok := resp.json["registration_access_token"].(string); ok {
			c.token = next
		}
		return resp
	}

	for name, list := range map[string]string{
		"one is missing": `["https://a.example/cb"]`, "prefixes": `["https://a.example/","https://b.example/"]`, "no list": `{"a":1}`, "no JSON": `<html>`,
	} {
		n.published.Store(at, []byte(list))
		resp := put(strings.Replace(body(id), `/list"`, `/list?2"`, 1))
		n.published.Store(at+"?2", []byte(list))
		b := put(strings.Replace(body(id), `/list"`, `/list?2"`, 1))
		assert.Equal(t, "invalid_client_metadata", resp.errorCode(), "%s: %s %s", name, resp.text, b.text)
		assert.Equal(t, 400, b.status, "%s: %s %s", name, resp.text, b.text)
		assert.Equal(t, "invalid_client_metadata", b.errorCode(), name)

		resp = put(strings.Replace(body(id), "b.example/cb", "b.example/other", 1))
		assert.Equal(t, 400, resp.status, "%s, another redirect URI: %s", name, resp.text)
		assert.Equal(t, "invalid_client_metadata", resp.errorCode(), "%s, another redirect URI", name)
	}

	put(body(id)).expectStatus(t, 200, "") // nothing of it has changed
	n.published.Store(at, []byte(`["https://a.example/cb","https://b.example/other"]`))
	put(strings.Replace(body(id), "b.example/cb", "b.example/other", 1)).expectStatus(t, 200, "")

	n.sendMetadata(t, "POST", oauthapi.RegisterPath, n.mustCreateInitialToken(t, "default", 1),
		strings.Replace(body(""), "https://sector", "http://sector", 1)).expectStatus(t, 400, "invalid_client_metadata")
}

// TestOversizedRegistrationIsRefusedUnread checks that an oversized body is rejected without being read completely.
func TestOversizedRegistrationIsRefusedUnread(t *testing.T) {
	t.Parallel()
	n := start(t)
	resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, n.mustCreateInitialToken(t, "default", 1),
		`{"client_name":"`+strings.Repeat("x", 1<<20)+`"}`)
	assert.Equal(t, 413, resp.status, resp.text)
	assert.Empty(t, n.view().ListClients("default", "", 1), "a client was made")
}

// TestRegistrationsPerTenantAreLimited checks the tenant's client limit, and that a rejection does not consume a
// token use.
func TestRegistrationsPerTenantAreLimited(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Expect: tenantGeneration(n), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{
		Registration: &state.RegistrationPolicy{MaxClients: 1}}}})
	token := n.mustCreateInitialToken(t, "default", 2)
	c := n.mustRegister(t, token, webApp)
	resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, webApp)
	assert.Equal(t, 429, resp.status, "%v %s", resp.header, resp.text)
	assert.NotEmpty(t, resp.header.Get("Retry-After"))
	n.sendMetadata(t, "DELETE", c.path, c.token, "")
	n.mustRegister(t, token, webApp)
}

// TestRegistrationsPerAddressAreLimited checks that valid and invalid registrations, with or without a token, count
// toward the per-address limit. Unauthorized requests do not count, and tenants are counted separately.
func TestRegistrationsPerAddressAreLimited(t *testing.T) {
	t.Parallel()
	n := start(t)
	policy := &state.TenantSettings{Registration: &state.RegistrationPolicy{Open: true, MaxPerAddress: 4}}
	n.must(t, &command.PutTenant{Expect: tenantGeneration(n), Tenant: &state.Tenant{Id: "default", Settings: policy}})
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme", Settings: policy}})
	token := n.mustCreateInitialToken(t, "default", 0)
	for range 5 {
		n.sendMetadata(t, "POST", oauthapi.RegisterPath, token+"x", webApp).expectStatus(t, 401, "invalid_token")
	}
	c := n.mustRegister(t, token, webApp)
	n.mustRegister(t, "", webApp)
	n.sendMetadata(t, "POST", oauthapi.RegisterPath, token, `{"redirect_uris":["`+strings.Repeat("x", 64<<10-100)+`"]}`).expectStatus(t,
		400, "invalid_redirect_uri")
	n.sendMetadata(t, "POST", oauthapi.RegisterPath, "", `{}`).expectStatus(t, 400, "invalid_client_metadata")
	for _, shown := range []string{token, ""} {
		resp := n.sendMetadata(t, "POST", oauthapi.RegisterPath, shown, webApp)
		assert.Equal(t, 429, resp.status, "%v %s", resp.header, resp.text)
		assert.NotEmpty(t, resp.header.Get("Retry-After"))
		assert.Len(t, n.view().ListClients("default", "", 100), 2)
	}
	n.sendMetadata(t, "GET", c.path, c.token, "").expectStatus(t, 200, "") // registered clients are unaffected
	n.sendMetadata(t, "POST", "/t/acme"+oauthapi.RegisterPath, "", webApp).expectStatus(t, 201, "")
	n.advanceClock(time.Hour)
	n.mustRegister(t, "", webApp)
}

// TestUnusedOpenRegistrationsAreDeleted checks that openly registered clients are deleted unless they get a token in
// time.
func TestUnusedOpenRegistrationsAreDeleted(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Expect: tenantGeneration(n),
		Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{Registration: &state.RegistrationPolicy{
			Open: true, UnusedLifetime: 3600, GrantTypes: []string{"client_credentials"}}}}})
	used, unused, vouched := n.mustRegister(t, "", `{}`), n.mustRegister(t, "", `{}`), n.mustRegister(t,
		n.mustCreateInitialToken(t, "default", 1), `{}`)
	adopted := n.mustRegister(t, "", `{}`)
	n.token(t, used.id, used.secret, "")
	_, err := n.svc.Clients.Update(context.Background(), n.view(), "default", adopted.id, &clients.Registration{Scope: "openid"}, 0)
	require.NoError(t, err)
	n.advanceClock(59 * time.Minute)
	n.runExpiry(t)
	n.sendMetadata(t, "GET", unused.path, unused.token, "").expectStatus(t, 200, "")
	n.advanceClock(2 * time.Minute)
	n.runExpiry(t)
	n.sendMetadata(t, "GET", unused.path, unused.token, "").expectStatus(t, 401, "invalid_token")
	n.do(t, "POST", oauthapi.TokenPath, "grant_type=client_credentials",
		"Authorization", basicAuth(unused.id, unused.secret)).expectStatus(t, 401, "invalid_client")
	for _, c := range []dynamicClient{used, vouched, adopted} {
		n.token(t, c.id, c.secret, "")
	}
}

func TestIdleRegistrationFreesItsPlace(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.must(t, &command.PutTenant{Expect: tenantGeneration(n),
		Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{Registration: &state.RegistrationPolicy{
			Open: true, MaxClients: 1, UnusedLifetime: 60, GrantTypes: []string{"client_credentials"}}}}})
	client := n.mustRegister(t, "", `{}`)
	for range 3 {
		n.token(t, client.id, client.secret, "")
		n.advanceClock(time.Minute)
		before := n.view()
		n.token(t, client.id, client.secret, "")
		assert.Same(t, before, n.view(), "the second token caused a write")
		n.advanceClock(59 * time.Minute) // idle, but its token lives
		n.runExpiry(t)
	}
	n.advanceClock(10 * time.Minute)
	n.runExpiry(t)
	n.sendMetadata(t, "GET", client.path, client.token, "").expectStatus(t, 401, "invalid_token")
	n.mustRegister(t, "", `{}`)
}

// runExpiry deletes expired rows, as the leader does periodically.
func (n *node) runExpiry(t testing.TB) {
	t.Helper()
	n.must(t, &command.Expire{UpTo: n.now().UnixMilli(), Limit: 1000})
}

// TestNoTokenOfRegistrationIsKept checks that registration tokens appear in neither the state nor the log.
func TestNoTokenOfRegistrationIsKept(t *testing.T) {
	t.Parallel()
	n := start(t)
	initial := n.mustCreateInitialToken(t, "default", 2)
	c := n.mustRegister(t, initial, webApp)
	n.sendMetadata(t, "GET", c.path, c.token+"x", "")
	row := n.view().Client("default", c.id)
	text, err := json.Marshal(row)
	require.NoError(t, err)
	tokens, err := json.Marshal(n.view().InitialAccessTokens("default"))
	require.NoError(t, err)
	for _, secret := range []string{initial[len(initial)-43:], c.token, c.secret, url.QueryEscape(c.token)} {
		assert.NotContains(t, string(text)+string(tokens)+n.log.String(), secret, "a secret is kept as it is")
	}
}

func TestAClientThatRegistersItselfGetsASectorApart(t *testing.T) {
	t.Parallel()
	n := start(t)
	c := n.mustRegister(t, n.mustCreateInitialToken(t, "default", 1), `{"redirect_uris":["https://app.example/cb"],"subject_type":"pairwise"}`)
	stored := proto.CloneOf(n.view().Client("default", c.id))
	require.True(t, stored.GetSectorApart())

	stored.SectorApart = false // as an earlier release has stored it
	n.MustPropose(t, &command.PutClient{Client: stored, Expect: stored.GetGeneration()})
	for _, step := range []struct {
		uri     string
		isApart bool
	}{{"https://app.example/other", false}, {"https://bank.example/cb", true}} {
		resp := n.sendMetadata(t, "PUT", c.path, c.token, `{"client_id":"`+c.id+`","redirect_uris":["`+step.uri+`"],"subject_type":"pairwise"}`)
		require.Equal(t, 200, resp.status, resp.text)
		c.token, _ = resp.json["registration_access_token"].(string)
		assert.Equal(t, step.isApart, n.view().Client("default", c.id).GetSectorApart(), step.uri)
	}
}
