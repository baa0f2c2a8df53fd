package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// selectAPIByPath returns the nginx changes from docs/guides/apis/apis.md, for APIs that are named after their numbers.
func selectAPIByPath(count int) []string {
	var paths strings.Builder
	for i := range count {
		fmt.Fprintf(&paths, "        ~^/api-%d/ api-%[1]d;\n", i)
	}
	const server = "    server {\n        listen"
	return []string{
		server, "    map $uri $api_of_path {\n        default \"no\\tAPI\";\n" + paths.String() + "    }\n\n" + server,
		`set               $keyraft_api      "";`, "set $keyraft_api $api_of_path;",
	}
}

// TestKeyManagersBehindNginx runs nginx and the gateway with a thousand APIs and three third-party key
// managers that issue opaque tokens. Disabling one under load must reject all its tokens and no others.
func TestKeyManagersBehindNginx(t *testing.T) {
	testsuite.Join(t, "nginx")
	t.Parallel()

	bin := testsuite.Program(t, "nginx", "nginx-light")
	w, n := startSingleNode(t)

	tokens := map[string][]string{}
	for i, one := range [][3]string{
		{"acme", "reference", "at_acme."}, {"globex", "custom", "[0-9a-f]{32}"}, {"initech", "custom", "INI-[A-Z]{4}-[0-9]+"},
	} {
		name, pattern := one[0], one[2]
		if one[1] == "reference" {
			pattern = `at_acme\..+`
		}
		p := testpeer.NewIssuer(t, name, pattern)
		w.adminWrite(n, http.MethodPost, "key-managers", p.KeyManager(map[string]any{"order": i + 1, "kind": one[1], "value": one[2]}))
		tokens[name] = []string{[]string{"at_acme.1", "0123456789abcdef0123456789abcdef", "INI-ABCD-7"}[i], p.Token("k1", nil)}
	}

	for i := range 1000 {
		api := map[string]any{"name": fmt.Sprint("api-", i), "context": fmt.Sprint("/api-", i), "subscription": "open"}
		api["open_to"], api["any_audience"] = []string{"acme", "globex", "initech"}, true
		if i == 7 {
			api["open_to"] = []string{"globex"}
			api["key_managers"] = []string{"globex"}
			api["operations"] = []any{map[string]any{"method": "GET", "path": "/orders/{id}", "scopes": []string{"read"}}}
		}
		w.adminWrite(n, http.MethodPost, "apis", api)
	}
	w.adminWrite(n, http.MethodPost, "apis", map[string]any{"name": "unlisted", "subscription": "open"})

	g, api := w.startGateway("gw1", []*node{n}), newUpstream(t)
	front := "http://" + w.startNginx(bin, strings.TrimPrefix(g.Base, "http://"), api.Listener.Addr().String(), selectAPIByPath(1000)...)
	at := func(i int) string { return fmt.Sprintf("%s/api-%d/orders/5", front, i%1000) }

	for name, both := range tokens {
		for _, token := range both {
			w.await("a token of "+name, func(context.Context) error {
				if status, header, _ := w.get(at(999), token, nil); status != http.StatusOK {
					return fmt.Errorf("status %d: %s", status, header.Get("X-Keyraft-Reason"))
				}
				return nil
			})
		}
	}

	for _, tt := range []struct{ name, path, token, reason string }{
		{"an API that takes this key manager", "/api-7/orders/5", tokens["globex"][0], ""},
		{"an API that does not", "/api-7/orders/5", tokens["acme"][0], "key_manager_not_at_api"},
		{"the same API by a detour", "/api-8/../api-7/orders/5", tokens["acme"][0], "key_manager_not_at_api"},
		{"the same API in other letters", "/%61pi-7/orders/5", tokens["acme"][0], "key_manager_not_at_api"},
		{"an operation that it has not", "/api-7/admin", tokens["globex"][1], "unknown_operation"},
		{"no API", "/", tokens["globex"][0], "unknown_api"},
		{"an API that nginx does not list", "/unlisted/orders/5", tokens["globex"][0], "unknown_api"},
		{"nobody's format", "/api-8/orders/5", "0123", "malformed"},
	} {
		req := must(http.NewRequestWithContext(w.stepContext(), http.MethodGet, front, nil))(t)
		req.URL.Opaque = strings.TrimPrefix(front, "http:") + tt.path // as it is written
		req.Header.Set("Authorization", "Bearer "+tt.token)
		resp := must(w.http.Do(req))(t)
		_ = resp.Body.Close() // only the headers matter

		got := resp.Header.Get("X-Keyraft-Reason")
		assert.Equal(t, tt.reason, got, "%s: %d", tt.name, resp.StatusCode)
		assert.Equal(t, tt.reason == "", resp.StatusCode == http.StatusOK, "%s: %d %q", tt.name, resp.StatusCode, tt.reason)
	}

	w.disableUnderLoad(n, at, tokens)
}

// adminWrite sends an admin API write for the default tenant.
func (w *testEnv) adminWrite(n *node, method, path string, body any) {
	w.t.Helper()
	require.NoError(w.t, n.Write(w.stepContext(), method, "/admin/v1/"+path, body, nil), "%s %s", method, path)
}

// disableUnderLoad disables acme while the others' tokens are used.
func (w *testEnv) disableUnderLoad(n *node, at func(int) string, tokens map[string][]string) {
	w.t.Helper()

	ctx, stop := context.WithCancel(w.t.Context())
	var workers sync.WaitGroup
	var served, failed atomic.Int64
	for _, name := range []string{"globex", "initech"} {
		workers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				status, err := w.getStatus(ctx, at(8+i%900), tokens[name][i%2]) // all APIs except api-7 accept these tokens
				if ctx.Err() == nil && (err != nil || status != http.StatusOK) {
					failed.Add(1)
				}
				served.Add(1)
			}
		})
	}

	w.adminWrite(n, http.MethodPatch, "key-managers/acme", map[string]any{"enabled": false})
	done := time.Now()
	for _, token := range tokens["acme"] {
		w.await("the gateway to refuse acme", func(context.Context) error {
			if status, _, _ := w.get(at(1), token, nil); status != http.StatusUnauthorized {
				return fmt.Errorf("status %d", status)
			}
			return nil
		})
	}
	w.t.Logf("refused %s after the answer that disabled it", time.Since(done))

	for i := range 1000 {
		status, header, _ := w.get(at(i), tokens["acme"][i%2], nil)
		require.Equal(w.t, http.StatusUnauthorized, status, "a token of the disabled key manager at API %d", i)
		require.Equal(w.t, "key_manager_disabled", header.Get("X-Keyraft-Reason"), "a token of the disabled key manager at API %d", i)
	}

	stop()
	workers.Wait()
	w.t.Logf("%d requests with tokens of the others", served.Load())
	assert.LessOrEqual(w.t, failed.Load(), int64(0))
	assert.NotZero(w.t, served.Load())
}
