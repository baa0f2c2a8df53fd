package httpapi_test

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/teststate"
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

func TestAFailedReadEndsIn503WhateverTheHandlerMakesOfIt(t *testing.T) {
	t.Parallel()
	for name, serve := range map[string]func(*fasthttp.RequestCtx, *state.User, error) error{
		"returns the error": func(_ *fasthttp.RequestCtx, _ *state.User, err error) error { return err },
		"takes the user for missing": func(*fasthttp.RequestCtx, *state.User, error) error {
			return httpapi.NewProblem(http.StatusNotFound, "not_found", "", "there is no such user")
		},
		"goes on without her": func(c *fasthttp.RequestCtx, user *state.User, _ error) error {
			c.SetBodyString("hello " + user.GetUsername())
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := teststate.Closed(t)
			s := start(t, httpapi.Config{
				LocalView: func() *state.View { return v },
				Routes: []httpapi.Route{{Method: "GET", Path: "/user", Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
					user, err := v.User("default", "alice")
					return serve(c, user, err)
				}}},
			})
			client := &http.Client{Timeout: testwait.Patience}
			defer client.CloseIdleConnections()

			assert.Equal(t, "503 Service Unavailable", fetch(t, client, "http://"+s.addr+"/user"))
		})
	}
}

func TestAfterACommitNoAnswerSaysThatNothingHasChanged(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		committed command.Command
		want      string
	}{
		"a change":             {&command.PutRole{}, "outcome_unknown"},
		"only its preparation": {&command.ReserveKey{}, "temporarily_unavailable"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := teststate.Closed(t)
			s := start(t, httpapi.Config{
				LocalView: func() *state.View { return v },
				Routes: []httpapi.Route{{Method: "GET", Path: "/user", Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
					command.NoteCommit(httpapi.Context(c), test.committed)
					_, err := v.User("default", "alice")
					return err
				}}},
			})
			client := &http.Client{Timeout: testwait.Patience}
			defer client.CloseIdleConnections()

			response, err := client.Get("http://" + s.addr + "/user")
			require.NoError(t, err)
			body, err := io.ReadAll(response.Body)
			require.NoError(t, errors.Join(err, response.Body.Close()))
			assert.Equal(t, http.StatusServiceUnavailable, response.StatusCode)
			assert.Contains(t, string(body), test.want)
		})
	}
}
