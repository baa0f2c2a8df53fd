package upgrade

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// workforce has one person for each way in which the account of a provider's user comes about.
type workforce struct {
	provider *testsaml.Server
	web      proc.Client
	ids      map[string]string // by the subject at the provider
}

func newWorkforce(s *site) *workforce {
	w := &workforce{provider: testsaml.New(s.t, "https://corp.example/idp"), ids: map[string]string{}}
	for _, role := range []string{"own", "engineer"} {
		s.create("/admin/v1/roles", object{"name": role})
	}
	w.web = clientOf(s.create("/admin/v1/clients", object{
		"client_id": "web", "grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{callback}, "scope": "openid profile email offline_access",
	}))
	s.Await(200, "GET", "/saml/metadata", nil) // the tenant needs its key
	s.create("/admin/v1/identity-providers", object{
		"name": "corp", "kind": "saml", "metadata": w.provider.MetadataAsIDP(s.t),
		"provision": true, "link_email": true, "trust_email": true,
		"roles_claim": "groups", "role_mapping": []object{{"remote": "eng", "local": "engineer"}},
	})

	w.ids["created"] = w.signIn(s, "created", "eng")
	w.ids["linked"] = s.create("/admin/v1/users", object{
		"username": "linked@corp.example", "email": "linked@corp.example", "email_verified": true, "password": password,
	}).Field("id")
	w.ids["imported"] = s.create("/admin/v1/users", object{
		"username": "imported", "imported": object{"links": []object{{"provider": "corp", "subject": "imported"}}},
	}).Field("id")
	s.create("/admin/v1/scim-sources", object{"name": "hr", "identity_provider": "corp"})
	source := s.As("Bearer " + s.create("/admin/v1/scim-sources/hr/token", nil).Field("token"))
	w.ids["provisioned"] = source.Await(201, "POST", "/scim/v2/Users", object{
		"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:User"}, "userName": "provisioned", "externalId": "provisioned",
	}).Field("id")

	for subject, id := range w.ids {
		s.Await(200, "PATCH", "/admin/v1/users/"+id, object{"roles": append(w.rolesOf(s, subject), "own")})
	}
	return w
}

// signIn returns the sub that an application gets for a login at the provider.
func (w *workforce) signIn(s *site, subject, group string) string {
	b := s.newBrowser()
	request := s.chooseProvider(b, w.web, "corp").Get("RelayState")
	grant := w.provider.NewGrant(issuer, request)
	grant.Subject.Value = subject
	grant.Attributes = []saml.Attribute{
		{Name: "groups", Values: []string{group}}, {Name: "email", Values: []string{subject + "@corp.example"}},
	}
	answer := url.Values{"SAMLResponse": {w.provider.EncodeResponse(s.t, grant)}, "RelayState": {request}}
	token := s.redeem(b, w.web, b.SubmitForm(s.t, b.PostCrossSite(s.t, "/saml/acs", answer))).Field("id_token")

	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	require.NoError(s.t, err)
	var claims struct{ Sub string }
	require.NoError(s.t, json.Unmarshal(payload, &claims))
	return claims.Sub
}

// rolesOf returns a person's roles, of which none may have lapsed.
func (w *workforce) rolesOf(s *site, subject string) []any {
	user := s.Await(200, "GET", "/admin/v1/users/"+w.ids[subject], nil).JSON
	assert.Empty(s.t, user["lapsed_roles"], subject)
	roles, _ := user["roles"].([]any)
	return roles
}

// checkUnchanged requires the roles of format 2, in which the rule reaches only the account that a login has created.
func (w *workforce) checkUnchanged(s *site) {
	for subject := range w.ids {
		want := []any{"own"}
		if subject == "created" {
			want = append(want, "engineer")
		}
		assert.ElementsMatch(s.t, want, w.rolesOf(s, subject), subject)
	}
}

func (w *workforce) signInAll(s *site, group string) {
	for subject, id := range w.ids {
		assert.Equal(s.t, id, w.signIn(s, subject, group), subject)
	}
}

func TestAProvidersUsersKeepTheirAccountsInAnUpgrade(t *testing.T) {
	testsuite.Join(t, "upgrade")
	oldBin, newBin := buildCommit(t, findLastCommit(t, 2)), testsuite.Keyraft(t)
	n1 := newMachine(t).bootstrap("n1", oldBin)
	n2 := n1.invite("n2", "127.0.0.1", "voter")
	n2.start(oldBin)
	w := newWorkforce(n1.site(t))
	w.signInAll(n1.site(t), "eng")
	w.checkUnchanged(n1.site(t))

	t.Log("both programs serve")
	n1.restart(newBin)
	for _, n := range []*node{n1, n2} {
		w.checkUnchanged(n.site(t))
		w.signInAll(n.site(t), "eng")
		w.checkUnchanged(n.site(t))
	}
	require.EqualValues(t, 2, n1.site(t).readLevel())

	t.Log("the level has risen")
	n2.restart(newBin)
	s := n2.site(t)
	s.awaitLevel(command.Level)
	w.checkUnchanged(s)
	for _, step := range []struct {
		group string
		want  []any
	}{{"eng", []any{"own", "engineer"}}, {"sales", []any{"own"}}} {
		w.signInAll(s, step.group)
		for subject := range w.ids {
			assert.ElementsMatch(t, step.want, w.rolesOf(s, subject), "%s in %s", subject, step.group)
		}
	}
}
