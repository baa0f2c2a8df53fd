package oauthapi_test

import (
	"testing"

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
