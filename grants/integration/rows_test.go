package integration

import (
	"testing"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestAssertionFromBeforeRestoreIsRefused checks that only assertions issued after a restore are accepted. The
// backup may lack the record that an older one was used.
func TestAssertionFromBeforeRestoreIsRefused(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.OneTime = true })
	backup := w.Backup(t)
	used, unused := w.signAssertion(), w.signAssertion("jti", "unused")
	w.expectClaims(w.requestJWTBearer(used))
	w.Restore(t, backup)
	for what, text := range map[string]string{"that was used since": used, "that was not": unused} {
		out, err := w.requestJWTBearer(text)
		w.expectError("an assertion "+what, out, err, oauth.InvalidGrant)
	}
	w.AdvanceClock(2 * time.Second)
	w.expectClaims(w.requestJWTBearer(w.signAssertion("jti", "later")))
}

// TestIDTokenIsBoundToItsClient checks that permission to exchange tokens addressed to a client does not
// cover that client's ID tokens.
func TestIDTokenIsBoundToItsClient(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.createClient("front", func(r *clients.Registration) { r.ExchangeSubjects = []string{"app", api} })
	w.putDefaultConsent("app")
	w.putDefaultConsent("front")
	got := w.login("app", "openid read")
	out, err := w.requestToken("front", exchange, "subject_token", string(got.ID), "subject_token_type", idToken, "scope", "read")
	w.expectError("an ID token of another client", out, err, oauth.InvalidRequest)
	w.expectClaims(w.requestToken("app", exchange, "subject_token", string(got.ID), "subject_token_type", idToken, "scope", "read"))
}
