package adminapi

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttputil"

	"github.com/keyraft/keyraft/docs"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// idempotencyEnv serves the endpoints that support Idempotency-Key, on a node that stores results as a
// cluster does.
type idempotencyEnv struct {
	*testnode.Node
	send func(path, body, key string) (int, string)
	lose command.Kind // the next command of this kind finds no leader
}

// Propose stores the result of any command that has an idempotency key.
func (k *idempotencyEnv) Propose(ctx context.Context, c command.Command) (command.Result, error) {
	if c.Kind() == k.lose {
		k.lose = 0
		return command.Result{}, command.ErrUnavailable
	}
	idem, named := command.KeyFrom(ctx)
	if !named {
		return k.Node.Propose(ctx, c)
	}
	envelope, err := command.Encode(c, idem.Key, idem.Body, true)
	if err != nil {
		return command.Result{}, err
	}
	v := k.FSM.View()
	header := command.Header{Stamp: k.Now().UnixMilli(), Elapsed: 1 << 39, Epoch: v.Epoch()}
	return k.FSM.Apply(v.Index()+1, 1, append(command.AppendHeader(nil, header, 1), envelope...))[0], nil
}

// joinToken derives the token from the caller's key, as a cluster does.
func (k *idempotencyEnv) joinToken(ctx context.Context, ttl time.Duration, nonVoter bool) (string, time.Time, error) {
	hash := seal.GenerateKey()
	if idem, named := command.KeyFrom(ctx); named {
		hash = access.HashParts(string(idem.Key[:]))
	}
	expires := k.Now().Add(ttl)
	r, err := k.Propose(ctx, &command.PutJoinToken{Hash: hash[:], Token: &state.JoinToken{ExpiresAt: expires.UnixMilli(), NonVoter: nonVoter}})
	switch {
	case err != nil:
		return "", time.Time{}, err
	case r.Reject == command.KeyReused:
		return "", time.Time{}, &member.RefusedError{
			Kind: member.Unusable, Code: access.KeyReused, Reason: "the key was used for another request",
		}
	}
	return "krj1_" + hex.EncodeToString(hash[:]), expires, r.Err()
}

func newIdempotencyEnv(t *testing.T) *idempotencyEnv {
	t.Helper()
	k := &idempotencyEnv{Node: testnode.New(t, testnode.Options{})}
	for _, id := range []string{"alice", "bob"} {
		k.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: id}})
	}

	shared, signing := tokens.NewClusterKeys(k.Ring), tokens.NewSigningKeys(k.Ring)
	introspector, err := tokens.NewIntrospector(tokens.IntrospectorConfig{
		Signing: signing, Shared: shared, Now: k.Now,
	})
	require.NoError(t, err)
	revoker, err := tokens.NewRevoker(introspector, k.View, k.Propose)
	require.NoError(t, err)
	job, err := tokens.NewKeyJob(tokens.KeyJobConfig{View: k.View, Propose: access.WithKeyPerKind(k.Propose), Ring: k.Ring, Now: k.Now})
	require.NoError(t, err)

	a := &api{keys: job, Deps: Deps{
		DryRuns: &DryRuns{},
		View:    k.View, Propose: k.Propose, Revoker: revoker, Introspector: introspector, Signing: signing,
		Shared: shared, Now: k.Now, WriteTimeout: 5 * time.Second,
		Cluster: Cluster{JoinToken: k.joinToken, Status: func() member.Status { return member.Status{NodeID: "n1"} }},
		Gateways: Gateways{Receipt: func(context.Context, Revocation, time.Duration, func([]Confirmation)) ([]Confirmation, bool) {
			return nil, true
		}},
	}}

	var routes []httpapi.Route
	for _, e := range append(a.revocationEndpoints(), a.clusterEndpoints()...) {
		routes = append(routes, a.buildRoute(e))
	}
	ln := fasthttputil.NewInmemoryListener()
	client := testnode.Serve(t, ln, ln.Dial, httpapi.Config{Routes: routes, View: k.View})

	k.send = func(path, body, key string) (int, string) {
		t.Helper()
		header := []string{"Authorization", "Bearer " + testnode.AdminToken, "Content-Type", "application/json"}
		if key != "" {
			header = append(header, "Idempotency-Key", key)
		}
		got, err := testnode.Send(context.Background(), client, "POST", "http://node"+path, body, header...)
		require.NoError(t, err)
		return got.Status, string(got.Body)
	}

	return k
}

// TestRevocationsAndJoinTokensAreIdempotent checks that a retry gets the first response, and that a different
// body is rejected without effect. A different or missing key starts a new request.
func TestRevocationsAndJoinTokensAreIdempotent(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, path, body, other, answer string }{
		{"a revocation", "/admin/v1/revocations", `{"subject":"alice"}`, `{"subject":"bob"}`, "seq"},
		{"a join token", "/admin/v1/cluster/join-tokens", `{"ttl":60}`, `{"ttl":61}`, "token"},
		{"a member", "/admin/v1/cluster/members", `{"node_id":"n2"}`, `{"node_id":"n3"}`, "command"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			k := newIdempotencyEnv(t)
			send := func(path, body, key string) string {
				t.Helper()
				status, text := k.send(path, body, key)
				var members map[string]json.RawMessage
				err := json.Unmarshal([]byte(text), &members)
				require.NoError(t, err, "%s %s under %q: %s", path, body, key, text)
				require.Less(t, status, 300, "%s %s under %q", path, body, key)
				require.NotNil(t, members[tt.answer], "%s %s under %q", path, body, key)
				return string(members[tt.answer])
			}

			first := send(tt.path, tt.body, "k") // one character is enough
			assert.Equal(t, first, send(tt.path, tt.body, "k"), "again")

			before := k.FSM.View()
			status, text := k.send(tt.path, tt.other, "k")
			assert.Equal(t, 422, status, "another body")
			assert.Contains(t, text, access.KeyReused, "another body")
			assert.Contains(t, text, `"field":"Idempotency-Key"`, "another body")
			assert.Equal(t, before.Head(), k.FSM.View().Head(), "a refused request has revoked something")

			assert.NotEqual(t, first, send(tt.path, tt.body, "k2"), "another key got the same")
			assert.NotEqual(t, first, send(tt.path, tt.body, ""), "without a key it is the same")
		})
	}
}

// TestAnEmptyKeyIsRefused checks that an empty Idempotency-Key is rejected, because the caller relies on
// idempotency.
func TestAnEmptyKeyIsRefused(t *testing.T) {
	t.Parallel()
	r := &request{RequestCtx: new(fasthttp.RequestCtx), caller: new(access.Caller)}
	assert.NoError(t, r.useIdempotencyKey(&endpoint{idempotent: true}), "without the header")
	r.Request.Header.Set("Idempotency-Key", "")
	assert.Error(t, r.useIdempotencyKey(&endpoint{idempotent: true}), "an empty key is taken for none")
}

// TestTheQueryIsNoPartOfTheKey checks that a retry that adds ?wait=gateways counts as the same request.
func TestTheQueryIsNoPartOfTheKey(t *testing.T) {
	t.Parallel()
	k := newIdempotencyEnv(t)
	_, first := k.send("/admin/v1/revocations", `{"subject":"alice"}`, "k")
	status, again := k.send("/admin/v1/revocations?wait=gateways", `{"subject":"alice"}`, "k")
	assert.Equal(t, 200, status, first)
	assert.True(t, strings.HasPrefix(again, strings.TrimSuffix(first, "}")), "%s %s", first, again)
	assert.Contains(t, again, `"complete":true`)
	status, text := k.send("/admin/v1/revocations?wait=gateways", `{"subject":"bob"}`, "k")
	assert.Equal(t, 422, status, "another body with a query: %s", text)
}

// TestRetriedKeyRevocationRotatesOnce checks that a retried signing key revocation rotates once and gets the first
// response. An idempotency key from another request causes no rotation.
func TestRetriedKeyRevocationRotatesOnce(t *testing.T) {
	t.Parallel()
	k := newIdempotencyEnv(t)
	row, err := tokens.NewSigningKey(k.Ring, "default", "ES256")
	require.NoError(t, err)
	k.MustPropose(t, &command.PutSigningKey{Key: row})
	active := func() (id string) {
		for _, key := range k.FSM.View().SigningKeys("default") {
			if key.GetStatus() == "active" {
				id = key.GetId()
			}
		}
		return id
	}
	leaked := active()
	k.send("/admin/v1/revocations", `{"subject":"alice"}`, "used")
	status, text := k.send("/admin/v1/revocations", `{"key_id":"`+leaked+`"}`, "used")
	assert.Equal(t, 422, status, "under the key of another request: %s", text)
	assert.Equal(t, leaked, active(), "under the key of another request")
	status, first := k.send("/admin/v1/revocations", `{"key_id":"`+leaked+`"}`, "once")
	successor := active()
	require.Equal(t, 200, status, first)
	require.NotEqual(t, leaked, successor)
	status, again := k.send("/admin/v1/revocations", `{"key_id":"`+leaked+`"}`, "once")
	assert.Equal(t, 200, status, "again")
	assert.Equal(t, first, again, "again")
	assert.Equal(t, successor, active(), "again")
	status, text = k.send("/admin/v1/revocations", `{"key_id":"`+successor+`"}`, "once")
	assert.Equal(t, 422, status, "another signing key under the same key: %s", text)
	assert.Equal(t, successor, active(), "another signing key under the same key")

	k.lose = command.KindRotateSigningKey
	status, text = k.send("/admin/v1/revocations", `{"key_id":"`+successor+`"}`, "interrupted")
	require.NotEqual(t, 200, status, text)
	status, text = k.send("/admin/v1/revocations", `{"key_id":"`+successor+`"}`, "interrupted")
	assert.Equal(t, 200, status, "the retry of an interrupted one: %s", text)
	assert.NotEqual(t, successor, active())
}

// The command line repeats a write after a lost answer if the document gives it the header.
func TestTheOpenAPIDocumentSaysWhichEndpointsHonourAKey(t *testing.T) {
	t.Parallel()
	text, err := docs.OpenAPI()
	require.NoError(t, err)
	var doc struct {
		Paths map[string]map[string]json.RawMessage
	}
	require.NoError(t, json.Unmarshal(text, &doc))

	for _, e := range new(api).listEndpoints() {
		if operation := doc.Paths[e.path][strings.ToLower(e.method)]; e.method != "GET" {
			assert.Equal(t, e.idempotent, strings.Contains(string(operation), "parameters/IdempotencyKey"), "%s %s", e.method, e.path)
		}
	}
}
