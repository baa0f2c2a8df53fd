package gatewayserver

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// TestAChallengeIsOneHeader checks that the text of a rejection cannot escape its quoted parameter or
// add a line break.
func TestAChallengeIsOneHeader(t *testing.T) {
	t.Parallel()
	for _, r := range []*core.Refusal{
		{Reason: core.InsufficientScope, Status: 403, Code: "insufficient_scope", Scope: `a" , error="x`, Message: `say "please" \ now`},
		{
			Reason: core.InsufficientScope, Status: 403, Code: "insufficient_scope", Scope: "a\r\nSet-Cookie: x=y",
			Message: "b\nc\x00d\x7f\u00e9",
		},
		{Reason: core.Bound, Status: 401, Code: `in"valid`, Scheme: "DPoP", Message: "\\"},
	} {
		c := r.Challenge()

		inside, escaped := false, false
		for i := range len(c) {
			switch {
			case c[i] < ' ' || c[i] > '~':
				t.Fatalf("%q holds a control character", c)
			case escaped:
				escaped = false
			case c[i] == '\\':
				escaped = true
				require.True(t, inside, "%q: a backslash outside of quotes", c)
			case c[i] == '"':
				inside = !inside
			}
		}

		assert.False(t, inside, "%q", c)
		assert.Zero(t, strings.Count(c, `error="x`))
	}
}
