package window

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// TestCountsAreLimitedPerWindow checks that an IPv6 /64 counts as one address, tenants are counted separately, and each window
// resets. Addresses beyond the capacity share one counter.
func TestCountsAreLimitedPerWindow(t *testing.T) {
	t.Parallel()
	w := Window{Duration: time.Minute}
	now := time.Unix(1_700_000_000, 0)
	for i, tt := range []struct {
		after           time.Duration
		tenant, address string
		want            int
	}{
		{0, "", "2001:db8::1", 1}, {0, "", "2001:db8::2", 2}, {0, "", "2001:db8::3", 3}, {0, "", "2001:db8:0:1::1", 1},
		{0, "", "192.0.2.1", 1}, {0, "acme", "192.0.2.1", 1}, {59 * time.Second, "", "192.0.2.1", 2}, {time.Minute, "", "192.0.2.1", 1},
	} {
		assert.Equal(t, tt.want, w.Add(now.Add(tt.after), tt.tenant, tt.address), "%d: %s %s", i, tt.tenant, tt.address)
	}
	later := now.Add(time.Minute)
	for i := range MaxRemembered {
		w.Add(later, "", fmt.Sprint("a", i))
	}
	w.Add(later, "acme", "one of the others")
	assert.NotZero(t, w.Count(later, "", "yet another"))
	assert.LessOrEqual(t, len(w.counts), MaxRemembered+1)
}
