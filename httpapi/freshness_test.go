package httpapi_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestANodeThatTurnsStaleSendsOnlyKeptResponses(t *testing.T) {
	t.Parallel()
	serve := func(c *fasthttp.RequestCtx, _ *state.View) error {
		if string(c.Path()) == "/kept" {
			httpapi.KeepResponse(c)
		}
		c.SetBodyString("tokens")
		return nil
	}
	s := start(t, httpapi.Config{
		Routes: []httpapi.Route{{Method: "GET", Path: "/kept", Serve: serve}, {Method: "GET", Path: "/plain", Serve: serve}},
		Fresh:  func() error { return errors.New("stale") },
	})
	client := &http.Client{Timeout: testwait.Patience}
	defer client.CloseIdleConnections()
	assert.Equal(t, "tokens", fetch(t, client, "http://"+s.addr+"/kept"))
	assert.Contains(t, fetch(t, client, "http://"+s.addr+"/plain"), "503")
}
