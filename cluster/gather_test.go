package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAGathererPassesOnWhatThePollerFinds(t *testing.T) {
	t.Parallel()
	g, err := newGatherer()
	require.NoError(t, err)
	ended := make(chan struct{})
	go func() { g.run(); close(ended) }()
	for range 3 {
		g.wait(t.Context())
	}
	_, err = g.to.Write([]byte{0})
	require.NoError(t, err)
	<-g.polled // the write arrived, and earlier waits left nothing behind
	g.close()
	<-ended
	g.wait(t.Context()) // does not block after close
}

func TestAGathererEndsWithItsContext(t *testing.T) {
	t.Parallel()
	g, err := newGatherer()
	require.NoError(t, err)
	defer g.close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	g.wait(ctx) // nobody runs it
}
