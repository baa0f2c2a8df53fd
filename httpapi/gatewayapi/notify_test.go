package gatewayapi

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestANoticeCountsWhileAGatewayMayAcceptItsToken(t *testing.T) {
	t.Parallel()
	expiry := time.Unix(1_800_000_000, 0)
	n := &notice{Type: "token_revocation", AccessToken: "one", ExpiryTime: json.Number(fmt.Sprint(expiry.UnixMilli()))}
	now := expiry.Add(10 * time.Minute)
	revocation, err := n.toRevocation(now)
	require.NoError(t, err)
	assert.Greater(t, revocation.GetExpiresAt(), now.Unix())
	revocation, err = n.toRevocation(expiry.Add(time.Hour))
	require.NoError(t, err)
	assert.Nil(t, revocation)
}
