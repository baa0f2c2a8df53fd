package api

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
)

func TestAPassEndsWithItsLogin(t *testing.T) {
	t.Parallel()
	s := newFakeProvider(t, nil).fixture
	s.patch("tenants/default", 200, `{"operates_cluster":true}`)
	s.patch("users/"+s.userID("alice"), 200, `{"roles":["admin"]}`)
	browser := s.newBrowser()
	s.signInToPortal(browser)
	_, pass := sendAsPortal(t, browser, "POST", "/admin/v1/cluster/passes", "")
	expectStatus := func(when string, want int) {
		t.Helper()
		response, err := http.PostForm(s.node.URL+"/admin/v1/cluster/watch", newForm("pass", text(pass, "pass")))
		require.NoError(t, err)
		defer response.Body.Close()
		assert.Equal(t, want, response.StatusCode, when)
	}
	expectStatus("before", 200)
	sendAsPortal(t, browser, "POST", "/portal/session/end", "")
	expectStatus("after", 401)
}

func TestAnAdministratorGivesASubjectToItsIssuer(t *testing.T) {
	t.Parallel()
	s, key := newFakeProvider(t, nil).fixture, testproof.New(t)
	s.create("clients", object{
		"client_id": "jobs", "token_endpoint_auth_method": "workload_jwt", "grant_types": assertionForm("")["grant_type"],
	})
	for _, issuer := range []string{"urn:wrong", "urn:right"} {
		s.create("trusted-issuers", object{"issuer": issuer, "jwks": json.RawMessage(key.JWKS(t, "k1")), "client_id": "jobs"})
	}
	tokenOf := func(issuer string) string {
		jwt := key.Sign(t, object{"alg": "ES256", "kid": "k1"},
			object{"iss": issuer, "sub": "pod", "aud": s.issuer, "exp": time.Now().Unix() + 3000})
		return s.As("").Await(200, "POST", "/oauth2/token", assertionForm(jwt)).Field("access_token")
	}
	expectSub := func(token, want string) { // an inactive token has none
		t.Helper()
		assert.Equal(t, want, s.Await(200, "POST", "/oauth2/introspect", newForm("token", token)).Field("sub"))
	}
	assign := func(status int, issuer, subject string) {
		t.Helper()
		s.Await(status, "POST", "/admin/v1/trusted-issuers/"+issuer+"/subjects", object{"subject": subject})
	}
	taken, qualified := tokenOf("urn:wrong"), tokenOf("urn:right")
	expectSub(taken, "pod")
	expectSub(qualified, "urn:right#pod")

	assign(200, "urn:right", "pod")
	expectSub(taken, "")
	expectSub(qualified, "")
	expectSub(tokenOf("urn:wrong"), "urn:wrong#pod")
	later := tokenOf("urn:right")
	assign(200, "urn:right", "pod")
	expectSub(later, "pod")

	assign(404, "urn:typo", "pod")
	for _, subject := range []string{"", "jobs", s.userID("alice"), "urn:wrong#pod"} {
		assign(400, "urn:right", subject)
	}
}
