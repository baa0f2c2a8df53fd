package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestOnlyWritesBegunAfterFailureCountAsResumed checks that an in-flight response from the dead leader does not count as evidence of a new
// leader.
func TestOnlyWritesBegunAfterFailureCountAsResumed(t *testing.T) {
	t.Parallel()
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	acks := []ack{{"a", at(0), at(4)}, {"b", at(9), at(14)}, {"d", at(12), at(90)}, {"c", at(11), at(80)}}
	first, ok := firstAckAfter(acks, at(10))
	require.True(t, ok)
	assert.True(t, first.Equal(at(80)), "%v", first)
	_, ok = firstAckAfter(acks[:2], at(10))
	assert.False(t, ok, "resumed by a write that began before")
}

// TestDeliveryTimesNeedEveryGateway checks that each revocation is timed from its request, once per gateway. A revocation that never
// reaches a gateway is an error.
func TestDeliveryTimesNeedEveryGateway(t *testing.T) {
	t.Parallel()
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	r := &revocations{sent: map[uint64]time.Time{7: at(100), 9: at(200)}}
	f := &fleet{pollers: []*poller{
		{id: "a", received: map[uint64]time.Time{7: at(110), 8: at(111), 9: at(203)}},
		{id: "b", received: map[uint64]time.Time{7: at(150), 9: at(201)}},
	}}
	took, err := f.deliveryTimes(r)
	require.NoError(t, err)
	require.Len(t, took, 4)
	assert.Equal(t, time.Millisecond, took[0])
	assert.Equal(t, 50*time.Millisecond, took[3])
	assert.EqualValues(t, 9, r.lastSeq())
	delete(f.pollers[1].received, 9)
	_, err = f.deliveryTimes(r)
	assert.ErrorContains(t, err, "b never received revocation 9")
}
