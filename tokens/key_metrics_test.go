package tokens_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestKeyFiguresTellWhenTheJobIsBehind checks that each late step of key rotation is reported as overdue
// until it is done.
func TestKeyFiguresTellWhenTheJobIsBehind(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	k := newTokenEnv(t, tokens.KeyJobConfig{Rotation: 10 * day, Lead: 2 * day})
	es := func() tokens.KeyMetrics { return k.job.CollectMetrics(k.view())["ES256"] }

	k.runKeyJob(t)
	f := es()
	require.Equal(t, 1, f.Active)
	require.Zero(t, f.Next)
	require.Zero(t, f.Overdue)
	require.Less(t, f.Age, day)

	k.advanceClock(7 * day)
	f = es()
	assert.Zero(t, f.Overdue)
	assert.GreaterOrEqual(t, f.Age, 7*day)

	k.advanceClock(day + time.Hour)
	f = es()
	assert.GreaterOrEqual(t, f.Overdue, time.Hour)
	assert.LessOrEqual(t, f.Overdue, time.Hour+time.Minute)

	k.runKeyJob(t)
	f = es()
	assert.Zero(t, f.Overdue)
	assert.Equal(t, 1, f.Next)

	k.advanceClock(2 * day)
	f = es()
	assert.GreaterOrEqual(t, f.Overdue, time.Hour)
	assert.LessOrEqual(t, f.Overdue, time.Hour+time.Minute)

	k.runKeyJob(t)
	f = es()
	assert.Zero(t, f.Overdue)
	assert.Equal(t, 1, f.Active)
	assert.Zero(t, f.Next)
	assert.Equal(t, 1, f.Retired)
	assert.LessOrEqual(t, f.Age, 3*day)

	_, err := k.job.RotateKey(context.Background(), "default", "ES256", true)
	require.NoError(t, err)
	f = es()
	assert.Equal(t, 1, f.Revoked)
	assert.Zero(t, f.Overdue)
}

// TestKeyFiguresTakeTheWorstTenant checks that a tenant without a key counts as overdue since its creation,
// regardless of other tenants.
func TestKeyFiguresTakeTheWorstTenant(t *testing.T) {
	t.Parallel()
	k := newTokenEnv(t, tokens.KeyJobConfig{})
	k.runKeyJob(t)
	k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme", CreatedAt: k.now().UnixMilli()}})
	k.advanceClock(time.Hour)
	f := k.job.CollectMetrics(k.view())["ES256"]
	assert.Equal(t, 1, f.Active)
	assert.Equal(t, time.Hour, f.Overdue)
	k.runKeyJob(t)
	f = k.job.CollectMetrics(k.view())["ES256"]
	assert.Equal(t, 2, f.Active)
	assert.Zero(t, f.Overdue)
}
