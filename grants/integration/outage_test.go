package integration

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/tokens"
)

func (w *testEnv) allowOutages() {
	w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{OutageBound: 3600} })
}

func (w *testEnv) setCutOff(on bool) {
	w.NoLeader.Store(on)
	w.Unproven.Store(on)
}

// requestContext returns the context that the token endpoint gives a request.
func (w *testEnv) requestContext() context.Context {
	request := w.svc.Outage.Begin(outage.Serve, func(*state.View) string { return "default" })
	return context.WithValue(context.Background(), outage.Key{}, request)
}

func TestOutageTokensAreShortMarkedAndBounded(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.allowOutages()
	assert.NotContains(t, w.expectClaims(w.requestToken("app", "client_credentials")), "outage")
	w.setCutOff(true)
	out, err := w.requestToken("app", "client_credentials")
	assert.Equal(t, true, w.expectClaims(out, err)["outage"])
	assert.EqualValues(t, state.OutageLifetime, out.ExpiresIn)
	w.AdvanceClock(time.Hour)
	_, err = w.requestToken("app", "client_credentials")
	assert.ErrorIs(t, err, oauth.TemporarilyUnavailable)
}

func TestOutageModeUsesAWorkloadsOneTimeJWTOnce(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.OneTime = true })
		w.allowOutages()
		before, during := w.signAssertion("sub", "job", "jti", "1"), w.signAssertion("sub", "new job", "jti", "2")
		w.expectClaims(way.send(w, before))
		w.setCutOff(true)
		assert.Equal(t, true, w.expectClaims(way.send(w, during))["outage"])
		for _, isCutOff := range []bool{true, false} {
			w.setCutOff(isCutOff)
			for _, jwt := range []string{before, during} {
				_, err := way.send(w, jwt)
				assert.ErrorIs(t, err, way.refused, "cut off: %t", isCutOff)
			}
		}
	})
}

func TestOutageModeGivesNoSubjectThatAnotherIssuerCouldClaim(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	w.MustPropose(t, &command.PutTrustedIssuer{
		Issuer: &state.TrustedIssuer{Tenant: "default", Issuer: "https://rival.example", Kind: "jwt", Jwks: w.idp.jwks()},
	})
	w.allowOutages()
	w.setCutOff(true)
	_, err := workloadWays["as a grant"].send(w, w.signAssertion("sub", "job"))
	assert.ErrorIs(t, err, command.ErrUnavailable)
}

func TestOutageModeGivesNoPairwiseSubjectThatIsNotOnRecord(t *testing.T) {
	t.Parallel()
	for _, isOnRecord := range []bool{false, true} {
		w := newAssertionEnv(t)
		w.createClient("pair", func(r *clients.Registration) { r.SubjectType = "pairwise" })
		request := func() error {
			_, err := w.requestToken("pair", jwtBearer, "assertion", w.signAssertion())
			return err
		}
		if isOnRecord {
			assert.NoError(t, request())
		}
		w.allowOutages()
		w.setCutOff(true)
		assert.Equal(t, isOnRecord, request() == nil)
	}
}

func TestOutageModeExchangesNoTokenOfItsOwn(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.allowOutages()
	token := string(w.login("app", "read").Token)
	w.expectClaims(w.requestExchange("app", token))
	w.setCutOff(true)
	_, err := w.requestExchange("app", token)
	assert.ErrorIs(t, err, command.ErrUnavailable)
}

func TestOutageModeRefreshesWithoutRotation(t *testing.T) {
	t.Parallel()
	w, replaced := newRefreshEnv(t, 0)
	current := w.mustRefresh(replaced)
	w.allowOutages()
	w.setCutOff(true)
	for range 2 {
		assert.Equal(t, current, w.mustRefresh(current))
	}
	_, err := w.tryRefresh(replaced)
	assert.ErrorIs(t, err, oauth.InvalidGrant)

	v, refresh := w.FSM.View(), tokens.NewRefreshTokens(w.svc.ClusterKeys)
	rotatedElsewhere, _, err := refresh.AppendToken(nil, v, must(refresh.FamilyID(v, current))(t), 3)
	require.NoError(t, err)
	assert.Equal(t, string(rotatedElsewhere), w.mustRefresh(string(rotatedElsewhere)))
	grantedElsewhere, _, err := refresh.AppendToken(nil, v, tokens.NewGrantID(), 1)
	require.NoError(t, err)
	_, err = w.tryRefresh(string(grantedElsewhere))
	assert.ErrorIs(t, err, command.ErrUnavailable, "invalid_grant would end the user's login")

	w.setCutOff(false)
	assert.NotEqual(t, current, w.mustRefresh(current))
}

func TestOutageModeRefreshesAPublicClientOnlyWithItsKey(t *testing.T) {
	t.Parallel()
	for key, want := range map[*testproof.Key]error{nil: command.ErrUnavailable, testproof.New(t): nil} {
		w := newTestEnv(t)
		w.createPublicClient("app")
		w.allowPassword()
		w.updateTenant(func(t *state.Tenant) {
			t.Settings = &state.TenantSettings{GrantTypes: t.Settings.GetGrantTypes(), OutageBound: 60}
		})
		w.useDPoPKey(key)
		login := must(w.requestWithoutSecret("password", "client_id", "app", "username", "alice", "password", phrase))(t)
		w.setCutOff(true)
		w.useDPoPKey(key)
		_, err := w.requestWithoutSecret("refresh_token", "client_id", "app", "refresh_token", string(login.Refresh))
		assert.ErrorIs(t, err, want)
	}
}

func TestARefreshTokenDoesNotBecomeIdleDuringAnOutage(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{OutageBound: 3600, RefreshIdleLifetime: 20} })
	idle := string(w.login("app", "offline_access read").Refresh)
	w.AdvanceClock(30 * time.Second)
	inUse := string(w.login("app", "offline_access read").Refresh)
	w.setCutOff(true)
	w.AdvanceClock(10 * time.Minute)
	w.mustRefresh(inUse)
	_, err := w.tryRefresh(idle)
	assert.ErrorIs(t, err, oauth.InvalidGrant)
}

// lossyNode commits the commands of one kind, but loses the answer.
type lossyNode struct {
	*testnode.Node
	kind command.Kind
}

func (n lossyNode) Propose(ctx context.Context, c command.Command) (command.Result, error) {
	result, err := n.Node.Propose(ctx, c)
	if c.Kind() == n.kind {
		return command.Result{}, command.ErrOutcomeUnknown
	}
	return result, err
}

func TestARefreshThatTheCutInterruptsKeepsItsLogin(t *testing.T) {
	t.Parallel()
	for _, kind := range []command.Kind{command.KindRotateRefresh, command.KindConfirmRefresh} {
		w, token := newRefreshEnv(t, 0)
		w.allowOutages()
		healthy := w.svc
		w.svc = must(testserver.Assemble(lossyNode{w.Node, kind}, testserver.Config{Now: w.Now, PasswordCost: testkey.PasswordCost}))(t)
		token = cmp.Or(w.mustRefresh(token), token)
		w.svc = healthy
		w.AdvanceClock(time.Hour)
		assert.NotEmpty(t, w.mustRefresh(token), kind)
	}
}

func TestAHealthyNodeDoesNotEnterOutageMode(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		timeLeft time.Duration
		err      error
	}{
		"for a request that has used up its time": {0, command.ErrOutcomeUnknown},
		"for lack of disk space":                  {time.Hour, new(space.Guard).RefuseWrite()},
	} {
		w := newTestEnv(t)
		w.allowOutages()
		w.svc = must(testserver.Assemble(failingNode{w.Node, tt.err}, testserver.Config{Now: w.Now, PasswordCost: testkey.PasswordCost}))(t)
		ctx, cancel := context.WithTimeout(w.requestContext(), tt.timeLeft)
		_, err := w.svc.Outage.Propose(ctx, &command.Consume{Tenant: "default", ValueKind: "jti", Id: "1", ExpiresAt: w.Now().Unix() + 60})
		cancel()
		assert.ErrorIs(t, err, tt.err, name)
		assert.False(t, outage.IsActive(ctx), name)
	}
}

// failingNode answers every write with err.
type failingNode struct {
	*testnode.Node
	err error
}

func (n failingNode) Propose(context.Context, command.Command) (command.Result, error) {
	return command.Result{}, n.err
}
