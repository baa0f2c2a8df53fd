package oauth_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

// TestClaimFits checks that claim patterns match only the intended values.
func TestClaimFits(t *testing.T) {
	t.Parallel()
	claims := map[string]json.RawMessage{}
	err := json.Unmarshal([]byte(`{
		"sub": "repo:acme/web:ref:refs/heads/main", "repository": "acme/web", "owner": "acme", "email": "bob@acme.example", "mail": "bob@acme.example", "empty": "",
		"groups": ["dev", "ops"], "none": [], "null": null, "protected": true, "id": 42, "mixed": [{"a": 1}, 7],
		"kubernetes.io": {"namespace": "prod", "serviceaccount": {"name": "web"}}, "https://acme.example/role": "admin", "a~b": {"c/d": "x"}
	}`), &claims)
	require.NoError(t, err)

	for _, tt := range []struct {
		name, pattern string
		want          bool
	}{
		{"owner", "acme", true},
		{"owner", "Acme", false},
		{"owner", "acm", false},
		{"owner", "*", true},
		{"owner", "ac*", true},
		{"owner", "*me", true},
		{"owner", "a*m*", true},
		{"owner", "a*x*", false},
		{"owner", "acme*acme", false},
		{"repository", "acme/*", true},
		{"repository", "acme/w*", true},
		{"repository", "acme*", false}, // it would cover acme-evil/web
		{"repository", "*", true},
		{"repository", "*web", false},
		{"repository", "*/web", true},
		{"repository", "acme/web/*", false},
		{"repository", "evil/*", false},
		{"sub", "repo:acme/*", true},
		{"sub", "repo:acme/web:*", true},
		{"sub", "repo:acme/we:*", false},
		{"sub", "repo:acme/*:ref:refs/heads/main", true},
		{"sub", "repo:acme/web:ref:refs/heads/ma*", true},
		{"sub", "repo:acme/web:ref:refs/*", true},
		{"sub", "repo:acme/web:ref:refs*", false},
		{"sub", "repo:*/web:ref:refs/heads/main", true},
		{"sub", "repo:*:ref:refs/heads/main", false},
		{"sub", "*:main", false},
		{"sub", "repo*", false},
		{"sub", "repo/acme/*", false}, // another separator
		{"email", "*@acme.example", true},
		{"email", "*@example", false},
		{"mail", "*@acme.example", true},
		{"empty", "*", false},
		{"groups", "ops", true},
		{"groups", "admin", false},
		{"none", "*", false},
		{"null", "*", false},
		{"null", "null", false},
		{"absent", "*", false},
		{"protected", "true", true},
		{"protected", "false", false},
		{"id", "42", true},
		{"id", "4", false},
		{"mixed", "7", true},
		{"kubernetes.io", "*", false},
		{"/kubernetes.io/namespace", "prod", true},
		{"/kubernetes.io/serviceaccount/name", "web", true},
		{"/kubernetes.io/namespace/x", "prod", false},
		{"/kubernetes.io/absent", "*", false},
		{"/owner", "acme", true},
		{"https://acme.example/role", "admin", true},
		{"/a~0b/c~1d", "x", true},
	} {
		if got := oauth.ClaimMatches(claims, tt.name, []string{"another", tt.pattern}); got != tt.want {
			t.Errorf("%s: %q fits: %v, want %v", tt.name, tt.pattern, got, tt.want)
		}
	}
}

// TestUnverifiedAddressesFitNothing checks that unverified email addresses match no pattern, because anyone
// can claim them.
func TestUnverifiedAddressesFitNothing(t *testing.T) {
	t.Parallel()
	for verified, want := range map[string]bool{`true`: true, `"true"`: true, `false`: false, `"false"`: false, `null`: false} {
		claims := map[string]json.RawMessage{"email": []byte(`"ceo@acme.example"`), "email_verified": []byte(verified)}
		nested, err := json.Marshal(claims)
		require.NoError(t, err)
		claims["user"] = nested
		for _, name := range []string{"email", "/email", "/user/email"} {
			if got := oauth.ClaimMatches(claims, name, []string{"*@acme.example"}); got != want {
				t.Errorf("%s with email_verified %s: %v, want %v", name, verified, got, want)
			}
		}
	}
}

// TestSharedIssuersNeedAnOwnerClaim checks which claim conditions are enough to restrict an issuer shared by many customers.
func TestSharedIssuersNeedAnOwnerClaim(t *testing.T) {
	t.Parallel()
	const github = "https://token.actions.githubusercontent.com"
	for _, tt := range []struct {
		issuer, name, pattern string
		want                  bool
	}{
		{github, "repository_owner", "acme", true},
		{github, "repository_owner", "acme*", false},
		{github, "repository_owner", "*", false},
		{github, "repository", "acme/web", true},
		{github, "repository", "acme/*", true},
		{github, "repository", "acme*/web", false},
		{github, "repository", "*/web", false},
		{github, "sub", "repo:acme/web:ref:refs/heads/main", true},
		{github, "sub", "repo:acme/*", true},
		{github, "sub", "repo:*", false},
		{github, "sub", "repo:*/web:environment:prod", false},
		{github, "ref", "refs/heads/main", false},
		{github, "aud", "https://keyraft.example", false},
		{github, "job_workflow_ref", "acme/shared/.github/workflows/x.yml@refs/heads/main", false}, // anybody may call it
		{github + "/acme-enterprise", "repository", "acme/web", true},
		{"https://gitlab.com", "namespace_path", "acme", true},
		{"https://gitlab.com", "project_path", "acme/*", true},
		{"https://gitlab.com", "ref_protected", "true", false},
		{"https://accounts.google.com", "email", "*@acme.example", true},
		{"https://accounts.google.com", "email", "*@*", false},
		{"https://accounts.google.com", "email", "*@gmail.com", false},
		{"https://accounts.google.com", "email", "acme-*@GoogleMail.com", false},
		{"https://accounts.google.com", "email", "bob@gmail.com", true},
		{"https://accounts.google.com", "email", "*@appspot.gserviceaccount.com", false},
		{"https://accounts.google.com", "email", "*@acme.iam.gserviceaccount.com", true},
		{"https://appleid.apple.com", "email", "*@icloud.com", false},
		{"https://accounts.google.com", "sub", "1*", false},
		{"https://agent.buildkite.com", "sub", "organization:acme:pipeline:web:ref:refs/heads/main:commit:*:step:*", true},
	} {
		shared, ok := oauth.SharedIssuerOf(tt.issuer)
		if !ok {
			t.Errorf("%s is not known as shared", tt.issuer)
			continue
		}
		if got := shared.RestrictsOwner(tt.name, []string{tt.pattern}); got != tt.want {
			t.Errorf("%s %s=%s limits: %v, want %v", tt.issuer, tt.name, tt.pattern, got, tt.want)
		}
		if tt.want && shared.RestrictsOwner(tt.name, []string{tt.pattern, "*"}) {
			t.Errorf("%s %s: an alternative of * limits", tt.issuer, tt.name)
		}
	}

	for issuer, want := range map[string]bool{
		github + "/": true, "HTTPS://Token.Actions.githubusercontent.com": true, "https://login.microsoftonline.com/common/v2.0": true,
		"https://oidc.circleci.com/org/1": true, "https://api.bitbucket.org/2.0/workspaces/acme/pipelines-config/identity/oidc": true, "https://app.terraform.io": true,
		"https://login.microsoftonline.com/9188040d-6c67-4c5b-b112-36a304b66dad/v2.0": true, "spiffe://example.org": true,
		"https://login.microsoftonline.com/11111111-2222-3333-4444-555555555555/v2.0": false, "https://gitlab.com.evil.example": false, "https://gitlab.acme.example": false,
		"https://idp.example": false,
	} {
		if _, ok := oauth.SharedIssuerOf(issuer); ok != want {
			t.Errorf("%s is shared: %v, want %v", issuer, ok, want)
		}
	}
}

func TestAVerifiedAddressVouchesForNoOther(t *testing.T) {
	t.Parallel()
	var claims map[string]json.RawMessage
	const text = `{"email":"a@x.example","email_verified":true,"same":{"email":"a@x.example"},"other":{"email":"b@x.example"}}`
	assert.NoError(t, json.Unmarshal([]byte(text), &claims))
	assert.Equal(t, oauth.EmailVerified, oauth.StatusOfEmail(claims, "same.email"))
	assert.Equal(t, oauth.EmailUnmarked, oauth.StatusOfEmail(claims, "other.email"))
}
