package api

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
)

// TestAClientsKeysArePublishedBeforeItsFirstToken was found with the OpenID Foundation's suite (commit
// 12f2a4dac), which fetches the JWKS once, before the login.
func TestAClientsKeysArePublishedBeforeItsFirstToken(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	published := func() (algs []string) {
		for _, key := range s.As("").Await(200, "GET", "/t/acme/oauth2/jwks", nil).JSON["keys"].([]any) {
			algs = append(algs, key.(map[string]any)["alg"].(string))
		}
		slices.Sort(algs)
		return algs
	}
	for _, step := range []struct {
		method, path, body string
		status             int
		want               []string
	}{
		{"POST", "", `{"client_id":"service","scope":"openid"}`, 201, []string{"ES256"}},
		{"POST", "", `{"client_id":"web","scope":"openid","grant_types":["authorization_code"],"redirect_uris":["https://app.example/cb"]}`, 201, []string{"ES256", "RS256"}},
		{"PATCH", "/web", `{"userinfo_signed_response_alg":"EdDSA"}`, 200, []string{"ES256", "EdDSA", "RS256"}},
	} {
		idempotencyKey := step.method + step.want[len(step.want)-1]
		s.Await(step.status, step.method, "/t/acme/admin/v1/clients"+step.path, step.body, "Idempotency-Key", idempotencyKey)
		assert.Empty(t, cmp.Diff(step.want, published(), cmpopts.EquateEmpty()), "after %s", step.body)
	}
}
