package e2e

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// giveUp sends a request to a stalled node, hangs up, and calls meanwhile. It returns the status of the answer that nobody would read.
func (v *loginClient) giveUp(t *testing.T, at *node, path string, form url.Values, meanwhile func()) int {
	t.Helper()
	at.pause()
	conn := must(net.Dial("tcp", strings.TrimPrefix(at.Base, "http://")))(t)
	defer conn.Close()
	req := must(http.NewRequest(http.MethodPost, at.Base+path, strings.NewReader(form.Encode())))(t)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth(v.client.ID, v.client.Secret)
	require.NoError(t, req.Write(conn))

	time.Sleep(300 * time.Millisecond)
	require.NoError(t, conn.(*net.TCPConn).CloseWrite())
	meanwhile()
	at.resume()

	resp := must(http.ReadResponse(bufio.NewReader(conn), req))(t)
	defer resp.Body.Close()
	return resp.StatusCode
}

func TestARequestThatWasGivenUpDuringAStallSignsNobodyOut(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	v := newLoginClient(t, w, nodes)
	leader := w.awaitLeader(nodes...)
	stalled := without(nodes, leader)[0]
	v.nodes.Store(&[]*node{leader})
	require.NoError(t, leader.Write(w.stepContext(), http.MethodPatch, "/admin/v1/clients/web", map[string]int{"refresh_grace": 0}, nil))

	redeeming := func(code string) url.Values {
		return buildForm([]string{"grant_type", "authorization_code", "code", code, "redirect_uri", redirect, "code_verifier", verifier})
	}
	refreshing := func(token string) url.Values {
		return buildForm([]string{"grant_type", "refresh_token", "refresh_token", token})
	}
	var got tokenResponse
	accept := func(what string, answer tokenResponse) {
		require.Equal(t, http.StatusOK, answer.status, "%s: %s", what, answer.Description)
		got = answer
	}
	giveUp := func(form url.Values, meanwhile func()) {
		assert.Equal(t, http.StatusServiceUnavailable, v.giveUp(t, stalled, "/oauth2/token", form, meanwhile))
	}

	code := v.signIn(t)
	giveUp(redeeming(code), func() {})
	accept("a code that was given up", v.redeem(t, leader, code))

	code = v.signIn(t)
	giveUp(redeeming(code), func() { accept("a code at another node", v.redeem(t, leader, code)) })
	accept("its refresh token", v.refresh(t, leader, got.Refresh))

	giveUp(refreshing(got.Refresh), func() {})
	accept("a refresh token that was given up", v.refresh(t, leader, got.Refresh))

	replaced := got.Refresh
	giveUp(refreshing(replaced), func() { accept("a refresh at another node", v.refresh(t, leader, replaced)) })
	accept("its successor", v.refresh(t, leader, got.Refresh))

	assert.Equal(t, "invalid_grant", v.refresh(t, stalled, replaced).Error, "a reuse whose caller waits")
	assert.Equal(t, "invalid_grant", v.refresh(t, leader, got.Refresh).Error, "the grant after that reuse")

	accept("a new login", v.redeem(t, leader, v.signIn(t)))
	w.await("the stalled node", func(ctx context.Context) error { return stalled.Call(ctx, http.MethodGet, "/readyz", nil, nil) })
	assert.Equal(t, http.StatusOK, v.giveUp(t, stalled, "/oauth2/revoke", url.Values{"token": {got.Refresh}}, func() {}))
	assert.Equal(t, "invalid_grant", v.refresh(t, leader, got.Refresh).Error, "a revocation that was given up")
}
