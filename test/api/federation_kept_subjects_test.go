package api

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

const someUUID = "0b5e3c1e-7a52-4d0c-9d7e-3f1b2a6c8e90"

// workloadDoor returns a function that presents an assertion of a new trusted issuer with p's key, and returns the access token.
func (p *fakeProvider) workloadDoor(issuer string, members object) func(subject string) string {
	members["issuer"], members["jwks_uri"] = issuer, p.URL+"/jwks"
	p.create("trusted-issuers", members)
	app := p.createMachine(text(members, "name")+"-app", object{"grant_types": []oauth.GrantType{oauth.GrantJWTBearer}})
	return func(subject string) string {
		now := time.Now().Unix()
		assertion := p.sign(object{"iss": issuer, "aud": p.issuer, "sub": subject, "iat": now, "exp": now + 300})
		return app.Expect(200, "POST", "/oauth2/token", newForm("grant_type", string(oauth.GrantJWTBearer), "assertion", assertion)).
			Field("access_token")
	}
}

// expectHolder checks that a login with this subject is refused, and that only the administrator learns why.
func (p *fakeProvider) expectHolder(subject, holder string) {
	p.t.Helper()
	assert.NotContains(p.t, p.refusalOf(object{"sub": subject}), holder)
	assert.Contains(p.t, p.Expect(200, "POST", "/admin/v1/identity-providers/corp/check", nil).Body, holder)
}

func TestANewAccountKeepsItsSubject(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	earlier := p.login(object{"sub": "1"})["sub"]
	p.patch(corpProvider, 200, `{"keep_subjects":true}`)
	assert.Equal(t, earlier, p.login(object{"sub": "1"})["sub"], "an account keeps the sub that it has")

	for _, subject := range []string{"84211", "auth0|abc", "Ada@corp.example", "a:b+c=", "a?b#c;d,e", "-1"} {
		assert.Equal(t, subject, p.login(object{"sub": subject})["sub"])
		token := p.tokenWith(object{"sub": subject})
		assert.Equal(t, subject, jwtClaims(t, token)["sub"])
		assert.Equal(t, subject, p.userByID(url.PathEscape(subject))["id"])
		p.expectCLI(0, "user", "disable", "--yes", "--", subject)
		assert.False(t, p.isActiveToken(token), subject)
	}
	for _, subject := range []string{"client web", "..", "a/b", "5%", "~x", "ä", strings.Repeat("x", 256)} {
		p.expectHolder(subject, "cannot be a user's id")
	}

	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(t, authorizePath()), object{"sub": "a\nb"})
	assert.Contains(t, page.Text, "holds a control character", "no token with such a subject is read at all")
}

func TestAKeptSubjectIsNobodyElses(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"keep_subjects": true})
	p.expectHolder("web", "the client web")
	p.expectHolder("keyraft-cli", "the client keyraft-cli")
	p.expectHolder("apikey:1", "API keys")
	p.expectHolder(p.userID("alice"), "the user alice")

	p.create("users", object{"username": "bob", "imported": object{"id": someUUID}})
	p.Expect(204, "DELETE", "/admin/v1/users/"+someUUID, nil)
	p.expectHolder(someUUID, "a deleted user")

	other := p.workloadDoor("https://other.example", object{"name": "other"})
	other("pod")
	p.expectHolder("pod", "a subject of the issuer other")
	p.expectHolder("other#x", "the issuer whose name")
	p.workloadDoor("https://ci.example", object{"name": "ci", "bound_claims": object{"sub": []string{"job-*"}}})
	p.expectHolder("job-1", "the trusted issuer ci")

	// The other order, also after her deletion.
	p.login(object{"sub": "84211"})
	for range 2 {
		assert.Equal(t, "other#84211", jwtClaims(t, other("84211"))["sub"])
		p.Expect(400, "POST", "/admin/v1/clients", object{"client_id": "84211"})
		p.Send("DELETE", "/admin/v1/users/84211", nil)
	}
	p.patch(corpProvider+"?cut_off_accounts=true", 200, `{"subject_claim":"number"}`)
	p.refusalOf(object{"sub": "new", "number": "84211"})
	p.patch(corpProvider+"?cut_off_accounts=true", 200, `{"subject_claim":"sub"}`)
	assert.Equal(t, "84211", p.login(object{"sub": "84211"})["sub"], "she herself may return")
}

func TestAKeptSubjectIsSharedWithTheSameServersTrustedIssuer(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"keep_subjects": true})
	present := p.workloadDoor(p.URL, object{"name": "same"})

	early := present("93")
	assert.Equal(t, "93", p.login(object{"sub": "93"})["sub"])
	assert.Equal(t, "94", p.login(object{"sub": "94"})["sub"])
	p.patch("users/94", 200, `{"roles":["admin"]}`)
	late := present("94")
	assert.Equal(t, "93", jwtClaims(t, early)["sub"])
	assert.Equal(t, "94", jwtClaims(t, late)["sub"])
	assert.True(t, strings.HasPrefix(text(jwtClaims(t, late), "gid"), "~"), "it stays a workload's token")

	p.Expect(200, "POST", "/admin/v1/revocations", object{"subject": "94"})
	assert.True(t, p.isRevoked(late))
	assert.False(t, p.isRevoked(early))
}

func TestSCIMAndImportsKeepSubjectsToo(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"keep_subjects": true})
	p.expectSaying(400, "POST", "/admin/v1/scim-sources", `{"name":"x","identity_provider":"corp","join_by":"userName"}`, "externalId")
	s := newSCIMClient(&p.fixture.Client, "hr", `"identity_provider":"corp"`)

	created := s.Expect(201, "POST", "/Users", scimUser("ann", `"externalId":"auth0|a#b"`))
	require.Equal(t, "auth0|a#b", created.Field("id"))
	_, path, _ := strings.Cut(created.Header.Get("Location"), "/Users/")
	s.change(400, "/Users/"+path, `{"op":"replace","path":"externalId","value":"another"}`)
	s.change(200, "/Users/"+path, `{"op":"replace","path":"displayName","value":"Ann"}`)
	assert.Equal(t, "auth0|a#b", p.login(object{"sub": "auth0|a#b"})["sub"])
	s.Expect(409, "POST", "/Users", scimUser("web", `"externalId":"web"`))

	importUser := func(status int, name, id, subject string) string {
		imported := object{"id": id, "links": []object{{"provider": "corp", "subject": subject}}}
		return p.Expect(status, "POST", "/admin/v1/users", object{"username": name, "imported": imported}).Field("id")
	}
	assert.Equal(t, "7", importUser(201, "bob", "7", "7"))
	assert.Equal(t, "8", importUser(201, "carl", "", "8"))
	assert.Equal(t, someUUID, importUser(201, "dora", someUUID, "9"))
	importUser(400, "erin", "10", "11")
	importUser(400, "erin", "web", "web")
	assert.Equal(t, "7", p.login(object{"sub": "7"})["sub"])
}
