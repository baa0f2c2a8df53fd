package match_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/match"
)

// testConfig holds the key managers and APIs of several tenants.
type testConfig struct {
	managers []match.Manager
	apis     []match.API
}

func drawConfig(t *rapid.T) testConfig {
	var w testConfig
	for i, tenant := range []string{"acme", "acme", "acme", "default", "other"} {
		m := thirdPartyManager(tenant, fmt.Sprint("m", i), fmt.Sprintf("https://%d.example", i))
		m.Global = tenant == "default"
		m.Disabled = rapid.IntRange(0, 3).Draw(t, "disabled") == 0
		m.Exchanged = rapid.IntRange(0, 3).Draw(t, "exchanged") == 0
		m.Handling = []match.Handling{
			{
				Order: rapid.IntRange(1, 3).Draw(t, "order"), Kind: match.Reference,
				Value: rapid.SampledFrom([]string{"a", "ab", "b"}).Draw(t, "prefix"),
			},
		}
		w.managers = append(w.managers, m)
	}
	for i := range 3 {
		a := match.API{Tenant: "acme", Name: fmt.Sprint("api-", i), Disabled: rapid.IntRange(0, 4).Draw(t, "API disabled") == 0}
		for _, m := range w.managers[:4] {
			if rapid.Bool().Draw(t, "on the list") {
				a.KeyManagers = append(a.KeyManagers, m.Name)
				a.IDs = append(a.IDs, m.ID)
			}
		}
		w.apis = append(w.apis, a)
	}
	return w
}

// decisions returns the result for each token at each of acme's APIs. JWTs match by issuer, and opaque tokens
// by format.
func (w testConfig) decisions(t *rapid.T) map[string]string {
	table, err := match.New(slices.Clone(w.managers), slices.Clone(w.apis))
	require.NoError(t, err)
	out := map[string]string{}
	for _, a := range append([]match.API{{}}, w.apis...) {
		at := table.API("acme", a.Name)
		note := func(token string, m *match.Manager) {
			whose := ""
			if m != nil {
				whose = m.Name
			}
			out[a.Name+" "+token] = whose + " " + string(table.CheckAccess(m, at))
		}
		for _, m := range w.managers {
			note("of "+m.Issuers[0], table.ByIssuer("acme", m.Issuers[0]))
		}
		for _, token := range []string{"a1", "ab1", "b1", "c1"} {
			note(token, table.ByForm("acme", token))
		}
	}
	return out
}

// TestOneChangeTouchesNobodyElse checks that disabling a key manager rejects only its own tokens, and that
// removing it from an API affects only that API. A new key manager ordered last must not capture others'
// tokens.
func TestOneChangeTouchesNobodyElse(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawConfig(t)
		before := w.decisions(t)
		one := rapid.IntRange(0, 3).Draw(t, "which")
		name := w.managers[one].Name

		off := w
		off.managers = slices.Clone(w.managers)
		off.managers[one].Disabled = true
		for what, now := range off.decisions(t) {
			if was := before[what]; was != now && !strings.HasPrefix(was, name+" ") {
				t.Fatalf("%s is disabled, and %s turns from %q to %q", name, what, was, now)
			} else if now == name+" " {
				t.Fatalf("%s is disabled, and %s passes", name, what)
			}
		}

		short := w
		short.apis = slices.Clone(w.apis)
		a := &short.apis[0]
		if at := slices.Index(a.KeyManagers, name); at >= 0 && len(a.KeyManagers) > 1 {
			a.KeyManagers = slices.Delete(slices.Clone(a.KeyManagers), at, at+1)
			a.IDs = slices.Delete(slices.Clone(a.IDs), at, at+1)
			for what, now := range short.decisions(t) {
				if before[what] != now {
					require.Regexp(t, "^api-0", what, "%s has left only the list of api-0", name)
					require.Contains(t, []string{name + " ", name + " " + string(match.ExchangeNeeded)}, before[what], what)
					require.Equal(t, name+" "+string(match.KeyManagerNotAtAPI), now, what)
				}
			}
		}

		more := w
		late := thirdPartyManager("acme", "new", "https://new.example", match.Handling{Order: 4, Kind: match.Custom, Value: "[abc]+1"})
		more.managers = append(slices.Clone(w.managers), late)
		after := more.decisions(t)
		for what, was := range before {
			if now := after[what]; now != was && !strings.HasPrefix(was, " ") { // it was nobody's
				t.Fatalf("a new key manager takes %s: from %q to %q", what, was, now)
			}
		}
	})
}
