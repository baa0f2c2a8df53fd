package integration

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// newWorkloadEnv trusts an issuer of workloads. Its tokens belong to the client "jobs", which has no secret.
func newWorkloadEnv(t testing.TB) *testEnv {
	w := newTestEnv(t)
	w.createWorkloadClient("jobs")
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser, i.ClientId = false, "jobs" })
	return w
}

func (w *testEnv) createWorkloadClient(id string) {
	w.createClient(id, func(r *clients.Registration) { r.AuthMethod = string(oauth.AuthWorkloadJWT) })
}

// requestWithoutSecret sends a token request that has no Authorization header.
func (w *testEnv) requestWithoutSecret(grant string, pairs ...string) (*grants.Response, error) {
	f := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		f.Add(pairs[i], pairs[i+1])
	}
	credentials := clients.Request{
		Tenant: "default", ID: f.Get("client_id"), Assertion: f.Get("client_assertion"), AssertionType: f.Get("client_assertion_type"),
	}
	out := new(grants.Response)
	return out, w.svc.Pipeline.Token(w.requestContext(), w.FSM.View(),
		&grants.Request{Credentials: credentials, GrantType: grant, Scope: f.Get("scope"), Form: form(f), Proof: w.proof}, out)
}

// workloadWay is one way for a workload to present its JWT.
type workloadWay struct {
	grant   string
	params  []string // the last one is the name of the parameter with the JWT
	refused oauth.Code
}

var workloadWays = map[string]workloadWay{
	"as a grant":     {jwtBearer, []string{"assertion"}, oauth.InvalidGrant},
	"in an exchange": {exchange, []string{"subject_token_type", plainJWT, "subject_token"}, oauth.InvalidRequest},
	"as a client assertion": {"client_credentials",
		[]string{"client_assertion_type", oauth.ClientAssertionJWT, "client_assertion"}, oauth.InvalidClient},
}

func (y workloadWay) send(w *testEnv, jwt string, more ...string) (*grants.Response, error) {
	return w.requestWithoutSecret(y.grant, append(append(more, y.params...), jwt)...)
}

func forEachWay(t *testing.T, test func(t *testing.T, w *testEnv, way workloadWay)) {
	for name, way := range workloadWays {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newWorkloadEnv(t), way)
		})
	}
}

// TestAWorkloadGetsItsTokenAgain checks that a JWT needs no client beside it, works after a
// restart and without a jti, and gives no token that outlives it.
func TestAWorkloadGetsItsTokenAgain(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		ends := w.Now().Unix() + 300
		jwt := w.signAssertion("sub", "job", "jti", nil, "exp", float64(ends)+0.5)
		for _, more := range [][]string{nil, nil, {"client_id", "jobs"}} {
			out, err := way.send(w, jwt, more...)
			c := w.expectClaims(out, err)
			assert.Equal(t, "jobs", c["client_id"])
			assert.Equal(t, float64(ends), c["exp"])
			assert.LessOrEqual(t, out.ExpiresIn, int64(300))
			assert.Empty(t, out.Refresh)
			w.AdvanceClock(100 * time.Second)
		}
		out, err := way.send(w, jwt)
		w.expectError("at its exp", out, err, way.refused)
	})
}

// TestOneTimeCoversEveryUseOfAJWT checks that one_time goes by the jti and covers every use of a JWT.
func TestOneTimeCoversEveryUseOfAJWT(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, first workloadWay) {
		w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.OneTime = true })
		jwt := w.signAssertion("sub", "job")
		w.expectClaims(first.send(w, jwt))
		for name, way := range workloadWays {
			out, err := way.send(w, jwt)
			w.expectError("again "+name, out, err, way.refused)
		}
		_, err := first.send(w, w.signAssertion("sub", "job", "jti", nil))
		assert.ErrorIs(t, err, first.refused, "without a jti")
		assert.ErrorContains(t, err, "jti", "without a jti")
	})
}

// TestTheRulesOfAnIssuerHoldInEveryWay checks that no way to present a JWT skips a rule of its issuer.
func TestTheRulesOfAnIssuerHoldInEveryWay(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		w.createWorkloadClient("other")
		w.putTrustedIssuer(func(i *state.TrustedIssuer) {
			i.Scopes = []string{"read"}
			i.BoundClaims = []*state.BoundClaim{{Name: "sub", Patterns: []string{"job"}}}
		})

		good := w.signAssertion("sub", "job")
		assert.Equal(t, "read", w.expectClaims(way.send(w, good))["scope"])
		out, err := way.send(w, good, "scope", "write")
		w.expectError("a scope beyond the issuer's", out, err, oauth.InvalidScope)
		out, err = way.send(w, good, "client_id", "other")
		w.expectError("another client's id", out, err, oauth.InvalidClient)

		for name, jwt := range map[string]string{
			"a stranger's job": w.signAssertion("sub", "stranger"),
			"another audience": w.signAssertion("sub", "job", "aud", "https://vault.example"),
			"another key":      newIDP(t, w.idp.issuer).sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims("sub", "job")),
			"a logout token":   w.signAssertion("sub", "job", "events", map[string]any{}),
			"bound to a key":   w.signAssertion("sub", "job", "cnf", map[string]string{"jkt": "x"}),
		} {
			out, err := way.send(w, jwt)
			w.expectError(name, out, err, way.refused)
		}

		w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Disabled = true })
		out, err = way.send(w, good)
		w.expectError("a disabled issuer", out, err, way.refused)

		no := false
		w.createClient("unapproved", func(r *clients.Registration) { r.Approved = &no })
		w.createClient("disabled", func(r *clients.Registration) { r.Enabled = &no })
		for _, id := range []string{"unapproved", "disabled", "deleted", ""} {
			w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Disabled, i.ClientId, i.Clients = false, id, []string{"jobs"} })
			out, err = way.send(w, good)
			w.expectError("the client_id "+id, out, err, oauth.InvalidClient)
		}
	})
}

// TestWorkloadsGetOnlyTheirMappedClient checks that one issuer's workloads get different clients, and never each other's.
func TestWorkloadsGetOnlyTheirMappedClient(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		w.createWorkloadClient("billing")
		w.putTrustedIssuer(func(i *state.TrustedIssuer) {
			i.ClientMapping = []*state.ClientRule{
				{ClientId: "billing", BoundClaims: []*state.BoundClaim{{Name: "/kubernetes.io/namespace", Patterns: []string{"billing"}}}},
			}
		})
		pod := func(namespace string) string {
			return w.signAssertion("sub", "system:serviceaccount:"+namespace+":app", "kubernetes.io", map[string]any{"namespace": namespace})
		}
		for namespace, want := range map[string]string{"billing": "billing", "shop": "jobs"} {
			assert.Equal(t, want, w.expectClaims(way.send(w, pod(namespace)))["client_id"], namespace)
		}
		out, err := way.send(w, pod("shop"), "client_id", "billing")
		w.expectError("another namespace's client", out, err, oauth.InvalidClient)
	})
}

// TestASPIFFETokenNeedsNoIss checks that a JWT-SVID is trusted by the trust domain of its subject. Any other
// JWT without iss gets an error that says so.
func TestASPIFFETokenNeedsNoIss(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	w.MustPropose(t, &command.PutTrustedIssuer{Issuer: &state.TrustedIssuer{
		Tenant: "default", Issuer: "spiffe://example.org", Kind: "jwt", Jwks: w.idp.jwks(), ClientId: "jobs", TokenExchange: true,
		BoundClaims: []*state.BoundClaim{{Name: "sub", Patterns: []string{"spiffe://example.org/ns/prod/*"}}},
	}})
	svid := w.signAssertion("iss", nil, "sub", "spiffe://example.org/ns/prod/web")
	for name, way := range workloadWays {
		w.expectClaims(way.send(w, svid))
		out, err := way.send(w, w.signAssertion("iss", nil, "sub", "spiffe://example.org.evil/ns/prod/web"))
		w.expectError("another trust domain "+name, out, err, oauth.InvalidClient)
	}
	w.expectClaims(w.requestWithoutSecret("client_credentials", "client_assertion_type",
		oauth.ClientAssertionSPIFFE, "client_assertion", svid))
	w.createClient("app", func(*clients.Registration) {})
	nameless := w.signAssertion("iss", nil, "sub", "job")
	_, withClient := w.requestJWTBearer(nameless)
	_, withoutClient := w.requestWithoutSecret(jwtBearer, "assertion", nameless)
	for _, err := range []error{withClient, withoutClient} {
		assert.ErrorIs(t, err, oauth.InvalidGrant)
		assert.ErrorContains(t, err, "no iss claim")
	}
}

// TestWithoutAuthenticationOnlyTrustedJWTsAreExchanged checks that a public client can exchange a workload's JWT,
// but no stolen token of this server.
func TestWithoutAuthenticationOnlyTrustedJWTsAreExchanged(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	w.createClient("cli", func(r *clients.Registration) { r.AuthMethod, r.GrantTypes = "none", []string{exchange} })
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.ClientId, i.Clients = "", []string{"cli"} })
	way, jwt := workloadWays["in an exchange"], w.signAssertion("sub", "job")
	w.expectClaims(way.send(w, jwt)) // the only allowed client is public, so its id may be left out
	own, err := way.send(w, jwt, "client_id", "cli")
	w.expectClaims(own, err)
	out, err := way.send(w, string(own.Token), "client_id", "cli")
	w.expectError("a token of this server", out, err, oauth.UnauthorizedClient)
	out, err = way.send(w, jwt, "client_id", "cli", "actor_token", string(own.Token), "actor_token_type", access)
	w.expectError("an actor token", out, err, oauth.UnauthorizedClient)
}

// TestAUsersJWTAuthenticatesNoClient checks that a JWT which stands for a user never becomes the client.
func TestAUsersJWTAuthenticatesNoClient(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = true })
	out, err := workloadWays["as a client assertion"].send(w, w.signAssertion())
	w.expectError("map_to_user", out, err, oauth.InvalidClient)
}

func TestNoWayLetsAWorkloadPassForTheActorThatItsJWTNames(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		out, err := way.send(w, w.signAssertion("may_act", map[string]any{"sub": "another"}))
		w.expectError("may_act", out, err, way.refused)
	})
}

// TestSAMLAssertionNeedsNoClientAndLimitsLifetime checks that a SAML assertion needs no client beside it, and that neither
// token outlives the assertion.
func TestSAMLAssertionNeedsNoClientAndLimitsLifetime(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	w.trustSAML(func(i *state.TrustedIssuer) { i.MapToUser = true })
	assertion, ends := w.samlAssertion(), float64(w.Now().Unix()+300)
	out, err := w.requestWithoutSecret(samlBearer, "assertion", assertion, "scope", "openid read")
	c := w.expectClaims(out, err)
	assert.Equal(t, "jobs", c["client_id"])
	assert.Equal(t, ends, c["exp"])
	assert.Equal(t, ends, decodePayload(t, string(out.ID))["exp"])
	out, err = w.requestWithoutSecret(samlBearer, "assertion", assertion)
	w.expectError("a replay", out, err, oauth.InvalidGrant)
}

func TestAWorkloadHasTheSameAudiencesInEveryWay(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	for name, way := range workloadWays {
		for _, audience := range []string{testnode.Issuer, api} {
			claims := w.expectClaims(way.send(w, w.signAssertion("sub", "job"), "audience", audience))
			assert.Equal(t, audience, claims["aud"], name)
		}
		out, err := way.send(w, w.signAssertion("sub", "job"), "audience", "https://other.example")
		w.expectError(name, out, err, oauth.InvalidTarget)
	}
}

func TestAnIssuerMayNameOnlyItsOwnClient(t *testing.T) {
	t.Parallel()
	for _, issuer := range []string{"jobs", "https://platform.example"} {
		for _, name := range []string{"as a grant", "in an exchange"} {
			t.Run(issuer+" "+name, func(t *testing.T) {
				t.Parallel()
				w, way := newTestEnv(t), workloadWays[name]
				w.createWorkloadClient("jobs")
				w.createClient("other", func(*clients.Registration) {})
				w.idp.issuer = issuer
				w.putTrustedIssuer(func(i *state.TrustedIssuer) {
					i.MapToUser = false
					i.ClientId = "jobs"
					i.Scopes = []string{"read"}
					i.OneTime = true
				})
				jwt := w.signAssertion("sub", "jobs")
				issued := must(way.send(w, jwt))(t)
				claims := decodePayload(t, string(issued.Token))
				assert.Equal(t, "jobs", claims["sub"])
				assert.Equal(t, claims["jti"], claims["gid"], "the mark of a client's own token")
				assert.NotContains(t, claims, "act")
				assert.Equal(t, "read", issued.Scope)
				assert.EqualValues(t, 300, issued.ExpiresIn)

				out, err := way.send(w, jwt)
				w.expectError("a second use", out, err, way.refused)
				out, err = way.send(w, w.signAssertion("sub", "other"))
				w.expectError("another client as the subject", out, err, way.refused)
				for _, subject := range []string{"jobs", "other"} {
					out, err = w.requestToken("other", way.grant, append(slices.Clip(way.params), w.signAssertion("sub", subject))...)
					w.expectError("sent by another client", out, err, way.refused)
				}
				w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Disabled = true })
				assert.Nil(t, must(w.svc.Introspector.AccessToken(w.FSM.View(), string(issued.Token)))(t), "it ends with its issuer")
			})
		}
	}
}

func TestARememberedSignatureNeedsItsKey(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		jwt, other := w.signAssertion("sub", "job"), w.signAssertion("sub", "boss")
		w.expectClaims(way.send(w, jwt))
		dot, otherDot := strings.LastIndex(jwt, "."), strings.LastIndex(other, ".")
		for range 2 {
			_, err := way.send(w, jwt[:dot]+other[otherDot:])
			assert.ErrorIs(t, err, way.refused, "another signature")
			_, err = way.send(w, other[:otherDot]+jwt[dot:])
			assert.ErrorIs(t, err, way.refused, "other claims")
		}
		w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Jwks = newIDP(t, w.idp.issuer).jwks() })
		_, err := way.send(w, jwt)
		assert.ErrorIs(t, err, way.refused, "another key with the same kid")
	})
}

func TestNobodyIsToldToRaiseALimitBeyondItsMaximum(t *testing.T) {
	t.Parallel()
	forEachWay(t, func(t *testing.T, w *testEnv, way workloadWay) {
		for life, helps := range map[int64]bool{2 * 3600: true, 2 * 86_400: false} {
			_, err := way.send(w, w.signAssertion("sub", "job", "exp", w.Now().Unix()+life))
			require.ErrorContains(t, err, "shorten")
			assert.Equal(t, helps, strings.Contains(err.Error(), "max_lifetime"), err)
		}
	})
}

// TestAStoppedJWTAuthenticatesNoClient starts a device flow, which shares only client authentication with the token endpoint.
func TestAStoppedJWTAuthenticatesNoClient(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(until int64) command.Command{
		"the JWT": func(until int64) command.Command {
			marker := state.SourceMarker("https://idp.example", "token", "j1")
			return &command.Revoke{Tenant: "default", TargetKind: state.MarkerKind, Target: marker, ExpiresAt: until}
		},
		"its jti": func(until int64) command.Command {
			return &command.Revoke{Tenant: "default", TargetKind: "token", Target: "j1", ByAdmin: true, ExpiresAt: until}
		},
		"its subject": func(until int64) command.Command {
			return &command.StopUserAgents{Tenant: "default", User: "job", RevokeUntil: until}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkloadEnv(t)
			authenticate := func(jwt string) error {
				credentials := clients.Request{Tenant: "default", Assertion: jwt, AssertionType: oauth.ClientAssertionJWT}
				_, err := w.svc.Pipeline.StartDevice(w.requestContext(), w.FSM.View(), &grants.StartRequest{Credentials: credentials, Form: form{}})
				return err
			}

			jwt := w.signAssertion("sub", "job", "jti", "j1")
			w.expectClaims(workloadWays["as a grant"].send(w, jwt))
			require.NoError(t, authenticate(jwt))

			w.MustPropose(t, stop(w.Now().Unix()+3600))
			assert.ErrorIs(t, authenticate(jwt), oauth.InvalidClient)
			assert.NoError(t, authenticate(w.signAssertion("sub", "another job")))
		})
	}
}

func TestARuleAlsoLimitsTheIssuersOwnClient(t *testing.T) {
	t.Parallel()
	w := newWorkloadEnv(t)
	send := func(subject string) (*grants.Response, error) {
		return workloadWays["as a grant"].send(w, w.signAssertion("sub", subject))
	}
	earlier := must(send("branch"))(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) {
		i.MapToUser = false
		i.ClientId = "jobs"
		i.ClientMapping = []*state.ClientRule{{ClientId: "jobs", BoundClaims: []*state.BoundClaim{{Name: "sub", Patterns: []string{"main"}}}}}
	})
	assert.False(t, w.isActive(earlier.Token))
	w.AdvanceClock(2 * time.Second)
	w.expectClaims(send("main"))
	_, err := send("branch")
	assert.Error(t, err)
}
