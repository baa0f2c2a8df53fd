package pages

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
)

// grantLine is the template data of a device or an offline grant.
type grantLine struct {
	ID, Name string
	Since    instant
}

func (x *pageRequest) listGrants(m *accountPage, user *state.User) error {
	var next string
	for f, err := range grants.LastingGrants(x.view, user, x.form.Get("grants_after"), x.Time().Unix()) {
		if err != nil {
			return err
		}
		if len(m.Grants.Rows) == pageSize {
			next = m.Grants.Rows[pageSize-1].ID
			break
		}
		client := x.view.Client(x.tenant, f.GetAuthorization().GetClientId())
		m.Grants.Rows = append(m.Grants.Rows, grantLine{ID: f.GetId(), Name: clientLabel(client), Since: instant(f.GetCreatedAt())})
	}
	m.Grants.pageLinks = x.linkPages("sessions", "grants_after", next)
	return nil
}

// endOtherGrants ends the user's lasting grants, but for those that her present session has given.
func (x *pageRequest) endOtherGrants(login authorize.CurrentLogin) error {
	for f, err := range grants.LastingGrants(x.view, login.User, "", x.Time().Unix()) {
		if err != nil {
			return err
		}
		if f.GetAuthorization().GetSession() == login.Session.GetId() {
			continue
		}
		if _, err := x.p.Revoker.EndFamily(x.ctx, f); err != nil {
			return err
		}
	}
	return nil
}

// endOwnGrant ends a grant, if it is the user's.
func (x *pageRequest) endOwnGrant(user *state.User, id string) error {
	f, err := grants.FindLastingGrant(x.view, user, id, x.Time().Unix())
	if f == nil {
		return err
	}
	_, err = x.p.Revoker.EndFamily(x.ctx, f)
	return err
}
