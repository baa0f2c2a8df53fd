package loadgen

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestFixedSendsFormsInTurn checks that the forms are sent in turn, and that an incomplete response is a failure.
func TestFixedSendsFormsInTurn(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var seen []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		seen = append(seen, r.URL.RequestURI()+" "+r.Header.Get("Authorization")+" "+string(body))
		mu.Unlock()
		switch string(body) {
		case "live":
			_, _ = io.WriteString(w, `{ "active" : true }`)
		case "ended":
			_, _ = io.WriteString(w, `{"active":false}`)
		case "issued":
			_, _ = io.WriteString(w, `{"access_token":"x"}`)
		default:
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, `{"error":"invalid_request"}`)
		}
	}))
	defer s.Close()
	ask := func(active bool, forms ...string) (kinds []string) {
		f := Fixed{URL: s.URL + "/a/b?c=d", Authorization: "Basic eDp5", Active: active}
		for _, form := range forms {
			f.Forms = append(f.Forms, []byte(form))
		}
		workers, err := f.NewWorkers(t.Context(), 1)
		require.NoError(t, err)
		defer closeAll(workers)
		for n := range forms {
			kinds = append(kinds, workers[0].Do(uint64(n)).Kind)
		}
		return kinds
	}
	got := ask(true, "live", "ended", "issued", "other")
	assert.Equal(t, fmt.Sprint([]string{"", KindInactive, KindInactive, "400 invalid_request"}), fmt.Sprint(got), "introspection: %q", got)
	got = ask(false, "issued", "live")
	assert.Equal(t, fmt.Sprint([]string{"", KindNoToken}), fmt.Sprint(got), "issue: %q", got)
	require.Len(t, seen, 6)
	assert.Equal(t, "/a/b?c=d Basic eDp5 live", seen[0])
}

// TestFixedHidesWhatItSends checks that printing the workload does not reveal the secret in its form.
func TestFixedHidesWhatItSends(t *testing.T) {
	t.Parallel()
	f := Fixed{URL: "http://127.0.0.1:1/token", Authorization: "Basic c2VjcmV0", Forms: [][]byte{[]byte("client_secret=secret")}}
	text := fmt.Sprintf("%v %+v %#v", f, f, f)
	assert.NotContains(t, text, "secret")
	assert.NotContains(t, text, "c2VjcmV0")
	for _, bad := range []Fixed{{URL: f.URL}, {URL: "gopher://x", Forms: f.Forms}, {URL: "://", Forms: f.Forms}, f} {
		_, err := bad.NewWorkers(t.Context(), 1)
		require.Error(t, err, bad.URL)
		assert.NotContains(t, err.Error(), "c2VjcmV0", bad.URL)
	}
}
