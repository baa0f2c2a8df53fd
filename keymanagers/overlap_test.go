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

	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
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
		x, errX := newOption(&state.TokenHandling{Kind: kindA, Value: a})
		y, errY := newOption(&state.TokenHandling{Kind: kindB, Value: b})
		if errX != nil || errY != nil || x.program == nil || y.program == nil {
			return
		}
		atGateway := [2]match.Handling{{Kind: kindA, Value: a}, {Kind: kindB, Value: b}}
		for _, h := range atGateway {
			if err := h.Check(); err != nil {
				t.Fatalf("%s %q is saved, and a gateway refuses it: %v", h.Kind, h.Value, err)
			}
		}
		both := func(token string) bool { return atGateway[0].MatchesToken(token) && atGateway[1].MatchesToken(token) }
		budget := maxSteps
		example, err := x.findOverlap(y, &budget)
		if err != nil {
			return // too large to be compared: refused
		}
		if !example.IsZero() && !both(example.String()) {
			t.Errorf("%q and %q: %q is no token of both", a, b, example)
		}
		if example.IsZero() && token != "" && strings.Trim(token, tokenCharacters) == "" && both(token) {
			t.Errorf("%q and %q both take %q, which was not found", a, b, token)
		}
	})
}

// TestPermissionsHold checks that allow and deny lists with the same roles give opposite results for every
// user. A permission cannot be both.
func TestPermissionsHold(t *testing.T) {
	t.Parallel()
	r := &Registry{}
	roles := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"admin", "clerk", "guest", "lead", "a b", "Clerk"}), 1, 6, rapid.ID[string])
	rapid.Check(t, func(t *rapid.T) {
		listed, has := roles.Draw(t, "listed"), roles.Draw(t, "has")
		allow, deny := &state.KeyManager{Permission: PermissionAllow, Roles: listed}, &state.KeyManager{Permission: PermissionDeny, Roles: listed}
		for _, m := range []*state.KeyManager{allow, deny} {
			if err := r.CheckPermission(m); err != nil {
				t.Fatal(err)
			}
		}
		one := slices.ContainsFunc(has, func(role string) bool { return slices.Contains(listed, role) })
		if r.AllowsRoles(allow, has) != one || r.AllowsRoles(deny, has) != !one || r.AllowsRoles(allow, nil) || !r.AllowsRoles(deny, nil) || !r.AllowsRoles(&state.KeyManager{}, has) {
			t.Fatalf("listed %q, has %q: allow %v, deny %v", listed, has, r.AllowsRoles(allow, has), r.AllowsRoles(deny, has))
		}
		// An additional role never cancels an allow or a deny.
		more := append(slices.Clone(has), rapid.SampledFrom(listed).Draw(t, "more"))
		if !r.AllowsRoles(allow, more) || r.AllowsRoles(deny, more) {
			t.Fatalf("listed %q, has %q", listed, more)
		}
		for _, kind := range []string{"", PermissionPublic, "both", "ALLOW"} {
			if r.CheckPermission(&state.KeyManager{Permission: kind, Roles: listed}) == nil {
				t.Fatalf("roles with the kind %q", kind)
			}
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
	r := &Registry{cfg: RegistryConfig{Outbound: calls, Vendors: []Vendor{{Type: genericType}}}}
	f.Fuzz(func(t *testing.T, answer []byte) {
		body = answer
		found, err := r.Discover(context.Background(), s.URL+"/.well-known/openid-configuration", "")
		var target *TargetError
		if err != nil {
			if !errors.As(err, &target) {
				t.Fatalf("%T: %v", err, err)
			}
			return
		}
		m := found.KeyManager
		if m.GetIssuer() == "" {
			t.Fatal("no issuer")
		}
		e := m.GetEndpoints()
		for _, url := range []string{e.GetToken(), e.GetIntrospect(), e.GetRevoke(), e.GetUserinfo(), e.GetRegister(), e.GetJwks()} {
			if url != "" && calls.Check(url) != nil {
				t.Errorf("%q was filled in", url)
			}
		}
		for _, check := range []func(*state.View, *state.KeyManager, *state.KeyManager) error{r.checkNames, r.checkEndpoints, r.checkKeys, r.checkClaims} {
			var field *FieldError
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
	f.Add("aud", "groups", "groups", "aud", `{"aud":["b"],"groups":["c"],"exp":1}`)
	f.Fuzz(func(t *testing.T, fromA, toA, fromB, toB, payload string) {
		m := &state.KeyManager{TokenType: TokensDirect, ClaimMappings: []*state.ClaimMapping{{Remote: fromA, Local: toA}, {Remote: fromB, Local: toB}}}
		if (&Registry{}).checkClaims(nil, nil, m) != nil {
			return
		}
		rules := verify.ClaimMapping{Renamed: []verify.Rename{{Remote: fromA, Local: toA}, {Remote: fromB, Local: toB}}}
		if err := rules.Check(); err != nil {
			t.Fatalf("%q to %q, %q to %q is saved, and a gateway refuses it: %v", fromA, toA, fromB, toB, err)
		}
		before, err := verify.ParseClaims(payload)
		if err != nil {
			return
		}
		after := *before
		if _, err := rules.Apply(&after); err != nil {
			return
		}
		if after.Issuer != before.Issuer || !slices.Equal(after.Audience, before.Audience) || after.Expires != before.Expires || after.JTI != before.JTI || after.Scope != before.Scope || after.Subject != before.Subject {
			t.Errorf("%+v became %+v", before, after)
		}
		if !json.Valid([]byte(after.Raw)) {
			t.Errorf("%q is no JSON", after.Raw)
		}
	})
}
