package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/limit/bounded"
)

const (
	// lookupPatience is how long a dial waits for DNS if it knows an earlier answer. It is well below an
	// election timeout.
	lookupPatience = 100 * time.Millisecond
	lookupTimeout  = 10 * time.Second
	// nextAddressAfter limits the dial of one IP address if the name has further addresses.
	nextAddressAfter = 2 * time.Second
	maxNames         = 1024
)

// names resolves the host names of other nodes. It remembers the last good answer for each name, so that
// nodes can elect a leader while DNS is silent. It is safe for concurrent use.
type names struct {
	lookup func(ctx context.Context, host string) ([]string, error)
	ctx    context.Context // ends all lookups
	stop   context.CancelFunc

	mu    sync.Mutex
	hosts bounded.Map[string, *hostName]
}

// hostName holds what is known about one name. names.mu guards its fields.
type hostName struct {
	ips     []string      // the last good answer
	err     error         // of the last lookup
	running chan struct{} // closed when the running lookup ends; nil if none runs
}

func newNames(lookup func(ctx context.Context, host string) ([]string, error)) *names {
	ctx, stop := context.WithCancel(context.Background())
	return &names{lookup: lookup, ctx: ctx, stop: stop, hosts: bounded.Map[string, *hostName]{Max: maxNames}}
}

// startLookup starts a lookup of host unless one is running. The channel is closed when that lookup ends.
func (s *names) startLookup(host string) (*hostName, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	h, _ := s.hosts.LoadOrStore(host, &hostName{})
	if h.running != nil {
		return h, h.running
	}

	done := make(chan struct{})
	h.running = done
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(s.ctx, lookupTimeout)
		defer cancel()
		ips, err := s.lookup(ctx, host)

		s.mu.Lock()
		defer s.mu.Unlock()
		h.running = nil
		h.err = err
		if err == nil && len(ips) > 0 {
			h.ips = ips
		}
	}()
	return h, done
}

func (s *names) lastAnswer(h *hostName) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return h.ips, h.err
}

// resolve returns the IP addresses, with the port, that addr stands for. It returns the last good answer if
// DNS fails or is slow. A slow answer still serves the next call.
func (s *names) resolve(ctx context.Context, addr string) ([]string, error) {
	host, port, err := net.SplitHostPort(addr)
	_, ipErr := netip.ParseAddr(host)
	if err != nil || ipErr == nil || host == "" || s.lookup == nil { // no name to look up
		return []string{addr}, nil
	}

	h, done := s.startLookup(host)
	if known, _ := s.lastAnswer(h); len(known) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lookupPatience)
		defer cancel()
	}
	select {
	case <-done:
	case <-ctx.Done():
	}

	ips, err := s.lastAnswer(h)
	if len(ips) == 0 {
		return nil, errors.Join(errors.New("DNS has no address for "+host), err)
	}
	out := make([]string, len(ips))
	for i, ip := range ips {
		out[i] = net.JoinHostPort(ip, port)
	}
	return out, nil
}

// Resolve returns the IP addresses, with the port, that the address of another node stands for. It
// remembers them for times when DNS fails. Call it for every member before a connection is needed.
func (m *Mux) Resolve(ctx context.Context, addr string) ([]string, error) {
	return m.names.resolve(ctx, addr)
}

// dialTCP connects to the first IP address of addr that answers.
func (m *Mux) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	all, err := m.names.resolve(ctx, addr)
	if err != nil {
		return nil, err
	}
	for _, candidate := range all[:len(all)-1] {
		brief, cancel := context.WithTimeout(ctx, nextAddressAfter)
		c, err := m.cfg.Dial(brief, candidate)
		cancel()
		if err == nil {
			return c, nil
		}
	}
	return m.cfg.Dial(ctx, all[len(all)-1])
}

// IsListening reports whether something accepts TCP connections at addr within a second. The kernel accepts
// them even for a process that is too busy to answer.
func (m *Mux) IsListening(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := m.dialTCP(ctx, addr)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}
