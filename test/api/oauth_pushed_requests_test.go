package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLargestPushedRequestCompletesLogin checks that login works with the largest allowed pushed request. A request with
// one more byte is rejected with a reason.
func TestLargestPushedRequestCompletesLogin(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	var scopes []string
	for i := range 200 {
		scopes = append(scopes, fmt.Sprintf("an_item_of_a_scope_%d", i))
	}
	s.patch("clients/web", 200, `{"scope":"`+strings.Join(scopes, " ")+`"}`)

	push := func(state int) (int, string) {
		t.Helper()
		form := authorizeForm("nonce", "", "state", strings.Repeat("s", state), "scope", strings.Join(scopes, " "))
		return statusAndBody(s.AsClient("web", s.secret).Send("POST", "/oauth2/par", form))
	}

	fits, over := 1, 2048 // maximum length of state in bytes
	for over-fits > 1 {
		middle := (fits + over) / 2
		if status, _ := push(middle); status == 201 {
			fits = middle
		} else {
			over = middle
		}
	}

	status, text := push(over)
	require.Equal(t, 413, status, "with %d bytes of state", over)
	require.Contains(t, text, `"error":"invalid_request"`, "with %d bytes of state", over)
	require.Contains(t, text, "8192", "with %d bytes of state", over)
	require.NotContains(t, text, "urn:", "with %d bytes of state", over)

	form := authorizeForm("nonce", "", "state", strings.Repeat("s", fits), "scope", strings.Join(scopes, " "))
	uri, _ := s.AsClient("web", s.secret).Await(201, "POST", "/oauth2/par", form).JSON["request_uri"].(string)
	p := s.Open(t, "/oauth2/authorize?"+url.Values{"client_id": {"web"}, "request_uri": {uri}}.Encode())
	if p.Status != 200 {
		t.Fatalf("%d, the request_uri has %d bytes: %.300s", p.Status, len(uri), p.Text)
	}
	if len(uri) < 8000 {
		t.Errorf("no more than %d bytes are taken", len(uri))
	}

	p = s.signIn(p)
	s.redeem(200, callbackParams(t, s.SubmitTo(t, p, "/consent", "decision", "allow")).Get("code"))
}
