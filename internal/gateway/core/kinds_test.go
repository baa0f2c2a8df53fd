package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestKindsGoByTheKeyManagersClaims checks that an access token with its scopes or client in
// vendor-specific claims is not mistaken for an ID token.
func TestKindsGoByTheKeyManagersClaims(t *testing.T) {
	t.Parallel()
	key := testproof.New(t)
	now := time.Now()
	in := &wire.Manager{
		Tenant: "default", Name: "own", ID: 1, Enabled: true, Issuers: []string{"https://id.example"},
		JWKS: key.JWKS(t, "k1"), SelfValidateJWT: true,
		Reading: verify.Reading{ScopeClaims: []string{"rights"}, ClientClaims: []string{"app"}},
	}
	rules := in.BuildRules().Match

	for name, tt := range map[string]struct {
		claims map[string]any
		want   Reason
	}{
		"scopes":              {map[string]any{"rights": []string{"read"}, "app": "shop", "aud": "shop"}, ""},
		"only for its client": {map[string]any{"app": "shop", "aud": "shop"}, WrongType},
		"client":              {map[string]any{"app": "shop"}, ""},
		"neither":             {nil, WrongType},
		"marked otherwise":    {map[string]any{"rights": []string{"read"}, "token_use": "id"}, WrongType},
	} {
		claims := testproof.WithChanges(map[string]any{
			"iss": "https://id.example", "sub": "bob", "exp": now.Unix() + 60, "preferred_username": "bob",
		}, tt.claims)
		token, err := verify.Parse(key.Sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, claims))
		require.NoError(t, err)
		got, err := Check(token, rules, in, now)
		assert.Equal(t, tt.want, got, "%s: %v", name, err)
	}
}

// TestPinnedKeysIgnoreKeyID checks that only the signature decides whether a PEM key matches.
func TestPinnedKeysIgnoreKeyID(t *testing.T) {
	t.Parallel()
	key := testproof.New(t)
	now := time.Now()
	in := &wire.Manager{Name: "pem", ID: 1, Issuers: []string{"https://id.example"}, JWKS: key.JWKS(t, "pem-1"), Pinned: true}
	rules := in.BuildRules().Match
	header := map[string]any{"alg": "ES256", "kid": "theirs"}
	claims := map[string]any{"iss": "https://id.example", "sub": "bob", "azp": "shop", "exp": now.Unix() + 60}
	for want, text := range map[Reason]string{"": key.Sign(t, header, claims), BadSignature: testproof.New(t).Sign(t, header, claims)} {
		token, err := verify.Parse(text)
		require.NoError(t, err)
		got, err := Check(token, rules, in, now)
		assert.Equal(t, want, got, "%v", err)
	}
}
