package cluster

import (
	"context"
	"net"

	"github.com/keyraft/keyraft/cluster/transport"
)

// isSimulated reports whether the node runs on a simulated network (ADR 45).
func (c *Config) isSimulated() bool { return c.Listen != nil }

// dialJoin opens a connection for the join protocol. See transport.DialJoin.
func (c *Config) dialJoin(ctx context.Context, addr string, fingerprint [32]byte) (net.Conn, error) {
	if c.isSimulated() {
		return transport.DialJoinWith(ctx, c.Dial, addr, fingerprint)
	}
	return transport.DialJoin(ctx, addr, fingerprint)
}

// openGatherer returns a new gatherer, or nil on a simulated network, which has no sockets to poll.
func (c *Config) openGatherer() (*gatherer, error) {
	if c.isSimulated() {
		return nil, nil
	}
	return newGatherer()
}
