package upgrade

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/url"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/tools/proc"
)

const providersPath = "/admin/v1/identity-providers"

// ownLogin is a provider that stands in for the login page. It speaks SAML, so a later test needs only its key to speak for it.
type ownLogin struct {
	EntityID    string `json:"entity_id"`
	Key         []byte `json:"key"` // PKCS #1
	Certificate []byte `json:"certificate"`

	Shop  proc.Client `json:"shop"`  // sends its users straight there
	Phone proc.Client `json:"phone"` // presents its login assertions
	// Refresh is the refresh token of a login by assertion with the claim org "a". A later login of that user had "b".
	Refresh string `json:"refresh"`
	// Linked is the ID of a user who is linked to it. Its rule gives her a role.
	Linked string `json:"linked"`
	// EarlyLogin is a time before the logins of the subject leaver-there were ended, in Unix seconds.
	EarlyLogin int64 `json:"early_login"`
}

func newSubject() string { return "person-" + rand.Text() }

func (f *filler) fillOwnLogin() {
	provider, own := testsaml.New(f.t, "https://"+f.Name+".example/own-login"), &f.Level3.OwnLogin
	provider.RenewCertificate(f.t, f.now().AddDate(1, 0, 0))
	own.EntityID, own.Key, own.Certificate = provider.ID, x509.MarshalPKCS1PrivateKey(provider.Key), provider.Certificate
	own.EarlyLogin = f.now().Unix() - 3600

	client := func(more object) object {
		more["grant_types"], more["redirect_uris"] = []string{"authorization_code", "refresh_token"}, []string{callback}
		more["scope"] = "openid profile email offline_access"
		return more
	}
	own.Phone = f.addClient("", "phone", client(object{"id_token_claims": []string{"org"}}))
	binned := f.addClient("", "tablet", client(object{}))
	f.create(providersPath, object{
		"name": f.named("own"), "kind": "saml", "metadata": provider.MetadataAsIDP(f.t), "provision": true, "keep_subjects": true,
		"assertion_clients": []string{own.Phone.ID, binned.ID}, "second_factor_acr": []string{"gold"},
		"roles_claim": "groups", "role_mapping": []object{{"remote": "clerks", "local": f.named("clerk")}},
		"claim_mapping": []object{{"remote": "org", "local": "org"}},
	})
	own.Shop = f.addClient("", "shop", client(object{"identity_provider": f.named("own"), "skip_consent": true}))
	f.remove(clientsPath + "/" + binned.ID)
	f.keep(providersPath+"/"+f.named("own"), "keep_subjects", "assertion_clients", "second_factor_acr")

	f.fillAssertedLogins()
	f.fillLinkedRoles()
}

func (f *filler) fillAssertedLogins() {
	c, ends := &f.contents, f.now().Unix()+30*86_400
	first := f.presentAssertion(200, c, f.named("ada"), func(g *saml.Grant) {
		g.Attributes = append(g.Attributes, saml.Attribute{Name: "org", Values: []string{"a"}})
		g.Login.Ends = ends
	})
	f.Level3.OwnLogin.Refresh = first.Field("refresh_token")
	f.presentAssertion(200, c, f.named("ada"), func(g *saml.Grant) {
		g.Attributes = append(g.Attributes, saml.Attribute{Name: "org", Values: []string{"b"}})
	})
	f.keep("/admin/v1/users/"+f.named("ada"), "id", "created_at")

	f.Await(200, "POST", "/admin/v1/revocations", object{"subject": f.named("leaver-there")})
}

// fillLinkedRoles stores a linked account with a role by a rule, and an imported one with a role that no login has decided about.
func (f *filler) fillLinkedRoles() {
	own, roles := &f.Level3.OwnLogin, []string{f.named("clerk")}
	own.Linked = f.create("/admin/v1/users", object{"username": f.named("linked"), "password": password}).Field("id")
	f.Await(204, "POST", "/admin/v1/users/"+own.Linked+"/links", object{"provider": f.named("own"), "subject": f.named("linked")})
	f.signInAtOwnLogin(&f.contents, f.named("linked"), []string{"clerks"})
	require.NotEmpty(f.t, f.keep("/admin/v1/users/"+own.Linked, "roles", "given_roles")["given_roles"])

	imported := f.create("/admin/v1/users", object{"username": f.named("brought"), "roles": roles, "imported": object{
		"links": []object{{"provider": f.named("own"), "subject": f.named("brought"), "roles": roles}},
	}})
	f.keep("/admin/v1/users/"+imported.Field("id"), "id", "roles", "given_roles", "provider_roles")
}

// fillProviderHabits registers an OpenID provider whose host does not exist (RFC 2606), once with a secret and once with a key.
func (f *filler) fillProviderHabits() {
	key, err := testkey.GenerateRSA(2048)
	require.NoError(f.t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(f.t, err)

	at := "https://" + f.Name + ".example/"
	f.add(providersPath, "name", object{
		"name": f.named("posting"), "enabled": false, "issuer": at + "posting", "client_id": "us", "client_secret": "a sealed secret",
		"token_endpoint_auth_method": "client_secret_post", "local_logout": true,
		"forward_parameters": []string{"org"}, "second_factor_amr": []string{"otp"},
	})
	f.add(providersPath, "name", object{
		"name": f.named("signing"), "enabled": false, "issuer": at + "signing", "client_id": "us", "assertion_audience": "issuer",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), "private_key_id": "k1",
	})
}

// encodeLogin returns the provider's signed response about a login with two factors.
func (s *site) encodeLogin(c *contents, subject, request string, change func(*saml.Grant)) string {
	own := c.Level3.OwnLogin
	key, err := x509.ParsePKCS1PrivateKey(own.Key)
	require.NoError(s.t, err)
	provider := &testsaml.Server{Signer: &saml.Signer{Key: key, Certificate: own.Certificate}, ID: own.EntityID}

	g := provider.NewGrant(issuer, request)
	g.Subject.Value, g.Login.Class = subject, "gold"
	g.Now = s.now().Unix() + 2 // a restore ends the logins of its own second too
	g.Login.At = g.Now
	change(g)
	return provider.EncodeResponse(s.t, g)
}

// signInAtOwnLogin returns the tokens of a browser's login at the client that names its provider.
func (s *site) signInAtOwnLogin(c *contents, subject string, groups []string) apitest.Response {
	s.t.Helper()
	b, shop := s.newBrowser(), c.Level3.OwnLogin.Shop
	page := b.Open(s.t, authorizePath(shop))
	require.NotNil(s.t, page.ExternalURL, "the client's users get a page of ours:\n%s", page.Text)

	request := page.ExternalURL.Query().Get("RelayState")
	response := s.encodeLogin(c, subject, request, func(g *saml.Grant) {
		g.Attributes = []saml.Attribute{{Name: "groups", Values: groups}}
	})
	answer := url.Values{"SAMLResponse": {response}, "RelayState": {request}}
	return s.redeem(b, shop, b.SubmitForm(s.t, b.PostCrossSite(s.t, "/saml/acs", answer)))
}

// presentAssertion lets the client Phone trade a login assertion.
func (s *site) presentAssertion(status int, c *contents, subject string, change func(*saml.Grant)) apitest.Response {
	s.t.Helper()
	phone := c.Level3.OwnLogin.Phone
	assertion := s.encodeLogin(c, subject, "", func(g *saml.Grant) {
		g.Recipient = issuer + "/oauth2/token"
		g.Attributes = []saml.Attribute{{Name: "keyraft_login_client", Values: []string{phone.ID}}}
		change(g)
	})
	return s.asClient(phone).Await(status, "POST", "/oauth2/token", url.Values{
		"grant_type": {string(oauth.GrantSAML2Bearer)}, "assertion": {assertion}, "scope": {"openid"},
	})
}

// checkOwnLogin signs the provider's people in again.
func (s *site) checkOwnLogin(c *contents) {
	s.t.Helper()
	own := c.Level3.OwnLogin
	for _, subject := range []string{"ada-" + c.Name, newSubject()} {
		claims := s.readClaims(s.signInAtOwnLogin(c, subject, nil).Field("id_token"))
		assert.Subset(s.t, claims, object{"sub": subject, "acr": "urn:keyraft:acr:2fa"})
		assert.Equal(s.t, subject, s.readClaims(s.presentAssertion(200, c, subject, func(*saml.Grant) {}).Field("id_token"))["sub"])
	}

	// The role is still the provider's, so its rule takes it away and gives it again.
	for _, groups := range [][]string{{"others"}, {"clerks"}} {
		assert.Equal(s.t, own.Linked, s.readClaims(s.signInAtOwnLogin(c, "linked-"+c.Name, groups).Field("id_token"))["sub"])
		roles, _ := s.Await(200, "GET", "/admin/v1/users/"+own.Linked, nil).JSON["roles"].([]any)
		assert.Equal(s.t, groups[0] == "clerks", len(roles) > 0, "in %s, she has the roles %v", groups, roles)
	}

	binned := clientsPath + "/tablet-" + c.Name
	s.Await(200, "POST", binned+"/undelete", nil)
	assert.Contains(s.t, s.Await(200, "GET", providersPath+"/own-"+c.Name, nil).JSON["assertion_clients"], "tablet-"+c.Name)
	s.Await(204, "DELETE", binned, nil)
}

// checkAssertedLogins requires that a login goes on with its own claims, and that only the leaver's earlier logins have ended. It
// replaces the refresh token in c.
func (s *site) checkAssertedLogins(c *contents) {
	s.t.Helper()
	own := &c.Level3.OwnLogin
	refreshed := s.refresh(200, own.Phone, own.Refresh)
	own.Refresh = refreshed.Field("refresh_token")
	assert.Subset(s.t, s.readClaims(refreshed.Field("id_token")), object{"sub": "ada-" + c.Name, "org": "a"})

	early := func(g *saml.Grant) { g.Login.At = own.EarlyLogin }
	s.presentAssertion(200, c, newSubject(), early)
	assert.Equal(s.t, "invalid_grant", s.presentAssertion(400, c, "leaver-there-"+c.Name, early).Field("error"))
}
