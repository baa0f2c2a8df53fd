package transport_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// TestCloseEndsADialToASilentMachine closes the Mux while raft dials a machine that drops all packets. Such
// dials made a leader miss its shutdown timeout. The simulation found this with seed 110511.
func TestCloseEndsADialToASilentMachine(t *testing.T) {
	t.Parallel()
	cfg := newCluster(t, "c1").config(t, "a")
	cfg.HandshakeTimeout = time.Minute
	dialing := make(chan struct{})
	cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		close(dialing)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	m := listen(t, cfg)
	go func() {
		<-dialing
		_ = m.Close()
	}()
	_, err := m.RaftLayer().Dial("127.0.0.1:1", time.Minute)
	assert.ErrorIs(t, err, net.ErrClosed)
}
