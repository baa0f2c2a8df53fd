package keymanagers_test

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

func countUnanswered(ctx context.Context, h *keymanagers.HTTP, call keymanagers.Call) (n int, err error) {
	err = h.Do(keymanagers.OnUnansweredWrite(ctx, func() { n++ }), call, nil)
	return n, err
}

func TestUnansweredWriteIsReportedThoughItsRepetitionSucceeds(t *testing.T) {
	t.Parallel()
	write := keymanagers.Call{Method: http.MethodPut}

	for name, c := range map[string]struct {
		call  keymanagers.Call
		first http.Handler
		want  int
	}{
		"broken connection": {write, contract.AbortHandler(), 1},
		"bad gateway":       {write, contract.StatusHandler(502), 1},
		"gateway timeout":   {write, contract.StatusHandler(504), 1},
		"internal error":    {write, contract.StatusHandler(500), 1},
		"throttled":         {write, contract.StatusHandler(429), 0},
		"read":              {keymanagers.Call{Method: http.MethodGet}, contract.AbortHandler(), 0},
		"token request":     {keymanagers.Call{Method: http.MethodPost, Form: url.Values{}, Repeatable: true}, contract.AbortHandler(), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var calls atomic.Int64
			h, at := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if calls.Add(1) == 1 {
					c.first.ServeHTTP(w, r)
				}
			})
			c.call.URL = at

			got, err := countUnanswered(t.Context(), h, c.call)
			require.NoError(t, err)
			assert.Equal(t, c.want, got)
		})
	}
}

func TestAbandonedWriteIsReportedOnlyIfItMayHaveArrived(t *testing.T) {
	t.Parallel()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	h, at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		giveUp()
		contract.HangHandler().ServeHTTP(w, r)
	})
	got, err := countUnanswered(ctx, h, keymanagers.Call{Method: http.MethodPost, URL: "http://127.0.0.1:1"})
	require.ErrorIs(t, err, keymanagers.ErrUnreachable)
	assert.Zero(t, got)

	got, err = countUnanswered(ctx, h, keymanagers.Call{Method: http.MethodPost, URL: at})
	require.Error(t, err)
	assert.Equal(t, 1, got)
}
