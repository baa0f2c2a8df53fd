package match_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/match"
)

func resident(tenant, issuer string) match.Manager {
	return match.Manager{Tenant: tenant, Name: match.Resident, Issuers: []string{issuer}, Own: true}
}

func thirdPartyManager(tenant, name, issuer string, handling ...match.Handling) match.Manager {
	return match.Manager{Tenant: tenant, Name: name, ID: uint64(len(tenant) + 10*len(name)), Issuers: []string{issuer}, Handling: handling}
}

func mustBuildTable(t testing.TB, managers []match.Manager, apis []match.API) *match.Table {
	t.Helper()
	table, err := match.New(managers, apis)
	require.NoError(t, err)
	return table
}

func TestIssuerAndAPIDecideAccess(t *testing.T) {
	t.Parallel()
	disabled, global, exchanged := thirdPartyManager("acme", "old", "https://old.example"), thirdPartyManager("default",
		"corporate", "https://corp.example"), thirdPartyManager("acme", "swap", "https://swap.example")
	disabled.Disabled = true
	global.Global = true
	exchanged.Exchanged = true
	table := mustBuildTable(t, []match.Manager{
		resident("default", "https://sts.example"), resident("acme", "https://sts.example/t/acme"),
		thirdPartyManager("acme", "okta", "https://okta.example"), thirdPartyManager("other", "okta",
			"https://okta.example"), disabled, global, exchanged,
	}, []match.API{
		{Name: "own"}, {Tenant: "acme", Name: "open"}, {Tenant: "acme", Name: "closed", KeyManagers: []string{"okta"}, IDs: []uint64{44}},
		{Tenant: "acme", Name: "again", KeyManagers: []string{"okta"}, IDs: []uint64{9}},
		{Tenant: "acme", Name: "off", Disabled: true}, {Tenant: "default", Name: "open"},
	})

	tests := []struct {
		name, tenant, issuer, api, manager string
		want                               match.Verdict
	}{
		{"no API named asks only for the issuer", "default", "https://sts.example", "", "default/resident", ""},
		{"without an API any built-in one vouches", "default", "https://sts.example/t/acme", "", "acme/resident", ""},
		{"at a gateway's own API too", "default", "https://sts.example/t/acme", "own", "acme/resident", ""},
		{"at a tenant's API another tenant's does not", "acme", "https://sts.example", "open", "default/resident", match.UnknownIssuer},
		{"an API without a list takes every key manager", "acme", "https://okta.example", "open", "acme/okta", ""},
		{"two tenants have a key manager of one issuer: the tenant decides", "other", "https://okta.example", "", "other/okta", ""},
		{"another tenant's third party is nobody", "default", "https://okta.example", "open", "", match.UnknownIssuer},
		{"a global one is everybody's", "acme", "https://corp.example", "open", "default/corporate", ""},
		{"an API with a list takes those on it", "acme", "https://okta.example", "closed", "acme/okta", ""},
		{"an API with a list refuses the others", "acme", "https://sts.example/t/acme", "closed", "acme/resident", match.KeyManagerNotAtAPI},
		{"one that was made again under the name is another", "acme", "https://okta.example", "again", "acme/okta", match.KeyManagerNotAtAPI},
		{"a disabled API takes nothing", "acme", "https://okta.example", "off", "acme/okta", match.APIDisabled},
		{"a disabled key manager vouches for nothing", "acme", "https://old.example", "open", "acme/old", match.KeyManagerDisabled},
		{"tokens that are only exchanged are not used", "acme", "https://swap.example", "open", "acme/swap", match.ExchangeNeeded},
		{"a trailing slash makes another issuer", "default", "https://sts.example/", "", "", match.UnknownIssuer},
		{"case makes another issuer", "default", "https://STS.example", "", "", match.UnknownIssuer},
		{"no issuer is an unknown one", "default", "", "", "", match.UnknownIssuer},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m, name := table.ByIssuer(tt.tenant, tt.issuer), ""
			if m != nil {
				name = m.Tenant + "/" + m.Name
			}

			var a *match.API
			if tt.api != "" {
				a = table.API(tt.tenant, tt.api)
				require.NotNil(t, a, "the API is not found")
			}

			got := table.CheckAccess(m, a)
			assert.Equal(t, tt.manager, name)
			assert.Equal(t, tt.want, got)
		})
	}
}

func TestNewRefusesAmbiguousTable(t *testing.T) {
	t.Parallel()
	one := thirdPartyManager("a", "x", "https://i")
	tests := []struct {
		name     string
		managers []match.Manager
		apis     []match.API
	}{
		{"an issuer twice in a tenant", []match.Manager{one, thirdPartyManager("a", "y", "https://i")}, nil},
		{"an issuer of two built-in ones", []match.Manager{resident("a", "https://i"), resident("b", "https://i")}, nil},
		{"a key manager without an issuer", []match.Manager{{Tenant: "a", Name: "x"}}, nil},
		{"a key manager without a tenant", []match.Manager{{Name: "x", Issuers: []string{"https://i"}}}, nil},
		{"an API twice", nil, []match.API{{Name: "a"}, {Name: "a"}}},
		{"an API without a name", nil, []match.API{{}}},
		{"a pattern that fits all",
			[]match.Manager{thirdPartyManager("a", "x", "https://i", match.Handling{Kind: match.Custom, Value: ".*"})}, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := match.New(tt.managers, tt.apis)
			assert.Error(t, err, "accepted")
		})
	}
}

// TestHandlingRulesMatchTokens checks the validation and matching of a single token handling rule.
func TestHandlingRulesMatchTokens(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, kind, value string
		fits, not         string
		refused           bool
	}{
		{name: "a prefix", kind: match.Reference, value: "okta_", fits: "okta_1", not: "okta_"},
		{name: "a pattern describes the whole token", kind: match.Custom, value: "[0-9a-f]{8}", fits: "0123abcd", not: "x0123abcd"},
		{name: "also one of alternatives", kind: match.Custom, value: "a+|b+", fits: "bb", not: "ab"},
		{name: "brackets can't be closed", kind: match.Custom, value: "a)|(b", refused: true},
		{name: "back-references", kind: match.Custom, value: `(a)\1`, refused: true},
		{name: "an endless pattern", kind: match.Custom, value: strings.Repeat("a|", 600) + "a", refused: true},
		{name: "nested repeats that explode", kind: match.Custom, value: "((a{1000}){1000}){1000}", refused: true},
		{name: "what would explode elsewhere takes its time by length here", kind: match.Custom, value: "(a+)+b", fits: "aab", not: strings.Repeat("a", 10000)},
		{name: "all that there is", kind: match.Custom, value: "^.*$", refused: true},
		{name: "an empty prefix", kind: match.Reference, refused: true},
		{name: "another kind", kind: "regex", value: "a", refused: true},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			h := match.Handling{Kind: tt.kind, Value: tt.value}
			err := h.Check()
			require.Equal(t, tt.refused, err != nil, "error %v", err)
			if !tt.refused {
				assert.True(t, h.MatchesToken(tt.fits), "%q must match", tt.fits)
				assert.False(t, h.MatchesToken(tt.not), "%.20q must not match", tt.not)
			}
		})
	}
}

// TestOpaqueGoesByOrder checks that the matching rule with the lowest order selects the key manager. A key
// manager without rules is never selected.
func TestOpaqueGoesByOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var managers []match.Manager
		type option struct {
			order int
			name  string
			value string
		}
		var all []option
		tenant := func(i int) string { return []string{"acme", "default", "other"}[i%3] }
		for i := range rapid.IntRange(0, 9).Draw(t, "key managers") {
			m := thirdPartyManager(tenant(i), fmt.Sprint("m", i), fmt.Sprint("https://", i))
			m.Global = m.Tenant == "default"
			for range rapid.IntRange(0, 3).Draw(t, "options") {
				h := match.Handling{
					Order: rapid.IntRange(0, 4).Draw(t, "order"), Kind: match.Reference,
					Value: rapid.SampledFrom([]string{"a", "ab", "b"}).Draw(t, "prefix"),
				}
				m.Handling = append(m.Handling, h)
				if m.Tenant != "other" {
					all = append(all, option{h.Order, m.Name, h.Value})
				}
			}
			managers = append(managers, m)
		}

		slices.SortFunc(all, func(x, y option) int {
			if x.order != y.order {
				return x.order - y.order
			}
			return strings.Compare(x.name, y.name)
		})

		token := rapid.SampledFrom([]string{"abc", "bcd", "aaa", "zzz"}).Draw(t, "token")
		want := ""
		for _, o := range all {
			if strings.HasPrefix(token, o.value) {
				want = o.name
				break
			}
		}

		table, err := match.New(managers, nil)
		require.NoError(t, err)
		got := ""
		if m := table.ByForm("acme", token); m != nil {
			got = m.Name
		}
		require.Equal(t, want, got, "%v", all)
	})
}

func TestOneKeyManagerTakesTheJWTsWithoutIss(t *testing.T) {
	t.Parallel()
	passport := match.Manager{Tenant: "acme", Name: "passport", JWTsWithoutIss: true}
	table := mustBuildTable(t, []match.Manager{passport, thirdPartyManager("acme", "entra", "https://e")}, nil)
	assert.Equal(t, &passport, table.ByIssuer("acme", ""))
	assert.Nil(t, table.ByIssuer("acme", "https://stranger"))
	assert.Nil(t, table.ByIssuer("beta", ""))

	table, err := table.WithChange(match.Change{GoneManagers: [][2]string{{"acme", "passport"}}})
	require.NoError(t, err)
	assert.Nil(t, table.ByIssuer("acme", ""))
}

// TestWithChangeDerivesNewTable checks that incremental changes give the same table as building it from scratch.
func TestWithChangeDerivesNewTable(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		table := new(match.Table)
		now := map[string]match.Manager{}
		for range rapid.IntRange(1, 12).Draw(t, "changes") {
			name := rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "name")
			issuer := rapid.SampledFrom([]string{"https://1", "https://2", "https://3"}).Draw(t, "issuer")
			var c match.Change
			if taken := slices.ContainsFunc([]string{"x", "y", "z"}, func(n string) bool {
				m, ok := now[n]
				return ok && n != name && m.Issuers[0] == issuer
			}); taken || rapid.Bool().Draw(t, "delete") {
				c.GoneManagers = append(c.GoneManagers, [2]string{"acme", name})
				delete(now, name)
			} else {
				m := thirdPartyManager("acme", name, issuer, match.Handling{Kind: match.Reference, Value: name + "_"})
				now[name] = m
				c.Managers = append(c.Managers, &m)
			}

			before := table
			next, err := table.WithChange(c)
			require.NoError(t, err)
			table = next
			require.NotSame(t, table, before, "the table was changed")
		}

		for _, name := range []string{"x", "y", "z"} {
			m, ok := now[name]
			if got := table.Manager("acme", name); (got != nil) != ok {
				t.Fatalf("%s is there: %v, want %v", name, got != nil, ok)
			}
			if got := table.ByForm("acme", name+"_1"); (got != nil) != ok {
				t.Fatalf("%s has opaque tokens: %v, want %v", name, got != nil, ok)
			}
			if ok && table.ByIssuer("acme", m.Issuers[0]).Name != name {
				t.Fatalf("%s has lost its issuer", name)
			}
		}
	})
}

// BenchmarkDecide shows that the cost does not depend on the table's size.
func BenchmarkDecide(b *testing.B) {
	for _, n := range []struct{ managers, apis int }{{1, 1}, {100, 100_000}} {
		b.Run(fmt.Sprintf("%d key managers, %d APIs", n.managers, n.apis), func(b *testing.B) {
			var managers []match.Manager
			for i := range n.managers {
				managers = append(managers, thirdPartyManager("acme", fmt.Sprint("m", i), fmt.Sprint("https://", i, ".example")))
			}
			apis := make([]match.API, n.apis)
			for i := range apis {
				apis[i] = match.API{
					Tenant: "acme", Name: fmt.Sprint("api-", i),
					Operations: []match.Operation{{Method: "GET", Path: "/orders/{id}", Scopes: []string{"read"}}},
				}
			}
			table := mustBuildTable(b, managers, apis)
			issuer, api := managers[n.managers/2].Issuers[0], apis[n.apis/2].Name

			b.ReportAllocs()
			for b.Loop() {
				a := table.API("acme", api)
				if table.CheckAccess(table.ByIssuer("acme", issuer), a) != "" {
					b.Fatal("refused")
				}
				if _, v := a.CheckScopes("write read", match.Request{Method: "GET", URL: "/orders/17"}); v != "" {
					b.Fatal(v)
				}
			}
		})
	}
}
