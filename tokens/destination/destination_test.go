package destination_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/destination"
)

// TestSecretsStayWithTheirDestination checks that a sealed secret cannot be opened for a new address, however
// the record's address was changed.
func TestSecretsStayWithTheirDestination(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	boxes := tokens.NewSealer(tokens.NewClusterKeys(n.Ring), tokens.KeyCode)
	secrets := destination.Secrets{Sealer: boxes.Seal, Opener: boxes.Open}
	v := n.FSM.View()
	both := destination.Set{"ldaps://b.example:636", "ldaps://a.example:636"}
	sealed, err := secrets.Seal(v, "bind password", both, []byte("wrench"))
	require.NoError(t, err)
	opened := func(label string, to destination.Set, sealed string, want error) {
		t.Helper()
		secret, err := secrets.Open(v, label, to, sealed)
		assert.ErrorIs(t, err, want, "for %q", to)
		if want == nil {
			assert.Equal(t, "wrench", string(secret), "for %q", to)
		} else {
			assert.Nil(t, secret, "for %q", to)
		}
	}
	opened("bind password", both, sealed, nil)
	opened("bind password", both[1:], sealed, nil)
	opened("bind password", destination.Set{"ldaps://thief.example:636"}, sealed, destination.ErrMoved)
	opened("bind password", append(destination.Set{"ldaps://thief.example:636"}, both...), sealed, destination.ErrMoved)
	opened("client secret", both, sealed, destination.ErrKeys)

	// Adding a removed server again does not give it the secret.
	less, err := secrets.Rebind(v, "bind password", both, both[:1], sealed)
	require.NoError(t, err)
	opened("bind password", both, less, destination.ErrMoved)
	_, err = secrets.Rebind(v, "bind password", both[:1], both, less)
	assert.ErrorIs(t, err, destination.ErrMoved, "an added server")
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"HTTPS://IdP.Example/a/Token?x=1", "https://idp.example:443/a/Token?x=1", "https://idp.example:443"},
		{"https://idp.example:8443/", "https://idp.example:8443", "https://idp.example:8443"},
		{"ldap://[::1]", "ldap://[::1]:389", "ldap://[::1]:389"},
		{"https://thief.example/%zz", "https://thief.example/%zz", "https://thief.example/%zz"},
		{"hydra:4445", "hydra:4445", "hydra:4445"},
	} {
		if got := destination.NormalizeURL(c[0]); got != c[1] {
			t.Errorf("URL(%q) is %q", c[0], got)
		}
		if got := destination.OriginOf(c[0]); got != c[2] {
			t.Errorf("Origin(%q) is %q", c[0], got)
		}
	}
}
