package access

import (
	"context"
	"time"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants/traffic"
)

// DescribeAPIKeys returns the JSON forms of API keys with their last use, for which it asks each node once.
func DescribeAPIKeys(
	ctx context.Context, uses *traffic.Tracker, v *state.View, now time.Time, keys ...*state.APIKey,
) ([]applications.APIKeyInfo, error) {
	times, err := uses.FindAPIKeyUses(ctx, v, keys)
	if err != nil {
		return nil, err
	}
	infos := make([]applications.APIKeyInfo, len(keys))
	for i, k := range keys {
		infos[i] = applications.DescribeAPIKey(v, k, now)
		infos[i].LastUsedAt = times[i]
	}
	return infos, nil
}
