package grants

import (
	"context"
	"fmt"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
)

// leaseMargin is the time in seconds that may pass between markClientUsed and the signing of the token.
const leaseMargin = 10

// markClientUsed postpones the deletion of a self-registered client until it has been idle for long enough, and
// the tokens of d have expired (ADR 26). It must run before the grant is stored, because the state machine
// notes refresh tokens only for clients that were marked.
func (p *Pipeline) markClientUsed(ctx context.Context, in *Input, d *Decision) error {
	client := in.Client
	if client.GetUnusedUntil() == 0 || in.inOutage && d.Until <= client.GetUnusedUntil() {
		return nil
	}
	span := max(clients.UnusedLifetime(in.Tenant), longestIssued(in, d)) + leaseMargin
	end := p.nowUnix(in.View) + span
	if client.GetLease() != nil && end <= client.GetUnusedUntil() {
		return nil
	}
	surplus := span / 8 // lets the next tokens go without a write
	use := &command.UseClient{Tenant: client.GetTenant(), Id: client.GetId(), Until: end + surplus}
	result, err := p.cfg.Propose(ctx, use)
	if err != nil {
		return fmt.Errorf("note that client %q is in use: %w", client.GetId(), err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.NotFound:
		return oauth.InvalidClient.With("the client was deleted because it was not used in time; register it again")
	}
	return fmt.Errorf("note that client %q is in use: %w", client.GetId(), result.Reject)
}

// longestIssued returns how many seconds the access token and the ID token of d live at most.
func longestIssued(in *Input, d *Decision) int64 {
	own, user, _, id := TokenLifetimes(in.Tenant, in.Client)
	switch {
	case d.Authorization == nil:
		return own
	case hasScope(d.Scope, "openid"):
		return max(user, id)
	}
	return user
}
