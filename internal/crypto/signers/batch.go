package signers

import (
	"context"
	"errors"
	"runtime"
	"sync"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

// maxBatch bounds how long a flood of one tenant holds a session, and so delays another: about 5 ms with RSA-2048.
const maxBatch = 16

// batch holds digests for one key that travel to OpenSSL together, because the way there and back costs half as much
// as a signature. Its first caller sends it as soon as a session is free, so it never waits to fill.
type batch struct {
	digests [][]byte
	leaves  []func() // give up their places in the queue

	done       chan struct{} // closed when the next two fields are set
	signatures [][]byte
	err        error
}

// openBatches holds, for each key, the batch that callers may still join.
type openBatches struct {
	mu    sync.Mutex
	byKey map[*Key]*batch
}

// join adds a digest to the key's open batch if that has fewer than limit, or else to a new one, and returns its place.
func (o *openBatches) join(key *Key, digest []byte, leave func(), limit int) (b *batch, place int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if b = o.byKey[key]; b == nil || len(b.digests) >= limit {
		b = &batch{digests: make([][]byte, 0, limit), leaves: make([]func(), 0, limit), done: make(chan struct{})}
		if o.byKey == nil {
			o.byKey = map[*Key]*batch{}
		}
		o.byKey[key] = b
	}
	b.digests = append(b.digests, digest)
	b.leaves = append(b.leaves, leave)
	return b, len(b.digests) - 1
}

// seal lets nobody else join b.
func (o *openBatches) seal(key *Key, b *batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byKey[key] == b {
		delete(o.byKey, key)
	}
}

// signInBatch waits for a place in the tenant's share, and then for the reply. ctx limits only the first wait, since
// the others in a batch depend on its first caller.
func (h *Helper) signInBatch(ctx context.Context, key *Key, digest []byte) ([]byte, error) {
	if err := h.state.Load().err; err != nil {
		return nil, err
	}
	leave, err := h.queue.AcquireSlotFor(ctx, key.Tenant, fairshare.CallerOf(ctx), 1)
	if err != nil {
		return nil, ErrBusy
	}

	// A batch takes only its share of the present callers, so that every session has work.
	present, _ := h.queue.Load()
	sessions := h.spec.Setup.Sessions
	limit := min(maxBatch, (present+sessions-1)/sessions)

	b, place := h.open.join(key, digest, leave, limit)
	if place == 0 {
		b.signatures, b.err = h.sendBatch(key, b)
		for _, leave := range b.leaves { // all at once, so that their successors form one batch too
			leave()
		}
		close(b.done)
	}

	<-b.done
	if b.err != nil {
		return nil, b.err
	}
	return b.signatures[place], nil
}

// sendBatch seals b when a session is free, and returns its signatures. A session that hangs ends the process, so the
// wait for one needs no limit of its own.
func (h *Helper) sendBatch(key *Key, b *batch) ([][]byte, error) {
	p, s, err := h.takeSession(nil)
	if present, _ := h.queue.Load(); present > h.spec.Setup.Sessions {
		runtime.Gosched() // those who have just got their places are about to join
	}
	h.open.seal(key, b)
	if err != nil {
		return nil, err
	}

	reply, err := p.exchange(s, &wire.Request{Op: wire.SignAll, Alg: key.Alg, Key: key.Private, Digests: b.digests}, h.opts.Timeout)
	if err != nil {
		return nil, err
	}
	if len(reply.Signatures) != len(b.digests) {
		return nil, errors.New("keyraft-signer has not answered each digest with one signature")
	}
	return reply.Signatures, nil
}
