package keymanagers_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestLastKeysStayWhileTheServerFails checks that new keys are loaded, and that the last keys stay in use while the
// server returns no key set. One without usable keys withdraws them.
func TestLastKeysStayWhileTheServerFails(t *testing.T) {
	t.Parallel()
	publishes := func(id string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","use":"sig","alg":"EdDSA","kid":%q,"x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`, id)
		}
	}
	var current atomic.Value
	current.Store(publishes("k1"))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { current.Load().(http.HandlerFunc)(w, r) }))
	t.Cleanup(s.Close)
	out := outbound.New(outbound.Config{Loopback: true})
	t.Cleanup(out.Close)

	n := testnode.New(t, testnode.Options{})
	n.MustPropose(t, &command.PutKeyManager{
		KeyManager: &state.KeyManager{
			Tenant: "default", Name: "corp", Type: "oidc", Issuer: s.URL, CertificatesKind: keymanagers.CertificatesJWKS, Certificates: s.URL,
		},
	})
	keys := keymanagers.NewKeys(keymanagers.KeysConfig{
		View: n.View, Propose: n.Propose, Now: n.Now, Log: slog.New(slog.DiscardHandler),
		Fetch: func(ctx context.Context, _ *state.View, m *state.KeyManager, limit int64) ([]byte, error) {
			return out.Get(ctx, keymanagers.KeysURL(m), limit)
		},
	})
	question, err := json.Marshal([2]string{"default", "corp"})
	require.NoError(t, err)
	look := func(want string) error {
		t.Helper()
		n.AdvanceClock(10 * time.Minute) // nobody has looked for a while
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
		defer cancel()
		_, err := keys.HandleRefresh(ctx, "", question)
		actual := n.FSM.View().KeyManagerKeys("default", "corp")
		assert.Contains(t, string(actual.GetJwks()), want)
		return err
	}
	require.NoError(t, look("k1"))
	for name, fault := range map[string]http.HandlerFunc{
		"500":     func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"429":     func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) },
		"a break": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"a redirect": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://0.0.0.0:0/", http.StatusFound)
		},
		"wrong JSON": respondJSON(`{"keys":[`),
		"no key set": respondJSON(`{"error":"maintenance"}`),
		"an endless one": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			for r.Context().Err() == nil {
				if _, err := w.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		},
	} {
		current.Store(fault)
		assert.Error(t, look("k1"), "%s: nobody is told", name)
	}
	current.Store(publishes("k2"))
	assert.NoError(t, look("k2"), "rotated")
	for _, withdrawn := range []string{`{"keys":[]}`, `{"keys":[{"kty":"oct","k":"c2VjcmV0","alg":"HS256","kid":"k1"}]}`} {
		current.Store(publishes("k2"))
		require.NoError(t, look("k2"))
		current.Store(respondJSON(withdrawn))
		assert.NoError(t, look(`"keys":[]`), withdrawn)
	}
}

func respondJSON(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, body)
	}
}
