package signers

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

const (
	pingEvery = time.Second
	// pingOpenSSLEvery is rare, because OpenSSL has no device to lose. A ping makes it forget unused keys.
	pingOpenSSLEvery = 10 * time.Second
	// The pause before a restart doubles from restartFrom to restartTo.
	restartFrom = 50 * time.Millisecond
	restartTo   = 5 * time.Second
	// slowTimeout limits the operations that take a device seconds: login, key generation and listing.
	slowTimeout       = 30 * time.Second
	waitingPerSession = 64
	logFailuresEvery  = 10 * time.Second
)

// Options holds what all helpers of a node have in common.
type Options struct {
	Program string        // path of keyraft-signer
	Environ []string      // the program's environment, "NAME=value"
	Timeout time.Duration // for the wait for a session, and again for the signature
	Log     *slog.Logger
}

// Helper is a Signer that runs keyraft-signer, and starts it again when it or its device fails.
type Helper struct {
	spec    Spec
	opts    Options
	queue   *fairshare.Queue // for the sessions
	batches *batches         // only for OpenSSL
	pause   time.Duration    // between two pings
	state   atomic.Pointer[helperState]

	stop    context.CancelFunc
	tried   chan struct{} // closed after the first attempt to start
	stopped chan struct{}

	signed, failed, busy, starts atomic.Uint64
	loggedAt                     atomic.Int64 // Unix nanoseconds
}

// helperState is immutable. Either process or err is set.
type helperState struct {
	process *process
	err     error
	algs    []string
}

// Start returns the helper for a device, which starts its process in the background. The caller must call Close.
func Start(spec Spec, opts Options) *Helper {
	sessions := spec.Setup.Sessions
	return start(&Helper{spec: spec, opts: opts, pause: pingEvery, queue: fairshare.New(sessions/2, sessions*waitingPerSession)})
}

// StartOpenSSL returns a helper that makes RSA signatures with the system's libcrypto. One tenant can use as many threads
// as the node has, and others find a free one beside those, so that they need not wait for its batches. If its first
// start fails, the helper logs that and stays down. The caller must call Close.
func StartOpenSSL(opts Options) *Helper {
	cores := min(maxSessions/2, runtime.GOMAXPROCS(0))
	spec := Spec{Name: wire.OpenSSL, Setup: wire.Setup{Version: wire.Version, Kind: wire.OpenSSL, Sessions: 2 * cores}}
	queue := fairshare.New(cores, 2*cores*maxBatch) // each place can have a batch of its own
	return start(&Helper{spec: spec, opts: opts, pause: pingOpenSSLEvery, queue: queue, batches: newBatches(cores)})
}

func start(h *Helper) *Helper {
	ctx, stop := context.WithCancel(context.Background())
	h.opts.Log = h.opts.Log.With("signer", h.spec.Name)
	h.stop = stop
	h.tried = make(chan struct{})
	h.stopped = make(chan struct{})
	h.state.Store(&helperState{err: errors.New("it is starting")})
	go h.supervise(ctx)
	return h
}

// AwaitStart waits until the first attempt to start has ended, with or without success, or until ctx is done.
func (h *Helper) AwaitStart(ctx context.Context) {
	select {
	case <-h.tried:
	case <-ctx.Done():
	}
}

// Close ends the process and waits for it. Calls in progress fail.
func (h *Helper) Close() {
	h.stop()
	<-h.stopped
}

// supervise keeps a process running until ctx is done. A new process is the only repair that works with every
// module: a call may hang, and SoftHSM finds a token that came back only after a new C_Initialize.
func (h *Helper) supervise(ctx context.Context) {
	defer close(h.stopped)

	logged := ""
	for pause := restartFrom; ctx.Err() == nil; pause = min(2*pause, restartTo) {
		pinBefore := h.readPINVersion()
		p, err := startProcess(ctx, h.spec.Setup, h.opts)
		if err == nil {
			h.state.Store(&helperState{process: p, algs: p.algs})
			h.opts.Log.Info("the signer is up", "algorithms", p.algs)
			logged = ""
		} else {
			h.markDown(err)
		}

		if h.starts.Add(1) == 1 {
			close(h.tried)
			if err != nil && h.spec.Setup.Kind == wire.OpenSSL && ctx.Err() == nil {
				h.opts.Log.Info("OpenSSL is not available, so the node makes RSA signatures itself, which takes more CPU time", "reason", err)
				return
			}
		}

		if err == nil {
			begun := time.Now()
			err = h.watchProcess(ctx, p)
			h.markDown(err)
			p.end()
			if time.Since(begun) > restartTo {
				pause = restartFrom
			}
		}

		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			h.opts.Log.Error("the signer is down; the node keeps trying to start it", "error", err)
		}
		// Devices lock a token after a few wrong PINs.
		for sleep(ctx, pause) && errors.Is(err, errWrongPIN) && h.readPINVersion() == pinBefore {
			pause = pingEvery
		}
	}
}

func (h *Helper) markDown(err error) {
	h.state.Store(&helperState{err: err, algs: h.state.Load().algs})
}

// readPINVersion returns a value that changes with the PIN file. The node never reads the PIN itself.
func (h *Helper) readPINVersion() [2]int64 {
	info, err := os.Stat(h.spec.Setup.PINFile)
	if err != nil {
		return [2]int64{}
	}
	return [2]int64{info.ModTime().UnixNano(), info.Size()}
}

// sleep waits for d, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// watchProcess returns the reason when p has failed or ctx is done. It pings an idle session, so that a lost
// device is noticed before a request needs it.
func (h *Helper) watchProcess(ctx context.Context, p *process) error {
	var pinging atomic.Bool // a ping runs beside this loop, because it may hang
	for {
		select {
		case <-ctx.Done():
			return errors.New("the node is stopping")
		case <-p.alive.Done():
			return context.Cause(p.alive)
		case <-time.After(h.pause):
		}
		if pinging.CompareAndSwap(false, true) {
			go func() {
				defer pinging.Store(false)
				p.ping(h.opts.Timeout)
			}()
		}
	}
}

// Describe implements Signer.
func (h *Helper) Describe() Info {
	s := h.state.Load()
	return Info{Name: h.spec.Name, Kind: h.spec.Setup.Kind, Tenants: h.spec.Tenants, Algs: s.algs, Err: s.err}
}

// call waits for a session in the tenant's share, and then for the reply. ctx limits only the first wait: a
// caller that gave up early would leave the session in an unknown state.
func (h *Helper) call(ctx context.Context, tenant string, req *wire.Request, timeout time.Duration) (wire.Reply, error) {
	if err := h.state.Load().err; err != nil {
		return wire.Reply{}, err
	}
	wait, cancel := context.WithTimeout(ctx, h.opts.Timeout)
	defer cancel()
	leave, err := h.queue.AcquireSlotFor(wait, tenant, fairshare.CallerOf(ctx), 1)
	if err != nil {
		return wire.Reply{}, ErrBusy
	}
	defer leave()

	p, s, err := h.takeSession(wait.Done())
	if err != nil {
		return wire.Reply{}, err
	}
	return p.exchange(s, req, timeout)
}

// takeSession waits for an idle session of the running process, until giveUp is closed.
func (h *Helper) takeSession(giveUp <-chan struct{}) (*process, *session, error) {
	now := h.state.Load()
	if now.err != nil {
		return nil, nil, now.err
	}
	select {
	case s := <-now.process.idle:
		return now.process, s, nil
	case <-now.process.alive.Done():
		return nil, nil, context.Cause(now.process.alive)
	case <-giveUp:
		return nil, nil, ErrBusy
	}
}

// Sign implements Signer.
func (h *Helper) Sign(ctx context.Context, key *Key, message []byte) (signature []byte, err error) {
	if key.Alg != wire.EdDSA {
		digest := sha256.Sum256(message)
		message = digest[:]
	}
	if h.batches != nil {
		signature, err = h.signInBatch(ctx, key, message)
	} else {
		signature, err = h.signInDevice(ctx, key, message)
	}

	switch {
	case err == nil:
		h.signed.Add(1)
		return signature, nil
	case errors.Is(err, ErrBusy):
		h.busy.Add(1)
	default:
		h.failed.Add(1)
		h.logFailure(key, err)
	}
	return nil, err
}

// signInDevice verifies each signature, because a device may give the handle of a destroyed key to another key.
// data is as in wire.Request.
func (h *Helper) signInDevice(ctx context.Context, key *Key, data []byte) ([]byte, error) {
	req := wire.Request{Op: wire.Sign, Alg: key.Alg, Key: key.ID, Label: key.Label, Data: data}
	reply, err := h.call(ctx, key.Tenant, &req, h.opts.Timeout)
	if err != nil {
		return nil, err
	}
	if !isValidSignature(key, data, reply.Data) {
		return nil, fmt.Errorf("the device's key with the ID %x does not match the public key", key.ID)
	}
	return reply.Data, nil
}

// logFailure logs a failed operation, unless another one was logged a moment ago.
func (h *Helper) logFailure(key *Key, err error) {
	now, last := time.Now().UnixNano(), h.loggedAt.Load()
	if now-last > int64(logFailuresEvery) && h.loggedAt.CompareAndSwap(last, now) {
		h.opts.Log.Warn("the signer failed", "tenant", key.Tenant, "alg", key.Alg, "error", err)
	}
}

// isValidSignature verifies a JWS signature. data is as in wire.Request.
func isValidSignature(key *Key, data, signature []byte) bool {
	switch public := key.Public.(type) {
	case ed25519.PublicKey:
		return ed25519.Verify(public, data, signature)
	case *ecdsa.PublicKey:
		return len(signature) == 64 && ecdsa.Verify(public, data, new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:]))
	case *rsa.PublicKey:
		if key.Alg == wire.PS256 {
			return rsa.VerifyPSS(public, crypto.SHA256, data, signature, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}) == nil
		}
		return rsa.VerifyPKCS1v15(public, crypto.SHA256, data, signature) == nil
	}
	return false
}

// GenerateKey implements Signer. It returns only a key that has made a valid signature.
func (h *Helper) GenerateKey(ctx context.Context, key *Key) error {
	key.ID = make([]byte, 16)
	rand.Read(key.ID) // never fails
	reply, err := h.call(ctx, key.Tenant, &wire.Request{Op: wire.Generate, Alg: key.Alg, Key: key.ID, Label: key.Label}, h.slowTimeout())
	if err != nil {
		h.logFailure(key, err)
		return err
	}

	discard := func(err error) error {
		h.logFailure(key, err)
		// The leader tries again every second, and would soon reach the tenant's limit of keys.
		_ = h.DestroyKey(ctx, key) // if this fails, the leader's cleanup removes the key
		return err
	}
	if key.Public, err = x509.ParsePKIXPublicKey(reply.Data); err != nil {
		return discard(err)
	}
	if err := CheckKey(ctx, h, key); err != nil {
		return discard(err)
	}
	return nil
}

// CheckKey returns an error unless s can sign with the key now.
func CheckKey(ctx context.Context, s Signer, key *Key) error {
	_, err := s.Sign(ctx, key, []byte("Keyraft tests this key")) // no JWS, so the signature is useless
	return err
}

// ListKeys implements Signer.
func (h *Helper) ListKeys(ctx context.Context, prefix string) ([]Key, error) {
	reply, err := h.call(ctx, "", &wire.Request{Op: wire.List, Label: prefix}, h.slowTimeout())
	var keys []Key
	for _, object := range reply.Keys {
		keys = append(keys, Key{ID: object.ID, Label: object.Label})
	}
	return keys, err
}

// DestroyKey implements Signer.
func (h *Helper) DestroyKey(ctx context.Context, key *Key) error {
	_, err := h.call(ctx, "", &wire.Request{Op: wire.Destroy, Key: key.ID, Label: key.Label}, h.slowTimeout())
	return err
}

func (h *Helper) slowTimeout() time.Duration { return max(slowTimeout, h.opts.Timeout) }

// Counts holds the statistics of a helper since the node started.
type Counts struct {
	Signed, Failed, Busy uint64 // requests for a signature, by result
	Starts               uint64 // attempts to start the process
	Queued               int    // calls that run or wait now
}

// ReadCounts returns the helper's statistics.
func (h *Helper) ReadCounts() Counts {
	queued, _ := h.queue.Load()
	if h.batches != nil {
		queued, _ = h.batches.places.Load()
	}
	return Counts{Signed: h.signed.Load(), Failed: h.failed.Load(), Busy: h.busy.Load(), Starts: h.starts.Load(), Queued: queued}
}
