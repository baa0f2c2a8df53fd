package clients

import (
	"context"
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
)

// Workload describes the verified JWT with which a workload, such as a pod or a CI job, authenticates a client
// (RFC 7521 §4.2, ADR 34).
type Workload struct {
	Client  *state.Client // the client that the JWT belongs to
	Scopes  []string      // the most that the client may get for itself; empty: no limit
	Expires int64         // exp of the JWT, in Unix seconds
	Issuer  *state.TrustedIssuer
	Claims  *verify.Claims
	Fields  map[string]json.RawMessage // all claims by name
	// Introspected is what the JWT's key manager has said of it. It is nil unless that was asked.
	Introspected *verify.Claims
	// Use marks the JWT as used. It is nil if the JWT may be used again.
	Use *command.Consume
}

// WorkloadVerifier verifies the JWTs of trusted issuers. Implementations must be safe for concurrent use.
type WorkloadVerifier interface {
	// IsTrusted reports whether the unverified JWT names a trusted issuer whose tokens belong to clients.
	IsTrusted(v *state.View, tenant string, t *verify.Token) bool
	// VerifyWorkload verifies the JWT and finds its client. r.ID is the client that the request names, or
	// "". It returns invalid_client, or temporarily_unavailable if the issuer's keys cannot be fetched.
	VerifyWorkload(ctx context.Context, v *state.View, r *Request, t *verify.Token) (*Workload, error)
}

// AcceptWorkloads lets the JWTs that w verifies authenticate clients. Call it before the first request.
func (a *Authenticator) AcceptWorkloads(w WorkloadVerifier) { a.workloads = w }

// mayBeWorkload reports whether a client assertion may be a JWT from a trusted external issuer, such as a CI
// system. Such a JWT has different iss and sub claims. An assertion that the client signed itself has the
// client's ID in both.
func (a *Authenticator) mayBeWorkload(c *credentials) bool {
	return a.workloads != nil && c.assertion != nil && c.method == oauth.AuthPrivateKeyJWT &&
		c.assertion.Claims.Issuer != c.assertion.Claims.Subject
}

// authenticateWorkload authenticates a client by a JWT from a trusted external issuer, such as a CI system.
// found is false if the JWT's issuer is unknown or has no setting that maps its tokens to a client. It reads
// the latest state, so that changes to the issuer's settings apply at once.
func (a *Authenticator) authenticateWorkload(
	ctx context.Context, v *state.View, r *Request, t *verify.Token,
) (auth Authenticated, found bool, err error) {
	if !r.Linearizable {
		if v, err = a.cfg.View(ctx, state.Linearizable); err != nil {
			return Authenticated{}, false, WrapViewError(err)
		}
	}
	if !a.workloads.IsTrusted(v, r.Tenant, t) {
		return Authenticated{}, false, nil
	}
	auth, err = a.verifyWorkload(ctx, v, r, t)
	return auth, true, err
}

func (a *Authenticator) verifyWorkload(ctx context.Context, v *state.View, r *Request, t *verify.Token) (Authenticated, error) {
	w, err := a.workloads.VerifyWorkload(ctx, v, r, t)
	if err != nil {
		return Authenticated{}, err
	}
	refusals.NotesOf(ctx).Client = w.Client.GetId()
	if !isEnabled(v, w.Client) && !isStoppedAgent(v, w.Client) {
		return Authenticated{}, explainRefusal(v, r.Tenant, w.Client, &credentials{method: oauth.AuthWorkloadJWT})
	}
	if err := a.checkAgentRuns(v, w.Client); err != nil {
		return Authenticated{}, err
	}
	a.reportUse(w.Client, "")
	return Authenticated{Client: w.Client, View: v, Workload: w, tenant: r.Tenant}, nil
}

// consumeWorkload marks a workload's JWT as used, if its issuer allows only one use.
func (a *Authenticator) consumeWorkload(ctx context.Context, p *Authenticated) error {
	if p.Workload.Use == nil || p.consumed {
		return nil
	}
	err := a.consumeJTI(ctx, p.View, p.Workload.Use)
	p.consumed = err == nil
	return err
}
