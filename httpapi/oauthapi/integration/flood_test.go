package integration

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestFullHashingPoolSendsRetryAfter checks that a full hashing pool gives 503 with Retry-After.
func TestFullHashingPoolSendsRetryAfter(t *testing.T) {
	t.Parallel()
	var refusal *oauth.Error
	require.ErrorAs(t, oauthapi.TranslateError(fmt.Errorf("check a password: %w", seal.ErrBusy)), &refusal)
	assert.Equal(t, 503, refusal.Status())
	assert.GreaterOrEqual(t, refusal.RetryAfter(), 1)
}

// TestScanningFindsNothingAndWritesNothing checks that guessed tokens are found inactive by their
// format, tag or signature, without a write or cache entry. The tests of package tokens check that
// no lookup happens.
func TestScanningFindsNothingAndWritesNothing(t *testing.T) {
	t.Parallel()
	n := start(t)
	r := orders
	r.AccessTokenFormat = "opaque"
	secret := n.createClient(t, r)
	real := n.token(t, "orders", secret, "")

	index := n.view().Index()
	n.propose = func(c command.Command) error { return fmt.Errorf("%T was proposed", c) }
	for i := range 600 {
		raw := make([]byte, 44)
		rand.Read(raw)
		text := base64.RawURLEncoding.EncodeToString(raw)
		for _, token := range []string{
			real[:len(real)-1-i%40] + text[:1+i%40],                    // of the right length, another end
			real[:strings.IndexByte(real, '_')+1] + text,               // of the right form
			"eyJhbGciOiJFUzI1NiIsImtpZCI6ImsxIn0." + text + "." + text, // a JWT by its looks
			text,
		} {
			if token == real {
				continue
			}
			n.introspect(t, "orders", secret, token).wantInactive(t)
		}
	}

	if n.view().Index() != index {
		t.Errorf("scanning has written %d entries", n.view().Index()-index)
	}
	got := n.introspect(t, "orders", secret, real)
	assert.Equal(t, true, got.json["active"], "the real one is %s", got.text)
}

// TestGuessesAreLimited checks that introspection of guessed tokens is rate-limited, while real tokens
// can still be introspected.
func TestGuessesAreLimited(t *testing.T) {
	t.Parallel()
	first := start(t)
	first.limits.Guesses = 5
	n := serve(t, first.testEnv)
	secret := n.createClient(t, orders)
	opaque := orders
	opaque.ClientID = "opaque"
	opaque.AccessTokenFormat = "opaque"
	other := n.createClient(t, opaque)
	jwt, row := n.token(t, "orders", secret, ""), n.token(t, "opaque", other, "")

	guesses := []string{"x", testproof.Tamper(row), jwt[:len(jwt)-6] + "AAAAAA", row + "x", "kr1_"}
	for _, guess := range guesses {
		n.introspect(t, "orders", secret, guess).wantInactive(t)
	}

	for _, guess := range guesses {
		resp := n.introspect(t, "orders", secret, guess)
		assert.Equal(t, 429, resp.status, "%v %s", resp.header, resp.text)
		assert.Equal(t, "slow_down", resp.errorCode())
		assert.Equal(t, "60", resp.header.Get("Retry-After"))
	}

	resp := n.introspect(t, "orders", secret, jwt)
	assert.Equal(t, true, resp.json["active"], "its own token: %d %s", resp.status, resp.text)
	n.introspect(t, "orders", secret, row).wantInactive(t) // a real token of another client
	n.introspect(t, "opaque", other, "x").wantInactive(t)
	// gateways only forward the tokens they receive
	n.do(t, "POST", oauthapi.IntrospectPath, "token=x", "Authorization", "Bearer "+gatewayKey).expectStatus(t, 200, "")

	n.advanceClock(2 * time.Hour)
	for range 7 { // expired tokens do not count as guesses
		n.introspect(t, "orders", secret, jwt).wantInactive(t)
		n.introspect(t, "opaque", other, row).wantInactive(t)
	}
	n.introspect(t, "orders", secret, "x").wantInactive(t)
}

// TestPushedRequestsAreLimitedPerClient checks that only the flooding client gets 429 with Retry-After.
func TestPushedRequestsAreLimitedPerClient(t *testing.T) {
	t.Parallel()
	first := start(t)
	first.limits.Pushed = 3
	n := serve(t, first.testEnv)
	push := func(client string) *response {
		return n.do(t, "POST", oauthapi.PARPath, "response_type=code&scope=openid&redirect_uri=https%3A%2F%2Fapp.example%2Fcb&code_challenge_method=S256&code_challenge="+strings.Repeat("A", 43)+"&client_id="+client)
	}
	for _, id := range []string{"one", "two"} {
		n.createClient(t, clients.Registration{
			ClientID: id, AuthMethod: "none", Scope: "openid", GrantTypes: []string{"authorization_code"},
			RedirectURIs: []string{"https://app.example/cb"}, ResponseTypes: []string{"code"},
		})
	}
	for range 3 {
		push("one").expectStatus(t, 201, "")
	}
	resp := push("one")
	assert.Equal(t, 429, resp.status, "%v %s", resp.header, resp.text)
	assert.Equal(t, "slow_down", resp.errorCode())
	assert.Equal(t, "60", resp.header.Get("Retry-After"))
	push("two").expectStatus(t, 201, "")
	n.advanceClock(time.Minute)
	push("one").expectStatus(t, 201, "")
}
