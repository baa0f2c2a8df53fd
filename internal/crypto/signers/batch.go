package signers

import (
	"context"
	"errors"
	"runtime"
	"sync"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

// maxBatch is about 10 ms of work with RSA-2048.
const maxBatch = 32

// batch holds digests for one key that travel to OpenSSL together, because the way there and back costs half as much
// as a signature. Its first caller sends it as soon as a session is free, so it never waits to fill.
type batch struct {
	digests [][]byte
	leaves  []func() // give up their places in the queue

	done       chan struct{} // closed when the next two fields are set
	signatures [][]byte
	err        error
}

// batches holds the callers of OpenSSL. They wait for a place, and their batches then for a session.
type batches struct {
	cores  int // as many sessions as one tenant may hold
	places *fairshare.Queue

	mu   sync.Mutex
	open map[*Key]*batch // those that callers may still join
}

func newBatches(cores int) *batches {
	return &batches{cores: cores, places: fairshare.New(cores*maxBatch, max(2, cores)*waitingPerSession), open: map[*Key]*batch{}}
}

// sharePerCore returns how many of the present callers each core must serve.
func (o *batches) sharePerCore() int {
	present, _ := o.places.Load()
	return (present + o.cores - 1) / o.cores
}

// join adds a digest to the key's open batch, or to a new one, and returns its index there. A batch takes only its
// share of the callers, so that every core has work.
func (o *batches) join(key *Key, digest []byte, leave func()) (b *batch, index int) {
	limit := min(maxBatch, o.sharePerCore())

	o.mu.Lock()
	defer o.mu.Unlock()
	if b = o.open[key]; b == nil || len(b.digests) >= limit {
		b = &batch{digests: make([][]byte, 0, limit), leaves: make([]func(), 0, limit), done: make(chan struct{})}
		o.open[key] = b
	}
	b.digests = append(b.digests, digest)
	b.leaves = append(b.leaves, leave)
	return b, len(b.digests) - 1
}

// seal lets nobody else join b.
func (o *batches) seal(key *Key, b *batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open[key] == b {
		delete(o.open, key)
	}
}

// signInBatch waits for a place in the tenant's share, and then for the reply. It goes on when ctx ends: the wait is
// short and bounded, a request's deadline costs a timer, and the others in a batch depend on its first caller.
func (h *Helper) signInBatch(ctx context.Context, key *Key, digest []byte) ([]byte, error) {
	if err := h.state.Load().err; err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	leave, err := h.batches.places.AcquireSlotFor(ctx, key.Tenant, fairshare.CallerOf(ctx), 1)
	if err != nil {
		return nil, ErrBusy
	}

	b, index := h.batches.join(key, digest, leave)
	if index == 0 {
		b.signatures, b.err = h.sendBatch(ctx, key, b)
		h.batches.seal(key, b)           // if it has failed before it was sent
		for _, leave := range b.leaves { // all at once, so that their successors form one batch too
			leave()
		}
		close(b.done)
	}

	<-b.done
	if b.err != nil {
		return nil, b.err
	}
	return b.signatures[index], nil
}

// sendBatch seals b when a session is free, and returns its signatures. A session that hangs ends the process, so the
// wait for one needs no limit of its own.
func (h *Helper) sendBatch(ctx context.Context, key *Key, b *batch) ([][]byte, error) {
	leave, err := h.queue.AcquireSlot(ctx, key.Tenant, 1)
	if err != nil {
		return nil, ErrBusy
	}
	defer leave()
	p, s, err := h.takeSession(nil)
	if err != nil {
		return nil, err
	}

	if h.batches.sharePerCore() > 1 {
		runtime.Gosched() // those who have just got their places are about to join
	}
	h.batches.seal(key, b)

	reply, err := p.exchange(s, &wire.Request{Op: wire.SignAll, Alg: key.Alg, Key: key.Private, Digests: b.digests}, h.opts.Timeout)
	if err != nil {
		return nil, err
	}
	if len(reply.Signatures) != len(b.digests) {
		return nil, errors.New("keyraft-signer has not answered each digest with one signature")
	}
	return reply.Signatures, nil
}
