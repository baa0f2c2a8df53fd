package adminapi

import (
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/storetag"
)

// applicationBody is the JSON form of a SAML service provider.
type applicationBody struct {
	DisplayName    string         `json:"display_name,omitempty" store:"DisplayName"`
	Enabled        *bool          `json:"enabled,omitempty" store:"!Disabled"`
	Metadata       string         `json:"metadata,omitempty" store:"-"`
	NameFormat     string         `json:"name_format,omitempty" store:"-"`
	ClaimMapping   []claimMapping `json:"claim_mapping,omitempty" store:"ClaimMapping"`
	Encrypt        bool           `json:"encrypt_assertions,omitempty" store:"Encrypt"`
	SignedRequests bool           `json:"signed_requests,omitempty" store:"SignedRequests"`
	Roles          []string       `json:"roles,omitempty" store:"Roles"`

	record *state.ServiceProvider // built from the fields during validation
}

var applicationFields = storetag.MustMap[applicationBody, state.ServiceProvider](convertClaimMappings)

// nameFormats maps the API's short names to SAML NameID formats.
func nameFormats() map[string]string {
	return map[string]string{
		"persistent": saml.NamePersistent, "transient": saml.NameTransient, "email": saml.NameEmail, "username": saml.NameUnspecified,
	}
}

// applicationEndpoints returns the endpoints that manage a tenant's SAML service providers, keyed by entity
// ID.
func (a *api) applicationEndpoints() []endpoint {
	line := func(p *state.ServiceProvider) row[applicationBody] {
		return row[applicationBody]{p.GetEntityId(), applicationBodyOf(p), toSeconds(p.GetCreatedAt()), p.GetGeneration(), "entity_id"}
	}
	g := &collection[applicationBody]{
		maxBody: maxMetadataBody,
		path:    "/admin/v1/service-providers", list: "service providers", noun: "service provider", key: "entity_id", joinsDryRun: true,
		rows: func(v *state.View, tenant string) access.Reader[row[applicationBody]] {
			return rowsOf(v.ServiceProviders(tenant), line, (*state.ServiceProvider).GetEntityId, (*state.ServiceProvider).GetDisplayName)
		},
		row: func(v *state.View, tenant, entity string) (row[applicationBody], bool) {
			p := v.ServiceProvider(tenant, entity)
			return line(p), p != nil
		},
		check: a.checkApplication,
		put: func(_ string, in *row[applicationBody], expect uint64) command.Command {
			return &command.PutServiceProvider{Provider: in.Body.record, Expect: expect}
		},
		remove: func(r *request, entity string, expect uint64) (command.Command, error) {
			return &command.DeleteServiceProvider{Tenant: r.tenant, EntityId: entity, Expect: expect}, nil
		},
	}

	return append(g.buildEndpoints(a), endpoint{method: "POST", path: g.path + "/{id}/check", tenanted: true, serve: func(r *request) error {
		entity, err := r.pathName()
		if err != nil {
			return err
		}
		p := r.view.ServiceProvider(r.tenant, entity)
		if p == nil {
			return notFound("there is no such service provider")
		}
		found, err := a.Federation.CheckServiceProvider(r.view, p)
		return r.writeFindings(found, err)
	}})
}

// checkApplication validates the registration of the SAML service provider with the given entity ID. It sets
// in.record to the record to store. It stores the metadata itself, not its URL, so later changes at that URL
// cannot redirect assertions.
func (a *api) checkApplication(r *request, entity string, in *applicationBody) error {
	text := saml.DocumentText([]byte(in.Metadata))
	if text != "" && !strings.HasPrefix(text, "<") {
		var err error
		if text, err = a.Federation.FetchEntity(r.ctx, text, entity); err != nil {
			return invalidField("metadata", "%s", err)
		}
	}
	e, err := federation.ReadProvider(text, entity, a.Now().Unix())
	if err != nil {
		return err
	}
	metadata, err := r.metadataToStore(text, e.ID)
	if err != nil {
		return err
	}
	p := applicationFields.ToRecord(in, &state.ServiceProvider{Tenant: r.tenant, EntityId: entity, Metadata: metadata})
	p.NameFormat = nameFormats()[in.NameFormat]
	in.record = p
	switch {
	case in.NameFormat != "" && p.NameFormat == "":
		return invalidField("name_format", "persistent, transient, email or username")
	case e.SP == nil:
		return invalidField("metadata", "it describes no service provider (SPSSODescriptor)")
	}
	return a.Federation.CheckApplication(p, e.SP)
}

func applicationBodyOf(p *state.ServiceProvider) applicationBody {
	b := applicationFields.ToBody(p)
	b.Metadata = string(p.GetMetadata())
	for short, format := range nameFormats() {
		if format == p.GetNameFormat() {
			b.NameFormat = short
		}
	}
	return b
}
