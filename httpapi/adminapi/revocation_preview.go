package adminapi

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// previewEndpoints returns the dry-run endpoints, which report the result of a change without making it.
func (a *api) previewEndpoints() []endpoint {
	return []endpoint{
		{method: "POST", path: "/admin/v1/revocations/preview", tenanted: true, onlyReads: true, serve: a.previewRevocation},
		{method: "POST", path: "/admin/v1/claims/preview", tenanted: true, onlyReads: true, serve: a.previewClaims},
		{
			method: "POST", path: "/admin/v1/registrations/preview", tenanted: true, onlyReads: true, maxBody: maxClientBody, joinsDryRun: true,
			serve: a.previewClient,
		},
		{method: "POST", path: clientsPath + "/{id}/preview", tenanted: true, onlyReads: true, maxBody: maxClientBody, serve: a.previewChange},
		{method: "POST", path: clientsPath + "/{id}/token-preview", tenanted: true, onlyReads: true, serve: a.previewTokens},
		{method: "POST", path: clientsPath + "/{id}/test-token", tenanted: true, serve: a.issueTestToken},
	}
}

const (
	// maxPreviewScan limits the refresh tokens that a revocation preview counts.
	maxPreviewScan = 20_000
	// maxRevokeScan is the lower limit for a real revocation, so that counting does not delay it.
	maxRevokeScan = 1000
	affectedNames = 20
)

// revocationImpact counts the clients, users, sessions and refresh tokens that a revocation affects. Access
// tokens are not counted, because the server does not store JWTs.
type revocationImpact struct {
	Clients       nameCount `json:"clients"`
	Users         nameCount `json:"users"`
	Sessions      int       `json:"sessions"`
	RefreshTokens int       `json:"refresh_tokens"`
	Complete      bool      `json:"complete"` // false: there may be more
	access.ExternalRevocations
	// Suspends lists the applications that disabling or deleting the user would suspend. A revocation does not.
	Suspends *suspensions `json:"suspends,omitempty"`
	// SharedApplications lists the user's applications that have a group. Their secrets and API keys work without her.
	SharedApplications *nameCount `json:"shared_applications,omitempty"`
	// OwnedAPIs lists the APIs that only administrators could manage without the user.
	OwnedAPIs *nameCount `json:"owned_apis,omitempty"`

	r     *request
	limit int // maximum number of sessions and refresh tokens to scan
}

// suspensions counts applications, and says what suspending them does at other key managers.
type suspensions struct {
	nameCount
	access.ExternalRevocations
}

// revocationCounts summarizes what a revocation affected, as counts without names.
type revocationCounts struct {
	Users    int  `json:"users"`
	Clients  int  `json:"clients"`
	Subjects int  `json:"subjects"` // sub values that identify the user or client
	Sessions int  `json:"sessions"`
	Grants   int  `json:"grants"`   // only grants with a refresh token
	Complete bool `json:"complete"` // false: there may be more than was counted
}

func (a *api) newImpact(r *request, limit int) *revocationImpact {
	return &revocationImpact{
		r: r, limit: limit, Clients: nameCount{Names: []string{}, seen: map[string]bool{}},
		Users: nameCount{Names: []string{}, seen: map[string]bool{}},
	}
}

// countFound counts the users, clients, sessions and grants that revoking t will affect. n holds the records
// that t refers to. It returns nil if t selects one token, a signing key or a chain of token exchanges,
// because the server does not track who holds those tokens.
func (a *api) countFound(r *request, t *tokens.Target, n *resolvedTarget) (*revocationCounts, error) {
	x := a.newImpact(r, maxRevokeScan)
	if cmp.Or(t.Token, t.APIKey, t.KeyID, t.Root) != "" { // the server does not track the holders of these targets
		return nil, nil
	}
	if err := a.countAffected(x, t, n); err != nil {
		return nil, err
	}
	return &revocationCounts{
		Users: x.Users.Count, Clients: x.Clients.Count, Subjects: n.subjects, Sessions: x.Sessions, Grants: x.RefreshTokens, Complete: x.Complete,
	}, nil
}

// nameCount counts distinct users or clients and keeps the first few names.
type nameCount struct {
	Count int      `json:"count"`
	Names []string `json:"names"`
	seen  map[string]bool
}

func (p *nameCount) add(id string, name func() string) {
	if id == "" || p.seen[id] {
		return
	}
	p.seen[id] = true
	if p.Count++; len(p.Names) < affectedNames {
		p.Names = append(p.Names, name())
	}
}

func (x *revocationImpact) addClient(id string) {
	x.Clients.add(id, func() string {
		if c := x.r.view.Client(x.r.tenant, id); c != nil && c.GetName() != "" {
			return c.GetName()
		}
		return id
	})
}

// addExternalRevocations notes what happens at other key managers, and counts the clients that end there.
func (x *revocationImpact) addExternalRevocations(all []state.ExternalRevocation) {
	x.ExternalRevocations = access.DescribeExternalRevocations(all)
	for _, e := range x.Ended {
		if e.Kind == verify.KindClient {
			x.Clients.add(e.KeyManager+"\x00"+e.Target, func() string { return e.Target })
		}
	}
}

func (x *revocationImpact) addUser(id string) {
	x.Users.add(id, func() string {
		if u, _ := x.r.view.User(x.r.tenant, id); u != nil {
			return u.GetUsername()
		}
		return id
	})
}

// addFamily counts a refresh token family, with its client and user, unless it is expired or revoked.
func (x *revocationImpact) addFamily(f *state.RefreshFamily) {
	by, v := f.GetAuthorization(), x.r.view
	if f.GetExpiresAt() <= v.Clock()/1000 || tokens.IsRevoked(v, x.r.tenant, &verify.Claims{
		Grant: f.GetId(), Root: by.GetRoot(), ClientID: by.GetClientId(),
		Subject: by.GetSubject(), Head: f.GetHead(), IssuedAt: f.GetCreatedAt() / 1000,
	}) {
		return
	}
	x.RefreshTokens++
	x.addClient(by.GetClientId())
	x.addUser(by.GetUser())
}

// previewRevocation handles POST /admin/v1/revocations/preview. It reports whom the revocation in the body
// would affect.
func (a *api) previewRevocation(r *request) error {
	t, err := r.decodeTarget()
	if err != nil {
		return err
	}

	x := a.newImpact(r, maxPreviewScan)
	if namesOtherManager(t) {
		p, err := r.principalAt(t)
		if err != nil {
			return err
		}
		if t.Token != "" {
			if _, err := a.checkTokenOf(r, p.Manager, t.Token); err != nil {
				return err
			}
		}
		x.addExternalRevocations(r.view.ExternalRevocations(p))
		return r.writeJSON(fasthttp.StatusOK, x) // the holders of external tokens are unknown
	}

	n, err := a.resolveTarget(r, t, false)
	if err != nil {
		return err
	}
	for _, p := range n.people {
		n.elsewhere = append(n.elsewhere, r.view.ExternalRevocations(p.Principal)...)
	}

	if err := a.countAffected(x, t, n); err != nil {
		return err
	}
	if err := x.addSuspended(n.user); err != nil {
		return err
	}
	if err := x.addShared(n.user); err != nil {
		return err
	}
	if err := x.addOwnedAPIs(n.user); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, x)
}

// addOwnedAPIs counts the APIs that belong to this user, who may be nil.
func (x *revocationImpact) addOwnedAPIs(u *state.User) error {
	if u == nil {
		return nil
	}
	names, err := x.r.view.APIsOwnedBy(x.r.tenant, u.GetId(), x.limit)
	for _, name := range names {
		x.OwnedAPIs = cmp.Or(x.OwnedAPIs, &nameCount{seen: map[string]bool{}})
		x.OwnedAPIs.add(name, func() string { return name })
	}
	return err
}

// addShared counts the working applications that this user, who may be nil, owns together with a group or has through one.
func (x *revocationImpact) addShared(u *state.User) error {
	if u == nil {
		return nil
	}

	holders := []string{state.HeldByOwner(u.GetId())}
	for _, group := range u.GetGroups() {
		holders = append(holders, state.HeldByGroup(group))
	}

	left := x.limit
	for _, holder := range holders {
		ids, err := x.r.view.ApplicationsHeldBy(x.r.tenant, holder, "", left)
		if err != nil {
			return err
		}
		left -= len(ids)
		for _, id := range ids {
			app, err := x.r.view.Application(x.r.tenant, id)
			if err != nil {
				return err
			}
			if len(app.GetGroups()) > 0 && !app.GetSuspended() {
				x.SharedApplications = cmp.Or(x.SharedApplications, &nameCount{seen: map[string]bool{}})
				x.SharedApplications.add(id, app.GetName)
			}
		}
	}
	return nil
}

// addSuspended counts the applications that have only this user, who may be nil, to answer for them.
func (x *revocationImpact) addSuspended(u *state.User) error {
	if u == nil {
		return nil
	}
	var elsewhere []state.ExternalRevocation
	ids, err := x.r.view.ApplicationsHeldBy(x.r.tenant, state.HeldByOwner(u.GetId()), "", x.limit)
	for _, id := range ids {
		app, err := x.r.view.Application(x.r.tenant, id)
		if err != nil {
			return err
		}
		if app != nil && len(app.GetGroups()) == 0 && !app.GetSuspended() {
			x.Suspends = cmp.Or(x.Suspends, &suspensions{nameCount: nameCount{seen: map[string]bool{}}})
			x.Suspends.add(id, app.GetName)
			external, err := x.r.view.RevocationsOfSuspension(app)
			if err != nil {
				return err
			}
			elsewhere = append(elsewhere, external...)
		}
	}
	if x.Suspends != nil {
		x.Suspends.ExternalRevocations = access.DescribeExternalRevocations(elsewhere)
	}
	return err
}

func (a *api) countAffected(x *revocationImpact, t *tokens.Target, n *resolvedTarget) error {
	for _, id := range n.clients {
		x.addClient(id)
	}
	x.addExternalRevocations(n.elsewhere)
	switch {
	case t.Token != "":
		return a.countToken(x, t.Token)
	case t.Subject != "":
		x.Complete = true
		if n.user == nil {
			return nil
		}
		return a.countUser(x, n.user)
	case n.session != nil:
		return x.countSession(n.session)
	case t.ClientID != "", t.Application != "":
		clientIDs := map[string]bool{}
		for _, id := range n.clients {
			clientIDs[id] = true
		}
		return x.addClientFamilies(func(client string) bool { return clientIDs[client] })
	case t.All:
		return x.addClientFamilies(func(string) bool { return true })
	}
	return nil // the server does not track tokens by root or signing key
}

// countToken adds the token's client and user to x, the preview of what a revocation would affect. It returns
// an error if the token is unknown or no longer valid.
func (a *api) countToken(x *revocationImpact, token string) error {
	if tokens.IsRefresh(token) {
		f, err := a.Revoker.FindFamily(x.r.view, x.r.tenant, token)
		if err != nil {
			return err
		}
		if f == nil {
			return invalidField("token", "the refresh token is unknown here, or its grant has ended, so there is nothing to revoke")
		}
		x.Complete = true
		x.addFamily(f)
		return nil
	}

	s, err := a.Introspector.SubjectOf(x.r.view, token)
	if err != nil {
		return err
	}
	id, err := a.Introspector.VerifyIDToken(x.r.view, x.r.tenant, token)
	if err != nil {
		return err
	}
	if id != nil {
		s = &tokens.Subject{Tenant: id.Tenant, ClientID: id.ClientID, Subject: id.Subject, Principal: verify.PrincipalUser}
	}
	if s == nil || s.Tenant != x.r.tenant {
		return invalidField("token", "it is not a live access token of this tenant; if another key manager has issued it, name that key manager")
	}

	x.Complete = true
	x.addClient(s.ClientID)
	u, err := a.Introspector.UserOf(x.r.view, s)
	if u != nil {
		x.addUser(u.GetId())
	}
	return err
}

// countSession counts a session, its user and the refresh tokens that end with it.
func (x *revocationImpact) countSession(s *state.Session) error {
	x.Sessions++
	x.addUser(s.GetUser())
	ids, err := x.r.view.FamiliesOf(x.r.tenant, s.GetUser(), "", x.limit)
	for _, id := range ids {
		f, err := x.r.view.RefreshFamily(x.r.tenant, id)
		if err != nil {
			return err
		}
		if f != nil && f.GetAuthorization().GetSession() == s.GetId() && !f.GetOffline() {
			x.addFamily(f)
		}
	}
	x.Complete = len(ids) < x.limit
	return err
}

// countUser counts the sessions and refresh tokens of a user.
func (a *api) countUser(x *revocationImpact, u *state.User) error {
	v, tenant := x.r.view, x.r.tenant
	x.addUser(u.GetId())
	sessions, err := v.SessionsOf(tenant, u.GetId(), "", x.limit)
	if err != nil {
		return err
	}

	for _, id := range sessions {
		s, err := v.Session(tenant, id)
		if err != nil {
			return err
		}
		if s != nil && a.Sessions.IsActive(v, s, u) {
			x.Sessions++
		}
	}

	families, err := v.FamiliesOf(tenant, u.GetId(), "", x.limit)
	if err != nil {
		return err
	}
	for _, id := range families {
		f, err := v.RefreshFamily(tenant, id)
		if err != nil {
			return err
		}
		if f != nil && f.GetCreatedAt() > v.SessionsAfter(u) {
			x.addFamily(f)
		}
	}

	x.Complete = x.Complete && len(sessions) < x.limit && len(families) < x.limit
	return nil
}

// addClientFamilies counts the refresh tokens of the clients for which wanted returns true.
func (x *revocationImpact) addClientFamilies(wanted func(client string) bool) error {
	all, err := x.r.view.RefreshFamilies(x.r.tenant, "", x.limit)
	for _, f := range all {
		if wanted(f.GetAuthorization().GetClientId()) {
			x.addFamily(f)
		}
	}
	x.Complete = len(all) < x.limit
	return err
}
