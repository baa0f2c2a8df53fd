package logins

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// provider is an identity provider as its administrator sees it.
type provider interface {
	// register makes Keyraft known there, and returns the provider's record. It maps the group approvers to the role approver.
	register(t *testing.T, n *node) object
	addUser(t *testing.T, name string) // in that group
	change(t *testing.T, name string, f fate)
}

// fate is what happens to a user at her provider.
type fate string

const (
	stays     fate = "stays"
	disabled  fate = "disabled"
	deleted   fate = "deleted"
	ungrouped fate = "ungrouped"
)

// site is a node whose users sign in at the provider corp, with the clients web, wiki and phone.
type site struct {
	*node
	t       *testing.T
	clock   *clock
	front   *front
	clients map[string]*apitest.Client
}

func newSite(t *testing.T, c *clock, f *front, p provider, opts nodeOptions) *site {
	t.Helper()
	s := &site{node: startNode(t, c, opts), t: t, clock: c, front: f, clients: map[string]*apitest.Client{}}
	s.create("roles", object{"name": "approver"})
	s.create("scopes", object{"name": "read"})
	for _, id := range []string{"web", "wiki", "phone"} {
		s.addClient(id, nil)
	}

	s.create("identity-providers", object{
		"name": "corp", "provision": true, "roles_claim": "groups", "role_mapping": []object{{"remote": "approvers", "local": "approver"}},
	}, p.register(t, s.node))
	return s
}

func (s *site) addClient(id string, changes object) {
	s.clients[id] = s.admin.AsClient(id, s.create("clients", object{
		"client_id": id, "grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{callback},
		"scope": offline, "claim_rules": []object{{"claim": "roles", "source": "roles"}},
		"id_token_signed_response_alg": "ES256", // RSA would double the time of the stories
	}, changes).Field("client_secret"))
}

// grant is what an application holds for a user.
type grant struct {
	site    *site
	client  string
	tokens  apitest.Response // the latest
	expires time.Time
}

const (
	online  = "openid read"
	offline = online + " offline_access"

	verifier, challenge = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM" // RFC 7636 B
)

// authorize sends a browser through an authorization request. more has further names and values.
func (s *site) authorize(b *browser, client, scope string, more ...string) url.Values {
	s.t.Helper()
	query := url.Values{
		"response_type": {"code"}, "client_id": {client}, "scope": {scope}, "redirect_uri": {callback},
		"code_challenge_method": {"S256"}, "code_challenge": {challenge},
	}
	for pair := range slices.Chunk(more, 2) {
		query.Set(pair[0], pair[1])
	}
	return b.visit(s.url + "/oauth2/authorize?" + query.Encode())
}

// tryGrant returns a new grant, or nil if the application gets no code.
func (s *site) tryGrant(b *browser, client, scope string, more ...string) *grant {
	s.t.Helper()
	code := s.authorize(b, client, scope, more...).Get("code")
	if code == "" {
		return nil
	}
	g := &grant{site: s, client: client}
	g.keep(s.clients[client].Await(200, "POST", "/oauth2/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {callback}, "code_verifier": {verifier},
	}))
	return g
}

func (s *site) newGrant(b *browser, client, scope string, more ...string) *grant {
	s.t.Helper()
	g := s.tryGrant(b, client, scope, more...)
	if g == nil {
		require.NotNil(s.t, b.last, "a network error")
		s.t.Fatalf("%s gets no code; %d at %s, to %q:\n%s", b.user, b.last.Status, b.last.URL, b.last.Header.Get("Location"), b.last.Text)
	}
	return g
}

func (g *grant) keep(tokens apitest.Response) {
	g.tokens = tokens
	g.expires = g.site.clock.now().Add(g.lifetime())
}

func (g *grant) lifetime() time.Duration {
	seconds, _ := g.tokens.JSON["expires_in"].(float64)
	return time.Duration(seconds) * time.Second
}

// refresh returns the status of a refresh.
func (g *grant) refresh() int {
	form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {g.tokens.Field("refresh_token")}}
	got := g.site.clients[g.client].Send("POST", "/oauth2/token", form)
	if got.Status == 200 {
		g.keep(got)
	}
	return got.Status
}

func (g *grant) mayApprove() bool {
	roles, _ := g.claims("access_token")["roles"].([]any)
	return slices.Contains(roles, "approver")
}

func (g *grant) introspect() object {
	form := url.Values{"token": {g.tokens.Field("access_token")}}
	return g.site.clients[g.client].Expect(200, "POST", "/oauth2/introspect", form).JSON
}

func (g *grant) isActive() bool { return g.introspect()["active"] == true }

func (g *grant) claims(token string) (claims object) {
	parsed, err := verify.Parse(g.tokens.Field(token))
	require.NoError(g.site.t, err)
	require.NoError(g.site.t, json.Unmarshal([]byte(parsed.Claims.Raw), &claims))
	return claims
}

func (g *grant) user() string {
	sub, _ := g.claims("access_token")["sub"].(string)
	return sub
}

// addAgent gives the user of a grant an agent, and returns a function that reports whether it gets a token.
func (s *site) addAgent(id string, of *grant) (runs func() bool) {
	agent := s.admin.AsClient(id, s.create("agents", object{
		"client_id": id, "owner": of.user(), "purpose": "Tests", "expires_at": s.clock.now().Add(30 * day).Unix(), "scope": "read",
	}).Field("client_secret"))
	return func() bool { return agent.Send("POST", "/oauth2/token", "grant_type=client_credentials").Status == 200 }
}

// standIn is a provider with a vendor's habits.
type standIn struct {
	*testpeer.Vendor
	issuer string
}

func newStandIn(t *testing.T, habits testpeer.Habits, c *clock, f *front) standIn {
	v := standIn{testpeer.NewVendor(t, habits, f.URL, c.now), f.URL}
	f.leadTo(t, v.URL)
	return v
}

func (v standIn) register(*testing.T, *node) object {
	return object{"issuer": v.issuer, "client_id": "keyraft", "client_secret": "s3cret"}
}

func (v standIn) addUser(_ *testing.T, name string) {
	v.ChangeUser(name, func(u *testpeer.VendorUser) { u.Groups = []string{"approvers"} })
}

func (v standIn) change(_ *testing.T, name string, f fate) {
	v.ChangeUser(name, func(u *testpeer.VendorUser) {
		u.IsDisabled = f == disabled
		u.IsDeleted = f == deleted
		if f == ungrouped {
			u.Groups = nil
		}
	})
}

// otherKeyraft is a second node, as an OpenID provider or as a SAML one.
type otherKeyraft struct {
	*node
	issuer string
	isSAML bool
	ids    map[string]string // of its users, by name
}

func newOtherKeyraft(t *testing.T, isSAML bool, c *clock, f *front) otherKeyraft {
	k := otherKeyraft{startNode(t, c, nodeOptions{issuer: f.URL}), f.URL, isSAML, map[string]string{}}
	f.leadTo(t, k.url)
	k.create("roles", object{"name": "approvers"})
	return k
}

func (k otherKeyraft) register(_ *testing.T, n *node) object {
	record := object{"roles_claim": "roles"}
	if k.isSAML {
		metadata := n.admin.Await(200, "GET", "/saml/metadata", nil).Body
		k.admin.Await(200, "GET", "/saml/metadata", nil)
		k.create("service-providers", object{"entity_id": n.url + "/saml/metadata", "metadata": metadata})
		maps.Copy(record, object{"kind": "saml", "issuer": k.issuer + "/saml/metadata", "metadata": k.issuer + "/saml/metadata"})
		return record
	}

	k.create("scopes", object{"name": "staff", "claims": []string{"roles"}})
	secret := k.create("clients", object{
		"client_id": "keyraft", "grant_types": []string{"authorization_code", "refresh_token"}, "skip_consent": true,
		"id_token_signed_response_alg": "ES256",
		"redirect_uris":                []string{n.url + "/login/callback/corp"}, "scope": "openid profile email staff offline_access",
	}).Field("client_secret")
	maps.Copy(record, object{"issuer": k.issuer, "client_id": "keyraft", "client_secret": secret, "scope": "openid profile email staff"})
	return record
}

func (k otherKeyraft) addUser(_ *testing.T, name string) {
	k.ids[name] = k.create("users", object{"username": name, "password": password, "roles": []string{"approvers"}}).Field("id")
}

func (k otherKeyraft) change(_ *testing.T, name string, f fate) {
	switch path := "users/" + k.ids[name]; f {
	case disabled:
		k.patch(path, object{"enabled": false})
	case deleted:
		k.admin.Await(204, "DELETE", "/admin/v1/"+path, nil)
	case ungrouped:
		k.patch(path, object{"roles": []string{}})
	case stays:
	}
}
