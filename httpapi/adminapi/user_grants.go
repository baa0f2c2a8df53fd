package adminapi

import (
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
)

// lastingGrant is the JSON form of a device or an offline grant. Times are Unix seconds.
type lastingGrant struct {
	ID        string   `json:"id"`
	ClientID  string   `json:"client_id"`
	Scopes    []string `json:"scopes"`
	CreatedAt int64    `json:"created_at"`
	ExpiresAt int64    `json:"expires_at"`
}

func (a *api) listGrants(r *request) error {
	now := a.Now().Unix()
	return listUserRows(a, r, "grants", func(u *state.User, after string, limit int) (ids []string, err error) {
		for f, err := range grants.LastingGrants(r.view, u, after, now) {
			if err != nil {
				return nil, err
			}
			if ids = append(ids, f.GetId()); len(ids) == limit {
				break
			}
		}
		return ids, nil
	}, func(u *state.User, id string) (*lastingGrant, error) {
		f, err := grants.FindLastingGrant(r.view, u, id, now)
		if f == nil {
			return nil, err
		}
		granted := f.GetAuthorization()
		return &lastingGrant{
			ID: id, ClientID: granted.GetClientId(), Scopes: append([]string{}, strings.Fields(granted.GetScope())...),
			CreatedAt: f.GetCreatedAt() / 1000, ExpiresAt: f.GetExpiresAt(),
		}, nil
	})
}

func (a *api) endGrant(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	f, err := grants.FindLastingGrant(r.view, u, httpapi.PathParam(r.RequestCtx, "grant"), a.Now().Unix())
	if err != nil {
		return err
	}
	if f == nil {
		return notFound("the user has no such device or offline grant")
	}

	_, err = a.Revoker.EndFamily(r.ctx, f)
	return r.writeNoContent(err)
}
