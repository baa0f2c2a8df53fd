package gatewayapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

func (n *testServer) instances() []gatewayapi.Instance {
	n.t.Helper()
	all, err := n.pollers.AllInstances(n.t.Context())
	require.NoError(n.t, err)
	return all
}

// pollHead confirms all events so far.
func (n *testServer) pollHead(credential, query string, headers ...string) {
	n.t.Helper()
	resp := n.get(credential, fmt.Sprintf("%s?since=%d&%s", pollPath, n.fsm.View().Head(), query), headers...)
	require.Equal(n.t, 200, resp.status, "poll: %s", resp.body)
}

// assertMissing checks a receipt, which waits for a second. want lists "INSTANCE REASON" for each missing gateway.
func (n *testServer) assertMissing(seq uint64, want ...string) []gatewayapi.Confirmation {
	n.t.Helper()
	lines, complete := waitForReceipt(n, "default", seq, time.Second)
	var got []string
	for _, line := range lines {
		if !line.OK {
			got = append(got, line.Instance+" "+line.Reason)
		}
	}
	require.Empty(n.t, cmp.Diff(want, got, cmpopts.EquateEmpty()))
	require.Equal(n.t, len(want) == 0, complete, "%q", want)
	return lines
}

func TestReceiptsRememberGatewaysAcrossARestart(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		w := newTestEnv(t)
		credential := w.mustCreateGateway("g1")
		before := startServer(w, options{})
		before.pollHead(credential, "instance=closed", failClosedHeaders(20_000)...)
		before.pollHead(credential, "instance=open")
		closes := time.Now().Add(20 * time.Second)

		n := startServer(w, options{})
		seq := w.mustRevokeClient("default", "c1")
		lines := n.assertMissing(seq, "closed unconfirmed", "open unconfirmed")
		assert.WithinRange(t, lines[0].ClosesAt, closes, closes.Add(2*time.Second))
		assert.True(t, lines[1].ClosesAt.IsZero())
		time.Sleep(21 * time.Second)
		w.must(&command.DeleteGateway{Id: "g1"})
		n.assertMissing(seq, "open unconfirmed")
		w.must(&command.WriteOffGatewayInstance{Records: []string{n.instances()[1].ID}})
		n.assertMissing(seq)
	})
}

func TestOnlyTheFirstPollIsAWrite(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	credential := n.mustCreateGateway("g1")
	before := n.fsm.View().Index()
	for range 5 {
		n.pollHead(credential, "instance=one")
	}
	assert.EqualValues(t, 1, n.fsm.View().Index()-before)
	n.noLeader.Store(true)
	n.pollHead(credential, "instance=one")
	assert.Equal(t, 409, n.get(credential, pollPath+"?since=0&instance=two").status)
}

func TestAProcessDoesNotConfirmForAnotherOfItsName(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		credential := n.mustCreateGateway("g1")
		n.pollHead(credential, "instance=web", wire.HeaderProcess, "cut-off")
		seq := n.mustRevokeClient("default", "c1")
		n.pollHead(credential, "instance=web", wire.HeaderProcess, "connected")
		n.assertMissing(seq, "web unconfirmed")
	})
}

func TestAGatewayConfirmsOnlyKindsThatItUnderstands(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		credential := n.mustCreateGateway("g1")
		replaced := n.mustRevokeClient("default", "c1")
		seq := n.mustRevokeClient("default", "c1")
		n.pollHead(credential, "instance=asks&kinds=token")
		n.pollHead(credential, "instance=declares", wire.HeaderKinds, "token, subject")
		n.pollHead(credential, "instance=enough", wire.HeaderKinds, "client,future")
		n.assertMissing(seq, "asks unsupported_kind", "declares unsupported_kind")
		n.assertMissing(replaced, "asks unsupported_kind", "declares unsupported_kind")
	})
}

// A node that does not answer may have served the gateway until the revocation was committed.
func TestASilentNodeDelaysReceiptsUntilTheGatewayIsRecordedAsClosed(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		w, all := newTestEnv(t), newFakeNetwork()
		n1 := startServer(w, options{id: "n1", nodes: all})
		n2 := startServer(w, options{id: "n2", nodes: all})
		all.setDown("n2", true)
		credential := w.mustCreateGateway("g1")
		for range 4 { // it polls often enough, though the leader cannot see that
			n2.pollHead(credential, "instance=far", failClosedHeaders(10_000)...)
			require.NoError(t, n1.pollers.CloseSilent(t.Context()))
			n1.assertMissing(w.mustRevokeClient("default", "c1"), "far unconfirmed")
			time.Sleep(7 * time.Second)
		}
		lines, complete := waitForReceipt(n1, "default", w.mustRevokeClient("default", "c1"), 12*time.Second)
		assert.True(t, complete, "one bound after the commit, the receipt still misses %+v", lines)
		for range 4 {
			time.Sleep(12 * time.Second)
			require.NoError(t, n1.pollers.CloseSilent(t.Context()))
		}
		n1.assertMissing(w.mustRevokeClient("default", "c1"))
		n2.pollHead(credential, "instance=far", failClosedHeaders(10_000)...)
		n1.assertMissing(w.mustRevokeClient("default", "c1"), "far unconfirmed")
	})
}

func TestOnlyItsSecretIDSignsOffAProcessWithoutACredential(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		const id = "0123456789abcdefghij"
		n := startServer(newTestEnv(t), options{})
		credential := n.mustCreateGateway("g1")
		n.pollHead(credential, "instance=one", wire.HeaderProcess, id, wire.HeaderStart, "2")
		n.must(&command.DeleteGateway{Id: "g1"})
		seq := n.mustRevokeClient("default", "c1")
		signOff := func(id, start string) {
			_, err := testnode.Send(t.Context(), n.http, "DELETE", "http://node/gateway/v1/instances?instance=one", "",
				"Authorization", "Bearer "+credential, wire.HeaderProcess, id, wire.HeaderStart, start)
			require.NoError(t, err)
		}
		signOff(id+"x", "2")
		signOff(id, "1")
		n.assertMissing(seq, "one unconfirmed")
		signOff(id, "2")
		n.assertMissing(seq)
	})
}

// The lost writes may have held the records of processes.
func TestAfterALostHistoryReceiptsWaitForGatewaysWithoutARecord(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		seen, unseen := n.mustCreateGateway("g1"), n.mustCreateGateway("g2")
		n.pollHead(seen, "instance=one")
		n.must(&command.ReportLostHistory{Gateway: "g1", Seq: n.fsm.View().Head() + 1, Hash: make([]byte, state.SpanHashSize)})
		seq := n.mustRevokeClient("default", "c1")
		n.assertMissing(seq, "one unconfirmed", "unknown unknown_processes")
		n.pollHead(seen, "instance=one")
		n.assertMissing(seq, "unknown unknown_processes")
		n.pollHead(unseen, "instance=two")
		n.assertMissing(seq)
	})
}

func TestAHashCountsOnlyWhereItWasGiven(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	narrow, wide := n.mustCreateGateway("g1", "default"), n.mustCreateGateway("g2")
	seq := n.mustRevokeClient("default", "c1")
	hash := n.get(narrow, pollPath+"?since=0").object(t)["hash"]
	n.mustRevokeClient("default", "c2")
	for name, c := range map[string]struct {
		credential string
		since      uint64
		want       int
	}{
		"its position":       {narrow, seq, 200},
		"another position":   {narrow, seq + 1, 410},
		"an invented future": {narrow, seq + 100, 409},
		"other tenants":      {wide, seq, 410},
	} {
		resp := n.get(c.credential, fmt.Sprintf("%s?since=%d&hash=%s", pollPath, c.since, hash))
		assert.Equal(t, c.want, resp.status, "%s: %s", name, resp.body)
	}
	cluster := n.fsm.View().Cluster()
	assert.Nil(t, cluster.GetLostHistory(), "a gateway has invented a lost history")
}

func TestReceiptsWaitForAProcessThatOnceServedTheTenant(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustCreateTenant("acme")
		process := []string{wire.HeaderProcess, "0123456789abcdefghij", wire.HeaderStart, "1"}
		before, after := n.mustCreateGateway("g1", "default"), n.mustCreateGateway("g2", "acme")
		n.pollHead(before, "instance=one", process...)
		n.pollHead(after, "instance=one", process...)
		seq := n.mustRevokeClient("default", "c1")
		n.assertMissing(seq, "one unconfirmed")
		n.pollHead(after, "instance=one", process...)
		n.assertMissing(seq)
		assert.Contains(t, string(n.get(after, "/gateway/v1/jwks").body), `"covers":"acme"`)
	})
}
