package grants

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tokens"
)

// FuzzResourceClaim checks that an accepted resource claim is never empty, because an empty audience would get
// the default audience. What Keyraft writes for the resources must be read back unchanged.
func FuzzResourceClaim(f *testing.F) {
	for _, seed := range []string{
		`"https://a.example"`, `["urn:a","urn:b","urn:a"]`, `[]`, `null`, `[null]`, `""`, `1`, `["urn:a",1]`, `"https://a.example#b"`, `{}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, claim []byte) {
		resources, ok := parseResourceClaim(claim)
		if !ok {
			return
		}
		again, _ := parseResourceClaim(tokens.AppendResources(nil, resources))
		require.NotEmpty(t, resources, "%q", claim)
		assert.NotContains(t, resources, "")
		assert.Empty(t, cmp.Diff(again, resources, cmpopts.EquateEmpty()))
	})
}
