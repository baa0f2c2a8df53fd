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
