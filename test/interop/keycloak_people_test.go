package interop

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// addTo makes the realm the scenario's key manager corp.
func (r *keycloakRealm) addTo(s *scenario) storyServer {
	p := r.thirdParty()
	var manager map[string]any
	s.do(http.MethodPost, "/admin/v1/key-managers/discover", map[string]any{"url": p.issuer, "type": p.kind}, &manager)
	delete(manager, "recognised")
	delete(manager, "warnings")
	manager["name"], manager["connection"] = "corp", p.connection
	s.do(http.MethodPost, "/admin/v1/key-managers", manager, nil)
	at := p.issuer + "/protocol/openid-connect"
	return storyServer{name: "corp", authorize: at + "/auth", token: at + "/token", addUser: func(name string) { r.addUser(s.t, name) }}
}

// addUser creates a user whose address is not verified, as an administrator does by default, and returns her ID.
func (r *keycloakRealm) addUser(t *testing.T, name string) string {
	r.call(t, http.MethodPost, "/users", map[string]any{
		"username": name, "email": name + "@corp.example", "firstName": "Erin", "lastName": "Example", "enabled": true,
		"credentials": []any{map[string]any{"type": "password", "value": storyPassword}},
	}, nil)
	var found []struct{ ID string }
	r.call(t, http.MethodGet, "/users?exact=true&username="+name, nil, &found)
	require.Len(t, found, 1)
	return found[0].ID
}

// addClient creates a confidential client with further settings.
func (r *keycloakRealm) addClient(t *testing.T, settings map[string]any) appKey {
	k := appKey{Client: newUserName("client"), Secret: seal.NewSecret().Reveal()}
	settings["clientId"], settings["secret"] = k.Client, k.Secret
	r.call(t, http.MethodPost, "/clients", settings, nil)
	return k
}

// addOfflineUser creates a user who counts as signed in while her latest offline token works. A logout alone does not end one
// from the same second in Keycloak 26.7.3.
func (r *keycloakRealm) addOfflineUser(t *testing.T) contract.User {
	name, endpoint := newUserName("olga"), r.config(r.URL).Endpoints.Token
	id, client := r.addUser(t, name), r.addClient(t, map[string]any{"directAccessGrantsEnabled": true})
	got, refusal := requestTokens(t, endpoint, client,
		url.Values{"grant_type": {"password"}, "username": {name}, "password": {storyPassword}, "scope": {"offline_access"}})
	require.Empty(t, refusal)
	return contract.User{ID: id, Names: []string{name, strings.ToUpper(name), name + "@Corp.example"}, IsSignedIn: func() bool {
		next, refusal := requestTokens(t, endpoint, client, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {got.Refresh}})
		if refusal == "" {
			got = next
		}
		return refusal == ""
	}}
}

// countSignOuts returns how many revocations the server has made by itself. It makes one when a sign-out at a key manager is over.
func (s *scenario) countSignOuts() int {
	var rows struct{ Items []struct{} }
	s.do(http.MethodGet, "/admin/v1/audit?action=revoke&kind=subject&actor="+audit.Server, nil, &rows)
	return len(rows.Items)
}

// testBothRoles ends accounts that logins at Keycloak have created here, and tries the tokens that Keycloak has given those users.
func (r *keycloakRealm) testBothRoles(t *testing.T) {
	s := newScenario(t)
	p := s.subscribe(r.addTo(s))
	provider := r.addClient(t, map[string]any{"redirectUris": []string{s.api.Base + "/login/callback/staff"}})
	s.do(http.MethodPost, "/admin/v1/identity-providers", map[string]any{
		"name": "staff", "issuer": r.URL + realmPath, "client_id": provider.Client, "client_secret": provider.Secret, "provision": true,
	}, nil)
	s.do(http.MethodPost, "/admin/v1/clients", map[string]any{
		"client_id": "intranet", "grant_types": []string{"authorization_code"}, "redirect_uris": []string{storyCallback}, "scope": "openid",
	}, nil)
	login := s.builtIn().authorize + "?" + url.Values{
		"response_type": {"code"}, "client_id": {"intranet"}, "redirect_uri": {storyCallback}, "scope": {"openid"},
		"code_challenge": {strings.Repeat("A", 43)}, "code_challenge_method": {"S256"},
	}.Encode()
	hire := func() (account, path string, got userTokens) {
		name := newUserName("erin")
		r.addUser(t, name)
		browseToCallback(t, login, name, "provider=staff")
		var users struct{ Items []struct{ ID string } }
		s.do(http.MethodGet, "/admin/v1/users?search=staff/"+name, nil, &users)
		require.Len(t, users.Items, 1)
		got = p.signIn(name)
		p.await("204", got.Access, "/mine", "her token from Keycloak")
		return "staff/" + name, "/admin/v1/users/" + users.Items[0].ID, got
	}
	_, _, colleague := hire()

	for what, end := range map[string]func(path string){
		"disabled": func(path string) { s.do(http.MethodPatch, path, map[string]any{"enabled": false}, nil) },
		"deleted":  func(path string) { s.do(http.MethodDelete, path, nil, nil) },
	} {
		_, path, got := hire()
		earlier := s.countSignOuts()
		end(path)
		s.awaitReceipt()
		p.expect("401 revoked", got.Access, "/mine", "the token of a user who is "+what)
		testwait.Until(t, "Keycloak has signed out a user who is "+what, func() bool { return s.countSignOuts() > earlier })
		_, refusal := p.refresh(got)
		assert.Equal(t, "invalid_grant", refusal, "the refresh token of a user who is "+what)
	}

	account, _, got := hire()
	assert.Empty(t, s.revoke(map[string]any{"subject": account}).Warnings)
	p.expect("401 revoked", got.Access, "/mine", "her token after the revocation of her account")
	_, refusal := p.refresh(got)
	assert.Equal(t, "invalid_grant", refusal, "her refresh token after the revocation of her account")
	p.expect("204", colleague.Access, "/mine", "her colleague's token")
}

// testWithoutRights revokes a user by a connection that may manage only clients.
func (r *keycloakRealm) testWithoutRights(t *testing.T) {
	s := newScenario(t)
	p, name := s.subscribe(r.addTo(s)), newUserName("erin")
	r.addUser(t, name)
	got := p.signIn(name)
	p.await("204", got.Access, "/mine", "her token")
	weak := r.addClient(t, map[string]any{"serviceAccountsEnabled": true})
	r.giveRoles(t, weak.Client, "manage-clients", "view-clients")
	s.do(http.MethodPatch, "/admin/v1/key-managers/corp",
		map[string]any{"connection": map[string]any{"client_id": weak.Client, "client_secret": weak.Secret}}, nil)
	signOut := s.check(map[string]any{})["sign_out"]
	assert.Equal(t, "no", signOut.Works)
	assert.Contains(t, signOut.Detail, "manage-users")

	answer := s.revoke(map[string]any{"key_manager": "corp", "subject": strings.ToUpper(name)})
	p.expect("401 revoked", got.Access, "/mine", "her token")
	require.Len(t, answer.Ended, 1)
	assert.Contains(t, answer.Ended[0].Claims, "preferred_username")
	assert.EqualValues(t, "unconfirmed", answer.Ended[0].User.Status)
	assert.Contains(t, answer.Ended[0].User.Error, "manage-users")
	got, refusal := p.refresh(got)
	require.Empty(t, refusal)
	p.expect("401 revoked", got.Access, "/mine", "her refreshed token")
}

// giveRoles gives a client's service account roles of realm-management.
func (r *keycloakRealm) giveRoles(t *testing.T, client string, names ...string) {
	var management, account []struct{ ID string }
	r.call(t, http.MethodGet, "/clients?clientId=realm-management", nil, &management)
	r.call(t, http.MethodGet, "/users?exact=true&username=service-account-"+client, nil, &account)
	require.Len(t, account, 1)
	roles := make([]map[string]any, len(names))
	for i, name := range names {
		r.call(t, http.MethodGet, "/clients/"+management[0].ID+"/roles/"+name, nil, &roles[i])
	}
	r.call(t, http.MethodPost, "/users/"+account[0].ID+"/role-mappings/clients/"+management[0].ID, roles, nil)
}
