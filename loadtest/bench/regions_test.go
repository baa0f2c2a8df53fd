package main

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// timeEcho sends 100 packets over the line to an echo, and returns the time until all are back.
func timeEcho(t *testing.T, l *line) time.Duration {
	t.Helper()
	client, near := net.Pipe()
	far, echo := net.Pipe()
	go l.connect(t.Context(), near, far)
	go io.Copy(echo, echo)
	begun := time.Now()
	var sent, got [100]byte
	for i := range sent {
		sent[i] = byte(i)
		_, err := client.Write(sent[i : i+1])
		require.NoError(t, err)
	}
	_, err := io.ReadFull(client, got[:])
	require.NoError(t, err)
	assert.Equal(t, sent, got)
	return time.Since(begun)
}

func TestLineCarriesManyPacketsInOneRoundTrip(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		assert.Equal(t, 2*time.Second, timeEcho(t, &line{delay: time.Second}))
	})
}

func TestCutLineHoldsDataBackUntilItIsRepaired(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		l := &line{delay: time.Second}
		time.AfterFunc(time.Minute, l.cut())
		assert.Equal(t, time.Minute+time.Second, timeEcho(t, l))
	})
}

func TestLagIsTheTimeSinceTheLeaderWasAsFar(t *testing.T) {
	t.Parallel()
	lagOf := func(far ...float64) time.Duration {
		var samples []progress
		for i, index := range far {
			samples = append(samples, progress{time.Unix(int64(i), 0), float64(1000 * (i + 1)), index})
		}
		return longestLag(samples)
	}
	assert.Zero(t, lagOf(1000, 2000, 3000), "level")
	assert.Equal(t, 250*time.Millisecond, lagOf(1000, 1750, 2750), "a steady distance")
	assert.Equal(t, 1500*time.Millisecond, lagOf(1000, 1250, 1500, 4000), "behind for a while")
	assert.Equal(t, 2*time.Second, lagOf(1, 1, 1), "stuck")
}
