package tokens_test

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testsigner"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

func startSigner(t *testing.T, program, entry string) *signers.Helper {
	t.Helper()
	specs, err := signers.ParseSpecs([]string{entry})
	require.NoError(t, err)
	h := signers.Start(specs[0], signers.Options{
		Program: program, Environ: os.Environ(), Timeout: time.Minute, Log: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(h.Close)
	h.AwaitStart(t.Context())
	return h
}

// TestScheduleWaitsForDevice checks that a device that is down holds up only the rotation of its own keys.
func TestScheduleWaitsForDevice(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	const day = 24 * time.Hour
	d := testsigner.New(t)
	h := startSigner(t, d.Program, "hsm="+d.URI)
	set := signers.Set{"hsm": h}
	k := newTokenEnv(t, tokens.KeyJobConfig{Rotation: 30 * day, Lead: 2 * day, Signers: set})
	k.keys.Signers = set
	k.addClient(t, &state.Client{Id: "orders"})
	_, err := k.job.RotateKeyTo(t.Context(), "default", "ES256", "hsm", false)
	require.NoError(t, err)
	k.runKeyJob(t)
	k.advanceClock(29 * day)
	k.runKeyJob(t)
	active, next, other := k.keyIDs("ES256", "active"), k.keyIDs("ES256", "next"), k.keyIDs("EdDSA", "next")

	h.Close()
	k.advanceClock(2 * day)
	assert.ErrorIs(t, k.job.Run(t.Context()), oauth.TemporarilyUnavailable)
	require.Empty(t, cmp.Diff(active, k.keyIDs("ES256", "active"), cmpopts.EquateEmpty()), "the device's key has rotated, or the other key has not")
	require.Empty(t, cmp.Diff(other, k.keyIDs("EdDSA", "active"), cmpopts.EquateEmpty()), "the device's key has rotated, or the other key has not")

	set["hsm"] = startSigner(t, d.Program, "hsm="+d.URI)
	k.runKeyJob(t)
	row := k.view().SigningKey("default", next[0])
	require.Equal(t, "active", row.GetStatus())
	require.Equal(t, "hsm", row.GetSigner())
	require.True(t, k.isActive(t, k.mustMintJWT(t, k.claims("orders"))))

	// A record that is copied to another tenant, as in an edited backup, must not reach the key.
	k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	stolen := proto.CloneOf(row)
	stolen.Tenant = "acme"
	k.must(t, &command.PutSigningKey{Key: stolen})
	_, err = k.minter.AppendSigned(t.Context(), nil, k.view(), "acme", "ES256", "JWT", []byte("{}"))
	assert.Error(t, err, "another tenant signs with the key")
}

// TestSlowDeviceDelaysNoOtherRotation stops the helper while two tenants generate keys. Two generations fill a
// queue.
func TestSlowDeviceDelaysNoOtherRotation(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	h := startSigner(t, d.Program, "hsm="+d.URI+"&tenant=*")
	k := newTokenEnv(t, tokens.KeyJobConfig{Signers: signers.Set{"hsm": h}})
	d.SignalLatest("STOP")
	slow := make(chan error, 2)
	for _, tenant := range []string{"acme", "bravo"} {
		k.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: tenant}})
		go func() {
			_, err := k.job.RotateKeyTo(t.Context(), tenant, "ES256", "hsm", false)
			slow <- err
		}()
	}
	testwait.Until(t, "both generations", func() bool { return h.ReadCounts().Queued == 2 })
	_, err := k.job.RotateKey(t.Context(), "default", "ES256", true)
	d.SignalLatest("CONT")
	require.NoError(t, errors.Join(err, <-slow, <-slow))
}

func TestAnAlgorithmThatComesBackKeepsItsSigner(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	k := newTokenEnv(t, tokens.KeyJobConfig{MinPublication: lead, Signers: signers.Set{"hsm": startSigner(t, d.Program, "hsm="+d.URI)}})
	k.addClient(t, &state.Client{Id: "orders"})
	k.runKeyJob(t)
	k.job.NoteFetch(k.view(), "default")
	_, err := k.job.RotateKeyTo(t.Context(), "default", "EdDSA", "hsm", false)
	require.NoError(t, err)
	for _, wait := range []time.Duration{24 * time.Hour, 2 * time.Hour, 2 * time.Hour} { // until the unused key has gone
		k.pass(t, wait)
	}
	require.Equal(t, "ES256", k.publishedAlgs(t))
	k.chooseForTenant(t, "EdDSA")
	next := k.view().SigningKey("default", k.keyIDs("EdDSA", "next")[0])
	assert.Equal(t, "hsm", next.GetSigner())
	k.pass(t, time.Minute)
	assert.Empty(t, k.keyIDs("EdDSA", "expired"))
}

func TestTheDefaultSignerNeverFallsBackToASoftwareKey(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	set := signers.Set{"hsm": startSigner(t, d.Program, "hsm="+d.URI+"&tenant=other")}
	k := newTokenEnv(t, tokens.KeyJobConfig{Signers: set, DefaultSigner: "hsm"})
	k.keys.Signers = set

	assert.ErrorContains(t, k.job.Run(t.Context()), "is not for this tenant")
	assert.Empty(t, k.keyIDs("ES256", "active"))

	_, err := k.job.RotateKeyTo(t.Context(), "default", "ES256", signers.BuiltIn, false)
	require.NoError(t, err)
	assert.NotEmpty(t, k.keyIDs("ES256", "active"), "a key outside the device needs to be asked for")
}
