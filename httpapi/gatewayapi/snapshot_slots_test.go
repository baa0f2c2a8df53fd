package gatewayapi

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

// TestSnapshotStreamsAreBoundedAndShared lets 10,000 gateways of each of three tenants ask for a snapshot.
func TestSnapshotStreamsAreBoundedAndShared(t *testing.T) {
	t.Parallel()
	p := &Pollers{snapshots: map[string]int{}}
	for i, tenant := range []string{"a", "b", "c"} {
		for range 10_000 {
			var refusal *oauth.Error
			if err := p.beginSnapshot(tenant); err != nil {
				require.ErrorAs(t, err, &refusal)
				require.Equal(t, 429, refusal.Status())
				require.Positive(t, refusal.RetryAfter())
			}
		}
		want := 16 >> i
		assert.Equal(t, want, p.snapshots[tenant], tenant)
	}
	for range 4 {
		p.endSnapshot("c")
	}
	require.Len(t, p.snapshots, 2, "finished streams keep their slots")
	assert.NoError(t, p.beginSnapshot("c"), "finished streams keep their slots")
}
