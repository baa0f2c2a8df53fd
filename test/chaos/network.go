//go:build linux

package main

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// network puts TCP proxies between the processes, and disturbs single directed links. It is safe for
// concurrent use.
type network struct {
	ctx     context.Context // ends all connections
	workers sync.WaitGroup

	mu    sync.Mutex
	rules []*rule
	conns map[net.Conn]link // accepted connections, with the direction in which they were opened
}

// link is the direction from one process to another.
type link struct{ from, to string }

// rule disturbs some links. Without reset and delay, the links hold their bytes back until the rule ends. TCP
// behaves in the same way while packets are lost.
type rule struct {
	links []link
	reset bool          // close and refuse the connections that are opened along the links
	delay time.Duration // of each piece of data
	hits  atomic.Int64  // how often the rule had an effect
	bytes atomic.Int64  // that it has delayed or held back
	ended chan struct{}
}

func newNetwork(ctx context.Context) *network { return &network{ctx: ctx, conns: map[net.Conn]link{}} }

// addProxy starts a proxy for the process `to`, which listens on target. It returns the proxy's address.
// findSender names the process that has opened a connection.
func (k *network) addProxy(to, target string, findSender func(net.Conn) string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(k.ctx, func() { _ = listener.Close() })
	k.workers.Go(func() {
		for {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				k.workers.Go(func() { k.forward(conn, to, target, findSender) })
			}
		}
	})
	return listener.Addr().String(), nil
}

func (k *network) forward(in net.Conn, to, target string, findSender func(net.Conn) string) {
	defer func() { _ = in.Close() }()
	out, err := net.DialTimeout("tcp", target, 5*time.Second)
	if err != nil {
		return
	}
	defer func() { _ = out.Close() }()
	opened := link{findSender(in), to}
	if !k.admit(in, opened) {
		return
	}
	defer k.forget(in)
	ctx, cancel := context.WithCancel(k.ctx)
	defer cancel()
	k.workers.Go(func() {
		k.pump(ctx, out, in, opened)
		cancel()
	})
	k.workers.Go(func() {
		k.pump(ctx, in, out, link{opened.to, opened.from})
		cancel()
	})
	<-ctx.Done()
}

// pump copies one direction of a connection. The end of the connection is held back like data.
func (k *network) pump(ctx context.Context, to, from net.Conn, along link) {
	buffer := make([]byte, 16<<10)
	for {
		size, readErr := from.Read(buffer)
		for _, r := range k.rulesOf(along) {
			r.hits.Add(1)
			r.bytes.Add(int64(size))
			var delayed <-chan time.Time
			if r.delay > 0 {
				delayed = time.After(r.delay)
			}
			select {
			case <-delayed:
			case <-r.ended:
			case <-ctx.Done():
				return
			}
		}
		if _, err := to.Write(buffer[:size]); err != nil || readErr != nil {
			return
		}
	}
}

// rulesOf returns the rules that hold back or delay the data of a link.
func (k *network) rulesOf(l link) (found []*rule) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.rules {
		if !r.reset && slices.Contains(r.links, l) {
			found = append(found, r)
		}
	}
	return found
}

func (k *network) admit(conn net.Conn, opened link) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.rules {
		if r.reset && slices.Contains(r.links, opened) {
			r.hits.Add(1)
			return false
		}
	}
	k.conns[conn] = opened
	return true
}

func (k *network) forget(conn net.Conn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.conns, conn)
}

// apply puts a rule in force. The returned function ends the rule, and reports whether it had an effect.
func (k *network) apply(r *rule) (end func() bool) {
	r.ended = make(chan struct{})
	k.mu.Lock()
	defer k.mu.Unlock()
	k.rules = append(k.rules, r)
	for conn, opened := range k.conns {
		if r.reset && slices.Contains(r.links, opened) {
			r.hits.Add(1)
			_ = conn.Close()
		}
	}
	return func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.rules = slices.DeleteFunc(k.rules, func(other *rule) bool { return other == r })
		close(r.ended)
		return r.hits.Load() > 0
	}
}

// linksBetween returns the links from each process of one group to each process of another group.
func linksBetween(from, to []*member) (links []link) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				links = append(links, link{a.name, b.name})
			}
		}
	}
	return links
}

func (r *round) disturb(ctx context.Context, f fault, linkRule *rule) bool {
	end := r.network.apply(linkRule)
	sleep(ctx, f.duration())
	return end()
}

// findEnds resolves both ends of a network fault. If both ends are the same node, the peer is all nodes.
func (r *round) findEnds(ctx context.Context, f fault) (from, to []*member) {
	from = r.findTargets(ctx, f.Node)
	to = r.findTargets(ctx, f.Peer)
	if slices.Equal(from, to) {
		to = r.nodes
	}
	return from, to
}

// partition cuts the links between Node and Peer in both directions.
func (r *round) partition(ctx context.Context, f fault) bool {
	a, b := r.findEnds(ctx, f)
	return r.disturb(ctx, f, &rule{links: append(linksBetween(a, b), linksBetween(b, a)...)})
}

// split cuts Node and Peer off from all other nodes.
func (r *round) split(ctx context.Context, f fault) bool {
	a := slices.Concat(r.findTargets(ctx, f.Node), r.findTargets(ctx, f.Peer))
	b := slices.DeleteFunc(slices.Clone(r.nodes), func(m *member) bool { return slices.Contains(a, m) })
	return r.disturb(ctx, f, &rule{links: append(linksBetween(a, b), linksBetween(b, a)...)})
}

// cutOneWay holds back the bytes from Node to Peer.
func (r *round) cutOneWay(ctx context.Context, f fault) bool {
	return r.disturb(ctx, f, &rule{links: linksBetween(r.findEnds(ctx, f))})
}

// resetLinks closes the connections that Node opens to Peer, as a firewall would.
func (r *round) resetLinks(ctx context.Context, f fault) bool {
	return r.disturb(ctx, f, &rule{links: linksBetween(r.findEnds(ctx, f)), reset: true})
}

// refuseLinks closes and refuses the connections between Node and Peer. To each of them, the other seems to have crashed.
func (r *round) refuseLinks(ctx context.Context, f fault) bool {
	a, b := r.findEnds(ctx, f)
	return r.disturb(ctx, f, &rule{links: append(linksBetween(a, b), linksBetween(b, a)...), reset: true})
}

// delayLinks delays the bytes from Node to Peer by Amount milliseconds.
func (r *round) delayLinks(ctx context.Context, f fault) bool {
	return r.disturb(ctx, f, &rule{links: linksBetween(r.findEnds(ctx, f)), delay: time.Duration(f.Amount) * time.Millisecond})
}
