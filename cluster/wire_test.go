package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
)

func TestRefusalsKeepTheirNumbers(t *testing.T) {
	for number, kind := range map[uint32]member.RefusalKind{
		400: member.Invalid, 403: member.Forbidden, 404: member.NotFound,
		409: member.Conflict, 422: member.Unusable, 503: member.Unavailable,
		499: member.Conflict, // from a later release
	} {
		var refusal *member.RefusedError
		require.ErrorAs(t, decodeRefusal(number, "quorum", "50 % respond"), &refusal)
		assert.Equal(t, kind, refusal.Kind, "number %d", number)
		assert.Equal(t, "quorum", refusal.Code)
		assert.EqualError(t, refusal, "50 % respond")
	}
	assert.EqualValues(t, 409, refusalNumbers[member.Conflict])
}
