package adminapi

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/scim"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/storetag"
)

const scimSourcesPath = "/admin/v1/scim-sources"

// scimSourceBody is the JSON form of a system that provisions users and groups.
type scimSourceBody struct {
	Description      string `json:"description,omitempty" store:"Description"`
	Enabled          *bool  `json:"enabled,omitempty" store:"!Disabled"`
	IdentityProvider string `json:"identity_provider,omitempty" store:"IdentityProvider"`
	LinkUsername     bool   `json:"link_username,omitempty" store:"LinkUsername"`
	AdoptExisting    bool   `json:"adopt_existing,omitempty" store:"AdoptExisting"`
	TrustEmail       bool   `json:"trust_email,omitempty" store:"TrustEmail"`
	HasToken         bool   `json:"has_token" store:"-"` // read-only, like URL
	URL              string `json:"url" store:"-"`

	tokenHash []byte
}

var scimSourceFields = storetag.MustMap[scimSourceBody, state.ScimSource]()

func (a *api) scimEndpoints() []endpoint {
	token := endpoint{method: "POST", path: scimSourcesPath + "/{id}/token", tenanted: true, idempotent: true, serve: a.createSCIMToken}
	return append(diskEndpoints(a, a.scimCollection), token)
}

func (a *api) scimURL(v *state.View, tenant string) string {
	issuer, _ := a.Signing.Issuer(v, tenant) // a suspended tenant has none
	return oauth.EndpointURL(issuer, scim.BasePath)
}

// findSCIMSource returns a source, or nil.
func findSCIMSource(v *state.View, tenant, name string) (*state.ScimSource, error) {
	all, err := v.ScimSources(tenant)
	if i := slices.IndexFunc(all, func(s *state.ScimSource) bool { return s.GetName() == name }); i >= 0 {
		return all[i], err
	}
	return nil, err
}

func (a *api) scimCollection(readErr *error) *collection[scimSourceBody] {
	line := func(v *state.View, s *state.ScimSource) row[scimSourceBody] {
		body := scimSourceFields.ToBody(s)
		body.HasToken, body.URL = len(s.GetTokenHash()) > 0, a.scimURL(v, s.GetTenant())
		return row[scimSourceBody]{Name: s.GetName(), Body: body, Created: toSeconds(s.GetCreatedAt()), Generation: s.GetGeneration()}
	}
	return &collection[scimSourceBody]{
		path: scimSourcesPath, list: "SCIM sources", noun: "SCIM source",
		rows: func(v *state.View, tenant string) access.Reader[row[scimSourceBody]] {
			all, err := v.ScimSources(tenant)
			*readErr = cmp.Or(*readErr, err)
			return rowsOf(all, func(s *state.ScimSource) row[scimSourceBody] { return line(v, s) }, (*state.ScimSource).GetName)
		},
		row: func(v *state.View, tenant, name string) (row[scimSourceBody], bool) {
			s, err := findSCIMSource(v, tenant, name)
			*readErr = cmp.Or(*readErr, err)
			return line(v, s), s != nil
		},
		check: checkSCIMSource,
		put: func(tenant string, in *row[scimSourceBody], expect uint64) command.Command {
			source := scimSourceFields.ToRecord(&in.Body, &state.ScimSource{Tenant: tenant, Name: in.Name, TokenHash: in.Body.tokenHash})
			return &command.PutScimSource{Source: source, Expect: expect}
		},
		afterPut: func(r *request, name string) error { return a.SCIM.EndLeavers(r.ctx, r.tenant, name) },
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteScimSource{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}
}

// checkSCIMSource also carries the stored token over to an update.
func checkSCIMSource(r *request, name string, in *scimSourceBody) error {
	old, err := findSCIMSource(r.view, r.tenant, name)
	if !r.IsPost() {
		in.tokenHash = old.GetTokenHash()
	}
	providers := r.view.IdentityProviders(r.tenant)
	isNamed := func(p *state.IdentityProvider) bool { return p.GetName() == in.IdentityProvider }
	switch {
	case in.IdentityProvider == "" && len(providers) > 0:
		r.warnings = []string{"this source names no identity_provider, so it does not end the accounts that logins at a provider create"}
	case in.IdentityProvider != "" && in.IdentityProvider != old.GetIdentityProvider() && !slices.ContainsFunc(providers, isNamed):
		return invalidField("identity_provider", "the tenant has no identity provider of this name; create it first")
	}
	return cmp.Or(err, checkTexts(name, "", in.Description))
}

// createSCIMToken gives a source a new token in place of its last one. Only the keyed hash is stored.
func (a *api) createSCIMToken(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	token, err := a.deriveSecret(r.ctx, r.view, "scim token")
	if err != nil {
		return err
	}
	source, err := findSCIMSource(r.view, r.tenant, name)
	if source == nil {
		return cmp.Or(err, notFound("there is no such %s", "SCIM source"))
	}
	source.TokenHash = token.hash[:]
	if err := a.Propose.Commit(r.ctx, &command.PutScimSource{Source: source, Expect: source.GetGeneration()}); err != nil {
		return err
	}
	errView := a.refreshView(r)
	if source, err = findSCIMSource(r.view, r.tenant, name); !bytes.Equal(source.GetTokenHash(), token.hash[:]) {
		return cmp.Or(errors.Join(errView, err), conflictError("gone", "", "this credential has already been replaced; create a new one"))
	}
	return r.writeJSON(fasthttp.StatusCreated, map[string]string{"token": token.Reveal(), "url": a.scimURL(r.view, r.tenant)})
}

// warnOfSCIMGroup warns if a SCIM source's group is given a role that its members will not get.
func (r *request) warnOfSCIMGroup(name string, roles []string) {
	g, _ := r.view.Group(r.tenant, name)
	if g.GetScim() != nil && slices.ContainsFunc(roles, func(role string) bool { return r.view.IsAdminRole(r.tenant, role) }) {
		r.warnings = []string{"a SCIM source chooses the members of this group, so they do not get its roles that administer; give those to users, or to another group"}
	}
}
