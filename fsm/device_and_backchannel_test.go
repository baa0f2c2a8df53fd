package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func startDevice(name, code string) *command.StartDevice {
	return &command.StartDevice{Hash: digest(name),
		Request: &state.DeviceRequest{Tenant: "default", ClientId: "app", UserCode: code, Scope: "read",
			ExpiresAt: seconds(600), Interval: 5, ClientGeneration: 2, Address: "192.0.2.1"}}
}

func startBackchannel(name string) *command.StartBackchannel {
	return &command.StartBackchannel{Hash: digest(name),
		Request: &state.BackchannelRequest{Tenant: "default", ClientId: "app", User: "u1", Id: "id-" + name,
			Scope: "openid", BindingMessage: "W4SCT", ExpiresAt: seconds(300), Interval: 5, ClientGeneration: 2}}
}

// testAuthorization returns an authorization of the client "app" by user u1 in session s1.
func testAuthorization(grant string) *state.Authorization {
	return &state.Authorization{Tenant: "default", ClientId: "app", User: "u1", Subject: "u1", Session: "s1", Scope: "read", Grant: grant}
}

// newNodeWithRequests returns a node with a client, a logged-in user, a device request and a CIBA request.
func newNodeWithRequests(t *testing.T) *testNode {
	t.Helper()
	n, generation := newNodeWithUser(t)
	n.must(&command.PutSession{Session: testSession("s1", "first"), UserGeneration: generation})
	n.must(startDevice("d1", "BCDF"))
	n.must(startBackchannel("b1"))
	return n
}

func (n *testNode) mustGetDevice(t *testing.T) *state.DeviceRequest {
	t.Helper()
	d, err := n.View().DeviceRequest("default", digest("d1"))
	require.NoError(t, err)
	require.NotNil(t, d)
	return d
}

// TestARequestNeedsAnUnchangedClient checks that a request needs an existing, enabled and unchanged client, a
// limited lifetime and size, and an unused code.
func TestARequestNeedsAnUnchangedClient(t *testing.T) {
	t.Parallel()
	n, _ := newNodeWithUser(t)
	refused := func(want command.Reject, change func(d *state.DeviceRequest)) {
		t.Helper()
		c := startDevice("d1", "BCDF")
		change(c.Request)
		n.mustReject(c, want)
	}
	refused(command.Invalid, func(d *state.DeviceRequest) { d.UserCode = "" })
	refused(command.Invalid, func(d *state.DeviceRequest) { d.UserCode = strings.Repeat("B", maxUserCode+1) })
	refused(command.Invalid, func(d *state.DeviceRequest) { d.ExpiresAt = seconds(maxWaiting + 1) })
	refused(command.Invalid, func(d *state.DeviceRequest) { d.Interval = 0 })
	refused(command.Invalid, func(d *state.DeviceRequest) { d.Scope = strings.Repeat("x", maxWaitingText+1) })
	refused(command.Invalid, func(d *state.DeviceRequest) { d.Authorization = testAuthorization("g1") })
	refused(command.AlreadyExpired, func(d *state.DeviceRequest) { d.ExpiresAt = seconds(0) })
	refused(command.Stale, func(d *state.DeviceRequest) { d.ClientGeneration++ })
	refused(command.NotFound, func(d *state.DeviceRequest) { d.ClientId = "nobody" })
	n.must(startDevice("d1", "BCDF"))
	r := n.must(startDevice("d1", "BCDF"))
	assert.NotEqual(t, r.Index, r.Generation, "a retry made the request anew")
	n.mustReject(startDevice("d1", "GHJK"), command.Exists)
	n.mustReject(startDevice("d2", "BCDF"), command.Conflict)

	unknown, other := startBackchannel("b1"), startBackchannel("b1")
	unknown.Request.User = "nobody"
	other.Request.ClientGeneration = 9
	n.mustReject(unknown, command.NotFound)
	n.mustReject(other, command.Stale)
	n.must(startBackchannel("b1"))
	n.must(startBackchannel("b1"))

	app := client("app")
	app.Disabled = true
	n.must(&command.PutClient{Client: app, Expect: 2})
	n.mustReject(startDevice("d3", "LMNP"), command.Disabled)
	n.mustReject(startBackchannel("b3"), command.Disabled)
}

// TestADecisionIsMadeOnce checks that a request is decided once, by a logged-in user, for the requesting
// client, before it expires. The user code is invalid afterwards.
func TestADecisionIsMadeOnce(t *testing.T) {
	t.Parallel()
	n := newNodeWithRequests(t)
	decide := func(a *state.Authorization) *command.DecideDevice {
		return &command.DecideDevice{Tenant: "default", Hash: digest("d1"), Authorization: a}
	}
	for _, change := range []func(a *state.Authorization){
		func(a *state.Authorization) { a.ClientId = "other" }, func(a *state.Authorization) { a.Tenant = "t2" },
		func(a *state.Authorization) { a.User = "" }, func(a *state.Authorization) { a.Session = "" },
		func(a *state.Authorization) { a.Grant = "" },
	} {
		a := testAuthorization("g1")
		change(a)
		n.mustReject(decide(a), command.Invalid)
	}
	ended, another := testAuthorization("g1"), testAuthorization("g1")
	ended.Session = "s2"
	another.User = "u2"
	n.mustReject(decide(ended), command.Stale)
	n.mustReject(decide(another), command.Stale) // that session is not theirs
	n.mustReject(&command.DecideDevice{Tenant: "default", Hash: digest("unknown")}, command.NotFound)

	n.must(decide(testAuthorization("g1")))
	n.must(decide(testAuthorization("g2"))) // a second click
	n.mustReject(decide(nil), command.AlreadyUsed)
	d := n.mustGetDevice(t)
	assert.Equal(t, state.StatusApproved, d.GetStatus())
	assert.Equal(t, "g1", d.GetAuthorization().GetGrant())
	assert.NotZero(t, d.GetDecidedAt())
	found, _, err := n.View().DeviceByUserCode("default", "BCDF")
	require.NoError(t, err)
	assert.Nil(t, found, "the user code of a decided request still finds it")
	n.must(startDevice("d2", "BCDF"))
	n.must(&command.DecideDevice{Tenant: "default", Hash: digest("d2")})
	n.mustReject(&command.DecideDevice{Tenant: "default", Hash: digest("d2"), Authorization: testAuthorization("g3")}, command.AlreadyUsed)

	decideBackchannel := func(user string, a *state.Authorization) *command.DecideBackchannel {
		return &command.DecideBackchannel{Tenant: "default", User: user, Hash: digest("b1"), Authorization: a}
	}
	n.mustReject(decideBackchannel("u2", nil), command.Conflict)
	n.mustReject(decideBackchannel("u1", another), command.Conflict)
	n.must(decideBackchannel("u1", testAuthorization("g4")))
	n.must(decideBackchannel("u1", testAuthorization("g4")))
	ids, err := n.View().BackchannelsOf("default", "u1", "", 9)
	require.NoError(t, err, "a decided request is still listed")
	assert.Empty(t, ids, "a decided request is still listed")
	n.must(startDevice("d4", "GHJK"))
	n.now += 600_000
	n.mustReject(&command.DecideDevice{Tenant: "default", Hash: digest("d4"), Authorization: testAuthorization("g5")}, command.AlreadyExpired)
}

// TestAnEndedLoginDecidesNoRequest checks that a revoked session cannot decide a request, although its
// row remains until it expires.
func TestAnEndedLoginDecidesNoRequest(t *testing.T) {
	t.Parallel()
	for _, disabled := range []bool{false, true} {
		n := newNodeWithRequests(t)
		alice, err := n.View().User("default", "u1")
		require.NoError(t, err)
		require.NotNil(t, alice)
		next := testUser("u1", "alice")
		next.Disabled = disabled
		n.now += 1000
		n.must(&command.PutUser{User: next, Expect: alice.GetGeneration(), EndLogins: !disabled, RevokeUntil: seconds(7200)})
		n.mustReject(&command.DecideDevice{Tenant: "default", Hash: digest("d1"), Authorization: testAuthorization("g1")}, command.Stale)
		n.mustReject(&command.DecideBackchannel{
			Tenant: "default", User: "u1", Hash: digest("b1"), Authorization: testAuthorization("g2"),
		}, command.Stale)
		n.must(&command.DecideDevice{Tenant: "default", Hash: digest("d1")}) // denying needs no login
	}
}

// TestPollsSlowDown checks that each early poll, on any node, adds five seconds to the interval, up to one
// minute.
func TestPollsSlowDown(t *testing.T) {
	t.Parallel()
	n := newNodeWithRequests(t)
	poll := func(node string, quick bool) command.Reject {
		return n.applyOne(&command.PollDevice{Tenant: "default", Hash: digest("d1"), Node: node, Quick: quick}).Reject
	}

	require.Equal(t, command.Accepted, poll("n1", false), "first poll")
	n.now += 999
	require.Equal(t, command.Accepted, poll("n2", false), "its repeat")

	n.now += 3_000
	r := poll("n2", false)
	assert.Equal(t, command.NotReady, r, "a poll after less than the interval, at another node")
	assert.EqualValues(t, 10, n.mustGetDevice(t).GetInterval(), "a poll after less than the interval, at another node")
	assert.Equal(t, "n2", n.mustGetDevice(t).GetPolledBy(), "a poll after less than the interval, at another node")

	n.now += 9_000
	assert.Equal(t, command.Accepted, poll("n1", false), "a poll in time")

	for range 20 {
		assert.Equal(t, command.NotReady, poll("n1", true))
	}
	d := n.mustGetDevice(t)
	assert.EqualValues(t, maxInterval, d.GetInterval(), "after twenty quick polls")
	assert.NotEqual(t, n.index, d.GetGeneration(), "after twenty quick polls")

	n.must(&command.DecideDevice{Tenant: "default", Hash: digest("d1")})
	assert.Equal(t, command.Accepted, poll("n1", true), "a poll of a decided request")

	if r := n.applyOne(&command.PollBackchannel{Tenant: "default", Hash: digest("b1"), Node: "n1"}); r.Reject != command.Accepted {
		t.Errorf("%v", r.Reject)
	}
	n.now += state.PollRepeatWindow
	if r := n.applyOne(&command.PollBackchannel{Tenant: "default", Hash: digest("b1"), Node: "n1"}); r.Reject != command.NotReady {
		t.Errorf("%v", r.Reject)
	}

	n.now += 600_000
	assert.Equal(t, command.AlreadyExpired, poll("n1", false))
}

// TestRequestsToOneUserAreBounded checks that a user's pending CIBA requests from one client are limited.
// Expired requests do not count.
func TestRequestsToOneUserAreBounded(t *testing.T) {
	t.Parallel()
	n := newNodeWithRequests(t)
	for i := range maxOpen - 1 {
		n.must(startBackchannel(fmt.Sprintf("more%d", i)))
	}
	n.mustReject(startBackchannel("too many"), command.NotReady)
	n.must(&command.DecideBackchannel{Tenant: "default", User: "u1", Hash: digest("b1")})
	n.must(startBackchannel("again"))
	n.now += 300_000
	late := startBackchannel("late")
	late.Request.ExpiresAt = seconds(600)
	n.must(late)
	ids, err := n.View().BackchannelsOf("default", "u1", "", 99)
	require.NoError(t, err)
	assert.Len(t, ids, 1)
}

// TestRequestsExpire checks that requests and their indexes are deleted a few minutes after they expire.
func TestRequestsExpire(t *testing.T) {
	t.Parallel()
	n := newNodeWithRequests(t)
	n.must(startDevice("d2", "GHJK"))
	n.must(&command.DecideDevice{Tenant: "default", Hash: digest("d2")})
	later := startDevice("d3", "GHJK") // the code is free again
	later.Request.ExpiresAt = seconds(3000)
	n.must(later)
	n.now += 660_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	n.mustGetDevice(t) // a poll still reports that the request expired
	n.now += 1_200_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	dump := n.dump()
	assert.Contains(t, dump, `device by user code "default" "GHJK"`, "the code of another request went with one that had left it")
	n.now += 3_600_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	for _, table := range []string{"device", "device by user code", "backchannel", "backchannel by user"} {
		assert.NotContains(t, "\n"+n.dump(), "\n"+table+" ", "rows of %s stay for ever", table)
	}
}
