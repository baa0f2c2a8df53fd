package adminapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/pasted"
	"github.com/keyraft/keyraft/tokens"
)

// The default and maximum time to wait for gateways to confirm a revocation.
const (
	defaultReceiptTimeout = 5 * time.Second
	maxReceiptTimeout     = 60 * time.Second
)

func (a *api) revocationEndpoints() []endpoint {
	return []endpoint{
		{
			method: "POST", path: "/admin/v1/revocations", tenanted: true, idempotent: true, revokes: true, revokers: true,
			query: []string{"wait", "timeout", "force"}, serve: a.handleRevoke,
			timeout: 2*a.WriteTimeout + signOutTimeout + maxReceiptTimeout + 2*time.Second,
		},
		{
			method: "GET", path: "/admin/v1/receipt", tenanted: true, revokers: true,
			query: []string{"timeout"}, timeout: a.WriteTimeout + maxReceiptTimeout + 2*time.Second, cost: httpapi.Cheap, serve: a.handleReceipt,
		},
		{method: "POST", path: "/admin/v1/explain", tenanted: true, onlyReads: true, apiScope: true, serve: a.handleExplain},
	}
}

type revokeResponse struct {
	*rotatedKey // only after an emergency rotation

	tokens.Revoked
	access.ExternalRevocations
	Found    *revocationCounts `json:"found,omitempty"` // omitted for external tokens, whose holders are unknown
	Receipt  *[]Confirmation   `json:"receipt,omitempty"`
	Complete *bool             `json:"complete,omitempty"`

	CurrentSecretCreatedAt int64 `json:"current_secret_created_at,omitempty"` // only after the end of a leaked secret

	tenant string // whose tokens have ended, if not those of the request's tenant
}

// handleRevoke handles POST /admin/v1/revocations. It responds once the revocation is committed and applied
// on this node. With ?wait=gateways it also reports which gateways have confirmed, as server-sent events if
// the caller accepts them.
func (a *api) handleRevoke(r *request) error {
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}
	target, err := r.decodeTarget()
	if err != nil {
		return err
	}
	force, err := r.boolParam("force")
	if err != nil {
		return err
	}
	if r.caller.IsRevoker() {
		if force, err = a.narrowToPerson(r, target); err != nil {
			return err
		}
	}

	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout)) // leave the remaining time for the receipt
	defer cancel()

	var done revokeResponse
	if namesOtherManager(target) {
		done, err = a.revokeAtManager(ctx, r, target)
	} else {
		done, err = a.revokeOwn(ctx, r, target, force)
	}
	if err != nil {
		return err
	}
	return a.writeReceipt(r, done, start, timeout)
}

// decodeTarget reads and checks the body of a revocation.
func (r *request) decodeTarget() (*tokens.Target, error) {
	t := new(tokens.Target)
	if err := httpapi.DecodeJSON(r.RequestCtx, t); err != nil {
		return nil, err
	}
	if !namesOtherManager(t) { // nobody can check another server's opaque token, so checkTokenOf takes only an exact one
		t.Token = pasted.Token(t.Token)
	}
	return t, t.Check()
}

// handleReceipt handles GET /admin/v1/receipt, the receipt for everything that has ended the tenant's tokens so far.
func (a *api) handleReceipt(r *request) error {
	timeout, err := r.timeoutParam()
	if err != nil {
		return err
	}
	done, err := a.awaitTenantReceipt(r, timeout)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, done)
}

// awaitTenantReceipt waits up to timeout for the receipt of everything that has ended the tenant's tokens so far.
func (a *api) awaitTenantReceipt(r *request, timeout time.Duration) (revokeResponse, error) {
	deadline := time.Now().Add(timeout)
	isApplied, err := a.awaitBatches(r, deadline)
	if err != nil {
		return revokeResponse{}, err
	}
	position := tokens.Revoked{Epoch: r.view.Epoch(), Seq: r.view.Head(), Head: r.view.Head()}
	timeout = max(time.Until(deadline), time.Millisecond)
	lines, complete := a.Gateways.Receipt(r.ctx, Revocation{Tenant: r.tenant, Epoch: position.Epoch}, timeout, nil)
	return withReceipt(revokeResponse{Revoked: position}, lines, complete && isApplied), nil
}

// awaitBatches reports whether earlier changes have reached all of the tenant's subscriptions and API keys by the deadline. It
// updates r.view.
func (a *api) awaitBatches(r *request, deadline time.Time) (bool, error) {
	for {
		isBusy, err := r.view.HasBatchesLeft(r.tenant)
		if err != nil {
			return false, err
		}
		if err := a.refreshView(r); err != nil { // the disk can be ahead of the view
			return false, err
		}

		if !isBusy || time.Now().After(deadline) {
			return !isBusy, nil
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// writeReceipt sends the response to a revocation that was requested at the time start. It first waits up to
// timeout for the gateways to confirm. A timeout of 0 leaves the receipt out.
func (a *api) writeReceipt(r *request, done revokeResponse, start time.Time, timeout time.Duration) error {
	if timeout == 0 {
		return r.writeJSON(fasthttp.StatusOK, done)
	}
	revocation := Revocation{Tenant: cmp.Or(done.tenant, r.tenant), Epoch: done.Epoch, Seq: done.Seq, At: start}
	if httpapi.AcceptWeight(r.RequestCtx, eventStream) > 0 {
		return a.streamReceipt(r, done, revocation, timeout)
	}
	lines, complete := a.Gateways.Receipt(r.ctx, revocation, timeout, nil)
	return r.writeJSON(fasthttp.StatusOK, withReceipt(done, lines, complete))
}

// streamReceipt reports, as server-sent events, which gateways have confirmed a revocation so far. The last
// event equals the normal JSON response.
func (a *api) streamReceipt(r *request, done revokeResponse, revocation Revocation, timeout time.Duration) error {
	_ = r.SetWriteDeadline(time.Now().Add(timeout + a.WriteTimeout)) // a closed connection is detected by the next write
	r.SetContentType(eventStream)
	r.SetStatusCode(fasthttp.StatusOK)
	return r.streamResponse(func(ctx context.Context, to io.Writer) error {
		failed := writeEvent(to, withReceipt(done, nil, false))
		confirmed, total := 0, 0
		lines, complete := a.Gateways.Receipt(ctx, revocation, timeout, func(current []Confirmation) {
			n := 0
			for _, l := range current {
				if l.OK {
					n++
				}
			}
			if (n != confirmed || len(current) != total) && failed == nil {
				confirmed = n
				total = len(current)
				failed = writeEvent(to, withReceipt(done, current, false))
			}
		})
		if failed != nil {
			return failed
		}
		return writeEvent(to, withReceipt(done, lines, complete))
	})
}

func withReceipt(done revokeResponse, lines []Confirmation, complete bool) revokeResponse {
	receipt := append([]Confirmation{}, lines...)
	complete = complete && len(done.NotEnded) == 0
	done.Receipt = &receipt
	done.Complete = &complete
	return done
}

// revokeOwn revokes the tokens that match t, which names no other key manager.
// The response counts what was affected. An unknown subject gives a 404 error. If force is true, that
// subject's tokens are revoked anyway.
func (a *api) revokeOwn(ctx context.Context, r *request, t *tokens.Target, force bool) (revokeResponse, error) {
	n, err := a.resolveAndStopLogins(ctx, r, t, force)
	if err != nil {
		return revokeResponse{}, err
	}
	met, err := a.countFound(r, t, n)
	if err != nil {
		return revokeResponse{}, err
	}

	if t.Session != "" {
		done, err := a.revokeSession(ctx, r, t.Session)
		return revokeResponse{Revoked: done, Found: met}, err
	}

	done, err := a.revokeTargets(ctx, r, n.targets)
	out := revokeResponse{Revoked: done, Found: met, ExternalRevocations: access.DescribeExternalRevocations(n.elsewhere)}
	if err == nil && n.user != nil {
		notifyErr := a.Users.NotifyEndedSessions(ctx, n.user) // her accounts elsewhere end even if this fails
		issuersErr := a.revokeAtIssuers(ctx, r, n.user, t.IssuedBefore, &out)
		revokeErr := a.revokePeople(command.WithoutKey(r.ctx), r, n.people, t.IssuedBefore, &out)
		err = cmp.Or(notifyErr, issuersErr, revokeErr)
	}
	if t.Subject != "" && t.KeyManager == "" {
		out.Warnings = slices.Concat(out.Warnings, n.warnings, r.warnOfOtherKeyManagers(n.people))
	}
	return out, err
}

// warnOfOtherKeyManagers names the tenant's other key managers at which a subject of Keyraft has no known account, if there are any.
func (r *request) warnOfOtherKeyManagers(accounts []person) []string {
	var names []string
	for _, m := range r.view.KeyManagers(r.tenant) {
		reached := slices.ContainsFunc(accounts, func(p person) bool { return p.Manager.GetId() == m.GetId() })
		if m.GetName() != match.Resident && !reached && len(names) < affectedNames {
			names = append(names, m.GetName())
		}
	}
	if names == nil {
		return nil
	}
	return []string{"nothing has ended at these key managers, so revoke her there too if she has an account: " + strings.Join(names, ", ")}
}

// revokeSession ends a session. That can take several writes, so the position is read afterwards.
func (a *api) revokeSession(ctx context.Context, r *request, sid string) (tokens.Revoked, error) {
	if err := a.Sessions.EndSession(command.WithoutKey(ctx), r.tenant, sid); err != nil {
		return tokens.Revoked{}, err
	}
	if err := a.refreshView(r); err != nil {
		return tokens.Revoked{}, err
	}
	return tokens.Revoked{Epoch: r.view.Epoch(), Seq: r.view.Head(), Head: r.view.Head()}, nil
}

// revokeTargets revokes the tokens that match the targets. If the first target is the active signing key, it
// also replaces that key, so one call handles a leaked key. Repeating the request with the same
// idempotency key returns the first result and does not replace the signing key again.
func (a *api) revokeTargets(ctx context.Context, r *request, all []tokens.Target) (tokens.Revoked, error) {
	t := &all[0]
	k := r.view.SigningKey(r.tenant, t.KeyID)
	signs := t.KeyID != "" && k != nil && k.GetStatus() == "active"
	if signs && t.IssuedBefore != 0 {
		return tokens.Revoked{}, invalidField("issued_before", "an active signing key can only be revoked completely; give no time")
	}

	done, err := a.Revoker.RevokeTargets(ctx, r.view, r.tenant, all)
	if !signs || !errors.Is(err, oauth.InvalidRequest) {
		return done, err
	}

	for _, next := range r.view.SigningKeys(r.tenant) { // it was stored with the leaked key, so it must not take over
		if next.GetAlg() != k.GetAlg() || next.GetStatus() != "next" {
			continue
		}
		if _, err := a.Revoker.RevokeTarget(command.WithoutKey(ctx), r.view, r.tenant, &tokens.Target{KeyID: next.GetId()}); err != nil {
			return tokens.Revoked{}, err
		}
	}

	// A retry has just revoked the successor that an interrupted attempt made, so it needs one of its own.
	if _, err := a.keys.RotateKey(command.WithoutKey(ctx), r.tenant, k.GetAlg(), true); err != nil {
		return tokens.Revoked{}, err
	}
	if err := a.refreshView(r); err != nil {
		return tokens.Revoked{}, err
	}
	return a.Revoker.RevokeTarget(ctx, r.view, r.tenant, t)
}

// receiptTimeout returns how long to wait for gateways to confirm a revocation. It returns 0 if the request
// does not ask for this with ?wait=gateways.
func (r *request) receiptTimeout() (timeout time.Duration, err error) {
	switch r.query.Get("wait") {
	case "":
		return 0, nil
	case "gateways":
		return r.timeoutParam()
	}
	return 0, invalidField("wait", "gateways, or leave it out")
}

func (r *request) timeoutParam() (timeout time.Duration, err error) {
	timeout = defaultReceiptTimeout
	if text := r.query.Get("timeout"); text != "" {
		if timeout, err = parseDuration("timeout", text); err != nil {
			return 0, err
		}
	}
	return min(max(timeout, time.Millisecond), maxReceiptTimeout), nil
}
