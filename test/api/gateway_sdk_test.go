package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startSDK runs a gateway of the public package, and waits until it has all changes so far.
func (b *gatewayFixture) startSDK() *gateway.Gateway {
	return b.startSDKWith(gateway.Config{Instance: "embedded"})
}

func (b *gatewayFixture) startSDKWith(cfg gateway.Config) *gateway.Gateway {
	b.t.Helper()
	cfg.Nodes = []string{b.node.URL}
	cfg.Credential = func(context.Context) (string, error) { return b.credential, nil }
	g, err := gateway.New(cfg)
	require.NoError(b.t, err)
	assert.Negative(b.t, g.Status().HeadAge)

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	b.t.Cleanup(func() { cancel(); <-done })

	testwait.Until(b.t, "the gateway has every event", func() bool {
		status := g.Status()
		return status.Synced && !status.Refusing && status.Head == b.node.LocalView().Head()
	})
	return g
}

func TestThePublicPackageAcceptsATokenUntilItIsRevoked(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	shop := b.createMachine("shop", nil)
	request := gateway.Request{Token: shop.getLedgerToken(), API: "ledger"}
	g := b.startSDK()

	caller, err := g.Validate(t.Context(), request)
	require.NoError(t, err)
	assert.Equal(t, "shop", caller.ClientID)
	assert.True(t, g.Explain(t.Context(), request).Accepted)

	stopped := make(chan gateway.Reason, 1)
	release, err := g.Watch(t.Context(), request, func(r *gateway.Refusal) { stopped <- r.Reason })
	require.NoError(t, err)
	defer release()
	shop.Await(200, "POST", "/oauth2/revoke", newForm("token", request.Token))
	testwait.Until(t, "the stream is stopped", func() bool { return len(stopped) == 1 })
	assert.Equal(t, gateway.Revoked, <-stopped)
	assert.Equal(t, gateway.Revoked, gateway.ReasonOf(g.Recheck(t.Context(), request)))

	_, err = g.Validate(t.Context(), request)
	var refusal *gateway.Refusal
	require.ErrorAs(t, err, &refusal)
	sent := httptest.NewRecorder()
	refusal.Respond(sent)
	assert.Equal(t, http.StatusUnauthorized, sent.Code)

	status := g.Status()
	assert.Equal(t, "embedded", status.Instance)
	assert.Positive(t, status.Nodes)
	assert.EqualValues(t, 1, status.Counts.Accepted)
	assert.EqualValues(t, 1, status.Counts.Refused[gateway.Revoked])
}

func TestThePublicPackageCountsCalls(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	request := gateway.Request{Token: b.createMachine("shop", nil).getLedgerToken(), API: "ledger"}
	g := b.startSDK()

	call, err := g.Check(t.Context(), request)
	require.NoError(t, err)
	assert.Equal(t, "shop", call.Identity.ClientID)
	assert.Equal(t, 1, call.Calls)

	limit, err := call.CountAddress(netip.MustParseAddr("192.0.2.1"))
	require.NoError(t, err)
	assert.Zero(t, limit, "the API has no rate for addresses")

	require.NoError(t, call.Count(call.Calls))
	assert.Equal(t, "month", call.Limit().Per)
	assert.Equal(t, gateway.QuotaExceeded, gateway.ReasonOf(call.Count(3)))
}
