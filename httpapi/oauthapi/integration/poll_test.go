package integration

import (
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
)

// TestAPollWaitsForTheCluster checks that a device poll gets authorization_pending instead of 503 while the
// cluster cannot answer, and that the login then goes on. psql ends its login at any 503.
func TestAPollWaitsForTheCluster(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	failWrites := func(err error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.propose = func(command.Command) error { return err }
	}
	failWrites(command.ErrUnavailable)
	h.poll(device).expectStatus(t, 400, "authorization_pending")
	failWrites(nil)
	h.decideDevice(user, true)
	h.paused.Store(1) // the node cannot confirm that its state is current
	h.poll(device).expectStatus(t, 400, "authorization_pending")
	h.do(t, "POST", oauthapi.TokenPath, tokenForm, "Authorization", basicAuth("bank", h.secret)).expectStatus(t,
		503, "temporarily_unavailable")
	h.paused.Store(0)
	h.poll(device).expectStatus(t, 200, "")
}

// TestAPollThatIsRepeatedAtOnceIsNotPunished polls as Go's x/oauth2 does, whose second try may reach another node.
func TestAPollThatIsRepeatedAtOnceIsNotPunished(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	second := serve(t, h.testEnv)
	device, _ := h.mustStartDevice("tv")
	for _, repeatAt := range []*node{h.node, second, second, second, h.node, h.node} {
		h.poll(device).expectStatus(t, 400, "authorization_pending")
		h.advanceClock(300 * time.Millisecond)
		h.pollAt(repeatAt, "tv", device).expectStatus(t, 400, "authorization_pending")
		h.advanceClock(4700 * time.Millisecond)
	}
	for _, want := range []string{"authorization_pending", "authorization_pending", "slow_down"} { // repeats do not move the window
		h.poll(device).expectStatus(t, 400, want)
		h.advanceClock(600 * time.Millisecond)
	}
}
