package adminapi

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/keymanagers/signals"
)

// providerBody is the JSON form of an external identity provider.
type providerBody struct {
	Kind           string         `json:"kind,omitempty" store:"Kind"`
	DisplayName    string         `json:"display_name,omitempty" store:"DisplayName"`
	Enabled        *bool          `json:"enabled,omitempty" store:"!Disabled"`
	Order          int32          `json:"order,omitempty" store:"Order"`
	Issuer         string         `json:"issuer,omitempty" store:"Issuer"`
	ClientID       string         `json:"client_id,omitempty" store:"ClientId"`
	ClientSecret   string         `json:"client_secret,omitempty" store:"-"` // write-only
	Confidential   bool           `json:"confidential,omitempty" store:"-"`  // read-only: a client secret is stored
	SigningAlg     string         `json:"signing_alg,omitempty" store:"SigningAlg"`
	Scope          string         `json:"scope,omitempty" store:"Scope"`
	Metadata       string         `json:"metadata,omitempty" store:"-"`
	Clients        []string       `json:"clients,omitempty" store:"Clients"`
	Provision      bool           `json:"provision,omitempty" store:"Provision"`
	LinkEmail      bool           `json:"link_email,omitempty" store:"LinkEmail"`
	TrustEmail     bool           `json:"trust_email,omitempty" store:"TrustEmail"`
	SubjectClaim   string         `json:"subject_claim,omitempty" store:"SubjectClaim"`
	UsernameClaim  string         `json:"username_claim,omitempty" store:"UsernameClaim"`
	RolesClaim     string         `json:"roles_claim,omitempty" store:"RolesClaim"`
	RoleMapping    []claimMapping `json:"role_mapping,omitempty" store:"RoleMapping"`
	RolesByName    *bool          `json:"roles_by_name,omitempty" store:"-"`
	ClaimMapping   []claimMapping `json:"claim_mapping,omitempty" store:"ClaimMapping"`
	MakeDevelopers bool           `json:"make_developers,omitempty" store:"MakeDevelopers"`
	MakePartners   bool           `json:"make_partners,omitempty" store:"MakePartners"`
	TrustAuthTime  bool           `json:"trust_auth_time,omitempty" store:"TrustAuthTime"`
	LocalLogout    bool           `json:"local_logout,omitempty" store:"LocalLogout"`
	KeepAccounts   bool           `json:"keep_accounts,omitempty" store:"-"` // write-only

	ForwardParameters []string `json:"forward_parameters,omitempty" store:"ForwardParameters"`
	SecondFactorACR   []string `json:"second_factor_acr,omitempty" store:"SecondFactorAcr"`
	SecondFactorAMR   []string `json:"second_factor_amr,omitempty" store:"SecondFactorAmr"`
	KeepSubjects      bool     `json:"keep_subjects,omitempty" store:"KeepSubjects"`
	AssertionClients  []string `json:"assertion_clients,omitempty" store:"AssertionClients"`

	BoundClaims clients.BoundClaims `json:"bound_claims,omitempty" store:"BoundClaims"`

	servertls.Settings `store:"-"`
	PrivateKey         json.RawMessage `json:"private_key,omitempty" store:"-"`
	PrivateKeyID       string          `json:"private_key_id,omitempty" store:"PrivateKeyId"`
	AssertionAudience  string          `json:"assertion_audience,omitempty" store:"-"`
	AuthMethod         string          `json:"token_endpoint_auth_method,omitempty" store:"AuthMethod"`

	Signals         *signals.Settings `json:"signals,omitempty" store:"-"`
	RecheckAfter    json.RawMessage   `json:"recheck_after,omitempty" store:"-"`
	RecheckDisables bool              `json:"recheck_disables,omitempty" store:"RecheckDisables"`
	MaxUnconfirmed  json.RawMessage   `json:"max_unconfirmed,omitempty" store:"-"`

	record        *state.IdentityProvider // built from the fields during validation
	movesAccounts bool                    // see command.PutIdentityProvider
}

var providerFields = storetag.MustMap[providerBody, state.IdentityProvider](
	convertClaimMappings, storetag.Convert(clients.BoundClaims.ToRecords, clients.BoundClaimsOf),
)

// providerEndpoints returns the endpoints that manage and test a tenant's external identity providers.
func (a *api) providerEndpoints() []endpoint {
	const path = "/admin/v1/identity-providers"
	line := func(p *state.IdentityProvider) row[providerBody] {
		return row[providerBody]{p.GetName(), providerBodyOf(p), toSeconds(p.GetCreatedAt()), p.GetGeneration(), ""}
	}
	g := &collection[providerBody]{
		maxBody: maxMetadataBody,
		path:    path, list: "identity providers", noun: "identity provider",
		joinsDryRun: true, imported: true, mayNeedYes: []string{"POST", "PUT", "PATCH", "DELETE"},
		binKind: state.BinIdentityProvider, deleteQuery: []string{purgeParam}, updateQuery: []string{cutOffParam},
		issuers: func(in *providerBody) []string { return []string{in.record.GetIssuer()} },
		rows: func(v *state.View, tenant string) access.Reader[row[providerBody]] {
			return rowsOf(v.IdentityProviders(tenant), line, (*state.IdentityProvider).GetName, (*state.IdentityProvider).GetDisplayName)
		},
		row: func(v *state.View, tenant, name string) (row[providerBody], bool) {
			p := v.IdentityProvider(tenant, name)
			return line(p), p != nil
		},
		check: func(r *request, name string, in *providerBody) error {
			if err := a.checkProvider(r, name, in); err != nil {
				return err
			}
			old := r.view.IdentityProvider(r.tenant, name)
			if err := a.checkKeepsAccounts(r, old, in); err != nil {
				return err
			}
			r.warnings = append(r.warnings, warnOfAssertionClients(old, in.record)...)
			return nil
		},
		put: func(_ string, in *row[providerBody], expect uint64) command.Command {
			return &command.PutIdentityProvider{
				Provider: in.Body.record, Expect: expect, KeepAccounts: in.Body.KeepAccounts, MovesAccounts: in.Body.movesAccounts,
			}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteIdentityProvider{Tenant: r.tenant, Name: name, Expect: expect, Purge: r.purges()}, nil
		},
		inUse: "a SCIM source names this identity provider; disable the provider instead, or delete the source first",
	}

	return append(g.buildEndpoints(a), a.signalsEndpoint(signals.IdentityProviders),
		endpoint{method: "POST", path: path + "/{id}/check", tenanted: true, timeout: checkTimeout, serve: func(r *request) error {
			name, err := r.pathName()
			if err != nil {
				return err
			}
			p := r.view.IdentityProvider(r.tenant, name)
			if p == nil {
				return notFound("there is no such identity provider")
			}
			found, err := a.Federation.Check(r.ctx, r.view, p)
			return r.writeFindings(found, err)
		}})
}

func (r *request) writeFindings(all []federation.Finding, err error) error {
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, all)
}

// checkProvider validates an identity provider's request body and sets its record field to the form to store.
// If the client secret is omitted, the stored secret is kept.
func (a *api) checkProvider(r *request, name string, in *providerBody) error {
	own, err := a.Signing.Issuer(r.view, r.tenant)
	if err != nil {
		return err
	}

	p := providerFields.ToRecord(in, &state.IdentityProvider{Tenant: r.tenant, Name: name, Id: seal.NewSecret().Reveal()[:22]})
	p.Kind = cmp.Or(p.Kind, federation.KindOIDC)
	switch text := saml.DocumentText([]byte(in.Metadata)); {
	case strings.HasPrefix(text, "<"):
		e, err := federation.ReadProvider(text, in.Issuer, a.Now().Unix())
		if err != nil {
			return err
		}
		if e.IDP == nil {
			return invalidField("metadata", "it describes no identity provider (IDPSSODescriptor)")
		}
		p.Issuer = e.ID
		if p.Metadata, err = r.metadataToStore(text, e.ID); err != nil {
			return err
		}
	default:
		p.MetadataUri = text
	}

	old := r.view.IdentityProvider(r.tenant, name)
	if r.view.UserStore(r.tenant, name) != nil && old == nil {
		return invalidField("name", "a user store already has this name; it must be unique because it prefixes usernames")
	}
	in.record = p

	if err := r.setConfirmation(in, old, p); err != nil {
		return err
	}
	if p.RolesByName, err = storeRolesByName(in.RolesByName, old, p.GetRolesClaim()); err != nil {
		return err
	}
	if err := a.Federation.CheckProvider(p, own); err != nil {
		return err
	}
	if err := federation.CheckWhoGetsAccounts(old, p); err != nil {
		return err
	}
	if err := federation.CheckKeepsSubjects(r.view, p); err != nil {
		return err
	}
	if err := a.Federation.SetTLS(r.view, old, p, in.Settings, in.Signals.AddsAddress(old.GetSignals())); err != nil {
		return err
	}
	if err := a.Federation.SetPrivateKey(r.view, old, p, in.PrivateKey); err != nil {
		return err
	}
	if err := r.setAssertionAudience(in.AssertionAudience, old, p); err != nil {
		return err
	}
	if in.ClientSecret != "" && len(p.GetPrivateKey()) > 0 {
		return invalidField("client_secret", "a provider has either a client_secret or a private_key; an empty private_key removes the stored one")
	}

	p.Signals, err = a.Signals.Prepare(r.view, signals.OfProvider(p), in.Signals, old.GetSignals())
	if err != nil || p.Kind != federation.KindOIDC {
		return err
	}
	return a.Federation.SetClientSecret(r.ctx, r.view, old, p, in.ClientSecret)
}

// setConfirmation sets recheck_after and max_unconfirmed in p, which replaces old.
func (r *request) setConfirmation(in *providerBody, old, p *state.IdentityProvider) (err error) {
	var recheck int64
	if p.GetKind() == federation.KindOIDC {
		recheck = federation.DefaultRecheckAfter
	}

	if p.RecheckAfter, err = decodeSeconds("recheck_after", in.RecheckAfter, recheck); err != nil {
		return err
	}
	if becomesSAML := p.GetKind() == federation.KindSAML && old.GetKind() == federation.KindOIDC; becomesSAML {
		p.RecheckAfter = 0
	}
	p.MaxUnconfirmed, err = decodeSeconds("max_unconfirmed", in.MaxUnconfirmed, federation.DefaultMaxUnconfirmed)
	return err
}

// decodeSeconds is decodeDuration for whole seconds.
func decodeSeconds(field string, raw json.RawMessage, preset int64) (int64, error) {
	d, err := decodeDuration(field, raw, time.Duration(preset)*time.Second)
	if err != nil {
		return 0, err
	}
	if d%time.Second != 0 || d > maxSeconds*time.Second {
		return 0, invalidField(field, durationForm)
	}
	return int64(d / time.Second), nil
}

func providerBodyOf(p *state.IdentityProvider) providerBody {
	b := providerFields.ToBody(p)
	b.Metadata = p.GetMetadataUri()
	b.RolesByName = showRolesByName(p)
	b.Confidential = p.GetClientSecret() != ""
	b.Settings = servertls.SettingsOf(p.GetTls())
	b.PrivateKey = servertls.HideSecret(p.GetPrivateKey())
	b.AssertionAudience = showAssertionAudience(p)
	b.Signals = signals.SettingsOf(p.GetSignals())
	b.MaxUnconfirmed = strconv.AppendInt(nil, p.GetMaxUnconfirmed(), 10)
	if p.GetKind() == federation.KindOIDC {
		b.RecheckAfter = strconv.AppendInt(nil, p.GetRecheckAfter(), 10)
	}
	if len(p.GetMetadata()) > 0 {
		b.Metadata = string(p.GetMetadata())
	}
	return b
}
