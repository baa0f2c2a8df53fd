package integration

import (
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
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

// newReuseEnv has the client "app", which reuses tokens that live for 100 seconds.
func newReuseEnv(t *testing.T, format string) *testEnv {
	w := newTestEnv(t)
	w.createClient("app", func(r *clients.Registration) {
		r.TokenReuse = true
		r.AccessTokenFormat = format
		r.AccessTokenLifetime = new(clients.Seconds(100))
	})
	return w
}

func (w *testEnv) askAsApp(pairs ...string) string {
	w.t.Helper()
	return string(must(w.requestToken("app", "client_credentials", pairs...))(w.t).Token)
}

func TestATokenIsReusedForHalfOfItsLife(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"jwt", "opaque"} {
		w := newReuseEnv(t, format)
		first, index := w.askAsApp(), w.FSM.View().Index()
		w.AdvanceClock(49 * time.Second)
		out := must(w.requestToken("app", "client_credentials"))(t)
		assert.Equal(t, first, string(out.Token), format)
		assert.EqualValues(t, 51, out.ExpiresIn, format)
		assert.Equal(t, index, w.FSM.View().Index(), "reuse writes nothing")

		w.AdvanceClock(time.Second)
		out = must(w.requestToken("app", "client_credentials"))(t)
		assert.NotEqual(t, first, string(out.Token), format)
		assert.EqualValues(t, 100, out.ExpiresIn, format)
		assert.EqualValues(t, 1, w.svc.Pipeline.ReusedTokens(), format)
	}
}

func TestOnlyEqualRequestsShareAToken(t *testing.T) {
	t.Parallel()
	w := newReuseEnv(t, "jwt")
	var seen []string
	for _, key := range []*testproof.Key{nil, testproof.New(t), testproof.New(t)} {
		for _, pairs := range [][]string{{"scope", "read"}, {"scope", "write"}, {"resource", api}, {"resource", orders}} {
			w.useDPoPKey(key)
			token := w.askAsApp(pairs...)
			assert.NotContains(t, seen, token, pairs)
			seen = append(seen, token)
			w.useDPoPKey(key)
			assert.Equal(t, token, w.askAsApp(pairs...), pairs)
		}
	}
	_, err := w.requestToken("app", "client_credentials", "resource", orders)
	assert.ErrorIs(t, err, oauth.InvalidDPoPProof, "a used proof")
	w.useDPoPKey(nil)
	assert.Equal(t, w.askAsApp("scope", "read write"), w.askAsApp("scope", "write read"))

	jwt := w.signAssertion()
	first := w.expectClaims(w.requestToken("app", jwtBearer, "assertion", jwt))
	assert.NotEqual(t, first["jti"], w.expectClaims(w.requestToken("app", jwtBearer, "assertion", jwt))["jti"], "another grant")
	w.secrets["app"] = "wrong"
	_, err = w.requestToken("app", "client_credentials", "scope", "read")
	assert.ErrorIs(t, err, oauth.InvalidClient)
}

func TestConcurrentFirstRequestsShareAToken(t *testing.T) {
	t.Parallel()
	var minting, done sync.WaitGroup
	minting.Add(2)
	w := newTestEnvWithHook(t, func(c command.Command) {
		if _, ok := c.(*command.IssueOpaque); ok {
			minting.Done()
			minting.Wait()
		}
	})
	w.createClient("app", func(r *clients.Registration) { r.TokenReuse, r.AccessTokenFormat = true, "opaque" })
	var got [2]string
	for i := range got {
		done.Go(func() { got[i] = w.askAsApp() })
	}
	done.Wait()
	assert.Equal(t, got[0], got[1])
}

func TestALaggingNodeReusesNoRevokedToken(t *testing.T) {
	t.Parallel()
	for _, hasLeader := range []bool{true, false} {
		w := newReuseEnv(t, "jwt")
		first, before := w.askAsApp(), w.FSM.View()
		w.MustPropose(t, &command.Revoke{
			Tenant: "default", TargetKind: "token", Target: decodePayload(t, first)["jti"].(string), ExpiresAt: w.Now().Unix() + 7200,
		})
		w.Lagging.Store(before)
		w.NoLeader.Store(!hasLeader)
		var out grants.Response
		require.NoError(t, w.svc.Pipeline.Token(t.Context(), before, &grants.Request{
			Credentials: clients.Request{Tenant: "default", Authorization: basicAuth("app", w.secrets["app"])},
			GrantType:   "client_credentials", Form: form{},
		}, &out))
		got := must(w.svc.Introspector.Introspect(w.FSM.View(), &tokens.Caller{}, string(out.Token)))(t)
		assert.True(t, got.Active, "with a leader: %t", hasLeader)
		assert.NotEqual(t, first, string(out.Token), "with a leader: %t", hasLeader)
	}
}

func TestAWorkloadReusesOnlyTheTokenOfItsJWT(t *testing.T) {
	t.Parallel()
	w := newReuseEnv(t, "jwt")
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser, i.ClientId = false, "app" })
	ask := func(jwt string) string {
		return string(must(workloadWays["as a client assertion"].send(w, jwt))(t).Token)
	}
	jwt := w.signAssertion("sub", "job", "jti", "a")
	first := ask(jwt)
	assert.Equal(t, first, ask(jwt))
	assert.NotEqual(t, first, w.askAsApp(), "by secret")
	assert.NotEqual(t, first, ask(w.signAssertion("sub", "other job")))
	assert.NotEqual(t, first, ask(w.signAssertion("sub", "job", "jti", "a", "exp", w.Now().Unix()+30)), "it would outlive the JWT")
}
