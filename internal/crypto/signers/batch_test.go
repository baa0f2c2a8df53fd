//go:build unix

package signers

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// heldSigner is OpenSSL with all its sessions taken, so that the digests of a test gather in batches.
type heldSigner struct {
	*Helper
	t        *testing.T
	process  *process
	held     []*session
	key      *Key
	callers  sync.WaitGroup
	failures atomic.Int32
}

func holdOpenSSL(t *testing.T, timeout time.Duration) *heldSigner {
	t.Helper()
	h := StartOpenSSL(Options{Program: testsuite.Signer(t), Timeout: timeout, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	t.Cleanup(h.Close)
	h.AwaitStart(t.Context())
	require.NoError(t, h.Describe().Err)

	private, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)

	s := &heldSigner{Helper: h, t: t, process: h.state.Load().process, key: &Key{Alg: "RS256", Private: der, Public: private.Public()}}
	for range h.spec.Setup.Sessions {
		s.held = append(s.held, <-s.process.idle)
	}
	return s
}

// ask lets n more callers ask for a signature of size random bytes. Each must get an error or her own signature.
func (s *heldSigner) ask(n, size int) {
	for range n {
		before := s.ReadCounts().Queued
		s.callers.Go(func() {
			digest := make([]byte, size)
			rand.Read(digest)
			signature, err := s.signInBatch(s.t.Context(), s.key, digest)
			if err != nil {
				s.failures.Add(1)
				return
			}
			assert.NoError(s.t, rsa.VerifyPKCS1v15(s.key.Public.(*rsa.PublicKey), crypto.SHA256, digest, signature))
		})
		testwait.Until(s.t, "the caller's place", func() bool { return s.ReadCounts().Queued > before })
	}
}

// release frees the sessions, and returns how many callers have got an error.
func (s *heldSigner) release() int {
	for _, held := range s.held {
		s.process.idle <- held
	}
	s.callers.Wait()
	return int(s.failures.Load())
}

func TestEachCallerInABatchGetsHerOwnSignature(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	s := holdOpenSSL(t, patience)
	s.ask(3*maxBatch, sha256.Size)
	assert.Zero(t, s.release())
}

func TestAFailedSignatureInABatchGivesNobodyAnothers(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	s := holdOpenSSL(t, patience)
	s.ask(maxBatch/2, sha256.Size)
	s.ask(1, 5)
	s.ask(maxBatch/2, sha256.Size)
	assert.Positive(t, s.release())
	assert.NoError(t, CheckKey(t.Context(), s.Helper, s.key), "the next batch")
}

func TestASignerThatDiesOrHangsFailsItsBatches(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		s := holdOpenSSL(t, time.Second)
		s.ask(maxBatch, sha256.Size)
		require.NoError(t, s.process.cmd.Process.Signal(signal))
		if signal == syscall.SIGSTOP {
			_, err := syscall.Wait4(s.process.cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
			require.NoError(t, err)
		} else {
			<-s.process.exited
		}
		assert.Equal(t, maxBatch, s.release(), signal)
		awaitSignature(t, s.Helper, s.key)
	}
}

func TestABatchLeavesWorkForTheOtherSessions(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	s := holdOpenSSL(t, patience)
	s.ask(s.batches.cores, sha256.Size)
	testwait.Until(t, "a batch", func() bool { return s.countOpenDigests(s.key) > 0 })
	assert.Equal(t, 1, s.countOpenDigests(s.key))
	assert.Zero(t, s.release())
}

func TestAnotherTenantDoesNotWaitForAFlood(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	s := holdOpenSSL(t, patience)
	s.ask(s.batches.cores*maxBatch+1, sha256.Size)

	other := &Key{Tenant: "other", Alg: s.key.Alg, Private: s.key.Private}
	s.callers.Go(func() { assert.NoError(t, CheckKey(t.Context(), s.Helper, other)) })
	testwait.Until(t, "a place and a batch of its own", func() bool { return s.countOpenDigests(other) == 1 })
	assert.Zero(t, s.release())
}

func (s *heldSigner) countOpenDigests(key *Key) int {
	s.batches.mu.Lock()
	defer s.batches.mu.Unlock()
	if b := s.batches.open[key]; b != nil {
		return len(b.digests)
	}
	return 0
}
