package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestSigningKeysArePublishedAhead checks the default settings: a new key is in the JWKS for 24 hours before
// it signs, and for 75 minutes if the rotation is manual or overdue. Kafka fetches the JWKS only once an hour.
func TestSigningKeysArePublishedAhead(t *testing.T) {
	t.Parallel()
	defaults, _, err := config.Load(config.Sources{Flags: map[string]string{"dev": "true"}})
	require.NoError(t, err)
	n := testnode.New(t, testnode.Options{})
	cfg := Config{Now: n.Now}
	cfg.Keys = defaults.Keys
	s, err := Assemble(n, cfg)
	require.NoError(t, err)

	// wait lets time pass, and returns the ID of the ES256 key in each status.
	wait := func(d time.Duration) map[string]string {
		t.Helper()
		n.AdvanceClock(d)
		require.NoError(t, s.keyJob.Run(t.Context()))
		ids := map[string]string{}
		for _, key := range n.LocalView().SigningKeys("default") {
			if key.GetAlg() == "ES256" {
				ids[key.GetStatus()] = key.GetId()
			}
		}
		return ids
	}
	checkLead := func(keys map[string]string, lead time.Duration) {
		t.Helper()
		jwks, err := s.SigningKeys.JWKS(n.LocalView(), "default")
		require.NoError(t, err)
		require.NotEmpty(t, keys["next"])
		require.Contains(t, string(jwks), keys["next"])
		require.Equal(t, keys["active"], wait(lead - time.Minute)["active"], "the new key signs after less than %s", lead)
		require.Equal(t, keys["next"], wait(2 * time.Minute)["active"], "the new key does not sign after %s", lead)
	}

	wait(0)
	keys := wait(29*24*time.Hour - time.Minute)
	require.Empty(t, keys["next"], "a key is published more than a day before the rotation")
	checkLead(wait(time.Minute+time.Second), 24*time.Hour)

	// After an outage, the rotation is overdue. The new key must still be published first.
	checkLead(wait(40*24*time.Hour), 75*time.Minute)

	_, err = s.keyJob.RotateKey(t.Context(), "default", "ES256", false)
	require.NoError(t, err)
	checkLead(wait(0), 75*time.Minute)
}
