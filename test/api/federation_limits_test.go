package api

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

func TestOpenIDLoginBringsMaxGroups(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, object{"roles_claim": "groups", "roles_by_name": true})
	id := text(p.login(object{"groups": numberedNames(state.MaxGroups, 36)}), "sub")
	assert.Len(t, p.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["roles"], state.MaxGroups)

	refusalOf := func(claims object) string {
		p.Browser = p.newBrowser()
		page, _ := p.followButton(p.Open(t, authorizePath()), claims)
		assert.GreaterOrEqual(t, page.Status, 400)
		return page.Text
	}
	assert.Contains(t, refusalOf(object{"groups": numberedNames(state.MaxGroups+1, 36)}), "of at most 1024")
	assert.Len(t, p.Expect(200, "GET", "/admin/v1/users/"+id, nil).JSON["roles"], state.MaxGroups, "nothing is cut")

	const fitsAnAnswer = 256<<10*3/4 - 1000 // in base64, beside the other claims
	p.login(object{"padding": strings.Repeat("a", fitsAnAnswer)})
	assert.Contains(t, refusalOf(object{"padding": strings.Repeat("a", fitsAnAnswer+1000)}), "256 KiB")
}

func TestSAMLRoutesTakeWhatTheParserTakes(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	corp := testsaml.New(t, "https://corp.example")
	padded := func(xml string, size int) string {
		return strings.Replace(xml, ">", strings.Repeat(" ", size-len(xml))+">", 1) // within a tag, where no signature counts it
	}
	withGroups := func(g *saml.Grant, count int) *saml.Grant {
		g.Attributes = []saml.Attribute{{Name: "groups", Values: numberedNames(count, 36)}}
		return g
	}

	client := s.create("clients", object{
		"client_id": "wiki", "grant_types": []string{samlGrantForm("").Get("grant_type")}, "scope": "openid", "skip_consent": true,
	})
	wiki := s.AsClient("wiki", text(client, "client_secret"))

	for kind, body := range map[string]object{
		"identity-providers": {"name": "corp", "kind": "saml", "issuer": corp.ID, "provision": true, "roles_claim": "groups"},
		"trusted-issuers":    {"kind": "saml", "issuer": corp.ID, "clients": []string{"wiki"}},
		"service-providers":  {"entity_id": corp.ID},
	} {
		metadata := corp.MetadataAsIDP(t)
		if kind == "service-providers" {
			metadata = corp.MetadataAsSP(t, false)
		}
		body["metadata"] = padded(metadata, saml.MaxMetadata+1)
		assert.Contains(t, s.Expect(400, "POST", "/admin/v1/"+kind, body).Body, "metadata", kind)
		body["metadata"] = padded(metadata, saml.MaxMetadata)
		s.create(kind, body)
	}

	signIn := func(groups int) *testbrowser.Page {
		id := s.Open(t, findLink(t, s.Open(t, authorizePath("prompt", "login")), "provider=corp")).ExternalURL.Query().Get("RelayState")
		response := corp.EncodeResponse(t, withGroups(corp.NewGrant(s.issuer, id), groups))
		return s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {response}, "RelayState": {id}}))
	}
	assert.Equal(t, 400, signIn(2501).Status)
	assert.Contains(t, signIn(state.MaxGroups).Text, "corp/ada")

	g := withGroups(corp.NewGrant(s.issuer, ""), 2500)
	g.Audience, g.Recipient = s.issuer+"/oauth2/token", s.issuer+"/oauth2/token"
	assertion, err := corp.SignAssertion(g)
	require.NoError(t, err)
	grant := func(size int) url.Values {
		form := samlGrantForm(padded(string(assertion), size))
		form.Del("scope")
		return form
	}
	assert.Contains(t, wiki.Expect(400, "POST", "/oauth2/token", grant(saml.MaxMessage+1)).Body, "262144")
	wiki.Expect(200, "POST", "/oauth2/token", grant(saml.MaxMessage))

	for _, path := range []string{"/oauth2/token", "/saml/acs"} {
		wiki.Expect(413, "POST", path, "a="+strings.Repeat("b", saml.MaxForm-1), "Content-Type", apitest.FormType)
	}
}
