package upgrade

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	issuer   = "https://keyraft.test"
	callback = "https://app.example/cb"
	password = "a long phrase of mine"
	verifier = "a-verifier-of-forty-three-characters-or-more-0123456789"
)

type object = map[string]any

// contents describes what one call of fill has stored. It is part of the test data, so add fields to it but
// never change one. check must accept a field that an older release has left empty.
type contents struct {
	Name string `json:"name"` // the end of every name
	// Records holds members that a GET must return, by path. Deleted lists paths that must return 404.
	Records map[string]object `json:"records"`
	Deleted []string          `json:"deleted"`
	// Clients holds clients that get tokens by client credentials, by the path of their tenant.
	Clients map[string][]proc.Client `json:"clients"`
	// Active and Revoked hold access tokens and API keys, by a description.
	Active  map[string]string `json:"active"`
	Revoked map[string]string `json:"revoked"`

	Web            proc.Client       `json:"web"` // signs users in
	Cookies        map[string]string `json:"cookies"`
	Refresh        string            `json:"refresh"`
	RevokedRefresh string            `json:"revoked_refresh"`
	TenantToken    string            `json:"tenant_token"`
	ReaderToken    string            `json:"reader_token"`
	Gateway        string            `json:"gateway_credential"`
	KeyIDs         []string          `json:"key_ids"`
	Calls          []call            `json:"calls"`
	Level3         *level3           `json:"level3,omitempty"`
}

// site sends requests to one node, by default with the admin token.
type site struct {
	*apitest.Client
	t    *testing.T
	base string
	now  func() time.Time // the node's clock
}

func newSite(t *testing.T, base, adminToken string, now func() time.Time) *site {
	return &site{Client: apitest.NewClient(t, base, "Bearer "+adminToken), t: t, base: base, now: now}
}

func (s *site) create(path string, body any) apitest.Response {
	s.t.Helper()
	return s.Await(201, "POST", path, body)
}

func (s *site) asClient(c proc.Client) *apitest.Client {
	return s.AsClient(c.ID, c.Secret)
}

func (s *site) issueToken(tenant string, c proc.Client) string {
	s.t.Helper()
	return s.asClient(c).Await(200, "POST", tenant+"/oauth2/token", "grant_type=client_credentials").Field("access_token")
}

func (s *site) refresh(status int, c proc.Client, token string) apitest.Response {
	s.t.Helper()
	return s.asClient(c).Await(status, "POST", "/oauth2/token", url.Values{"grant_type": {"refresh_token"}, "refresh_token": {token}})
}

func (s *site) readLevel() uint64 {
	s.t.Helper()
	level, _ := s.Await(200, "GET", "/admin/v1/cluster/status", nil).JSON["feature_level"].(float64)
	return uint64(level)
}

func (s *site) awaitLevel(level uint64) {
	s.t.Helper()
	testwait.Until(s.t, fmt.Sprint("feature level ", level), func() bool { return s.readLevel() == level })
}

func (s *site) takeBackup() []byte {
	s.t.Helper()
	return []byte(s.Await(200, "GET", "/admin/v1/cluster/snapshot", nil).Body)
}

// restore restores the backup of another cluster.
func (s *site) restore(status int, backup []byte) apitest.Response {
	s.t.Helper()
	return s.Await(status, "POST", "/admin/v1/cluster/snapshot?foreign=true", backup)
}

func (s *site) newBrowser() *testbrowser.Browser {
	return testbrowser.New(http.DefaultClient, issuer, func() string { return s.base })
}

func authorizePath(c proc.Client) string {
	return authorizePathFor(c, "openid profile email offline_access")
}

func authorizePathFor(c proc.Client, scope string) string {
	sum := sha256.Sum256([]byte(verifier))
	return "/oauth2/authorize?" + url.Values{
		"client_id": {c.ID}, "redirect_uri": {callback}, "response_type": {"code"}, "scope": {scope},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(sum[:])}, "code_challenge_method": {"S256"},
	}.Encode()
}

// signIn enters the user's password, and returns the next page.
func (s *site) signIn(b *testbrowser.Browser, c proc.Client, user string) *testbrowser.Page {
	s.t.Helper()
	return b.SubmitTo(s.t, b.Open(s.t, authorizePath(c)), "/login", "username", user, "password", password)
}

// redeem gives consent if the page p asks for it, and exchanges the code for tokens.
func (s *site) redeem(b *testbrowser.Browser, c proc.Client, p *testbrowser.Page) apitest.Response {
	s.t.Helper()
	if p.ExternalURL == nil {
		p = b.SubmitTo(s.t, p, "/consent", "decision", "allow")
	}
	if p.ExternalURL == nil {
		s.t.Fatalf("the sign-in ends with status %d at %s:\n%s", p.Status, p.URL, p.Text)
	}
	return s.asClient(c).Await(200, "POST", "/oauth2/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {p.ExternalURL.Query().Get("code")}, "redirect_uri": {callback},
		"code_verifier": {verifier},
	})
}

// filler creates records and notes them in its contents.
type filler struct {
	*site
	contents
}

// fill stores records of every kind, with names that end with name. It must work at the feature level of every
// release, so store the records of a later feature only if readLevel has reached its level.
func (s *site) fill(name string) contents {
	s.t.Helper()
	f := &filler{site: s, contents: contents{
		Name: name, Records: map[string]object{}, Clients: map[string][]proc.Client{}, Active: map[string]string{}, Revoked: map[string]string{},
	}}
	user := f.fillUsers()
	f.fillClients(user)
	f.fillLogins()
	f.fillApplication()
	f.fillTenant()
	f.fillPartners()
	f.fillAPIs()
	f.fillTeam()
	f.fillSCIM()
	f.fillFederation()
	f.fillRequests()
	f.fillAdministration()
	f.fillLevel2()
	f.fillLevel3()

	f.Gateway = f.create("/admin/v1/gateways", object{"name": "edge-" + name}).Field("credential")
	var set struct{ Keys []struct{ Kid string } }
	require.NoError(s.t, json.Unmarshal([]byte(f.Await(200, "GET", "/oauth2/jwks", nil).Body), &set))
	for _, key := range set.Keys {
		f.KeyIDs = append(f.KeyIDs, key.Kid)
	}
	return f.contents
}

// add creates a record in a collection. id names the member of the response that is the record's ID. The
// record must keep its creation time and the members of body, except for secrets.
func (f *filler) add(collection, id string, body object) apitest.Response {
	f.t.Helper()
	creation := f.create(collection, body)
	path := collection + "/" + url.PathEscape(creation.Field(id))
	if strings.Contains(creation.Field(id), "/") {
		path = collection + "/~" + base64.RawURLEncoding.EncodeToString([]byte(creation.Field(id)))
	}
	record := f.Await(200, "GET", path, nil).JSON
	maps.DeleteFunc(record, func(name string, _ any) bool { return body[name] == nil && name != id && name != "created_at" })
	f.Records[path] = record
	return creation
}

// named returns the name of a record of this filler.
func (f *filler) named(name string) string { return name + "-" + f.Name }

// keep notes that the record at path must keep these members as they are now, and returns them.
func (f *filler) keep(path string, members ...string) object {
	f.t.Helper()
	record := f.Await(200, "GET", path, nil).JSON
	maps.DeleteFunc(record, func(name string, _ any) bool { return !slices.Contains(members, name) })
	f.Records[path] = record
	return record
}

// remove deletes the record at path, and notes that it must stay deleted.
func (f *filler) remove(path string) {
	f.t.Helper()
	r := apitest.RetryUnavailable(204, func() apitest.Response { return f.Send("DELETE", path, nil) })
	require.Equal(f.t, 2, r.Status/100, "DELETE %s: %d %s", path, r.Status, r.Body)
	delete(f.Records, path)
	f.Deleted = append(f.Deleted, path)
}

func (f *filler) addClient(tenant, id string, more object) proc.Client {
	f.t.Helper()
	body := object{
		"client_id": id + "-" + f.Name, "client_name": "Client " + id, "grant_types": []string{"client_credentials"}, "scope": "read write",
	}
	maps.Copy(body, more)
	return clientOf(f.add(tenant+"/admin/v1/clients", "client_id", body))
}

func clientOf(r apitest.Response) proc.Client {
	return proc.Client{ID: r.Field("client_id"), Secret: r.Field("client_secret")}
}

// fillUsers returns the ID of the user who signs in.
func (f *filler) fillUsers() string {
	role := []string{"clerk-" + f.Name}
	f.add("/admin/v1/roles", "name", object{"name": role[0], "description": "Takes orders"})
	f.add("/admin/v1/groups", "name", object{"name": "staff-" + f.Name, "roles": role})
	f.add("/admin/v1/scopes", "name", object{"name": "pay-" + f.Name, "description": "Pay an order", "roles": role})
	deletedUser := "/admin/v1/users/" +
		f.create("/admin/v1/users", object{
			"username": "gone-" + f.Name, "email": "gone-" + f.Name + "@example.com", "email_verified": true,
		}).Field("id")
	f.Await(200, "PATCH", deletedUser, object{"email": "moved-" + f.Name + "@example.com"})
	f.Await(204, "DELETE", deletedUser, nil)
	f.Deleted = append(f.Deleted, deletedUser)
	f.add("/admin/v1/users", "id", object{"username": "disabled-" + f.Name, "enabled": false})
	return f.add("/admin/v1/users", "id", object{
		"username": "alice-" + f.Name, "password": password, "name": "Alice Müller", "groups": []string{"staff-" + f.Name},
		"email": "alice-" + f.Name + "@example.com", "email_verified": true,
	}).Field("id")
}

func (f *filler) fillClients(owner string) {
	for _, format := range []string{"jwt", "opaque"} {
		c := f.addClient("", format, object{"access_token_format": format})
		f.Clients[""] = append(f.Clients[""], c)
		f.Active[format] = f.issueToken("", c)
		f.Revoked[format] = f.issueToken("", c)
		f.asClient(c).Await(200, "POST", "/oauth2/revoke", url.Values{"token": {f.Revoked[format]}})
	}
	deletedClient := clientOf(f.create("/admin/v1/clients", object{"grant_types": []string{"client_credentials"}}))
	f.Revoked["jwt of a deleted client"] = f.issueToken("", deletedClient)
	f.Await(204, "DELETE", "/admin/v1/clients/"+deletedClient.ID, nil)
	f.Deleted = append(f.Deleted, "/admin/v1/clients/"+deletedClient.ID)

	agent := clientOf(f.add("/admin/v1/agents", "client_id", object{
		"client_id": "agent-" + f.Name, "owner": owner, "purpose": "Sorts orders", "scope": "read", "expires_at": f.now().Unix() + 86_400,
	}))
	f.Active["jwt of an agent"] = f.issueToken("", agent)
	invitation := f.create("/admin/v1/initial-access-tokens", object{"ttl": "24h", "uses": 2}).Field("token")
	metadata := object{"client_name": "Registered", "redirect_uris": []string{callback}}
	registered := clientOf(f.As("Bearer "+invitation).Await(201, "POST", "/oauth2/register", metadata))
	f.Records["/admin/v1/clients/"+registered.ID] = object{"client_name": "Registered"}
	f.Clients[""] = append(f.Clients[""], agent)
}

func (f *filler) fillLogins() {
	f.Web = f.addClient("", "web", object{
		"grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{callback},
		"scope": "openid profile email offline_access",
	})
	b := f.newBrowser()
	b.SubmitTo(f.t, b.Open(f.t, authorizePath(f.Web)), "/login", "username", "alice-"+f.Name, "password", "wrong").FormTo(f.t, "/login")
	first := f.redeem(b, f.Web, f.signIn(b, f.Web, "alice-"+f.Name))
	rotated := f.refresh(200, f.Web, first.Field("refresh_token"))
	f.Refresh = rotated.Field("refresh_token")
	f.Active["jwt of a user"] = rotated.Field("access_token")

	ended := f.redeem(b, f.Web, b.Open(f.t, authorizePath(f.Web)))
	f.RevokedRefresh = ended.Field("refresh_token")
	f.Revoked["jwt of a revoked grant"] = ended.Field("access_token")
	f.asClient(f.Web).Await(200, "POST", "/oauth2/revoke", url.Values{"token": {f.RevokedRefresh}})
	f.Cookies = b.Cookies
}

func (f *filler) fillApplication() {
	api := "orders-" + f.Name
	f.add("/admin/v1/apis", "name", object{"name": api, "subscription": "open", "context": "/" + api})
	app := "/devportal/v1/applications/" + f.add("/devportal/v1/applications", "id", object{"name": "shop-" + f.Name}).Field("id")
	key := f.create(app+"/keys", object{"key_manager": "resident", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	f.Clients[""] = append(f.Clients[""], proc.Client{ID: key.Field("consumer_key"), Secret: key.Field("consumer_secret")})
	f.Active["API key"] = f.create(app+"/api-keys", object{"apis": []string{api}, "expires_in": 86_400}).Field("key")
	revoked := f.create(app+"/api-keys", object{"apis": []string{api}, "expires_in": 86_400})
	f.Revoked["API key"] = revoked.Field("key")
	r := f.Send("DELETE", app+"/api-keys/"+revoked.Field("id"), nil)
	require.Equal(f.t, 2, r.Status/100, "revoke an API key: %d %s", r.Status, r.Body)
}

func (f *filler) fillTenant() {
	id := "acme-" + f.Name
	f.add("/admin/v1/tenants", "id", object{"id": id, "display_name": "Acme", "access_token_lifetime": 7200})
	f.TenantToken = f.create("/admin/v1/tenants/"+id+"/admin-tokens", object{"name": "automation"}).Field("token")
	c := f.addClient("/t/"+id, "jwt", nil)
	f.issueToken("/t/"+id, c) // waits for the tenant's signing key
	f.Clients["/t/"+id] = []proc.Client{c}
}

// fillPartners registers other servers. Their hosts do not exist (RFC 2606).
func (f *filler) fillPartners() {
	at := "https://" + f.Name + ".example"
	f.add("/admin/v1/trusted-issuers", "issuer", object{"issuer": at, "jwks_uri": at + "/jwks", "audiences": []string{"keyraft"}})
	f.add("/admin/v1/identity-providers", "name",
		object{"name": "corp-" + f.Name, "enabled": false, "issuer": at, "client_id": "us", "client_secret": "a sealed secret"})
	f.add("/admin/v1/user-stores", "name", object{
		"name": "LDAP" + strings.ToUpper(f.Name), "type": "openldap", "enabled": false, "urls": []string{"ldaps://ldap.example"},
		"user_base": "dc=example", "bind_dn": "cn=reader,dc=example", "bind_password": "a sealed secret",
	})
	f.add("/admin/v1/cross-app-rules", "name", object{
		"name": "chat-" + f.Name, "client_id": f.Web.ID, "audience": at + "/chat", "resources": []string{at + "/chat/api"}, "all_users": true,
	})
}

// check verifies everything in c that also survives a restore. It replaces the refresh token in c.
func (s *site) check(c *contents) {
	s.t.Helper()
	for name, token := range c.Active {
		s.checkToken(c, name, token, true)
	}
	c.Refresh = s.refresh(200, c.Web, c.Refresh).Field("refresh_token")
	s.checkRecords(c)
}

// checkRestored is check after a restore, which ends all tokens but API keys.
func (s *site) checkRestored(c *contents) {
	s.t.Helper()
	for name, token := range c.Active {
		s.checkToken(c, name, token, name == "API key")
	}
	s.refresh(400, c.Web, c.Refresh)
	s.checkRecords(c)
}

func (s *site) checkRecords(c *contents) {
	s.t.Helper()

	for path, want := range c.Records {
		got := s.Await(200, "GET", path, nil).JSON
		assert.Empty(s.t, findLosses("", want, got, nil), path)
	}
	for _, path := range c.Deleted {
		s.Await(404, "GET", path, nil)
	}

	for tenant, clients := range c.Clients {
		for _, client := range clients {
			s.issueToken(tenant, client)
		}
	}
	for name, token := range c.Revoked {
		s.checkToken(c, name, token, false)
	}

	keys := s.Await(200, "GET", "/oauth2/jwks", nil).Body
	for _, id := range c.KeyIDs {
		assert.Contains(s.t, keys, id, "the signing key %s is no longer published", id)
	}

	s.refresh(400, c.Web, c.RevokedRefresh)
	b := s.newBrowser()
	s.redeem(b, c.Web, s.signIn(b, c.Web, "alice-"+c.Name))
	s.As("Bearer "+c.Gateway).Await(200, "GET", "/gateway/v1/revocations/snapshot", nil)
	s.checkLevel3(c)

	log := s.Await(200, "GET", "/admin/v1/audit/export", nil).Body
	_, err := audit.Verify(strings.NewReader(log))
	require.NoError(s.t, err, "the audit log is broken or lacks its old rows")
	assert.Contains(s.t, log, "alice-"+c.Name, "the audit log is broken or lacks its old rows")
	for _, filter := range []string{"kind=gateway&target=edge-", "action=block&target=blocked-"} {
		assert.NotEmpty(s.t, s.Await(200, "GET", "/admin/v1/audit/export?"+filter+c.Name, nil).Body, "no old row has %s", filter)
	}
}

// checkToken checks an access token by introspection, and an API key as a gateway would.
func (s *site) checkToken(c *contents, name, token string, want bool) {
	s.t.Helper()
	var r apitest.Response
	if name == "API key" {
		api := "orders-" + c.Name
		r = s.Await(200, "POST", "/admin/v1/explain",
			object{"token": token, "api": api, "method": "GET", "url": "https://api.example/" + api + "/1"})
	} else {
		r = s.Await(200, "POST", "/oauth2/introspect", url.Values{"token": {token}})
	}
	if accepted := r.JSON["accepted"] == true || r.JSON["active"] == true; accepted != want {
		s.t.Errorf("%s of %s: accepted is %v: %s", name, c.Name, accepted, r.Body)
	}
}

// checkSameCluster is like check. It also verifies the session and the admin token, which a restore into
// another cluster ends.
func (s *site) checkSameCluster(c *contents) {
	s.t.Helper()
	s.check(c)
	b := s.newBrowser()
	b.Cookies = maps.Clone(c.Cookies)
	s.redeem(b, c.Web, b.Open(s.t, authorizePath(c.Web)))
	s.As("Bearer "+c.TenantToken).Await(200, "GET", "/t/acme-"+c.Name+"/admin/v1/clients", nil)
	s.checkReader(c)
	s.checkLevel3InSameCluster(c)
}
