package adminapi

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/scim"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/storetag"
)

const scimSourcesPath = "/admin/v1/scim-sources"

// unjoinedTimeout limits the work on a source's unjoined accounts, which may be all that its provider has.
const unjoinedTimeout = 2 * time.Minute

// scimSourceBody is the JSON form of a system that provisions users and groups.
type scimSourceBody struct {
	Description      string   `json:"description,omitempty" store:"Description"`
	Enabled          *bool    `json:"enabled,omitempty" store:"!Disabled"`
	IdentityProvider string   `json:"identity_provider,omitempty" store:"IdentityProvider"`
	JoinBy           string   `json:"join_by" store:"JoinBy"`
	ProvisionedOnly  *bool    `json:"provisioned_only" store:"-"` // an update can only clear it
	AdoptExisting    bool     `json:"adopt_existing,omitempty" store:"AdoptExisting"`
	TrustEmail       bool     `json:"trust_email,omitempty" store:"TrustEmail"`
	HasToken         bool     `json:"has_token" store:"-"` // read-only, like URL and Warnings
	URL              string   `json:"url" store:"-"`
	Warnings         []string `json:"warnings,omitempty" store:"-"`

	tokenHash []byte
}

var scimSourceFields = storetag.MustMap[scimSourceBody, state.ScimSource]()

func (a *api) scimEndpoints() []endpoint {
	const one = scimSourcesPath + "/{id}"
	return append(diskEndpoints(a, a.scimCollection),
		endpoint{method: "POST", path: one + "/token", tenanted: true, idempotent: true, serve: a.createSCIMToken},
		endpoint{
			method: "GET", path: one + "/unjoined", tenanted: true, offersStale: true, query: []string{"limit", "cursor", "search"},
			timeout: unjoinedTimeout, serve: a.listUnjoined,
		},
		endpoint{
			method: "POST", path: one + "/disable-unjoined", tenanted: true, query: []string{"wait", "timeout"},
			timeout: unjoinedTimeout + maxReceiptTimeout, serve: a.disableUnjoined,
		},
	)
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
		body.HasToken = len(s.GetTokenHash()) > 0
		body.URL = a.scimURL(v, s.GetTenant())
		body.ProvisionedOnly = new(s.GetProvisionedOnly())
		if s.GetIdentityProvider() != "" && !s.GetProvisionedOnly() {
			body.Warnings = []string{"the provider still admits people whom this source has not joined, and the source cannot end their access; " +
				"after the first synchronization, review the unjoined accounts and disable them"}
		}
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
			source.ProvisionedOnly = *in.Body.ProvisionedOnly
			return &command.PutScimSource{Source: source, Expect: expect}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteScimSource{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}
}

// pathSCIMSource returns the source that the path names.
func (r *request) pathSCIMSource() (*state.ScimSource, error) {
	name, err := r.pathName()
	if err != nil {
		return nil, err
	}
	source, err := findSCIMSource(r.view, r.tenant, name)
	if err != nil {
		return nil, err
	}
	if source == nil {
		return nil, notFound("there is no such %s", "SCIM source")
	}
	return source, nil
}

// checkSCIMSource also carries the stored token over to an update, and the stored join_by and provisioned_only if it omits them.
func checkSCIMSource(r *request, name string, in *scimSourceBody) error {
	old, err := findSCIMSource(r.view, r.tenant, name)
	if err != nil {
		return err
	}
	if r.IsPost() {
		old = nil
	}

	in.tokenHash = old.GetTokenHash()
	in.JoinBy = cmp.Or(in.JoinBy, old.GetJoinBy(), state.JoinByExternalID)
	switch {
	case in.JoinBy != state.JoinByExternalID && in.JoinBy != state.JoinByUserName:
		return invalidField("join_by", "it must be externalId or userName")
	case old != nil && in.JoinBy != old.GetJoinBy():
		return invalidField("join_by", "it cannot be changed; delete the source and create it again with the same name, which keeps its users")
	case isTrue(in.ProvisionedOnly, false) && !old.GetProvisionedOnly():
		return invalidField("provisioned_only", "it cannot be set here; disable the source's unjoined accounts, which sets it")
	}

	keepsProvider := in.IdentityProvider == old.GetIdentityProvider() // another one has accounts that nobody has reviewed
	in.ProvisionedOnly = new(keepsProvider && isTrue(in.ProvisionedOnly, old.GetProvisionedOnly()))

	providers := r.view.IdentityProviders(r.tenant)
	isNamed := func(p *state.IdentityProvider) bool { return p.GetName() == in.IdentityProvider }
	keepsSubjects := func(p *state.IdentityProvider) bool { return isNamed(p) && p.GetKeepSubjects() }
	switch {
	case in.IdentityProvider == "" && len(providers) > 0:
		r.warnings = []string{"this source names no identity_provider, so it does not end the accounts that logins at a provider create"}
	case in.IdentityProvider != "" && in.IdentityProvider != old.GetIdentityProvider() && !slices.ContainsFunc(providers, isNamed):
		return invalidField("identity_provider", "the tenant has no identity provider of this name; create it first")
	case in.JoinBy == state.JoinByUserName && slices.ContainsFunc(providers, keepsSubjects):
		return invalidField("join_by", federation.JoinByAdvice)
	}
	return checkTexts(name, "", in.Description)
}

// createSCIMToken gives a source a new token in place of its last one. Only the keyed hash is stored.
func (a *api) createSCIMToken(r *request) error {
	source, err := r.pathSCIMSource()
	if err != nil {
		return err
	}

	token, err := a.deriveSecret(r.ctx, r.view, "scim token")
	if err != nil {
		return err
	}
	source.TokenHash = token.hash[:]
	if err := a.Propose.Commit(r.ctx, &command.PutScimSource{Source: source, Expect: source.GetGeneration()}); err != nil {
		return err
	}

	errView := a.refreshView(r)
	if source, err = findSCIMSource(r.view, r.tenant, source.GetName()); !bytes.Equal(source.GetTokenHash(), token.hash[:]) {
		return cmp.Or(errors.Join(errView, err), conflictError("gone", "", "this credential has already been replaced; create a new one"))
	}
	return r.writeJSON(fasthttp.StatusCreated, map[string]string{"token": token.Reveal(), "url": a.scimURL(r.view, r.tenant)})
}

// unjoinedAccount is the JSON form of scim.Unjoined.
type unjoinedAccount struct {
	ID            string   `json:"id"`
	Username      string   `json:"username"`
	Email         string   `json:"email,omitempty"`
	Subject       string   `json:"subject"`
	Enabled       bool     `json:"enabled"`
	Administrator bool     `json:"administrator"`
	Warnings      []string `json:"warnings,omitempty"`
}

func describeUnjoined(v *state.View, unjoined scim.Unjoined) unjoinedAccount {
	u := unjoined.Account
	out := unjoinedAccount{
		ID: u.GetId(), Username: u.GetUsername(), Email: u.GetEmail(), Subject: unjoined.Subject,
		Enabled: !u.GetDisabled(), Administrator: v.IsAdministrator(u),
	}
	if unjoined.Duplicate != nil {
		out.Warnings = []string{fmt.Sprintf("the source's user %q has the same key; if it is the same person, delete that user "+
			"and let the source provision her again, so that she keeps this account", unjoined.Duplicate.GetUsername())}
	}
	return out
}

// listUnjoined handles GET /admin/v1/scim-sources/{id}/unjoined.
func (a *api) listUnjoined(r *request) error {
	source, err := r.pathSCIMSource()
	if err != nil {
		return err
	}
	p, err := readPage(a, r, "unjoined accounts", access.Listing[unjoinedAccount]{
		Read: func(q state.Query) (rows []unjoinedAccount, next string, err error) {
			found, err := a.SCIM.FindUnjoined(r.view, source, q.After, q.Limit+1)
			if len(found) > q.Limit {
				found, next = found[:q.Limit], found[q.Limit-1].Account.GetId()
			}
			for _, unjoined := range found {
				rows = append(rows, describeUnjoined(r.view, unjoined))
			}
			return rows, next, err
		},
		Cursor: func(u unjoinedAccount) string { return u.ID },
		Names:  func(u unjoinedAccount) []string { return []string{u.Username, u.Email, u.Subject} },
	})
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// disableUnjoined handles POST /admin/v1/scim-sources/{id}/disable-unjoined.
func (a *api) disableUnjoined(r *request) error {
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}
	source, err := r.pathSCIMSource()
	if err != nil {
		return err
	}
	if source.GetIdentityProvider() == "" {
		return conflictError("conflict", "identity_provider", "this source names no identity provider; give it one first")
	}

	var done struct {
		revokeResponse
		Disabled int `json:"disabled"`
	}
	done.Disabled, err = a.SCIM.DisableUnjoined(r.ctx, source)
	if errors.Is(err, command.Stale) {
		return conflictError("conflict", "", "the source was changed meanwhile; repeat the request")
	}
	if err != nil {
		return err
	}
	if err := a.refreshView(r); err != nil {
		return err
	}

	done.Seq = r.view.Head()
	done.Head = r.view.Head()
	if timeout > 0 {
		if done.revokeResponse, err = a.awaitTenantReceipt(r, timeout); err != nil {
			return err
		}
	}
	return r.writeJSON(fasthttp.StatusOK, done)
}

// warnOfSCIMGroup warns if a SCIM source's group is given a role that its members will not get.
func (r *request) warnOfSCIMGroup(name string, roles []string) {
	g := r.view.Group(r.tenant, name)
	if g.GetScim() != nil && slices.ContainsFunc(roles, func(role string) bool { return r.view.IsAdminRole(r.tenant, role) }) {
		r.warnings = []string{"a SCIM source chooses the members of this group, so they do not get its roles that administer; give those to users, or to another group"}
	}
}
