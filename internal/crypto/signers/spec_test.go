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
	got, err := ParseSpecs([]string{exampleDevice, "fast=openssl?sessions=4&tenant=a&tenant=b"})
	require.NoError(t, err)
	want := []Spec{
		{"hsm", []string{"default"}, wire.Setup{
			Version: wire.Version, Kind: "pkcs11", Module: "/lib/p11.so", Token: "My Token", PINFile: "/etc/pin", Sessions: 8,
		}},
		{"fast", []string{"a", "b"}, wire.Setup{Version: wire.Version, Kind: "openssl", Sessions: 4}},
	}
	assert.Equal(t, want, got)
	for _, bad := range []string{
		"", "openssl", "builtin=openssl", "A=openssl", "a=gpg", "a=pkcs11:token=t", "a=openssl:token=t",
		"a=openssl?sessions=1", "a=openssl?tenant=",
		"a=openssl?module-path=lib.so", "a=openssl?tenant=%zz", "a=openssl,a=openssl",
		exampleDevice + "&pin-value=SECRET", exampleDevice + "&SECRET", exampleDevice + "&pin-source=SECRET",
	} {
		_, err := ParseSpecs(strings.Split(bad, ","))
		require.Error(t, err, "%q", bad)
		assert.NotContains(t, err.Error(), "SECRET", "%q", bad)
	}
}

func FuzzParseSpecs(f *testing.F) {
	f.Add(exampleDevice)
	f.Add("fast=openssl?sessions=4&tenant=*")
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
