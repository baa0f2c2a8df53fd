package gateway

import (
	"context"
	"net/http"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Gateway checks tokens against a local copy of the cluster's keys and revocations. Create it with [New], and call
// [Gateway.Run] to keep the copy in sync. It is safe for concurrent use.
type Gateway struct {
	core *core.Gateway
}

// New checks the configuration, loads the cache file and returns a Gateway. It starts no goroutines and does not use
// the network.
func New(cfg Config) (*Gateway, error) {
	g, err := core.New(cfg.toCore())
	if err != nil {
		return nil, err
	}
	return &Gateway{g}, nil
}

// Run keeps the gateway in sync with the cluster until ctx ends. It returns an error if the cache file then cannot be
// written, or at once if another process has taken that file since New. Call it only once.
func (g *Gateway) Run(ctx context.Context) error { return g.core.Run(ctx) }

// Deregister tells the cluster that this process has stopped, so that nobody waits for it to confirm revocations. From
// then on, Validate refuses every request as [Stale], even with [FailOpen]. Call it after the last request has been
// served and Run has returned.
//
// It first stops the streams under Watch, and then takes at most three seconds. It returns an error if the cluster could
// not be told, which then treats the process as crashed. A FailOpen gateway with a cache file keeps its record during an
// outage, so that it can accept tokens again after a restart. So does one that serves a tenant in outage mode.
func (g *Gateway) Deregister(ctx context.Context) error { return g.core.Deregister(ctx) }

// Validate checks a token or API key and returns its identity, which is shared and must not be modified. Errors have
// type *[Refusal]. It contacts a node only to introspect an uncached token, to refresh keys for an unknown kid (at most
// every five seconds), or to ask for a quota that it does not know.
//
// A request for a public operation is accepted with any token or none. Its identity is anonymous unless the token is valid.
//
// A request that names an API counts as one call of its caller, and is refused with the status 429 if the caller's plan
// has no room for it. [Gateway.Check] gives more control over that.
func (g *Gateway) Validate(ctx context.Context, r Request) (*Identity, error) {
	return g.core.Validate(ctx, r)
}

// Explanation says which rule has accepted or refused a token. Its texts are for people, and may change.
type Explanation struct {
	Accepted   bool   `json:"accepted"`
	Rule       string `json:"rule"`        // the check that decided
	KeyManager string `json:"key_manager"` // the token's key manager, if known
	Reason     Reason `json:"reason"`      // empty when accepted
	Detail     string `json:"detail"`
	Scope      string `json:"scope,omitempty"` // the required scopes, if the token lacks them
}

// Explain runs the checks of Validate, and returns why the token is accepted or refused. The metrics do not count it,
// but a DPoP proof in the request is used up.
func (g *Gateway) Explain(ctx context.Context, r Request) Explanation {
	return Explanation(g.core.Explain(ctx, r))
}

// ReportRefusal tells the cluster of a refused request, so that "keyraft refusals" finds it by the ID that the caller was
// given: 1 to 64 letters, digits, dashes and underscores. It ignores a request with another ID. Of r, it sends the method, the
// address, a known API, the ID of an API key, and the path as far as it consists of plain words.
//
// It never waits for a node, and drops refusals of the loudest callers if it gets over a hundred a second. It returns
// the tenant under which it reports, or "". That is the API's, and need not be the token's.
func (g *Gateway) ReportRefusal(requestID string, r Request, refusal *Refusal) string {
	return g.core.ReportRefusal(requestID, r, refusal)
}

// Watch ties a stream, such as a WebSocket or a long response, to the token or API key of a request that Validate has
// accepted. When Recheck would refuse the request, or a scope of the token ceases to count, Watch calls stop once, in
// another goroutine. That happens at once after an event from the cluster, and within about half a second for other
// reasons, such as expiry. Call release when the stream has ended. It does not wait for a call of stop that has begun.
//
// The gateway confirms a revocation only after stop has returned. So stop should return when no more data can pass, and
// must not wait for a peer without a limit.
//
// If the request is already refused, Watch returns a *[Refusal] and never calls stop. ctx applies only to this first check.
func (g *Gateway) Watch(ctx context.Context, r Request, stop func(*Refusal)) (release func(), err error) {
	return g.core.Watch(ctx, r, stop)
}

// Recheck returns nil if the token or API key of a request still allows it, and otherwise a *[Refusal]. The metrics do
// not count it. It does not replace Validate, because it checks no DPoP proof or certificate: a proof works only once.
//
// It refuses an invalid token or key even for a public operation, because the response may be meant for that identity.
// If Validate has returned an anonymous identity, leave both out.
func (g *Gateway) Recheck(ctx context.Context, r Request) error { return g.core.Recheck(ctx, r) }

// SetBackendHeaders prepares the headers of a request that Validate has accepted for a backend. It removes all that the
// caller may have forged, and sets those of Identity.Headers and those that the API asks for, such as a signed JWT. It
// leaves the caller's token in place. After an error, the request must not be passed on.
func (g *Gateway) SetBackendHeaders(ctx context.Context, h http.Header, r Request, who *Identity) error {
	return g.core.SetBackendHeaders(ctx, h, r, who)
}

// BackendKeys returns the JWK Set (RFC 7517 §5) with which backends verify the gateway's JWTs. It fails only if no key
// can be generated.
func (g *Gateway) BackendKeys() ([]byte, error) { return g.core.BackendKeys() }

// MetadataPath is the well-known path of protected resource metadata (RFC 9728 §3). The path of a server's address follows it.
const MetadataPath = core.MetadataPath

// MetadataHandler serves the protected resource metadata of the tenant's MCP servers (RFC 9728). Register it for
// [MetadataPath] and for the paths below it. apis limits it to the named servers.
func (g *Gateway) MetadataHandler(apis ...string) http.Handler {
	return g.core.MetadataHandler(apis...)
}
