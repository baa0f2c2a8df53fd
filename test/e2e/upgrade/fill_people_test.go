package upgrade

import (
	"encoding/base64"
	"encoding/pem"
	"html"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// signInWithRole creates a user, and returns a client that sends her token for the scope.
func (f *filler) signInWithRole(name, role, scope string) *apitest.Client {
	f.add("/admin/v1/users", "id", object{"username": f.named(name), "password": password, "roles": []string{role}})
	tool := f.addClient("", "tool-"+name, object{
		"grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback}, "scope": scope,
	})
	b := f.newBrowser()
	page := b.SubmitTo(f.t, b.Open(f.t, authorizePathFor(tool, scope)), "/login", "username", f.named(name), "password", password)
	return f.As("Bearer " + f.redeem(b, tool, page).Field("access_token"))
}

// fillTeam stores an application that a team shares, and a member who has left that team.
func (f *filler) fillTeam() {
	team := []string{f.named("team")}
	f.add("/admin/v1/groups", "name", object{"name": team[0]})
	leaver := f.create("/admin/v1/users", object{"username": f.named("leaver"), "roles": []string{"developer"}, "groups": team}).Field("id")
	application := f.add(applicationsPath, "id", object{"name": f.named("shared"), "groups": team}).Field("id")
	f.create(applicationsPath+"/"+application+"/keys",
		object{"key_manager": "resident", "key_type": "SANDBOX", "grant_types": []string{"client_credentials"}})
	f.Await(200, "PATCH", "/admin/v1/users/"+leaver, object{"groups": []string{}})
}

// fillSCIM provisions a user with a group, and one who has left.
func (f *filler) fillSCIM() {
	f.add("/admin/v1/scim-sources", "name", object{"name": f.named("hr")})
	source := f.As("Bearer " + f.create("/admin/v1/scim-sources/"+f.named("hr")+"/token", nil).Field("token"))
	provision := func(name string) string {
		return source.Await(201, "POST", "/scim/v2/Users", object{
			"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:User"}, "userName": f.named(name), "externalId": name, "active": true,
		}).Field("id")
	}

	hired := provision("hired")
	source.Await(201, "POST", "/scim/v2/Groups", object{
		"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:Group"}, "displayName": f.named("sales"), "members": []object{{"value": hired}},
	})
	f.keep("/admin/v1/users/"+hired, "username", "groups", "scim_source")
	source.Await(204, "DELETE", "/scim/v2/Users/"+provision("fired"), nil)
}

// fillFederation stores SAML partners of both kinds, a user who has come from one, and a Kerberos realm.
func (f *filler) fillFederation() {
	until := f.now().AddDate(1, 0, 0)
	application := testsaml.New(f.t, "https://"+f.Name+".example/sp")
	application.RenewCertificate(f.t, until)
	f.add("/admin/v1/service-providers", "entity_id",
		object{"entity_id": application.ID, "metadata": application.MetadataAsSP(f.t, false), "name_format": "persistent"})

	provider := testsaml.New(f.t, "https://"+f.Name+".example/idp")
	provider.RenewCertificate(f.t, until)
	f.add("/admin/v1/identity-providers", "name", object{
		"name": f.named("saml"), "kind": "saml", "metadata": provider.MetadataAsIDP(f.t), "provision": true, "clients": []string{f.Web.ID},
		"roles_claim": "groups", "role_mapping": []object{{"remote": "clerks", "local": f.named("clerk")}},
	})
	f.signInAt(provider)

	realm := strings.ToUpper(f.Name) + ".EXAMPLE"
	keys := keytab.New()
	require.NoError(f.t, keys.AddEntry("HTTP/keyraft.test", realm, password, time.Unix(0, 0), 1, etypeID.AES256_CTS_HMAC_SHA1_96))
	file, err := keys.Marshal()
	require.NoError(f.t, err)
	f.add("/admin/v1/kerberos-realms", "name",
		object{"name": realm, "services": []string{"HTTP/keyraft.test"}, "keytab": base64.StdEncoding.EncodeToString(file)})
}

func (f *filler) signInAt(provider *testsaml.Server) {
	b := f.newBrowser()
	request := f.chooseProvider(b, f.Web, f.named("saml")).Get("RelayState")

	grant := provider.NewGrant(issuer, request)
	grant.Now, grant.Login.At = f.now().Unix(), f.now().Unix()
	answer := url.Values{"SAMLResponse": {provider.EncodeResponse(f.t, grant)}, "RelayState": {request}}
	f.redeem(b, f.Web, b.SubmitForm(f.t, b.PostCrossSite(f.t, "/saml/acs", answer)))
}

// chooseProvider begins a login at the client c, and returns the request that the named provider gets.
func (s *site) chooseProvider(b *testbrowser.Browser, c proc.Client, name string) url.Values {
	link := regexp.MustCompile(`href="([^"]*provider=` + name + `[^"]*)"`).FindStringSubmatch(b.Open(s.t, authorizePath(c)).Text)
	require.NotNil(s.t, link, "the login page does not offer the provider %s", name)
	return b.Open(s.t, html.UnescapeString(link[1])).ExternalURL.Query()
}

// signInAtOpenIDProvider stores a login through a provider that has a stream of signals, and returns its refresh token.
// The provider ends with the test, so the node must be allowed to reach loopback addresses only while it is recorded.
func (s *site) signInAtOpenIDProvider(c proc.Client) string {
	provider := testpeer.NewProvider(s.t)
	provider.Close() // outside dev mode, a provider needs TLS
	provider.Server = httptest.NewTLSServer(provider)
	s.create("/admin/v1/identity-providers", object{
		"name": "corp", "issuer": provider.URL, "client_id": "keyraft", "client_secret": "s3cret", "provision": true,
		"ca_certificates": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})),
		"signals":         object{"delivery": "push", "client_id": "keyraft", "client_secret": "s3cret"},
	})
	testwait.Until(s.t, "the stream of signals", func() bool { return countRows(s.takeBackup())["signal stream"] > 0 })

	b := s.newBrowser()
	return s.redeem(b, c, b.Open(s.t, provider.Authorize(s.chooseProvider(b, c, "corp"), nil))).Field("refresh_token")
}

// fillRequests leaves a device and a backchannel request waiting, a login under a pairwise subject, and a failed one.
func (f *filler) fillRequests() {
	device := f.addClient("", "device", object{
		"grant_types": []string{"urn:ietf:params:oauth:grant-type:device_code", "urn:openid:params:grant-type:ciba"},
		"scope":       "openid", "backchannel_token_delivery_mode": "poll",
	})
	f.asClient(device).Await(200, "POST", "/oauth2/device_authorization", url.Values{"scope": {"openid"}})
	f.asClient(device).Await(200, "POST", "/oauth2/bc-authorize", url.Values{"scope": {"openid"}, "login_hint": {f.named("alice")}})

	private := f.addClient("", "pairwise", object{
		"grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback}, "scope": "openid", "subject_type": "pairwise",
	})
	b := f.newBrowser()
	login := authorizePathFor(private, "openid")
	f.redeem(b, private, b.SubmitTo(f.t, b.Open(f.t, login), "/login", "username", f.named("alice"), "password", password))

	b = f.newBrowser()
	b.SubmitTo(f.t, b.Open(f.t, login), "/login", "username", f.named("ann"), "password", "wrong")
}

// fillAdministration stores what administrators and their tools leave: a webhook, an owner of a record, and a rotated secret.
func (f *filler) fillAdministration() {
	f.add("/admin/v1/webhooks", "name", object{"name": f.named("siem"), "enabled": false, "url": "https://" + f.Name + ".example/events"})
	f.add("/admin/v1/ownerships", "name", object{"name": "Role/" + f.named("clerk"), "owner": "folder"})

	rotated := f.addClient("", "rotated", nil)
	secret := f.Await(200, "POST", "/admin/v1/clients/"+rotated.ID+"/secret", object{"keep": "24h"}).Field("client_secret")
	f.Clients[""] = append(f.Clients[""], rotated)
	rotated.Secret = secret
	f.Clients[""] = append(f.Clients[""], rotated)
}
