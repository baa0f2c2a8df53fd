package api

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestACopyIsSilentUntilItIsResumed(t *testing.T) {
	t.Parallel()
	keyFile, key := filepath.Join(t.TempDir(), "seal.key"), seal.GenerateKey()
	require.NoError(t, os.WriteFile(keyFile, []byte(key.Encode()), 0o600))
	flags := map[string]string{"dev": "true", "seal-key-file": keyFile}

	var deliveries atomic.Int64
	crm := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { deliveries.Add(1) }))
	t.Cleanup(crm.Close)
	corp := testpeer.NewProvider(t)
	var backup, bob string
	t.Run("the original", func(t *testing.T) {
		admin := adminOf(t, apitest.Start(t, flags))
		admin.Expect(201, "POST", hooksPath, object{"name": "crm", "url": crm.URL, "events": []string{"*"}})
		admin.Expect(201, "POST", "/admin/v1/identity-providers", object{
			"name": "corp", "issuer": corp.URL, "client_id": "keyraft", "signals": streamBy("poll"),
		})
		bob = admin.Expect(201, "POST", "/admin/v1/users", object{
			"username": "bob", "imported": object{"links": []object{{"provider": "corp", "subject": "bob"}}},
		}).Field("id")
		testwait.Until(t, "the original polls", func() bool { return corp.State().Polls > 0 })
		backup = admin.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	})
	polls, delivered := corp.State().Polls, deliveries.Load()

	leaving := (&signalFixture{corp: corp}).event("k1", accountDisabled, nil)
	corp.Change(func(s *testpeer.ProviderState) { s.Queue["leaving"] = leaving })

	restore := func(query string) *Client {
		c := adminOf(t, apitest.Start(t, flags))
		c.Expect(200, "POST", "/admin/v1/cluster/snapshot?foreign=true"+query, backup, "Content-Type", "application/octet-stream")
		return c
	}
	rehearsal := restore("")
	rehearsal.Await(201, "POST", "/admin/v1/clients", object{"client_id": "tried"})
	assert.Contains(t, rehearsal.Expect(200, "GET", "/admin/v1/cluster/status", nil).Body, "keyraft operator resume")

	// Another cluster's jobs show how long the copy's would have needed.
	yardstick := newSignalFixture(t, object{"signals": streamBy("poll")})
	testwait.Until(t, "three polls", func() bool { return yardstick.corp.State().Polls > 2 })
	assert.Equal(t, polls, corp.State().Polls)
	assert.Equal(t, delivered, deliveries.Load())

	rehearsal.Expect(200, "POST", "/admin/v1/cluster/resume", nil)
	testwait.Until(t, "it acts", func() bool { return corp.State().Polls > polls && deliveries.Load() > delivered })
	testwait.Until(t, "the event that has waited takes effect", func() bool {
		return rehearsal.Await(200, "GET", "/admin/v1/users/"+bob, nil).JSON["enabled"] == false
	})
	for _, c := range []*Client{rehearsal, restore("&replace=true")} {
		assert.NotContains(t, c.Await(200, "GET", "/admin/v1/cluster/status", nil).Body, "keyraft operator resume")
	}
}

func TestOnlyACommandChangesAConfiguredIssuer(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"dev": "true", "data-dir": t.TempDir(), "issuer": "https://login.example"}
	t.Run("the first start", func(t *testing.T) { apitest.Start(t, flags) })

	flags["issuer"] = "https://staging.example"
	admin := adminOf(t, apitest.Start(t, flags))
	issuer := func() string {
		return admin.Expect(200, "GET", "/.well-known/openid-configuration", nil).Field("issuer")
	}
	assert.Equal(t, "https://login.example", issuer())
	assert.Contains(t, admin.Expect(200, "GET", "/admin/v1/cluster/status", nil).Body, "keyraft operator set-issuer")

	assert.Contains(t, admin.Expect(400, "POST", "/admin/v1/cluster/issuer", object{"issuer": "https://a.example/"}).Body, "remove the slash")
	admin.Expect(200, "POST", "/admin/v1/cluster/issuer", object{"issuer": "HTTPS://Staging.example:443"})
	assert.Equal(t, "https://staging.example", issuer())
	assert.NotContains(t, admin.Expect(200, "GET", "/admin/v1/cluster/status", nil).Body, "set-issuer")
	assert.Contains(t, admin.Expect(200, "GET", "/admin/v1/audit", nil).Body, `"issuer"`)
}

// checkCopyAndIssuer calls the routes that change a whole cluster at a node of its own.
func (h *openAPISuite) checkCopyAndIssuer() {
	own := *h
	own.node = apitest.StartDev(h.t)
	own.checkAdmin("POST", "cluster/resume", nil, 200)
	own.checkAdmin("POST", "cluster/resume", object{"unknown": true}, 400)
	own.checkAdmin("POST", "cluster/issuer", object{"issuer": "login"}, 400)
	own.checkAdmin("POST", "cluster/issuer", object{"issuer": "https://login.example"}, 200)
}
