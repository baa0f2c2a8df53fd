package api

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// tryTokenAs is tokenAs for other goroutines. It returns status 0 if the request fails.
func (e *grantsFixture) tryTokenAs(client string, pairs ...string) (status int, out map[string]any) {
	r, err := e.Do(e.AsClient(client, e.secrets[client]).NewRequest("POST", "/oauth2/token", newForm(pairs...)))
	if err != nil || r.JSON == nil {
		return 0, nil
	}
	return r.Status, r.JSON
}

// TestNothingSlipsThroughARevocation revokes a user or client during refreshes and exchanges. All resulting
// tokens must be invalid once the revocation returns.
func TestNothingSlipsThroughARevocation(t *testing.T) {
	t.Parallel()

	e := newGrantsFixture(t)
	for _, body := range []string{
		`{"subject":"` + e.alice + `"}`, `{"client_id":"every"}`, `{"application":"shop"}`, `{"subject":"alice"}`, `{"all":true}`,
	} {
		first := e.obtainTokens(e.newBrowser(), "every")
		access, _ := first["access_token"].(string)
		refresh, _ := first["refresh_token"].(string)

		var revoked atomic.Bool
		var mu sync.Mutex
		got := []any{access}
		var work, busy sync.WaitGroup
		run := func(next func() (int, map[string]any)) {
			busy.Add(1)
			work.Go(func() {
				for n, late := 0, false; !late; n++ {
					late = revoked.Load()
					status, answer := next()
					if n == 2 {
						busy.Done()
					}
					if status != http.StatusOK {
						if n < 2 {
							busy.Done()
						}
						return
					}
					mu.Lock()
					got = append(got, answer["access_token"])
					mu.Unlock()
				}
				t.Errorf("%s: a worker got a token after the revocation", body)
			})
		}

		run(func() (int, map[string]any) {
			status, answer := e.tryTokenAs("every", "grant_type", "refresh_token", "refresh_token", refresh)
			if next, ok := answer["refresh_token"].(string); ok {
				refresh = next
			}
			return status, answer
		})
		run(func() (int, map[string]any) {
			return e.tryTokenAs("gate", "grant_type", "urn:ietf:params:oauth:grant-type:token-exchange", "subject_token", access,
				"subject_token_type", "urn:ietf:params:oauth:token-type:access_token")
		})

		busy.Wait()
		e.Await(200, "POST", "/admin/v1/revocations", body)
		revoked.Store(true)
		work.Wait()

		require.GreaterOrEqual(t, len(got), 5, body)
		for _, token := range got {
			if e.isActive(token) {
				t.Errorf("%s: one of %d tokens is good yet", body, len(got))
			}
		}
	}
}
