package tokens_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestPairwiseSubjectsDifferBySector checks that pairwise subjects are equal within a sector, differ between sectors, and do not
// reveal the user (OpenID Connect Core §8).
func TestPairwiseSubjectsDifferBySector(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	subjects, err := tokens.NewSubjects(tokens.NewClusterKeys(w.ring))
	require.NoError(t, err)

	pairwise := func(id, sector string, redirects ...string) *state.Client {
		return &state.Client{Tenant: "default", Id: id, SubjectType: "pairwise", SectorIdentifierUri: sector, RedirectUris: redirects}
	}
	registered := func(id, redirect string) *state.Client {
		c := pairwise(id, "", redirect)
		c.SectorApart = true
		return c
	}
	of := func(c *state.Client, user string) (string, string) {
		t.Helper()
		sub, err := subjects.ForClient(w.view(), c, user)
		if err != nil {
			t.Fatalf("%s: %v", c.GetId(), err)
		}
		return sub.Subject, sub.Sector
	}

	sub, sector := of(&state.Client{Tenant: "default", Id: "plain"}, "u1")
	assert.Equal(t, "u1", sub)
	assert.Empty(t, sector)

	first, sector := of(pairwise("a", "", "https://App.example/cb", "https://app.example:8443/other"), "u1")
	require.Len(t, first, 43)
	assert.Equal(t, "app.example", sector)

	for name, tt := range map[string]struct {
		client *state.Client
		user   string
		same   bool
		sector string
	}{
		"another client of the sector": {pairwise("b", "https://app.example/sector.json", "https://x.example/cb"),
			"u1", true, "app.example"},
		"another user":                        {pairwise("a", "", "https://app.example/cb"), "u2", false, "app.example"},
		"another sector":                      {pairwise("c", "", "https://other.example/cb"), "u1", false, "other.example"},
		"a client without a host":             {pairwise("d", ""), "u1", false, "client d"},
		"a client that has registered itself": {registered("r", "https://app.example/cb"), "u1", false, "registered app.example"},
		"one with a scheme of its own":        {registered("s", "com.stranger.app://app.example/cb"), "u1", false, "client s"},
		"applications on loopback are no sector": {pairwise("e", "", "http://127.0.0.1/cb", "http://localhost/cb", "http://[::1]/cb"),
			"u1", false, "client e"},
	} {
		t.Run(name, func(t *testing.T) {
			sub, sector := of(tt.client, tt.user)
			assert.Equal(t, tt.same, sub == first, "%q %q", sub, first)
			assert.Equal(t, tt.sector, sector)
		})
	}

	other := pairwise("a", "", "https://app.example/cb")
	other.Tenant = "acme"
	sub, _ = of(other, "u1")
	assert.NotEqual(t, first, sub, "two tenants know a user by one name")

	for name, c := range map[string]*state.Client{
		"two hosts": pairwise("f", "", "https://a.example/cb", "https://b.example/cb"), "no host": pairwise("g", "", "com.example:/cb"),
	} {
		_, err := subjects.ForClient(w.view(), c, "u1")
		assert.ErrorContains(t, err, "sector_identifier_uri", name)
	}

	_, err = tokens.NewSubjects(nil)
	assert.Error(t, err, "subjects without keys are made")
}
