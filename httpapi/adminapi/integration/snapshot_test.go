package integration

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestADownloadEndsWithItsCallersToken(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for i := range 400 { // more than the connection buffers
		uris := make([]string, 20)
		for j := range uris {
			uris[j] = "https://app.example/" + rand.Text()
		}
		w.mustApply(&command.PutClient{Client: &state.Client{Tenant: "default", Id: fmt.Sprint("c", i), RedirectUris: uris}})
	}
	token := w.expectJSON(201, "POST", "/admin/v1/admin-tokens", `{"name":"job","backup_only":true}`)
	download := func(meanwhile func()) error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://node/admin/v1/cluster/snapshot", nil)
		require.NoError(t, err)
		request.Header.Set("Authorization", fmt.Sprint("Bearer ", token["token"]))
		response, err := w.http.Do(request)
		require.NoError(t, err)
		defer response.Body.Close()
		require.Equal(t, 200, response.StatusCode)
		meanwhile()
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}
	assert.NoError(t, download(func() { w.mustCreateUser(alice) }))
	assert.Error(t, download(func() { w.call("DELETE", fmt.Sprint("/admin/v1/admin-tokens/", token["id"]), "") }))
}

func TestALaggingNodeRechecksTheCallerAtAnUploadsLastByte(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	token := w.expectJSON(201, "POST", "/admin/v1/admin-tokens", `{"name":"thief"}`)
	w.onRestore = func() {
		lag := w.fsm.View()
		w.call("DELETE", fmt.Sprint("/admin/v1/admin-tokens/", token["id"]), "")
		w.lagging.Store(lag)
	}
	got := w.call("POST", "/admin/v1/cluster/snapshot", "backup",
		"Authorization", fmt.Sprint("Bearer ", token["token"]), "Content-Type", "application/octet-stream")
	assert.Equal(t, 401, got.status)
	assert.Empty(t, w.calls, "the cluster has restored it")
}
