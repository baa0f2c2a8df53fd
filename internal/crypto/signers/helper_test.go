package signers

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsigner"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const patience = time.Minute

func startHelper(t *testing.T, d *testsigner.Device, uri string, timeout time.Duration) *Helper {
	t.Helper()
	specs, err := ParseSpecs([]string{"s=" + uri})
	require.NoError(t, err)
	h := Start(specs[0], Options{
		Program: d.Program, Environ: os.Environ(), Timeout: timeout, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	t.Cleanup(h.Close)
	h.AwaitStart(t.Context())
	return h
}

func generateKey(t *testing.T, h *Helper, alg string) *Key {
	t.Helper()
	key := &Key{Tenant: "a", Alg: alg, Label: "test/a"}
	require.NoError(t, h.GenerateKey(t.Context(), key))
	return key
}

func awaitSignature(t *testing.T, h *Helper, key *Key) {
	t.Helper()
	testwait.Until(t, "a signature", func() bool { return CheckKey(t.Context(), h, key) == nil })
}

// TestOpenSSLSignsLikeGo uses several keys in all sessions at once. RS256 is deterministic, so a reply that
// reaches the wrong caller or uses the wrong key shows.
func TestOpenSSLSignsLikeGo(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	h := StartOpenSSL(Options{Program: testsuite.Signer(t), Timeout: patience, Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	t.Cleanup(h.Close)
	h.AwaitStart(t.Context())

	var wg sync.WaitGroup
	for tenant := range 2 {
		private, err := rsa.GenerateKey(rand.Reader, 2048)
		require.NoError(t, err)
		der, err := x509.MarshalPKCS8PrivateKey(private)
		require.NoError(t, err)

		for i := range 24 {
			wg.Go(func() {
				key := &Key{Tenant: fmt.Sprint(tenant), Alg: []string{"RS256", "PS256"}[i%2], Private: der, Public: private.Public()}
				message := []byte(rand.Text())
				digest := sha256.Sum256(message)
				got, err := h.Sign(t.Context(), key, message)
				want, _ := rsa.SignPKCS1v15(nil, private, crypto.SHA256, digest[:])
				assert.NoError(t, err, key.Alg)
				assert.True(t, isValidSignature(key, digest[:], got), "the %s signature does not verify", key.Alg)
				if key.Alg == "RS256" {
					assert.Equal(t, want, got)
				}
			})
		}
	}
	wg.Wait()

	err := CheckKey(t.Context(), h, &Key{Alg: "RS256", Private: []byte("damaged")})
	require.Error(t, err)
	assert.NoError(t, h.Describe().Err)
}

// TestDeviceKeepsKeysApart checks that a key signs only under its own label and public key, and that a failure
// of one key leaves the signer up.
func TestDeviceKeepsKeysApart(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	h := startHelper(t, d, d.URI+"&sessions=2", patience)
	key, other := generateKey(t, h, "ES256"), generateKey(t, h, "ES256")

	wrongLabel, wrongPublic := *key, *key
	wrongLabel.Label = "test/b"
	wrongPublic.Public = other.Public
	require.NoError(t, h.DestroyKey(t.Context(), &wrongLabel))
	require.NoError(t, h.DestroyKey(t.Context(), other))

	for name, bad := range map[string]*Key{"another label": &wrongLabel, "another public key": &wrongPublic, "destroyed": other} {
		for range 2 { // in each session
			assert.Error(t, CheckKey(t.Context(), h, bad), "%s: it signs", name)
		}
	}
	require.NoError(t, CheckKey(t.Context(), h, key))

	for prefix, want := range map[string]int{"test/": 1, "other/": 0} {
		keys, err := h.ListKeys(t.Context(), prefix)
		require.NoError(t, err, prefix)
		assert.Len(t, keys, want, prefix)
	}

	made := 1
	for made < 100 && h.GenerateKey(t.Context(), &Key{Alg: "ES256", Label: key.Label}) == nil {
		made++
	}
	require.NoError(t, h.GenerateKey(t.Context(), &Key{Alg: "ES256", Label: "test/b"}))
	starts := h.ReadCounts().Starts
	assert.Equal(t, 64, made)
	assert.EqualValues(t, 1, starts)
}

func TestHelperSurvivesCrashAndHang(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	first := startHelper(t, d, d.URI, patience)
	key := generateKey(t, first, "EdDSA")
	first.Close()
	h := startHelper(t, d, d.URI, time.Second)
	for _, signal := range []string{"KILL", "STOP"} {
		awaitSignature(t, h, key)
		before := h.ReadCounts().Starts
		d.SignalLatest(signal)
		testwait.Until(t, "a new process after "+signal, func() bool {
			_ = CheckKey(t.Context(), h, key) // must return
			return h.ReadCounts().Starts > before
		})
	}
	awaitSignature(t, h, key)
}

// TestWaitEndsWithRequest stops the process, so that one signature holds the tenant's only session.
func TestWaitEndsWithRequest(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	h := startHelper(t, d, d.URI+"&sessions=2", patience)
	key := generateKey(t, h, "ES256")
	d.SignalLatest("STOP")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	slow := make(chan error)
	go func() { slow <- CheckKey(t.Context(), h, key) }()
	testwait.Until(t, "the first call", func() bool { return h.ReadCounts().Queued == 1 })
	assert.ErrorIs(t, CheckKey(ctx, h, key), ErrBusy, "the second call")
	d.SignalLatest("CONT")
	require.NoError(t, <-slow)
}

// TestWrongPINIsTriedOnce matters because a device locks its token after a few wrong PINs.
func TestWrongPINIsTriedOnce(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	require.NoError(t, os.WriteFile(d.PINFile, []byte("not-the-pin"), 0o600))
	h := startHelper(t, d, d.URI, patience)
	err := h.Describe().Err
	require.ErrorIs(t, err, errWrongPIN)
	require.NotContains(t, err.Error(), "not-the-pin")
	// A signer that cannot load its module shows how many attempts would have been made meanwhile.
	clock := startHelper(t, d, d.URI+"&module-path=/missing.so", patience)
	testwait.Until(t, "other attempts", func() bool { return clock.ReadCounts().Starts >= 4 })
	assert.EqualValues(t, 1, h.ReadCounts().Starts)
	require.NoError(t, os.WriteFile(d.PINFile+".new", []byte(testsigner.PIN), 0o600))
	require.NoError(t, os.Rename(d.PINFile+".new", d.PINFile))
	testwait.Until(t, "the login", func() bool { return h.Describe().Err == nil })
}
