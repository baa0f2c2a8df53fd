package devapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/mergepatch"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/check"
)

func (a *api) applicationEndpoints() []endpoint {
	return []endpoint{
		{
			method: "POST", path: Path, query: []string{"unowned"}, joinsDryRun: true, canBeTried: true, imported: true,
			serve: a.createApplication,
		},
		{method: "GET", path: Path, query: []string{"limit", "cursor", "search", "suspended"}, joinsDryRun: true, serve: a.listApplications},
		{method: "GET", path: applicationPath, cost: httpapi.Cheap, joinsDryRun: true, serve: a.getApplication},
		{method: "PUT", path: applicationPath, joinsDryRun: true, canBeTried: true, serve: a.putApplication},
		{method: "PATCH", path: applicationPath, joinsDryRun: true, canBeTried: true, serve: a.patchApplication},
		{method: "DELETE", path: applicationPath, query: []string{"purge"}, joinsDryRun: true, canBeTried: true, serve: a.deleteApplication},
		{method: "POST", path: applicationPath + "/accept", serve: a.acceptApplication},
		{method: "GET", path: applicationPath + "/key-managers", query: []string{"limit", "cursor", "search"}, serve: a.listKeyManagers},
	}
}

// application holds the fields of an application that a developer can set.
type application struct {
	Name        string            `json:"name"`
	Description string            `json:"description,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty"`
	Groups      []string          `json:"groups,omitempty"`  // their members have the owner's rights
	Tenants     []string          `json:"tenants,omitempty"` // that it is shared with
	Owner       string            `json:"owner,omitempty"`   // user ID; unchanged if omitted
	Enabled     *bool             `json:"enabled,omitempty"` // unchanged if omitted
	Format      string            `json:"access_token_format,omitempty"`
	Audience    string            `json:"default_audience,omitempty"`
}

func (b *application) toInput() *applications.Input {
	return &applications.Input{
		Name: b.Name, Description: b.Description, Attributes: b.Attributes, Groups: b.Groups, Tenants: b.Tenants,
		Owner: b.Owner, Enabled: b.Enabled, AccessTokenFormat: b.Format, DefaultAudience: b.Audience,
	}
}

type shareLine struct {
	Tenant string `json:"tenant"`
	State  string `json:"state"` // offered, active, ended
}

// applicationLine is the JSON form of an application in responses.
type applicationLine struct {
	ID string `json:"id"`
	application
	OwnerName        string        `json:"owner_name,omitempty"`         // the owner's username, for display
	Own              bool          `json:"own,omitempty"`                // the caller is its owner
	Suspended        bool          `json:"suspended,omitempty"`          // it is disabled, or has no enabled owner and no group
	Undeleted        bool          `json:"undeleted,omitempty"`          // the bin has disabled it, so its developers may enable it
	Warnings         []string      `json:"warnings,omitempty"`           // only after an undeletion, or a change that ends a suspension
	KnownSecrets     *knownSecrets `json:"known_secrets,omitempty"`      // not in lists
	OnlyAdminDeletes bool          `json:"only_admin_deletes,omitempty"` // not in lists
	Shares           []shareLine   `json:"shares,omitempty"`
	Tenant           string        `json:"owner_tenant,omitempty"` // set if another tenant shares the application
	Share            string        `json:"share,omitempty"`        // state of that share
	Offer            *offer        `json:"offer,omitempty"`
	CreatedAt        int64         `json:"created_at"` // seconds
	UpdatedAt        int64         `json:"updated_at"`
	Generation       uint64        `json:"generation"`
}

// offer lists the scopes, grant types and redirect URIs of an application that another tenant has offered to
// share. It shows the receiving tenant what access the application's clients get if it accepts.
type offer struct {
	Scopes       []string `json:"scopes,omitempty"`
	GrantTypes   []string `json:"grant_types,omitempty"`
	RedirectURIs []string `json:"redirect_uris,omitempty"`
}

// offerOf returns the scopes, grant types and redirect URIs of an application that another tenant offers to
// share. The second result is the offer's version, which is compared with the If-Match header.
func (r *request) offerOf(a *state.Application) (*offer, uint64) {
	all, err := r.view.OfferOf(a)
	if err != nil {
		return nil, 1 // never the generation of an offer, so If-Match fails
	}
	o := &offer{}
	for _, c := range all.Clients {
		o.Scopes = append(o.Scopes, c.GetScopes()...)
		o.GrantTypes = append(o.GrantTypes, c.GetGrantTypes()...)
		o.RedirectURIs = append(o.RedirectURIs, c.GetRedirectUris()...)
	}
	o.Scopes = slices.DeleteFunc(o.Scopes, func(scope string) bool { return strings.HasPrefix(scope, oauth.OwnScopes) })
	for _, list := range []*[]string{&o.Scopes, &o.GrantTypes, &o.RedirectURIs} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	return o, all.Generation
}

func (r *request) applicationLineOf(a *state.Application) applicationLine {
	l := applicationLine{
		ID: a.GetId(), application: application{Name: a.GetName(), Description: a.GetDescription()},
		CreatedAt: a.GetCreatedAt() / 1000, UpdatedAt: a.GetUpdatedAt() / 1000, Generation: a.GetGeneration(), Suspended: a.GetSuspended(),
	}

	if a.GetTenant() != r.developer.Tenant { // hide the owning tenant's private fields
		l.Tenant = a.GetTenant()
		for _, s := range a.GetShares() {
			if s.GetTenant() == r.developer.Tenant {
				l.Share = s.GetState()
			}
		}
		if l.Share != state.ShareEnded {
			l.Offer, l.Generation = r.offerOf(a)
		}
		return l
	}

	l.Owner = a.GetOwner()
	l.Own = r.developer.Owns(a)
	l.Enabled = new(!a.GetDisabled())
	l.Undeleted = a.GetUndeleted()
	l.Groups = a.GetGroups()
	l.Format = a.GetAccessTokenFormat()
	l.Audience = a.GetDefaultAudience()
	if u, _ := r.view.User(a.GetTenant(), a.GetOwner()); u != nil {
		l.OwnerName = u.GetUsername()
	}

	for _, at := range a.GetAttributes() {
		if l.Attributes == nil {
			l.Attributes = map[string]string{}
		}
		l.Attributes[at.GetName()] = at.GetValue()
	}

	for _, s := range a.GetShares() {
		l.Shares = append(l.Shares, shareLine{s.GetTenant(), s.GetState()})
	}
	l.Tenants = r.developer.SharedWith(a)
	return l
}

// writeLatest rereads the application with this ID from the current state and sends it with the given HTTP
// status. It fails if the caller may not see the application.
func (a *api) writeLatest(r *request, status int, id string) error {
	v, err := a.viewOf(r.ctx)
	if err != nil {
		return err
	}
	app, err := a.Applications.Get(v, r.developer, id)
	if err != nil {
		return err
	}
	r.view = v
	return a.writeApplication(r, status, app)
}

// writeChanged sends an application after an update. It skips the access check, because the update may have
// removed the caller's access.
func (a *api) writeChanged(r *request, wasSuspended bool) error {
	app, err := a.latestApplication(r)
	if err != nil {
		return err
	}
	if wasSuspended && !app.GetSuspended() {
		return a.writeApplication(r, fasthttp.StatusOK, app, a.findAgelessKeys(r)...)
	}
	return a.writeApplication(r, fasthttp.StatusOK, app)
}

// findAgelessKeys returns a warning for each key manager at which the application's new tokens do not show their age, so that the
// suspension still covers them. Only a token can tell, so it asks for one.
func (a *api) findAgelessKeys(r *request) (warnings []string) {
	const patience = 3 * time.Second
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	v, err := a.viewOf(ctx)
	if err != nil || a.Judge == nil {
		return nil
	}

	keys, _ := a.Applications.ListKeys(v, r.developer, r.applicationID()) // the change holds, with or without warnings
	done := map[uint64]bool{0: true}                                      // our own tokens have iat
	for _, k := range keys {
		m, ok := a.Registry.Get(v, k.GetTenant(), k.GetKeyManager())
		if !ok || done[k.GetKeyManagerId()] || m.GetFixedTokenLifetime() != 0 {
			continue
		}
		done[k.GetKeyManagerId()] = true

		var verdict check.Verdict
		asked := applications.TokenInput{Scopes: k.GetScopes()}
		if token, err := a.Applications.Token(ctx, v, r.developer, r.applicationID(), k.GetId(), asked); err == nil {
			verdict, _ = a.Judge(ctx, v, k.GetTenant(), m, token.AccessToken.Reveal(), nil)
		}

		cure := "gateways refuse this application's new ones too, until the key manager has a fixed_token_lifetime; its check proposes one"
		switch {
		case verdict.Claims != nil && verdict.Claims.IssuedAt == 0:
			warnings = append(warnings, "the tokens of "+m.GetName()+" have no iat, so "+cure)
		case verdict.Claims == nil && (m.GetIntrospect() || len(m.GetTokenHandling()) > 0):
			warnings = append(warnings, "no token of "+m.GetName()+" could be tried; if they have no iat, "+cure)
		}
	}
	return warnings
}

func (a *api) latestApplication(r *request) (*state.Application, error) {
	v, err := a.viewOf(r.ctx)
	if err != nil {
		return nil, err
	}
	app, err := v.Application(r.developer.Tenant, r.applicationID())
	if err != nil {
		return nil, err
	}
	if app == nil {
		return nil, command.NotFound
	}
	return app, nil
}

func (a *api) writeApplication(r *request, status int, app *state.Application, warnings ...string) error {
	line := r.applicationLineOf(app)
	known, err := a.describeKnownSecrets(r, app)
	if err != nil {
		return err
	}
	line.Warnings = warnings
	line.KnownSecrets = known
	line.OnlyAdminDeletes = applications.NeedsAdminToDelete(r.view, r.developer, app)
	r.Response.Header.Set(fasthttp.HeaderETag, access.EntityTag(line.Generation))
	return r.writeJSON(status, line)
}

func (a *api) createApplication(r *request) error {
	in := new(application)
	if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
		return err
	}

	switch unowned := r.query.Get("unowned"); {
	case unowned == "true" && r.developer.Admin:
		r.developer.Owner = ""
	case unowned != "" && unowned != "false":
		return httpapi.NewProblem(fasthttp.StatusBadRequest, "invalid_request", "unowned", "true or false, and true only for an administrator")
	}

	id, err := a.Applications.Create(r.ctx, r.view, r.developer, in.toInput())
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(Path+"/"+id))
	return a.writeLatest(r, fasthttp.StatusCreated, id)
}

func (a *api) listApplications(r *request) error {
	list := access.Listing[*state.Application]{
		Read: func(q state.Query) ([]*state.Application, string, error) {
			q.Limit++ // List gives every full page a cursor, even the last
			return a.Applications.List(r.view, r.developer, q)
		},
		Cursor: r.developer.CursorOf,
		Names:  func(app *state.Application) []string { return []string{app.GetId(), app.GetName()} },
	}
	switch r.query.Get("suspended") {
	case "", "false":
	case "true":
		list.Filter = (*state.Application).GetSuspended
	default:
		return validation.Errorf("suspended", "must be true or false")
	}
	found, err := list.QueryPage(r.view, a.Cursors, "applications/"+r.developer.Tenant+"/"+r.developer.Owner, r.query)
	if err != nil {
		return err
	}
	p := access.Page[applicationLine]{Items: []applicationLine{}, Next: found.Next}
	for _, app := range found.Items {
		p.Items = append(p.Items, r.applicationLineOf(app))
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) getApplication(r *request) error {
	return a.writeLatest(r, fasthttp.StatusOK, r.applicationID())
}

// dropReadOnlyOfApplication removes an application's read-only JSON fields from the request body.
func (a *api) dropReadOnlyOfApplication(r *request) error {
	current, err := a.Applications.Get(r.view, r.developer, r.applicationID())
	if err != nil {
		return err
	}
	return access.DropReadOnly(r.RequestCtx, r.applicationLineOf(current), application{})
}

func (a *api) putApplication(r *request) error {
	if err := a.dropReadOnlyOfApplication(r); err != nil {
		return err
	}
	in := new(application)
	if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
		return err
	}
	return a.changeApplication(r, func(*state.Application) (*application, error) { return in, nil })
}

// patchApplication applies a JSON merge patch (RFC 7396) to an application.
func (a *api) patchApplication(r *request) error {
	if err := a.dropReadOnlyOfApplication(r); err != nil {
		return err
	}
	sent := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &sent); err != nil {
		return err
	}

	return a.changeApplication(r, func(app *state.Application) (*application, error) {
		after, err := mergepatch.ApplyToJSON(r.applicationLineOf(app).application, sent)
		if err != nil {
			return nil, err
		}
		r.Request.SetBodyRaw(after) // the strict decoder reads the body
		in := new(application)
		return in, httpapi.DecodeJSON(r.RequestCtx, in)
	})
}

// changeApplication updates the application named in the path; the callback computes the new values from the
// stored record. After a concurrent update it retries, unless If-Match names a version.
func (a *api) changeApplication(r *request, onto func(*state.Application) (*application, error)) error {
	for attempt := 1; ; attempt++ {
		current, err := a.Applications.Get(r.view, r.developer, r.applicationID())
		if err != nil {
			return err
		}
		expect, err := r.ifMatch(current.GetGeneration())
		if err != nil {
			return err
		}
		in, err := onto(current)
		if err != nil {
			return err
		}

		// Update reads from disk again, and may find a newer version than the one that the change is based on.
		err = a.Applications.Update(r.ctx, r.view, r.developer, r.applicationID(), in.toInput(), cmp.Or(expect, current.GetGeneration()))
		switch {
		case err == nil:
			return a.writeChanged(r, current.GetSuspended())
		case !errors.Is(err, command.Stale):
			return err
		case expect != 0:
			return access.ErrChanged
		case attempt == access.MaxAttempts:
			return err
		}
		if r.view, err = a.viewOf(r.ctx); err != nil {
			return err
		}
	}
}

// runIfMatch calls change to modify the application named in the path. The last two arguments of change are
// the application ID and the version that the If-Match header requires, or 0 for any version. runIfMatch
// returns a 412 error if the application has a different version.
func (a *api) runIfMatch(r *request, change func(context.Context, *state.View, *applications.Developer, string, uint64) error) error {
	var expect uint64
	if current, err := a.Applications.Get(r.view, r.developer, r.applicationID()); err == nil {
		if expect, err = r.ifMatch(r.applicationLineOf(current).Generation); err != nil {
			return err
		}
	}

	err := change(r.ctx, r.view, r.developer, r.applicationID(), expect)
	if errors.Is(err, command.Stale) {
		return access.ErrChanged
	}
	return err
}

func (a *api) deleteApplication(r *request) error {
	switch r.query.Get("purge") {
	case "", "false":
		return httpapi.NoContentOr(r.RequestCtx, a.runIfMatch(r, a.Applications.Delete))
	case "true":
	default:
		return validation.Errorf("purge", "must be true or false")
	}
	if _, err := a.Applications.Get(r.view, r.developer, r.applicationID()); errors.Is(err, command.NotFound) {
		return httpapi.NoContentOr(r.RequestCtx, a.binOf(r).Purge(r.ctx, state.BinApplication, r.applicationID()))
	}
	return httpapi.NoContentOr(r.RequestCtx, a.runIfMatch(r, a.Applications.Purge))
}

// acceptApplication accepts an application that another tenant has offered to share.
func (a *api) acceptApplication(r *request) error {
	if err := a.runIfMatch(r, a.Applications.AcceptShare); err != nil {
		return err
	}
	return a.writeLatest(r, fasthttp.StatusOK, r.applicationID())
}

// managerLine is the JSON form of a key manager as shown to developers.
type managerLine struct {
	Name            string                `json:"name"`
	DisplayName     string                `json:"display_name,omitempty"`
	Description     string                `json:"description,omitempty"`
	Type            string                `json:"type"`
	Issuer          string                `json:"issuer,omitempty"`
	Endpoints       keymanagers.Endpoints `json:"endpoints"`
	GrantTypes      []string              `json:"grant_types,omitempty"` // empty means all that the server supports
	Registration    bool                  `json:"registration"`
	TokenGeneration bool                  `json:"token_generation"`
	OutOfBand       bool                  `json:"out_of_band"`
	Application     []keymanagers.Field   `json:"application"` // fields allowed in additional_properties
	Abilities       []string              `json:"abilities"`
	TokenParameters map[string]string     `json:"token_parameters,omitempty"` // that each token request must have
}

func (a *api) listKeyManagers(r *request) error {
	if _, err := a.Applications.Get(r.view, r.developer, r.applicationID()); err != nil {
		return err
	}

	offered := a.Applications.OfferedManagers(r.view, r.developer)
	list := access.Listing[*state.KeyManager]{
		Read: access.SliceReader(offered, (*state.KeyManager).GetName), Cursor: (*state.KeyManager).GetName,
		Names: func(m *state.KeyManager) []string { return []string{m.GetName(), m.GetDisplayName()} },
		Lookup: func(name string) (*state.KeyManager, bool, error) {
			i := slices.IndexFunc(offered, func(m *state.KeyManager) bool { return m.GetName() == name })
			if i < 0 {
				return nil, false, nil
			}
			return offered[i], true, nil
		},
	}

	found, err := list.QueryPage(r.view, a.Cursors, "offered/"+r.developer.Tenant, r.query)
	if err != nil {
		return err
	}

	p := access.Page[managerLine]{Items: []managerLine{}, Next: found.Next}
	for _, m := range found.Items {
		vendor, _ := a.Registry.Vendor(m.GetType())
		e := m.GetEndpoints()
		line := managerLine{
			Name: m.GetName(), DisplayName: m.GetDisplayName(), Description: m.GetDescription(), Type: m.GetType(), Issuer: m.GetIssuer(),
			GrantTypes:   r.developer.OfferedGrants(m),
			Registration: m.GetRegistration(), TokenGeneration: m.GetTokenGeneration(), OutOfBand: m.GetOutOfBand(),
			Endpoints: keymanagers.Endpoints{
				Token: e.GetToken(), Authorize: e.GetAuthorize(), Revoke: e.GetRevoke(), Userinfo: e.GetUserinfo(), JWKS: e.GetJwks(),
			},
			Application: slices.Clone(vendor.Application), Abilities: vendor.AbilitiesAt(m),
			TokenParameters: map[string]string{},
		}
		for name, values := range keymanagers.TokenParameters(m) {
			line.TokenParameters[name] = values[0]
		}
		line.Endpoints.Token = cmp.Or(e.GetDisplayToken(), line.Endpoints.Token)
		line.Endpoints.Revoke = cmp.Or(e.GetDisplayRevoke(), line.Endpoints.Revoke)
		if line.Application == nil {
			line.Application = []keymanagers.Field{}
		}
		p.Items = append(p.Items, line)
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}
