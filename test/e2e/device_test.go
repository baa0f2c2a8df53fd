package e2e

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startResponse is the response to a device, CIBA or pushed authorization request.
type startResponse struct {
	Device    string `json:"device_code"`
	Code      string `json:"user_code"`
	Link      string `json:"verification_uri_complete"`
	AuthReqID string `json:"auth_req_id"`
	URI       string `json:"request_uri"`
	Error     string `json:"error"`
}

// startRequest posts form to path on the next node.
func (v *loginClient) startRequest(t *testing.T, path string, form url.Values) startResponse {
	t.Helper()
	resp, err := v.postAsClient(t, v.nextNode().Base+path, form)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }() // only read
	var out startResponse
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&out), "%s: %d", path, resp.StatusCode)
	require.Equal(t, 2, resp.StatusCode/100, "%s: %d %+v", path, resp.StatusCode, out)
	return out
}

func (v *loginClient) startDevice(t *testing.T) startResponse {
	t.Helper()
	return v.startRequest(t, "/oauth2/device_authorization", url.Values{"scope": {"openid"}})
}

func (v *loginClient) startBackchannel(t *testing.T) startResponse {
	t.Helper()
	return v.startRequest(t, "/oauth2/bc-authorize", url.Values{"scope": {"openid"}, "login_hint": {"alice"}, "binding_message": {"W4SCT"}})
}

func (v *loginClient) poll(t *testing.T, at *node, b startResponse) tokenResponse {
	t.Helper()
	if b.AuthReqID != "" {
		return v.token(t, at, "grant_type", "urn:openid:params:grant-type:ciba", "auth_req_id", b.AuthReqID)
	}
	return v.token(t, at, "grant_type", "urn:ietf:params:oauth:grant-type:device_code", "device_code", b.Device)
}

// approveRequest goes through the browser pages until the request is approved.
func (v *loginClient) approveRequest(t *testing.T, b startResponse) {
	t.Helper()
	p := v.Open(t, "/requests")
	if b.AuthReqID == "" {
		link, err := url.Parse(b.Link)
		require.NoError(t, err)
		p = v.SubmitForm(t, v.Open(t, link.RequestURI()))
	}
	if len(p.Forms) > 0 && strings.HasSuffix(p.Forms[0].Action, "/login") {
		p = v.SubmitForm(t, p, "username", "alice", "password", testPassword)
	}
	resultPage := v.SubmitForm(t, p, "decision", "allow")
	require.Equal(t, http.StatusOK, resultPage.Status)
	require.Contains(t, resultPage.Text, "Access allowed")
}

// TestDevicesOnThreeNodes sends each request of a device or CIBA login to a different node. The polling
// interval applies across nodes, only one concurrent redemption succeeds, and the login survives the leader's
// death.
func TestDevicesOnThreeNodes(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	v := newLoginClient(t, w, nodes, "urn:ietf:params:oauth:grant-type:device_code", "urn:openid:params:grant-type:ciba")

	for _, kind := range []struct {
		name  string
		begin func(*testing.T) startResponse
	}{{"a device", v.startDevice}, {"a back channel", v.startBackchannel}} {
		t.Run(kind.name+" is paced and gets its tokens once", func(t *testing.T) {
			defer w.useSubtest(t)()
			b := kind.begin(t)
			assert.Equal(t, "authorization_pending", v.poll(t, nodes[0], b).Error, "first poll")
			testwait.Until(t, "polls over all nodes are told to slow down", func() bool {
				return v.poll(t, v.nextNode(), b).Error == "slow_down"
			})

			v.approveRequest(t, b)
			var won []tokenResponse
			for _, a := range v.sendConcurrently(t, 100, func(at *node) tokenResponse { return v.poll(t, at, b) }) {
				if a.status == http.StatusOK {
					won = append(won, a)
				} else if a.Error != "invalid_grant" {
					t.Errorf("%+v", a)
				}
			}
			require.Len(t, won, 1)
			require.NotEmpty(t, won[0].ID)

			a := v.refresh(t, v.nextNode(), won[0].Refresh)
			assert.Equal(t, http.StatusOK, a.status, "what came of it does not go on: %+v", a)
		})
	}

	t.Run("what a device's login writes", func(t *testing.T) {
		defer w.useSubtest(t)()
		before := v.countWrites(t)

		b := v.startDevice(t)
		v.poll(t, nodes[0], b)
		v.approveRequest(t, b)
		a := v.poll(t, nodes[1], b)
		require.Equal(t, http.StatusOK, a.status, "%+v", a)
		for range 5 {
			v.poll(t, v.nextNode(), b)
		}

		after := v.countWrites(t)
		want := map[string]int{"StartDevice": 1, "PollDevice": 1, "RecordAttempt": 1, "DecideDevice": 1, "Redeem": 1}
		for kind := range after {
			assert.Equal(t, want[kind], after[kind]-before[kind], kind)
		}
	})

	t.Run("the leader dies between the beginning and the tokens", func(t *testing.T) {
		defer w.useSubtest(t)()
		waits, allowed, backchannel := v.startDevice(t), v.startDevice(t), v.startBackchannel(t)
		v.approveRequest(t, allowed)

		old := w.awaitLeader(nodes...)
		rest := without(nodes, old)
		old.kill()
		v.nodes.Store(&rest)
		w.awaitLeader(rest...) // they have another

		a := v.poll(t, rest[0], allowed)
		assert.Equal(t, http.StatusOK, a.status, "what was allowed is lost: %+v", a)
		assert.Equal(t, "invalid_grant", v.poll(t, rest[1], allowed).Error, "it is good twice")
		for _, b := range []startResponse{waits, backchannel} {
			assert.Equal(t, "authorization_pending", v.poll(t, rest[0], b).Error, "what waits is lost")
			v.approveRequest(t, b)
			a := v.poll(t, rest[1], b)
			assert.Equal(t, http.StatusOK, a.status, "%+v", a)
		}

		old.run()
		w.awaitVoters(rest[0], 3)
		w.equalChecksums(nodes...)
	})
}
