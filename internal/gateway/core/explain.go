package core

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// Explanation describes which rule accepted or rejected a token. Nodes also use it for the response of POST
// /admin/v1/explain.
type Explanation struct {
	Accepted   bool   `json:"accepted"`
	Rule       string `json:"rule"`        // the check that decided
	KeyManager string `json:"key_manager"` // the token's key manager, if known
	Reason     Reason `json:"reason"`      // empty when accepted
	Detail     string `json:"detail"`
	Scope      string `json:"scope,omitempty"` // the required scopes, if the token lacks them
}

// Explain runs the same checks as Validate and returns why the token is accepted or rejected. The result is
// not counted in the metrics, but a DPoP proof in the request is marked as used.
func (g *Gateway) Explain(ctx context.Context, r Request) Explanation {
	e, refusal := g.decideSafely(ctx, &r)
	keys := g.view.Load().keys
	rules := keys.table
	tenant, _ := g.resolveTenant(keys, r.Tenant)
	var api *match.API
	if r.API != "" {
		api = rules.API(tenant, r.API)
	}
	if e == g.anonymous {
		return ExplainAnonymous()
	}
	if r.usesAPIKey() && (refusal == nil || refusal.Reason != APISunset) {
		return explainAPIKeyDecision(refusal).WithKeyScopes(api)
	}
	if refusal == nil {
		return ExplainAccepted(rules, tenant, r.Token, e.claims.verifier.manager)
	}
	if e != nil && refusal.KeyManager == "" {
		clone := *refusal // it may be shared
		refusal = clone.withManager(e.claims.verifier.manager)
	}

	explanation := ExplainRefused(refusal.Reason, refusal.KeyManager, refusal.Scope, api)
	if refusal.Reason == NotSubscribed { // the message says why this caller needs one
		explanation.Detail = refusal.Message
	}
	return explanation
}

// ExplainAccepted returns the explanation for a token that passed validation. It says how the token was
// recognized as coming from the key manager m: by its issuer, by introspection, or by one of m's
// token_handling rules.
func ExplainAccepted(rules *match.Table, tenant, token string, m *match.Manager) Explanation {
	e := Explanation{Accepted: true, KeyManager: m.Name}
	t, err := verify.Parse(token)
	switch {
	case err == nil && t.Claims.Issuer == "":
		e.Rule = "issuer"
		e.Detail = fmt.Sprintf("the key manager %s takes the JWTs without iss", m.Name)
	case err == nil && rules.ByIssuer(tenant, t.Claims.Issuer) != nil:
		e.Rule = "issuer"
		e.Detail = fmt.Sprintf("the token's issuer belongs to the key manager %s", m.Name)
	case m.Own:
		e.Rule = "introspection"
		e.Detail = "the token was issued by Keyraft and is active"
	default:
		e.Rule = "token_handling"
		e.Detail = fmt.Sprintf("the token matches a token handling rule of the key manager %s", m.Name)
	}
	e.Detail += passesUnlessLimited
	return e
}

// passesUnlessLimited ends the detail of an accepted credential. An explanation counts no call, and reads no count.
const passesUnlessLimited = ", and the rules allow the call (not checked: rate limits, quotas and budgets, for which a gateway answers 429)"

// ExplainAnonymous returns the Explanation for a request that is accepted without a valid token.
func ExplainAnonymous() Explanation {
	return Explanation{Accepted: true, Rule: "public", Detail: "the request needs no token; it is accepted without an identity"}
}

// ExplainRefused returns the Explanation for a rejected token. scope lists the required scopes. api is the
// requested API, or nil.
func ExplainRefused(reason Reason, keyManager, scope string, api *match.API) Explanation {
	e := Explanation{Rule: checks[reason], KeyManager: keyManager, Reason: reason, Detail: newRefusal(reason).Message, Scope: scope}
	switch {
	case reason == WrongAudience && (api == nil || len(api.Audience) == 0):
		e.Detail = "the token is meant for another audience; to accept it, add its aud value to the audience of the API or of the gateway"
	case api == nil:
	case reason == APISunset:
		e.Detail = describeSunset(api)
	case reason == UsersOnly && keyManager != match.Resident:
		e.Detail = "this operation is for users only, and the token is a client's, or has no claim that shows a login, such as auth_time or sid"
	case reason == KeyManagerNotAtAPI && api.Token.Off:
		e.Detail = "the API accepts no tokens, because its access_tokens is false"
	case reason == KeyManagerNotAtAPI && slices.Contains(api.KeyManagers, keyManager):
		e.Detail = fmt.Sprintf("the API accepts an earlier key manager %s, which was deleted; save the API's key_managers again to use the current one", keyManager)
	case reason == KeyManagerNotAtAPI:
		e.Detail = fmt.Sprintf("the API accepts only tokens from %s", strings.Join(api.KeyManagers, ", "))
	case reason == WrongAudience:
		e.Detail = fmt.Sprintf("the API requires a token with the audience %s", strings.Join(api.Audience, " or "))
	case reason == InsufficientScope && api.MCP != nil:
		e.Detail = fmt.Sprintf("the client must ask for all of these scopes: %s", strings.ReplaceAll(scope, " ", ", "))
	case reason == InsufficientScope && isScopeSet(api, scope):
		e.Detail = fmt.Sprintf("the operation accepts a token with all of these scopes: %s", strings.ReplaceAll(scope, " ", ", "))
	case reason == InsufficientScope && scope != "":
		e.Detail = fmt.Sprintf("the operation requires one of these scopes: %s", strings.ReplaceAll(scope, " ", ", "))
	}
	return e
}

// isScopeSet reports whether one of the API's operations requires the space-separated scopes together.
func isScopeSet(api *match.API, scope string) bool {
	names := strings.Fields(scope)
	return slices.ContainsFunc(api.Operations, func(r match.Operation) bool {
		return slices.ContainsFunc(r.ScopeSets, func(set []string) bool { return slices.Equal(set, names) })
	})
}

// WithKeyScopes corrects the Explanation for an API key that needs all the listed scopes and not only one, as at an
// MCP server. api may be nil.
func (e Explanation) WithKeyScopes(api *match.API) Explanation {
	needsAll := api != nil && (api.MCP != nil || isScopeSet(api, e.Scope))
	if e.Reason == InsufficientScope && needsAll {
		e.Detail = fmt.Sprintf("the API key must have all of these scopes: %s", strings.ReplaceAll(e.Scope, " ", ", "))
	}
	return e
}

// Check verifies the signature and claims of a JWT issued by the key manager (token issuer) m. `in` is the
// definition of m, with its keys and claim rules. Check ignores revocations and per-API rules. reason is
// empty for a valid token. err gives the details if a claim is invalid.
func Check(t *verify.Token, m *match.Manager, in *wire.Manager, now time.Time) (reason Reason, err error) {
	p := newVerifier(in, slog.New(slog.DiscardHandler))
	if p.manager = m; m.Own {
		p.reading = nil
	}
	if _, reason = p.verifySignature(t); reason != "" {
		return reason, p.explainAlg(t)
	}
	if _, err = p.check(t, now.Unix(), 0); err != nil {
		return ReasonOfCheck(err), err
	}
	return "", nil
}

// explainAlg returns an error if a key of another server has signed the token, but with another algorithm than its own.
func (p *verifier) explainAlg(t *verify.Token) error {
	if p.keys == nil || p.manager.Own {
		return nil
	}

	alg := p.keys.ExpectedAlg(t, "")
	for _, key := range p.pinned {
		alg = cmp.Or(alg, key.ExpectedAlg(t))
	}
	if alg == "" {
		return nil
	}
	return fmt.Errorf("the token is %s, but its key counts as %s; a key without alg has the key manager's signing_alg", t.Header.Alg, alg)
}

// decideSafely validates and authorizes the request's token, and converts a panic into a rejection.
func (g *Gateway) decideSafely(ctx context.Context, r *Request) (e *entry, refusal *Refusal) {
	defer func() {
		if p := recover(); p != nil {
			g.cfg.Logger.Error("internal error during validation; the token was refused",
				"panic", fmt.Sprintf("%T", p), "stack", string(debug.Stack()))
			e, refusal = nil, newRefusal(Internal)
		}
	}()

	g.takeBearerKey(r)
	if r.APIKey != "" && (r.Token != "" || r.Scheme != "") && g.TokenSource(r.Tenant, r.API).Off {
		// They are the backend's.
		r.Scheme = ""
		r.Token = ""
	}
	if r.isRecheck && g.stillHolds(r.pass) {
		r.admitted = r.pass.admitted
		return r.pass.entry, nil
	}

	if r.usesAPIKey() {
		if refusal := g.checkBesideAPIKey(r); refusal != nil {
			return nil, refusal
		}
		return g.decideAPIKey(r)
	}

	e, refusal = g.decideRequest(ctx, r)
	if refusal != nil && refusal.Reason == NoToken && g.TokenSource(r.Tenant, r.API).Off {
		refusal.Message = "this operation is closed, or accepts only API keys; if you have one, send it as the API's documentation says"
	}
	return e, refusal
}

// checks maps each rejection reason to the name of the check that produces it.
var checks = map[Reason]string{
	NotSubscribed: "subscription", SubscriptionBlocked: "subscription", NoSandbox: "subscription",
	NoToken: "request", BadScheme: "request",
	NotSynced: "freshness", Stale: "freshness",
	Malformed:  "form",
	UnknownAPI: "api", APIDisabled: "api", APISunset: "api", APIUnsupported: "api", KeyManagerNotAtAPI: "api",
	UnknownIssuer:      "issuer",
	KeyManagerDisabled: "key_manager", ExchangeNeeded: "key_manager",
	UnknownKey:   "signing_key",
	BadSignature: "signature",
	WrongType:    "claims", Expired: "claims", NotYetValid: "claims", LifetimeExceeded: "claims",
	WrongAudience: "audience",
	Inactive:      "introspection", Unreachable: "introspection",
	Revoked: "revocation",
	Bound:   "possession", Unbound: "possession", BadProof: "possession", ProofUsed: "possession", ProofsFull: "possession",
	AmbiguousPath: "operation", UnknownOperation: "operation", BadMCPRequest: "operation", UsersOnly: "operation",
	InsufficientScope: "scope",
	Internal:          "internal",
}
