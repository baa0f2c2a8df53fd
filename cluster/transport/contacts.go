package transport

import (
	"context"
	"net"
	"sync"
	"time"
)

// maxContacts limits the remembered nodes. Removed nodes would otherwise stay for ever.
const maxContacts = 1024

// contacts remembers when this node last heard from each other node. The zero value is ready. It is safe for
// concurrent use.
type contacts struct {
	mu sync.Mutex
	at map[string]time.Time
}

func (c *contacts) note(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at == nil || len(c.at) > maxContacts {
		c.at = map[string]time.Time{}
	}
	c.at[id] = time.Now()
}

// ContactAges returns, by node ID, the time since this node last got an append or the answer to one. The leader
// hears from all nodes in this way, and a follower hears from the leader.
func (t *RaftTransport) ContactAges() map[string]time.Duration {
	t.contacts.mu.Lock()
	defer t.contacts.mu.Unlock()
	ages := make(map[string]time.Duration, len(t.contacts.at))
	for id, at := range t.contacts.at {
		ages[id] = time.Since(at)
	}
	return ages
}

// DialPlain opens a TCP connection without TLS, on the same network path as the connections to other nodes.
func (m *Mux) DialPlain(ctx context.Context, addr string) (net.Conn, error) {
	return m.dialTCP(ctx, addr)
}
