package gatewayapi

import (
	"errors"
	"testing"

	"github.com/keyraft/keyraft/internal/oauth"
)

// TestSnapshotStreamsAreBoundedAndShared lets 10,000 gateways of each of three tenants ask for a snapshot.
func TestSnapshotStreamsAreBoundedAndShared(t *testing.T) {
	t.Parallel()
	p := &Pollers{snapshots: map[string]int{}}
	for i, tenant := range []string{"a", "b", "c"} {
		for range 10_000 {
			var refusal *oauth.Error
			if err := p.beginSnapshot(tenant); err != nil && (!errors.As(err, &refusal) || refusal.Status() != 429 || refusal.RetryAfter() < 1) {
				t.Fatal(err)
			}
		}
		if want := 16 >> i; p.snapshots[tenant] != want {
			t.Errorf("tenant %s has %d streams, want %d", tenant, p.snapshots[tenant], want)
		}
	}
	for range 4 {
		p.endSnapshot("c")
	}
	if len(p.snapshots) != 2 || p.beginSnapshot("c") != nil {
		t.Errorf("finished streams keep their slots: %v", p.snapshots)
	}
}
