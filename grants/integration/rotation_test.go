package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// newRefreshEnv returns a node and the first refresh token of the client "app". grace is in seconds.
func newRefreshEnv(t *testing.T, grace int64) (*testEnv, string) {
	w := newTestEnv(t)
	w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{RefreshGrace: &grace} })
	w.createClient("app", func(*clients.Registration) {})
	return w, string(w.login("app", "offline_access read").Refresh)
}

func (w *testEnv) tryRefresh(token string) (string, error) {
	out, err := w.requestToken("app", "refresh_token", "refresh_token", token)
	return string(out.Refresh), err
}

func (w *testEnv) mustRefresh(token string) string {
	w.t.Helper()
	return must(w.tryRefresh(token))(w.t)
}

func (w *testEnv) expectReuseToRevoke(replaced, current string) {
	w.t.Helper()
	_, err := w.tryRefresh(replaced)
	assert.ErrorIs(w.t, err, oauth.InvalidGrant, "the replaced token")
	_, err = w.tryRefresh(current)
	assert.ErrorIs(w.t, err, oauth.InvalidGrant, "the current token, after the reuse")
}

// atFaultyNode sends the requests of send to a second node with the same state.
func (w *testEnv) atFaultyNode(fault func(*grants.Config), send func()) {
	healthy := w.svc
	w.svc = must(testserver.Assemble(w.Node, testserver.Config{Now: w.Now, PasswordCost: testkey.PasswordCost, ConfigureGrants: fault}))(w.t)
	send()
	w.svc = healthy
}

// failWrites returns a fault that answers commands of one kind with err, after handing them to see.
func failWrites(kind command.Kind, err error, see func(command.Command)) func(*grants.Config) {
	return func(cfg *grants.Config) {
		propose := cfg.Propose
		cfg.Propose = func(ctx context.Context, c command.Command) (command.Result, error) {
			if c.Kind() != kind {
				return propose(ctx, c)
			}
			see(c)
			return command.Result{}, err
		}
	}
}

func becomeStaleWhileSigning(cfg *grants.Config) {
	view := cfg.View
	cfg.View = func(ctx context.Context, f state.Freshness) (*state.View, error) {
		if f == state.Local {
			return nil, errors.New("stale")
		}
		return view(ctx, f)
	}
}

func TestEveryGenerationInItsGraceGetsTheCurrentToken(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 60)
	chain := []string{first}
	for i := range 20 {
		chain = append(chain, w.mustRefresh(chain[i]))
		w.AdvanceClock(2 * time.Second)
	}
	for i, token := range chain[:20] {
		assert.Equal(t, chain[20], w.mustRefresh(token), "generation %d", i)
	}
	w.AdvanceClock(21 * time.Second)
	assert.Equal(t, chain[20], w.mustRefresh(chain[1]), "the second token has a second left")
	w.expectReuseToRevoke(first, chain[20]) // neither its retry nor later rotations gave the first more time
}

func TestRotatingFastDoesNotShakeOffTheOwner(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 60)
	current := first
	for range 300 {
		current = w.mustRefresh(current)
	}
	w.expectReuseToRevoke(first, current)
}

func TestAFailedRefreshCanBeRetriedLongAfterTheGrace(t *testing.T) {
	t.Parallel()
	for _, grace := range []int64{0, 10} {
		for _, name := range []string{"stale", "rotation unknown", "confirmation refused"} {
			if grace > 0 && name == "confirmation refused" {
				continue // the response does not wait for it
			}

			t.Run(fmt.Sprint(name, ", grace ", grace), func(t *testing.T) {
				t.Parallel()
				w, first := newRefreshEnv(t, grace)
				commit := func(c command.Command) { w.MustPropose(t, c) }
				faults := map[string]func(*grants.Config){
					"stale":                becomeStaleWhileSigning,
					"rotation unknown":     failWrites(command.KindRotateRefresh, command.ErrOutcomeUnknown, commit),
					"confirmation refused": failWrites(command.KindConfirmRefresh, command.ErrUnavailable, func(command.Command) {}),
				}

				w.atFaultyNode(faults[name], func() {
					_, err := w.tryRefresh(first)
					require.Error(t, err)
				})

				w.AdvanceClock(time.Hour)
				second := w.mustRefresh(first)
				if grace > 0 {
					assert.Equal(t, second, w.mustRefresh(first), "another process that has waited")
				}

				w.AdvanceClock(time.Duration(grace) * time.Second)
				w.expectReuseToRevoke(first, second)
			})
		}
	}
}

func TestUsingTheSuccessorReplacesALostConfirmation(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 10)
	var second string
	w.atFaultyNode(failWrites(command.KindConfirmRefresh, command.ErrOutcomeUnknown, func(command.Command) {}), func() {
		second = w.mustRefresh(first)
	})
	w.AdvanceClock(time.Minute)
	w.expectReuseToRevoke(first, w.mustRefresh(second))
}

func TestAWriteThatArrivesAfterTheRetryEndsNothing(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 0)
	for kind, request := range map[command.Kind][]string{
		command.KindRotateRefresh: {"refresh_token", "refresh_token", first},
		command.KindRedeem:        {"authorization_code", "code", w.newCode("app", "read"), "redirect_uri", "https://app.example/cb"},
	} {
		var delayed command.Command
		w.atFaultyNode(failWrites(kind, command.ErrOutcomeUnknown, func(c command.Command) { delayed = c }), func() {
			_, err := w.requestToken("app", request[0], request[1:]...)
			require.ErrorIs(t, err, oauth.OutcomeUnknown)
		})
		retry := must(w.requestToken("app", request[0], request[1:]...))(t)
		require.Error(t, must(w.Propose(t.Context(), delayed))(t).Err())
		w.mustRefresh(string(retry.Refresh))
	}
}

func TestTemporarilyUnavailableLeavesAOneTimeGrantUnused(t *testing.T) {
	t.Parallel()
	w, _ := newRefreshEnv(t, 0)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.OneTime = true })
	for grant, pairs := range map[oauth.GrantType][]string{
		oauth.GrantAuthorizationCode: {"code", w.newCode("app", "read"), "redirect_uri", "https://app.example/cb"},
		oauth.GrantDeviceCode:        {"device_code", w.approvedDeviceCode("app", "read")},
		oauth.GrantCIBA:              {"auth_req_id", w.approvedCIBARequest("app", "openid")},
		oauth.GrantJWTBearer:         {"assertion", w.signAssertion()},
	} {
		w.atFaultyNode(becomeStaleWhileSigning, func() {
			_, err := w.requestToken("app", string(grant), pairs...)
			require.ErrorIs(t, err, oauth.TemporarilyUnavailable, grant)
		})
		_, err := w.requestToken("app", string(grant), pairs...)
		assert.NoError(t, err, grant)
	}
}

func TestARefreshNeedsNoReadFromTheLeader(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 10)
	reads := w.Reads.Load()
	w.mustRefresh(first)
	assert.Equal(t, reads, w.Reads.Load())
}

func TestARefreshSeesWhatWasCommittedBeforeItsWrite(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 10)
	revokeFirst := func(cfg *grants.Config) {
		propose := cfg.Propose
		cfg.Propose = func(ctx context.Context, c command.Command) (command.Result, error) {
			w.MustPropose(t, &command.Revoke{Tenant: "default", TargetKind: "client", Target: "app", ExpiresAt: w.Now().Unix() + 7200})
			return propose(ctx, c)
		}
	}
	w.atFaultyNode(revokeFirst, func() {
		_, err := w.tryRefresh(first)
		assert.ErrorIs(t, err, oauth.InvalidGrant)
	})
}

func TestRefreshesShareOneConfirmationAfterTheirResponses(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 10)
	before := w.LocalView().Index()
	second := w.mustRefresh(first)
	third := w.mustRefresh(second)
	require.Equal(t, before+2, w.LocalView().Index(), "writes before the responses")

	var background sync.WaitGroup
	t.Cleanup(background.Wait)
	pipeline := w.svc.Pipeline
	background.Go(func() { pipeline.SendConfirmations(t.Context()) })
	testwait.Until(t, "the confirmation", func() bool { return w.LocalView().Index() > before+2 })
	require.Equal(t, before+3, w.LocalView().Index())
	w.AdvanceClock(11 * time.Second)
	w.atFaultyNode(func(*grants.Config) {}, func() { w.expectReuseToRevoke(second, third) })
}

func TestANodeKnowsWhatItHasAnsweredBeforeTheLogDoes(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 10)
	second := w.mustRefresh(first)
	w.AdvanceClock(11 * time.Second)
	w.expectReuseToRevoke(first, second)
}

func TestWithoutGraceTheConfirmationPrecedesTheResponse(t *testing.T) {
	t.Parallel()
	w, first := newRefreshEnv(t, 0)
	second := w.mustRefresh(first)
	w.atFaultyNode(func(*grants.Config) {}, func() { w.expectReuseToRevoke(first, second) })
}
