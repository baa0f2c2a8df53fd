package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestMovedTokenEndpointNeedsConfirmation covers a provider whose metadata moves the token endpoint to another server. The
// client secret is sent there only after someone who knows it confirms the move.
func TestMovedTokenEndpointNeedsConfirmation(t *testing.T) {
	t.Parallel()

	var endpoint atomic.Value
	var issuer string
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if !strings.HasSuffix(r.URL.Path, "/.well-known/openid-configuration") {
			_, _ = w.Write([]byte(`{"keys":[]}`))
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"issuer": issuer, "authorization_endpoint": issuer + "/authorize", "token_endpoint": endpoint.Load(), "jwks_uri": issuer + "/jwks",
		})
	}))
	t.Cleanup(provider.Close)
	issuer = provider.URL
	endpoint.Store("http://127.0.0.1:1/token") // on another host from the start, as at Google

	s := newFixture(t)
	s.create("identity-providers", map[string]any{"name": "corp", "issuer": issuer, "client_id": "us", "client_secret": "wrench"})

	check := func() (ok bool) {
		t.Helper()
		status, text := statusAndBody(s.Send("POST", "/admin/v1/identity-providers/corp/check", nil))
		var steps []struct {
			Step string
			OK   bool
		}
		err := json.Unmarshal([]byte(text), &steps)
		require.NoError(t, err, "%d %s", status, text)
		require.Equal(t, http.StatusOK, status, "%d %s", status, text)

		for _, one := range steps {
			if one.Step == "client secret" {
				return one.OK
			}
		}
		t.Fatalf("the check says nothing of the secret: %s", text)
		return false
	}

	assert.True(t, check(), "the secret may not go where it was given for")

	endpoint.Store("http://127.0.0.1:1/v2/token")
	assert.True(t, check(), "a new path at the same server needs the secret again")

	endpoint.Store("http://127.0.0.1:2/token")
	assert.False(t, check(), "the secret would go to another server")
}

// TestKeyManagerSecretIsBoundToPaths checks that a secret cannot move to another realm of its host.
func TestKeyManagerSecretIsBoundToPaths(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	const path = "/admin/v1/key-managers/acme"
	b.Await(200, "PATCH", path, `{"description":"no new URL"}`)
	for _, change := range []string{`"issuer":"$"`, `"endpoints":{"token":"$/token"}`, `"endpoints":{"introspect":"$/introspect"}`} {
		change = strings.ReplaceAll(change, "$", b.partners["acme"].URL+"/other")
		status, body := statusAndBody(b.Send("PATCH", path, "{"+change+"}"))
		assert.Equal(t, 4, status/100, "%s: %d", change, status)
		assert.Contains(t, body, "connection.client_secret", change)
		b.Await(200, "PATCH", path, "{"+change+`,"connection":{"client_secret":"again"}}`)
	}
}
