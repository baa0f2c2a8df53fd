package adminapi

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
)

// userLoginEndpoints returns the endpoints that list and delete a user's sessions, grants, consents and credentials.
// Only the user can add a second factor.
func (a *api) userLoginEndpoints() []endpoint {
	const itemPath = usersPath + "/{id}"
	return []endpoint{
		{
			method: "GET", path: itemPath + "/sessions", tenanted: true, offersStale: true,
			query: []string{"limit", "cursor"}, serve: a.listSessions,
		},
		{method: "DELETE", path: itemPath + "/sessions/{sid}", tenanted: true, serve: a.endSession},
		{
			method: "GET", path: itemPath + "/grants", tenanted: true, offersStale: true,
			query: []string{"limit", "cursor"}, serve: a.listGrants,
		},
		{method: "DELETE", path: itemPath + "/grants/{grant}", tenanted: true, serve: a.endGrant},
		{
			method: "GET", path: itemPath + "/consents", tenanted: true, offersStale: true,
			query: []string{"limit", "cursor"}, serve: a.listConsents,
		},
		{method: "DELETE", path: itemPath + "/consents/{client}", tenanted: true, serve: a.forgetConsent},
		{
			method: "GET", path: itemPath + "/credentials", tenanted: true, offersStale: true,
			query: []string{"limit", "cursor"}, cost: httpapi.Cheap, serve: a.listCredentials,
		},
		{method: "DELETE", path: itemPath + "/credentials/{credential}", tenanted: true, serve: a.deleteCredential},
	}
}

// session is the JSON form of a login session. Times are Unix seconds.
type session struct {
	ID        string   `json:"id"`
	CreatedAt int64    `json:"created_at"`
	AuthTime  int64    `json:"auth_time"`
	ExpiresAt int64    `json:"expires_at"`
	ACR       string   `json:"acr"`
	AMR       []string `json:"amr"`
	UserAgent string   `json:"user_agent,omitempty"`
	Address   string   `json:"address,omitempty"`
}

// consent is the JSON form of the access that a user has granted to a client.
type consent struct {
	ClientID  string   `json:"client_id"`
	Scopes    []string `json:"scopes"`
	Claims    []string `json:"claims,omitempty"`
	Resources []string `json:"resources,omitempty"`
	GrantedAt int64    `json:"granted_at"`
}

// credential is the JSON form of a second factor, without its secrets.
type credential struct {
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	Name      string `json:"name,omitempty"`
	CreatedAt int64  `json:"created_at"`
	UsedAt    int64  `json:"used_at,omitempty"`
	// Of a linked account:
	Subject   string `json:"subject,omitempty"`
	Confirmed bool   `json:"confirmed,omitempty"` // an administrator has made or confirmed the link
}

// listUserRows sends one page of the sessions or consents of the user named in the URL path. kind names the
// list, for the pagination cursor. ids returns the record IDs. read loads one record, or returns nil to omit
// it.
func listUserRows[T any](
	a *api, r *request, kind string, ids func(u *state.User, after string, limit int) ([]string, error),
	read func(u *state.User, id string) (*T, error),
) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	limit, err := r.pageLimit()
	if err != nil {
		return err
	}
	after, err := a.openCursor(r, kind+" of "+u.GetId())
	if err != nil {
		return err
	}

	list, err := ids(u, after, limit+1)
	if err != nil {
		return err
	}
	p := page[*T]{Items: []*T{}}
	if len(list) > limit {
		list = list[:limit]
		if p.Next, err = a.sealCursor(r, kind+" of "+u.GetId(), list[limit-1]); err != nil {
			return err
		}
	}

	for _, id := range list {
		row, err := read(u, id)
		if err != nil {
			return err
		}
		if row != nil { // or it is gone since the list was read
			p.Items = append(p.Items, row)
		}
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) listSessions(r *request) error {
	return listUserRows(a, r, "sessions", func(u *state.User, after string, limit int) ([]string, error) {
		return r.view.SessionsOf(r.tenant, u.GetId(), after, limit)
	}, func(u *state.User, id string) (*session, error) {
		s, err := r.view.Session(r.tenant, id)
		if s == nil || !a.Sessions.IsActive(r.view, s, u) {
			return nil, err
		}
		if err := identity.DropLostFactor(r.view, u, s); err != nil {
			return nil, err
		}
		return &session{
			ID: id, CreatedAt: s.GetCreatedAt() / 1000, AuthTime: s.GetAuthTime(), ExpiresAt: s.GetExpiresAt(), ACR: s.GetAcr(), AMR: s.GetAmr(),
			UserAgent: s.GetUserAgent(), Address: s.GetAddress(),
		}, nil
	})
}

func (a *api) endSession(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	sid := httpapi.PathParam(r.RequestCtx, "sid")
	s, err := r.view.Session(r.tenant, sid)
	if err != nil {
		return err
	}
	if s == nil || s.GetUser() != u.GetId() {
		return notFound("the user has no such session")
	}
	return r.writeNoContent(a.Sessions.EndSession(r.ctx, r.tenant, sid))
}

// writeNoContent returns err if it is not nil, and otherwise sets status 204.
func (r *request) writeNoContent(err error) error {
	return httpapi.NoContentOr(r.RequestCtx, err)
}

func (a *api) listConsents(r *request) error {
	return listUserRows(a, r, "consents", func(u *state.User, after string, limit int) ([]string, error) {
		return r.view.ConsentsOf(r.tenant, u.GetId(), after, limit)
	}, func(u *state.User, client string) (*consent, error) {
		c, err := r.view.Consent(r.tenant, u.GetId(), client)
		if c == nil {
			return nil, err
		}
		return &consent{
			ClientID: client, Scopes: append([]string{}, c.ScopesFor(true)...), Claims: c.GetClaims(),
			Resources: c.GetResources(), GrantedAt: c.GetGrantedAt() / 1000,
		}, nil
	})
}

func (a *api) forgetConsent(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	err = a.Consents.RevokeConsent(r.ctx, r.tenant, u.GetId(), r.pathClientID("client"))
	if errors.Is(err, command.NotFound) {
		return notFound("the tenant has no such client, so nothing was revoked")
	}
	return r.writeNoContent(err)
}

func (a *api) listCredentials(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	rows, err := r.view.CredentialsOf(r.tenant, u.GetId())
	if err != nil {
		return err
	}
	var all []credential
	for _, c := range rows {
		all = append(all, credential{
			ID: c.GetId(), Kind: c.GetKind(), Name: c.GetName(), CreatedAt: c.GetCreatedAt() / 1000, UsedAt: c.GetUsedAt() / 1000,
			Subject: c.LinkedAccount().Subject, Confirmed: c.LinkHistory().ByAdministrator,
		})
	}
	p, err := pageOf(a, r, "credentials of "+u.GetId(), all, func(c *credential) string { return c.ID })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) deleteCredential(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}

	err = a.Factors.Remove(r.ctx, u, httpapi.PathParam(r.RequestCtx, "credential"))
	if errors.Is(err, command.NotFound) || errors.Is(err, command.Invalid) {
		return notFound("the user has no such credential")
	}
	if err != nil {
		return err
	}
	return r.writeNoContent(a.Users.NotifyEndedSessions(r.ctx, u))
}
