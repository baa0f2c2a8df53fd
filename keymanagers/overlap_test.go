package keymanagers

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// FuzzOverlap compares overlap detection with the gateway's matching. A reported example must match both
// patterns, and an example must exist if any token does. Gateways must accept every pattern accepted here.
func FuzzOverlap(f *testing.F) {
	f.Add("custom", "[0-9a-f]{8}", "custom", "[0-9]+", "01234567")
	f.Add("reference", "acme_", "custom", `\w+`, "acme_1")
	f.Add("custom", "(a+)+$", "custom", "a{1,50}b?", "aaa")
	f.Add("custom", "^(?i)kr1_.*", "reference", "KR1_", "KR1_x")
	f.Add("custom", "a|b|", "custom", "[^a]", "b")

	f.Fuzz(func(t *testing.T, kindA, a, kindB, b, token string) {
		x, errX := compileRule(&state.TokenHandling{Kind: kindA, Value: a})
		y, errY := compileRule(&state.TokenHandling{Kind: kindB, Value: b})
		if errors.Join(errX, errY) != nil {
			return
		}

		atGateway := [2]match.Handling{{Kind: kindA, Value: a}, {Kind: kindB, Value: b}}
		for _, h := range atGateway {
			require.NoError(t, h.Check(), "%s %q is saved, and a gateway refuses it", h.Kind, h.Value)
		}
		both := func(token string) bool { return atGateway[0].MatchesToken(token) && atGateway[1].MatchesToken(token) }

		budget := maxSteps
		example, err := x.findOverlap(y, &budget)
		if err != nil {
			return // too large to be compared: refused
		}
		if example != "" && !both(example) {
			t.Errorf("%q and %q: %q is no token of both", a, b, example)
		}
		isToken := token != "" && strings.Trim(token, tokenCharacters) == ""
		if example == "" && isToken && both(token) {
			t.Errorf("%q and %q both take %q, which was not found", a, b, token)
		}
	})
}

// TestAllowAndDenyListsAreOpposites checks that allow and deny lists with the same roles give opposite results for every
// user. A permission cannot be both.
func TestAllowAndDenyListsAreOpposites(t *testing.T) {
	t.Parallel()
	r := &Registry{}
	roles := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"admin", "clerk", "guest", "lead", "a b", "Clerk"}), 1, 6, rapid.ID[string])
	rapid.Check(t, func(t *rapid.T) {
		listed, current := roles.Draw(t, "listed"), roles.Draw(t, "has")
		allow, deny := &state.KeyManager{Permission: PermissionAllow, Roles: listed}, &state.KeyManager{Permission: PermissionDeny, Roles: listed}
		for _, m := range []*state.KeyManager{allow, deny} {
			require.NoError(t, r.CheckPermission(m))
		}
		hasListedRole := slices.ContainsFunc(current, func(role string) bool { return slices.Contains(listed, role) })
		require.Equal(t, hasListedRole, r.AllowsRoles(allow, current), "listed %q, has %q", listed, current)
		require.Equal(t, !hasListedRole, r.AllowsRoles(deny, current), "listed %q, has %q", listed, current)
		require.False(t, r.AllowsRoles(allow, nil), "listed %q, has %q", listed, current)
		require.True(t, r.AllowsRoles(deny, nil), "listed %q, has %q", listed, current)
		require.True(t, r.AllowsRoles(&state.KeyManager{}, current), "listed %q, has %q", listed, current)
		// An additional role never cancels an allow or a deny.
		extra := append(slices.Clone(current), rapid.SampledFrom(listed).Draw(t, "more"))
		require.True(t, r.AllowsRoles(allow, extra), "listed %q, has %q", listed, extra)
		require.False(t, r.AllowsRoles(deny, extra), "%q", extra)
		for _, kind := range []string{"", PermissionPublic, "both", "ALLOW"} {
			require.Error(t, r.CheckPermission(&state.KeyManager{Permission: kind, Roles: listed}), "roles with the kind %q", kind)
		}
	})
}

// FuzzDiscovery checks that settings from any discovery document are valid or rejected with a field name, and
// contain no blocked address.
func FuzzDiscovery(f *testing.F) {
	f.Add([]byte(`{"issuer":"https://a.example","token_endpoint":"https://169.254.169.254/","jwks_uri":"http://10.0.0.1/keys","grant_types_supported":["password"]}`))
	f.Add([]byte(`{"issuer":"` + strings.Repeat("x", 5000) + `","token_endpoint":"//evil","revocation_endpoint":"\u0000","grant_types_supported":[""]}`))
	f.Add([]byte(`{"issuer":1}`))
	f.Add([]byte(`[]`))

	var body []byte
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body)
	}))
	f.Cleanup(s.Close)
	calls := outbound.New(outbound.Config{Loopback: true})
	r := &Registry{cfg: RegistryConfig{Outbound: calls, Vendors: []Vendor{{Type: GenericType}}}}

	f.Fuzz(func(t *testing.T, answer []byte) {
		body = answer
		found, err := r.Discover(context.Background(), nil, s.URL+"/.well-known/openid-configuration", "", servertls.Settings{})
		var target *TargetError
		if err != nil {
			require.ErrorAs(t, err, &target)
			return
		}

		m := found.KeyManager
		require.NotEmpty(t, m.GetIssuer(), "no issuer")
		e := m.GetEndpoints()
		for _, url := range []string{e.GetToken(), e.GetIntrospect(), e.GetRevoke(), e.GetUserinfo(), e.GetRegister(), e.GetJwks()} {
			if url != "" && calls.Check(url) != nil {
				t.Errorf("%q was filled in", url)
			}
		}

		for _, check := range []func(*state.View, *state.KeyManager, *state.KeyManager) error{r.checkNames,
			r.CheckEndpoints, r.CheckKeys, r.checkClaims} {
			var field *validation.FieldError
			if err := check(nil, nil, m); err != nil && !errors.As(err, &field) && !errors.As(err, &target) {
				t.Fatalf("%T: %v", err, err)
			}
		}
	})
}

// FuzzClaimMapping checks that no accepted mapping changes a token's kind, audience or expiry.
func FuzzClaimMapping(f *testing.F) {
	f.Add("dept", "department", "email", "sub", `{"iss":"a","sub":"s","aud":"b","exp":9,"scope":"x","dept":"d","email":"e"}`)
	f.Add("x", "ISS", "iss", "x", `{"iss":"a","x":"b","exp":1}`)
	f.Add("x", "y", "iss", "x", `{"iss":"a","x":"b","exp":1}`)
	f.Add("aud", "groups", "groups", "aud", `{"aud":["b"],"groups":["c"],"exp":1}`)

	f.Fuzz(func(t *testing.T, fromA, toA, fromB, toB, payload string) {
		m := &state.KeyManager{
			TokenType: TokensDirect, ClaimMappings: []*state.ClaimMapping{{Remote: fromA, Local: toA}, {Remote: fromB, Local: toB}},
		}
		if (&Registry{}).checkClaims(nil, nil, m) != nil {
			return
		}

		rules := verify.ClaimMapping{Renamed: []verify.Rename{{Remote: fromA, Local: toA}, {Remote: fromB, Local: toB}}}
		require.NoError(t, rules.Check(), "%q to %q, %q to %q is saved, and a gateway refuses it", fromA, toA, fromB, toB)

		before, err := verify.ParseClaims(payload)
		if err != nil {
			return
		}
		after := *before
		if _, err := rules.Apply(&after); err != nil {
			return
		}

		assert.Equal(t, before.Issuer, after.Issuer)
		assert.Empty(t, cmp.Diff(before.Audience, after.Audience, cmpopts.EquateEmpty()))
		assert.Equal(t, before.Expires, after.Expires)
		assert.Equal(t, before.TokenID(), after.TokenID())
		assert.Equal(t, before.Scope, after.Scope)
		assert.Equal(t, before.Subject, after.Subject)
		assert.True(t, json.Valid([]byte(after.Raw)), "%q is no JSON", after.Raw)
	})
}
