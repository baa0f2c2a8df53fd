package grants

import (
	"slices"
	"testing"

	"github.com/keyraft/keyraft/tokens"
)

// FuzzResourceClaim checks that an accepted resource claim is never empty, because an empty audience would get
// the default audience. What Keyraft writes for the resources must be read back unchanged.
func FuzzResourceClaim(f *testing.F) {
	for _, seed := range []string{`"https://a.example"`, `["urn:a","urn:b","urn:a"]`, `[]`, `null`, `[null]`, `""`, `1`, `["urn:a",1]`, `"https://a.example#b"`, `{}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, claim []byte) {
		resources, ok := parseResourceClaim(claim)
		if !ok {
			return
		}
		again, _ := parseResourceClaim(tokens.AppendResources(nil, resources))
		if len(resources) == 0 || slices.Contains(resources, "") || !slices.Equal(resources, again) {
			t.Errorf("%q gives %q, and then %q", claim, resources, again)
		}
	})
}
