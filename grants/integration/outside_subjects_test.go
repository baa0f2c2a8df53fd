package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const pod = "system:serviceaccount:default:app"

// trustOutsider trusts one more issuer without local users. It returns a function that gets a token for a subject
// of that issuer, and returns the token's sub.
func (w *testEnv) trustOutsider(issuer string, change func(*state.TrustedIssuer)) func(subject string) any {
	p := newIDP(w.t, issuer)
	i := &state.TrustedIssuer{Tenant: "default", Issuer: issuer, Kind: "jwt", Jwks: p.jwks(), TokenExchange: true}
	if change != nil {
		change(i)
	}
	w.MustPropose(w.t, &command.PutTrustedIssuer{Issuer: i})
	return func(subject string) any {
		w.t.Helper()
		jwt := p.sign(w.t, map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims("iss", issuer, "sub", subject))
		sub := w.expectClaims(w.requestJWTBearer(jwt))["sub"]
		exchanged := w.expectClaims(w.requestToken("app", string(oauth.GrantTokenExchange), "subject_token",
			jwt, "subject_token_type", string(oauth.TypeJWT)))["sub"]
		assert.Equal(w.t, sub, exchanged, "the grant gives the sub %v, but an exchange %v", sub, exchanged)
		return sub
	}
}

func (w *testEnv) expectSub(got any, want string) {
	w.t.Helper()
	assert.Equal(w.t, want, got)
}

func TestASubjectBelongsToOneIssuer(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	acme, globex := w.trustOutsider("https://acme.example", nil), w.trustOutsider("https://globex.example", nil)
	w.expectSub(acme("1001"), "1001")
	w.expectSub(globex("1001"), "https://globex.example#1001")
	w.expectSub(globex("1002"), "1002")
	before := len(w.writes)
	w.expectSub(acme("1001"), "1001")
	w.expectSub(globex("1001"), "https://globex.example#1001")
	n := len(w.writes) - before
	assert.Zero(t, n, "%d writes for subjects that are known", n)
	w.expectSub(acme("https://globex.example#1001"), "https://acme.example#https://globex.example#1001")
	w.expectSub(acme("https://globex.example#unused"), "https://acme.example#https://globex.example#unused")

	w.MustPropose(t, &command.DeleteTrustedIssuer{Tenant: "default", Issuer: "https://acme.example"})
	w.expectSub(w.trustOutsider("https://later.example", nil)("1001"), "https://later.example#1001")
	moved := w.trustOutsider("https://new.acme.example", func(i *state.TrustedIssuer) { i.SharesSubjectsWith = "https://acme.example" })
	w.expectSub(moved("1001"), "1001")
	w.expectSub(moved("1002"), "https://acme.example#1002")
}

func TestBoundClaimsReserveSubjects(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	bind := func(pattern string) func(*state.TrustedIssuer) {
		return func(i *state.TrustedIssuer) {
			i.BoundClaims = []*state.BoundClaim{{Name: "sub", Patterns: []string{pattern}}}
		}
	}
	cluster, billing := w.trustOutsider("https://kubernetes.example",
		bind("system:serviceaccount:*")), w.trustOutsider("billing-app", bind("*"))
	w.expectSub(billing(pod), "billing-app#"+pod)
	w.expectSub(cluster(pod), pod)
	w.expectSub(w.trustOutsider("https://other.example", nil)("free"), "free")
}

func TestTwoIssuersRaceForASubject(t *testing.T) {
	t.Parallel()
	var w *testEnv
	raced := false
	w = newTestEnvWithHook(t, func(c command.Command) {
		if _, ok := c.(*command.ClaimSubject); ok && !raced {
			raced = true
			w.MustPropose(t, &command.ClaimSubject{Tenant: "default", Subject: "1001", Issuer: "https://acme.example"})
		}
	})
	w.createClient("app", func(*clients.Registration) {})
	w.expectSub(w.trustOutsider("https://globex.example", nil)("1001"), "https://globex.example#1001")
}

func TestAQualifiedNameCannotBeAsserted(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	acme, globex := w.trustOutsider("https://acme.example", nil), w.trustOutsider("https://globex.example", nil)
	acme("ann")
	w.expectSub(globex("ann"), "https://globex.example#ann")
	w.expectSub(globex("https://globex.example#ann"), "https://globex.example#https://globex.example#ann")

	w.MustPropose(t, &command.PutKeyManager{KeyManager: &state.KeyManager{
		Tenant: "default", Name: "okta", Type: "okta", Issuer: "https://okta.example", TokenType: "both",
	}})
	w.expectSub(acme("https://okta.example#ann"), "https://acme.example#https://okta.example#ann")
}

func TestClientRulesReserveSubjects(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	cluster := w.trustOutsider("https://kubernetes.example", func(i *state.TrustedIssuer) {
		i.ClientMapping = []*state.ClientRule{{ClientId: "app", BoundClaims: []*state.BoundClaim{{Name: "sub", Patterns: []string{pod}}}}}
	})
	w.expectSub(w.trustOutsider("billing-app", nil)(pod), "billing-app#"+pod)
	w.expectSub(cluster(pod), pod)
}
