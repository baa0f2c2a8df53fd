package pages

import (
	"iter"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
)

// grantLine is the template data of a device or an offline grant.
type grantLine struct {
	ID, Name string
	Since    instant
}

// lastingGrants yields a user's live grants that no session's end would end: those of devices, and those for offline_access.
func (x *pageRequest) lastingGrants(user *state.User, after string) iter.Seq2[*state.RefreshFamily, error] {
	return func(yield func(*state.RefreshFamily, error) bool) {
		for {
			ids, err := x.view.FamiliesOf(x.tenant, user.GetId(), after, pageSize)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, id := range ids {
				f, err := x.view.RefreshFamily(x.tenant, id)
				if (err != nil || x.isLasting(f)) && !yield(f, err) {
					return
				}
			}
			if len(ids) < pageSize {
				return
			}
			after = ids[len(ids)-1]
		}
	}
}

func (x *pageRequest) isLasting(f *state.RefreshFamily) bool {
	a := f.GetAuthorization()
	if f.GetExpiresAt() <= x.Time().Unix() || !f.GetOffline() && a.GetSession() != "" {
		return false
	}
	client := x.view.Client(x.tenant, a.GetClientId())
	return client != nil && !grants.IsFamilyRevoked(x.view, client, f)
}

func (x *pageRequest) listGrants(m *accountPage, user *state.User) error {
	var next string
	for f, err := range x.lastingGrants(user, x.form.Get("grants_after")) {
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
	for f, err := range x.lastingGrants(login.User, "") {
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
	for f, err := range x.lastingGrants(user, "") {
		if err != nil {
			return err
		}
		if f.GetId() == id {
			_, err := x.p.Revoker.EndFamily(x.ctx, f)
			return err
		}
	}
	return nil
}
