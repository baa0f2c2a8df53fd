package gatewayserver

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// AddressBusy is the reason for which the reverse proxy refuses a network address whose running requests have used up its share.
const AddressBusy core.Reason = "address_busy"

const (
	defaultAddressRequests = 4000
	defaultAddressMemory   = 256 << 20

	// anonymousPart divides an address's requests to give those that may run without a credential.
	anonymousPart = 4
	// minProgress is how many bytes of a body without a credential must arrive in each bodyTimeout.
	minProgress = 16 << 10
	// unreadGrace is how long a client may go on sending a body that no backend gets.
	unreadGrace = 2 * time.Second
)

// addressShares knows what the running requests of each network address hold. It forgets an address with its last request, so it
// needs no limit of its own.
type addressShares struct {
	maxRequests, maxBytes int64

	seed   maphash.Seed
	shards [64]shareShard
}

type shareShard struct {
	mu     sync.Mutex
	shares map[netip.Addr]addressShare
}

type addressShare struct{ requests, anonymous, bytes int64 }

func newAddressShares(maxRequests, maxBytes int64) *addressShares {
	s := &addressShares{maxRequests: maxRequests, maxBytes: maxBytes, seed: maphash.MakeSeed()}
	for i := range s.shards {
		s.shards[i].shares = map[netip.Addr]addressShare{}
	}
	return s
}

// claim is the part of its address's share that one request holds. Only the request's handler may use it.
type claim struct {
	all     *addressShares
	shard   *shareShard
	network netip.Addr
	held    addressShare
}

// open returns an empty claim. Call release when the request has ended.
func (s *addressShares) open(address netip.Addr) claim {
	address = networkOf(address)
	shard := &s.shards[maphash.Comparable(s.seed, address)%uint64(len(s.shards))]
	return claim{all: s, shard: shard, network: address}
}

// networkOf returns the address under which a caller is counted.
func networkOf(address netip.Addr) netip.Addr {
	if address.Is6() { // one site has at least a /64 (RFC 6177)
		return netip.PrefixFrom(address, 64).Masked().Addr()
	}
	return address
}

// take adds to the claim, or refuses the request if its address has no room for that.
func (c *claim) take(more addressShare) *core.Refusal {
	c.shard.mu.Lock()
	defer c.shard.mu.Unlock()

	total := c.shard.shares[c.network].plus(more, 1)
	switch maxAnonymous := max(c.all.maxRequests/anonymousPart, 1); {
	case total.requests > c.all.maxRequests:
		return newBusyRefusal(fmt.Sprintf("%d running requests", c.all.maxRequests), "proxy_address_requests")
	case total.anonymous > maxAnonymous:
		return newBusyRefusal(fmt.Sprintf("%d running requests without a credential", maxAnonymous), "proxy_address_requests")
	case total.bytes > c.all.maxBytes:
		return newBusyRefusal(fmt.Sprintf("%d bytes in the bodies of running requests", c.all.maxBytes), "proxy_address_memory")
	}

	c.shard.shares[c.network] = total
	c.held = c.held.plus(more, 1)
	return nil
}

// releaseAnonymous stops counting the request as one without a credential.
func (c *claim) releaseAnonymous() {
	if c.held.anonymous > 0 {
		_ = c.take(addressShare{anonymous: -c.held.anonymous}) // there is always room for less
	}
}

func (c *claim) release() {
	c.shard.mu.Lock()
	defer c.shard.mu.Unlock()

	if rest := c.shard.shares[c.network].plus(c.held, -1); rest.requests > 0 {
		c.shard.shares[c.network] = rest
	} else {
		delete(c.shard.shares, c.network)
	}
}

func (s addressShare) plus(other addressShare, times int64) addressShare {
	return addressShare{s.requests + times*other.requests, s.anonymous + times*other.anonymous, s.bytes + times*other.bytes}
}

func newBusyRefusal(limit, setting string) *core.Refusal {
	return &core.Refusal{
		Reason: AddressBusy, Status: http.StatusTooManyRequests, Limit: &core.Limit{Reason: core.RateLimited, RetryAfter: time.Second},
		Message: "one network address may have " + limit + "; try again shortly, or have the gateway's trusted_hops and " + setting + " checked",
	}
}

// claimingReader takes memory for a body of unknown length as it arrives. Its error may be a *core.Refusal.
type claimingReader struct {
	body  io.Reader
	claim *claim
}

func (r claimingReader) Read(into []byte) (int, error) {
	n, err := r.body.Read(into)
	if refused := r.claim.take(addressShare{bytes: 2 * int64(n)}); refused != nil { // its buffer grows by doubling
		return 0, refused
	}
	return n, err
}

// pacedUpload is the body of a request without a credential. It may take as long as it keeps arriving.
type pacedUpload struct {
	io.ReadCloser
	client     *http.ResponseController
	arrived    int // bytes since the deadline was set
	reading    sync.Mutex
	hasStalled atomic.Bool
}

func (u *pacedUpload) Read(into []byte) (int, error) {
	u.reading.Lock()
	defer u.reading.Unlock()

	n, err := u.ReadCloser.Read(into)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		u.hasStalled.Store(true)
	}

	u.arrived += n
	if u.arrived >= minProgress && err == nil {
		u.arrived = 0
		_ = u.client.SetReadDeadline(time.Now().Add(bodyTimeout)) // fails only on a closed connection
	}
	return n, err
}

// hasStalled reports whether the request has failed because its client has stopped sending.
func hasStalled(r *http.Request) bool {
	upload, isPaced := r.Body.(*pacedUpload)
	if !isPaced {
		return false
	}

	if r.Context().Err() != nil { // net/http ends the context before the failed read returns
		upload.reading.Lock()
		defer upload.reading.Unlock()
	}
	return upload.hasStalled.Load()
}

func newStalledRefusal() *core.Refusal {
	return &core.Refusal{Reason: BadRequest, Status: http.StatusRequestTimeout, Message: "the body arrives too slowly; send the request again"}
}
