package federation

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
)

// TestProviderAuthTimeMapsToLocalClock checks how a provider's authentication time maps to the local clock, and whether it
// counts as part of this login.
func TestProviderAuthTimeMapsToLocalClock(t *testing.T) {
	t.Parallel()
	const now, left = 1_800_000_000, 1_800_000_000 - 30

	for name, c := range map[string]struct {
		at, made int64
		trust    bool
		want     int64
		fresh    bool
	}{
		"just now":                             {at: now - 5, made: now, want: now - 5, fresh: true},
		"an hour ago":                          {at: now - 3600, made: now, want: now - 3600},
		"before the browser left":              {at: left - 10, made: now, want: left - 10},
		"by a clock that is behind":            {at: now - 45, made: now - 40, want: now - 5, fresh: true},
		"by a clock that is ahead":             {at: now + 35, made: now + 40, want: now - 5, fresh: true},
		"before it left, by a clock ahead":     {at: left + 30, made: now + 40, want: left - 10},
		"with an old message":                  {at: now - 3600, made: now - 3600, want: now - 3540},
		"in the future":                        {at: now + 3600, made: now},
		"later than the message":               {at: now, made: now - 50},
		"not said":                             {made: now},
		"not said, where that is trusted":      {made: now, trust: true, want: now, fresh: true},
		"said to be old, where not is trusted": {at: now - 3600, made: now, trust: true, want: now - 3600},
	} {
		a := &ExternalLogin{Provider: &state.IdentityProvider{TrustAuthTime: c.trust}}
		a.setAuthTime(&loginState{Ends: left + providerTimeout}, now, c.at, c.made)
		assert.Equal(t, c.want, a.AuthTime, name)
		assert.Equal(t, c.fresh, a.Fresh, name)
	}
}

// TestPromptDependsOnProvider checks the prompt value for each provider. Google shows an error page for prompt=login.
func TestPromptDependsOnProvider(t *testing.T) {
	t.Parallel()
	for issuer, want := range map[string][3]string{
		"https://accounts.google.com": {"", "select_account", "select_account"},
		"https://login.corp.example":  {"", "login", "select_account"},
	} {
		p := &state.IdentityProvider{Issuer: issuer}
		got := [3]string{promptOf(p, LoginOptions{}), promptOf(p, LoginOptions{Fresh: true}), promptOf(p, LoginOptions{Choose: true})}
		assert.Equal(t, want, got, issuer)
	}
}

// TestHarmfulClaimMappingIsRefused checks that a claim mapping that would break logins cannot be saved.
func TestHarmfulClaimMappingIsRefused(t *testing.T) {
	t.Parallel()
	for local, want := range map[string]bool{
		"preferred_username": true, "email": true, "phone_number": true, "department": true,
		"groups": false, "roles": false, "email_verified": false, "sub": false, "SCOPE": false,
	} {
		p := &state.IdentityProvider{ClaimMapping: []*state.ClaimMapping{{Remote: "x", Local: local}}}
		err := checkNames(p)
		assert.Equal(t, want, err == nil, "a mapping to %s: %v", local, err)
	}
}
