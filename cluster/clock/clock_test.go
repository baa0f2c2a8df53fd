package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
)

// newAgreedClock returns the clock of n1, after it has agreed with n2 and n3. Its wall clock is *offset ahead.
func newAgreedClock(offset *time.Duration) *Clock {
	c := New("n1", func() time.Time { return time.Now().Add(*offset) }, func() []string { return []string{"n1", "n2", "n3"} })
	sent := c.Monotonic()
	c.Record("n2", time.Now().UnixMilli(), sent)
	c.Record("n3", time.Now().UnixMilli(), sent)
	c.Judge()
	return c
}

func TestAWrongClockServesNothingAndStampsTheAgreedTime(t *testing.T) {
	var offset time.Duration
	c := newAgreedClock(&offset)
	now := time.Now().UnixMilli()
	require.NoError(t, c.Check(now))

	offset = 24 * time.Hour
	assert.ErrorIs(t, c.Check(now), ErrWrong)
	assert.ErrorIs(t, c.Check(now), member.ErrStale)
	assert.InDelta(t, now, c.EntryTime(now), hour)
	assert.Nil(t, c.Advance(now+hour, 0))
}

func TestOnlyAClusterTimeThatIsAheadCanBeReset(t *testing.T) {
	c := newAgreedClock(new(time.Duration))
	now := time.Now().UnixMilli()
	_, err := c.Reset(now)
	assert.ErrorContains(t, err, "is not ahead")

	assert.ErrorContains(t, c.Check(now+24*hour), "reset-clock")
	reset, err := c.Reset(now + 24*hour)
	require.NoError(t, err)
	assert.InDelta(t, now, reset.GetTo(), hour)
}

func TestIdleTimeNeedsNoAdvance(t *testing.T) {
	c := newAgreedClock(new(time.Duration))
	yesterday := time.Now().UnixMilli() - 24*hour
	assert.Len(t, c.Advance(yesterday, 0).GetVoters(), 3)
	assert.Nil(t, c.Advance(yesterday, 25*time.Hour))
}
