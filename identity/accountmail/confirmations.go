package accountmail

import (
	"context"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// The kinds of mails that tell administrators of a developer's new API, and of her draft.
const (
	kindAPIWaits   = "api_waits"
	kindDraftWaits = "draft_waits"
)

// newAPIAlert returns the alert for a write of an API, or nil.
func (s *Service) newAPIAlert(v *state.View, c *command.PutAPI) *Alert {
	next := c.GetApi()
	a := s.newDeprecationAlert(v, next)
	if !c.GetByDeveloper() || !s.IsOn(v, next.GetTenant()) {
		return a
	}
	if old, _ := v.API(next.GetTenant(), next.GetName()); old.AwaitsConfirmation() { // they have been told
		return a
	}

	if a == nil {
		a = &Alert{view: v}
	}
	a.mayWait = next
	return a
}

// tellOfWaitingAPI queues the mails for the administrators, if a developer's accepted write waits for them.
func (s *Service) tellOfWaitingAPI(ctx context.Context, written *state.API) {
	v, err := s.cfg.View(ctx, state.Stale) // it includes the command
	if err != nil {
		return
	}
	api, _ := v.API(written.GetTenant(), written.GetName())
	if !api.AwaitsConfirmation() {
		return
	}

	// The link leads to the portal's home page, because that of the API has its name in it.
	notice := requestNotice{tenant: api.GetTenant(), mail: draft{kind: kindDraftWaits, api: api.GetName()}}
	if api.GetUnconfirmed() {
		notice.mail.kind = kindAPIWaits
	}
	s.queueNotice(notice, api.GetOwner())
}
