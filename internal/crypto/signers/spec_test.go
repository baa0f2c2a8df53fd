package signers

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
)

const exampleDevice = "hsm=pkcs11:token=My%20Token?module-path=/lib/p11.so&pin-source=file:/etc/pin"

func TestParseSpecs(t *testing.T) {
	t.Parallel()
	got, err := ParseSpecs([]string{exampleDevice, "b=pkcs11:token=t?module-path=/m&pin-source=/p&sessions=4&tenant=a&tenant=b"})
	require.NoError(t, err)
	want := []Spec{
		{"hsm", []string{"default"}, wire.Setup{
			Version: wire.Version, Kind: "pkcs11", Module: "/lib/p11.so", Token: "My Token", PINFile: "/etc/pin", Sessions: 8,
		}},
		{"b", []string{"a", "b"}, wire.Setup{Version: wire.Version, Kind: "pkcs11", Module: "/m", Token: "t", PINFile: "/p", Sessions: 4}},
	}
	assert.Equal(t, want, got)
	for _, bad := range []string{
		"", "pkcs11", "builtin" + exampleDevice[3:], "openssl" + exampleDevice[3:], "A" + exampleDevice, "a=openssl", "a=pkcs11:token=t",
		exampleDevice + "&sessions=1", exampleDevice + "&tenant=", exampleDevice + "&module-path=lib.so", exampleDevice + "&tenant=%zz",
		exampleDevice + "," + exampleDevice,
		exampleDevice + "&pin-value=SECRET", exampleDevice + "&SECRET", exampleDevice + "&pin-source=SECRET",
	} {
		_, err := ParseSpecs(strings.Split(bad, ","))
		require.Error(t, err, "%q", bad)
		assert.NotContains(t, err.Error(), "SECRET", "%q", bad)
	}
}

func FuzzParseSpecs(f *testing.F) {
	f.Add(exampleDevice)
	f.Add(exampleDevice + "&sessions=4&tenant=*")
	f.Fuzz(func(t *testing.T, entry string) {
		specs, err := ParseSpecs([]string{entry})
		if err != nil {
			return
		}
		s := specs[0]
		assert.NotEqual(t, BuiltIn, s.Name, "%q", entry)
		assert.GreaterOrEqual(t, s.Setup.Sessions, 2)
		assert.LessOrEqual(t, s.Setup.Sessions, maxSessions)
		assert.NotEmpty(t, s.Tenants)
	})
}
