package keymanagers_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// serve starts a server and a client for it.
func serve(t *testing.T, h http.HandlerFunc) (*keymanagers.HTTP, string) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return client(t, 0), s.URL
}

func client(t *testing.T, attempt time.Duration) *keymanagers.HTTP {
	out := outbound.New(outbound.Config{Loopback: true})
	t.Cleanup(out.Close)
	return keymanagers.NewHTTP(keymanagers.HTTPConfig{Name: "corp", Outbound: out, Attempt: attempt})
}

// TestOnlySafeCallsAreRetried checks that idempotent calls are retried. Other calls are retried only if the server
// reports that it did nothing.
func TestOnlySafeCallsAreRetried(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		call   keymanagers.Call
		status int
		after  string
		calls  int64
	}{
		{"a read that fails", keymanagers.Call{Method: http.MethodGet}, 503, "", 3},
		{"a creation that fails may have been done", keymanagers.Call{Method: http.MethodPost}, 503, "", 1},
		{"a creation that was throttled was not", keymanagers.Call{Method: http.MethodPost}, 429, "0", 3},
		{"a question in a POST", keymanagers.Call{Method: http.MethodPost, Repeatable: true}, 500, "", 3},
		{"what is refused stays refused", keymanagers.Call{Method: http.MethodPut}, 400, "", 1},
		{"nobody waits for an hour", keymanagers.Call{Method: http.MethodGet}, 429, "3600", 1},
		{"nor until next year", keymanagers.Call{Method: http.MethodGet}, 503, time.Now().AddDate(1, 0, 0).UTC().Format(http.TimeFormat), 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var calls atomic.Int64
			h, at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				calls.Add(1)
				if tt.after != "" {
					w.Header().Set("Retry-After", tt.after)
				}
				w.WriteHeader(tt.status)
			})

			tt.call.URL = at
			err := h.Do(t.Context(), tt.call, nil)

			e := new(keymanagers.Error)
			require.ErrorAs(t, err, &e)
			assert.Equal(t, tt.status, e.Status)
			assert.Equal(t, tt.calls, calls.Load())
		})
	}
}

// TestBreakerOpensOnlyForTheFailingServer checks that the circuit breaker opens only for the failing key manager.
func TestBreakerOpensOnlyForTheFailingServer(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	h, at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	})
	call := keymanagers.Call{Method: http.MethodPost, URL: at}
	for range 20 {
		require.ErrorIs(t, h.Do(t.Context(), call, nil), keymanagers.ErrUnreachable)
	}
	n := calls.Load()
	assert.GreaterOrEqual(t, n, int64(5))
	assert.LessOrEqual(t, n, int64(10))
	assert.ErrorContains(t, h.Do(t.Context(), call, nil), "tried again in", "the error doesn't say when")
	before := calls.Load()
	err := client(t, 0).Do(t.Context(), call, nil)
	require.Error(t, err, "another key manager is held back too")
	assert.Equal(t, before+1, calls.Load(), "another key manager is held back too")
}

// TestBreakerClosesAfterATrialCall checks that one trial call is allowed after the breaker's delay. Success closes the
// breaker, and failure restarts the delay. The client uses synctest's fake clock; the server runs outside the
// bubble.
func TestBreakerClosesAfterATrialCall(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	var calls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1); down.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(server.Close)

	faketime.RunInProcess(t, func(t *testing.T) {
		h := client(t, 0)
		ask := func() (reached, ok bool) {
			before := calls.Load()
			err := h.Do(t.Context(), keymanagers.Call{Method: http.MethodPost, URL: server.URL}, nil)
			return calls.Load() > before, err == nil
		}
		const longer = 13 * time.Second // longer than the breaker's delay plus jitter

		down.Store(true)
		for reached := true; reached; {
			reached, _ = ask()
		}

		<-time.After(longer)
		reached, _ := ask()
		assert.True(t, reached, "after the pause it is not tried")
		reached, _ = ask()
		assert.False(t, reached, "it failed again, and there is no pause")

		down.Store(false)
		reached, _ = ask()
		assert.False(t, reached, "the pause ends before its time")

		<-time.After(longer)
		for range 20 {
			reached, ok := ask()
			require.True(t, reached, "it is back")
			require.True(t, ok, "it is back")
		}
	})
}

// TestHangingServerExhaustsOnlyItsOwnSlots checks that a hanging server exhausts only its own key manager's
// capacity, and that further calls report this.
func TestHangingServerExhaustsOnlyItsOwnSlots(t *testing.T) {
	t.Parallel()
	arrived, leave := make(chan struct{}, 100), make(chan struct{})
	h, at := serve(t, func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-leave
	})

	done := make(chan error)
	const room = 16
	for range room {
		go func() { done <- h.Do(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at}, nil) }()
	}
	for range room {
		<-arrived
	}

	err := h.Do(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at}, nil)
	assert.ErrorIs(t, err, keymanagers.ErrBusy, "one more call")

	other := authz.WithPrincipal(t.Context(), authz.Principal{Tenant: "other"})
	go func() { done <- h.Do(other, keymanagers.Call{Method: http.MethodGet, URL: at}, nil) }()
	select {
	case <-arrived:
	case err := <-done:
		t.Fatalf("a call of another tenant: %v", err)
	}

	close(leave)
	for range room + 1 {
		err := <-done
		assert.NoError(t, err, "a call that was slow")
	}
}

// TestVendorErrorsBecomeOneLineWithoutSecrets checks that each vendor's error format becomes one short line without
// the call's secrets.
func TestVendorErrorsBecomeOneLineWithoutSecrets(t *testing.T) {
	t.Parallel()
	const hidden = "s3cr3t-of-mine"
	for _, tt := range []struct {
		body, want string
		status     int
		kind       error
	}{
		{`{"error":"invalid_redirect_uri","error_description":"Not a URI"}`, "invalid_redirect_uri: Not a URI", 400, keymanagers.ErrRefused},
		{`{"errorMessage":"Client x already exists"}`, "Client x already exists", 409, keymanagers.ErrRefused},
		{`{"errorCode":"E0000001","errorSummary":"Api validation failed","errorCauses":[{"errorSummary":"grant_types: no"}]}`, "E0000001: Api validation failed: grant_types: no", 400, keymanagers.ErrRefused},
		{`{"error":{"code":"Authorization_RequestDenied","message":"Insufficient privileges"}}`, "Authorization_RequestDenied: Insufficient privileges", 403, keymanagers.ErrCredentials},
		{`{"error":"invalid_client"}`, "invalid_client", 400, keymanagers.ErrCredentials},
		{`{"code":404,"reason":"Not Found","message":"gone"}`, "Not Found: gone", 404, keymanagers.ErrNoClient},
		{`{"title":"Nope","detail":"` + hidden + ` is \u0007 wrong,\n try eyJhbGciOiJub25lIn0.eyJhIjoxfQ.x"}`, "Nope: … is wrong, try …", 422, keymanagers.ErrRefused},
		{`<html>` + hidden, "", 400, keymanagers.ErrRefused},
		{`{"password":"of the inside"}`, "", 400, keymanagers.ErrRefused},
		{`{"message":"` + strings.Repeat("é", 500) + `"}`, strings.Repeat("é", 300) + "…", 400, keymanagers.ErrRefused},
	} {
		h, at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			_, _ = w.Write([]byte(tt.body))
		})

		for _, call := range []keymanagers.Call{
			{Method: http.MethodPost, Form: url.Values{"client_secret": {hidden}}},
			{Method: http.MethodPut, JSON: map[string]any{"client": []any{map[string]any{"secret": hidden}}}},
			{Method: http.MethodGet, Auth: keymanagers.BasicAuth("me", hidden)},
			{Method: http.MethodGet, Auth: keymanagers.BearerAuth(hidden)},
		} {
			call.URL = at + "/clients?secret=" + hidden
			err := h.Do(t.Context(), call, nil)

			e := new(keymanagers.Error)
			require.ErrorAs(t, err, &e, tt.body)
			assert.Equal(t, tt.want, e.Detail, tt.body)
			assert.ErrorIs(t, err, tt.kind, tt.body)
			text := err.Error()
			assert.NotContains(t, text, hidden)
			assert.Contains(t, text, `"corp"`)
			assert.Contains(t, text, call.Method+" "+at+"/clients")
		}
	}
}

func TestEscapedSecretsAreRedacted(t *testing.T) {
	t.Parallel()
	const secret = "top/se+cret =é"
	for _, echo := range []string{
		url.QueryEscape(secret), url.PathEscape(secret), url.QueryEscape(url.QueryEscape(secret)), "top%2fse%2bcret%20%3d%c3%a9",
		`top\/se+cret \u003d\u00e9`, "top&#x2F;se&#43;cret =&eacute;", secret,
	} {
		h, at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			_ = json.NewEncoder(w).Encode(map[string]string{"error_description": "bad " + echo + " here"})
		})
		for _, auth := range []keymanagers.Auth{keymanagers.BearerAuth(secret), keymanagers.BasicAuth("me", url.QueryEscape(secret))} {
			assert.ErrorContains(t, h.Do(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at, Auth: auth}, nil), "bad … here", echo)
		}
	}
}

// TestExpiredTokenIsReplacedOnce checks that an expired token is replaced once, and that a second rejection is returned.
func TestExpiredTokenIsReplacedOnce(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	h, at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		if r.Header.Get("Authorization") != "Bearer 2" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	auth := func(_ context.Context, staleHeader string) (string, error) {
		if staleHeader == "" {
			return "Bearer 1", nil
		}
		return "Bearer 2", nil
	}
	err := h.Do(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at, Auth: auth}, nil)
	require.NoError(t, err)
	assert.EqualValues(t, 2, calls.Load())
	err = h.Do(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at, Auth: keymanagers.BearerAuth("1")}, nil)
	assert.ErrorIs(t, err, keymanagers.ErrCredentials)
	assert.EqualValues(t, 3, calls.Load())
}

// TestPagingStaysOnTheServerAndEnds checks pagination by body field and Link header. It must stay on the same
// server and terminate.
func TestPagingStaysOnTheServerAndEnds(t *testing.T) {
	t.Parallel()
	h, at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		page := r.URL.Query().Get("page")
		next := map[string]string{"": "1", "1": "2"}[page]
		switch r.URL.Path {
		case "/link":
			if next != "" {
				w.Header().Add("Link", fmt.Sprintf(`<http://%s/link?page=1>; rel="self", <http://%s/link?page=%s>; rel="next"`, r.Host, r.Host, next))
			}
		case "/elsewhere":
			w.Header().Set("Link", `<http://0.0.0.0:0/>; rel="next"`)
		case "/round":
			w.Header().Set("Link", `<http://`+r.Host+`/round>; rel=next`)
		}
		if next != "" && r.URL.Path == "/body" {
			next = "http://" + r.Host + "/body?page=" + next
		}
		_ = json.NewEncoder(w).Encode(map[string]string{"page": page, "next": next})
	})

	for path, want := range map[string]int{"/link": 3, "/body": 3, "/elsewhere": 0, "/round": 0} {
		pages := 0
		err := h.ReadPages(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at + path}, func(body []byte) (string, error) {
			pages++
			var page struct{ Next string }
			err := json.Unmarshal(body, &page)
			if path != "/body" {
				page.Next = ""
			}
			return page.Next, err
		})
		if want == 0 {
			assert.ErrorIs(t, err, keymanagers.ErrBadResponse, path)
		} else if assert.NoError(t, err, path) {
			assert.Equal(t, want, pages, path)
		}
	}

	stop := errors.New("enough")
	err := h.ReadPages(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: at + "/link"},
		func([]byte) (string, error) { return "", stop })
	assert.ErrorIs(t, err, stop, "a reader that stops")
}

// TestBlockedAddressGivesItsOwnError checks that a blocked address gives a specific error.
func TestBlockedAddressGivesItsOwnError(t *testing.T) {
	t.Parallel()
	err := client(t, 0).Do(t.Context(), keymanagers.Call{Method: http.MethodGet, URL: "https://0.0.0.0:0/"}, nil)
	assert.ErrorIs(t, err, outbound.ErrAddress)
	assert.ErrorIs(t, err, keymanagers.ErrUnreachable)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err = client(t, 0).Do(ctx, keymanagers.Call{Method: http.MethodGet, URL: "http://127.0.0.1:1/"}, nil)
	assert.ErrorIs(t, err, context.Canceled, "a caller that has gone")
}

func TestOneFailingActionCountsOnce(t *testing.T) {
	t.Parallel()
	h, at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	for range 2 {
		require.ErrorIs(t, h.Do(t.Context(), keymanagers.Call{Method: http.MethodPut, URL: at}, nil), keymanagers.ErrUnreachable)
	}

	assert.NoError(t, h.Do(t.Context(), keymanagers.Call{Method: http.MethodPost, URL: at}, nil))
}
