package tokens

import (
	"cmp"
	"net/http"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// countForPartner counts the revocation of one token if the client belongs to a partner's application, and returns a 429 error
// above r.PartnerLimit. Anybody with a mailbox can be a partner, and nodes and gateways hold each such revocation in memory. The
// tokens of each user count apart, so that an application with many users can sign them all out.
func (r *Revoker) countForPartner(v *state.View, client *state.Client, user string) error {
	if r.PartnerLimit == 0 || !client.BelongsToApplication() {
		return nil
	}
	owner, err := findOwner(v, client)
	if owner == nil || !v.IsPartner(owner) {
		return err
	}

	now := r.now()
	if r.byPartners.Add(now, owner.GetTenant()+"\x00"+owner.GetId()+"\x00"+user, "") <= r.PartnerLimit {
		return nil
	}
	const text = "a partner's applications may revoke %d single tokens in an hour; try again later, or revoke the refresh token or " +
		"all tokens of the key"
	return oauth.SlowDown.Withf(text, r.PartnerLimit).WithStatus(http.StatusTooManyRequests).WithRetryAfter(r.byPartners.SecondsLeft(now))
}

// findOwner returns the user who owns a client's application, or nil.
func findOwner(v *state.View, client *state.Client) (*state.User, error) {
	app, err := v.Application(cmp.Or(client.GetSharedBy(), client.GetTenant()), client.GetApplication())
	if app == nil {
		return nil, err
	}
	return v.User(app.GetTenant(), app.GetOwner())
}
