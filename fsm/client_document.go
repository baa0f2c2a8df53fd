package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// putDocumentClient creates or replaces a client from its metadata document. It never replaces another kind of
// client or a disabled client.
func (s step) putDocumentClient(c *command.PutDocumentClient) command.Result {
	next := c.GetClient()
	fromDocument := next.HasDocument() && next.GetSelfRegistered() && !next.IsApproved()
	setsAdminFields := next.GetDisabled() || len(next.GetSecrets()) > 0 || next.GetApplication() != ""
	if !fromDocument || setsAdminFields || !fitsKey(next.GetTenant(), next.GetId()) {
		return reject(command.Invalid)
	}

	tenant := s.Tenant(next.GetTenant())
	old := s.Client(next.GetTenant(), next.GetId())
	switch {
	case old != nil && !old.HasDocument():
		return reject(command.Conflict)
	case tenant.GetDisabled() || old.GetDisabled() || !tenant.AllowsDocument(next.GetId()):
		return reject(command.Disabled)
	case old == nil:
		ids := s.DocumentClients(next.GetTenant())
		if uint64(len(ids)) >= min(c.GetLimit(), state.MaxDocumentClients) {
			return reject(command.NotReady)
		}
	}

	r := s.putClient(&command.PutClient{Client: next, Expect: c.GetExpect()})
	if r.Reject == command.Accepted && c.GetRevoke() {
		r.Seq = s.revokeClient(tenant, next)
	}
	return r
}

// revokeDisallowedDocuments revokes the tokens of each client by document that the tenant allowed before a
// change and no longer allows. Gateways do not know the policy, so they need these revocations. It returns the
// last revocation's sequence number, or 0.
func (s step) revokeDisallowedDocuments(old, next *state.Tenant) (seq uint64) {
	before := old.GetSettings().GetDocumentHosts()
	if len(before) == 0 || slices.Equal(before, next.GetSettings().GetDocumentHosts()) {
		return 0
	}
	for _, id := range s.DocumentClients(next.GetId()) {
		if c := s.Client(next.GetId(), id); c != nil && old.AllowsDocument(id) && !next.AllowsDocument(id) {
			seq = s.revokeClient(next, c)
		}
	}
	return seq
}
