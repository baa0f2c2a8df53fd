package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens"
)

// issuerBody is the JSON form of a trusted issuer. A JWT issuer's keys are in exactly one of jwks, jwks_uri
// and pem; without any of them, jwks_uri is discovered. A SAML issuer's keys are in certificates or metadata.
type issuerBody struct {
	Issuer        string          `json:"issuer,omitempty" store:"-"`
	Kind          string          `json:"kind,omitempty" store:"Kind"`
	Enabled       *bool           `json:"enabled,omitempty" store:"!Disabled"`
	Certificates  stringList      `json:"certificates,omitempty" store:"-"` // each entry has one or more PEM certificates
	Metadata      string          `json:"metadata,omitempty" store:"-"`
	JWKS          json.RawMessage `json:"jwks,omitempty" store:"-"`
	JWKSURI       string          `json:"jwks_uri,omitempty" store:"JwksUri"`
	PEM           string          `json:"pem,omitempty" store:"-"`
	Audiences     []string        `json:"audiences,omitempty" store:"Audiences"`
	SubjectClaim  string          `json:"subject_claim,omitempty" store:"SubjectClaim"`
	SharesWith    string          `json:"shares_subjects_with,omitempty" store:"SharesSubjectsWith"`
	MapToUser     bool            `json:"map_to_user,omitempty" store:"MapToUser"`
	ClaimMapping  []claimMapping  `json:"claim_mapping,omitempty" store:"ClaimMapping"`
	Clients       []string        `json:"clients,omitempty" store:"Clients"`
	Scopes        []string        `json:"scopes,omitempty" store:"Scopes"`
	MaxLifetime   clients.Seconds `json:"max_lifetime,omitempty" store:"MaxLife"`
	TokenExchange bool            `json:"token_exchange,omitempty" store:"TokenExchange"`
	RolesClaim    string          `json:"roles_claim,omitempty" store:"RolesClaim"`
	RoleMapping   []claimMapping  `json:"role_mapping,omitempty" store:"RoleMapping"`
	RolesByName   *bool           `json:"roles_by_name,omitempty" store:"-"`

	BoundClaims clients.BoundClaims `json:"bound_claims,omitempty" store:"BoundClaims"`

	OneTime       *bool        `json:"one_time,omitempty" store:"-"`
	ClientID      string       `json:"client_id,omitempty" store:"ClientId"`
	ClientMapping []clientRule `json:"client_mapping,omitempty" store:"-"`

	servertls.Settings `store:"-"`

	BearerToken     *string `json:"bearer_token,omitempty" store:"-"`     // write-only; nil keeps the stored one
	HasBearerToken  bool    `json:"has_bearer_token,omitempty" store:"-"` // read-only
	BearerTokenFile string  `json:"bearer_token_file,omitempty" store:"BearerTokenFile"`

	record *state.TrustedIssuer // built from the fields during validation
}

var issuerFields = storetag.MustMap[issuerBody, state.TrustedIssuer](
	convertClaimMappings, storetag.Convert(clients.BoundClaims.ToRecords, clients.BoundClaimsOf),
)

// clientRule assigns a trusted issuer's JWTs to the OAuth client ClientID if their claims match BoundClaims.
type clientRule struct {
	ClientID    string              `json:"client_id"`
	BoundClaims clients.BoundClaims `json:"bound_claims"`
}

// stringList is a list of strings that can also be given in JSON as a single string.
type stringList []string

// UnmarshalJSON accepts an array of strings or a single string.
func (c *stringList) UnmarshalJSON(data []byte) error {
	var item *string
	if json.Unmarshal(data, &item) == nil && item != nil {
		*c = stringList{*item}
		return nil
	}
	return json.Unmarshal(data, (*[]string)(c))
}

type claimMapping struct {
	Remote string `json:"remote"`
	Local  string `json:"local"`
}

// issuerEndpoints returns the endpoints that manage a tenant's trusted issuers. A record's name defaults to its issuer.
func (a *api) issuerEndpoints() []endpoint {
	line := func(i *state.TrustedIssuer) row[issuerBody] {
		return row[issuerBody]{i.RecordName(), issuerBodyOf(i), toSeconds(i.GetCreatedAt()), i.GetGeneration(), ""}
	}
	g := &collection[issuerBody]{
		maxBody: maxMetadataBody,
		path:    "/admin/v1/trusted-issuers", list: "trusted issuers", noun: "trusted issuer", defaultKey: "issuer",
		joinsDryRun: true, mayNeedYes: []string{"PUT", "PATCH"},
		renameFields: func(_ *request, members map[string]json.RawMessage) error {
			if string(members["bearer_token"]) == "null" { // a merge patch would drop it, and so keep the token
				members["bearer_token"] = json.RawMessage(`""`)
			}
			return nil
		},
		rows: func(v *state.View, tenant string) access.Reader[row[issuerBody]] {
			return rowsOf(v.TrustedIssuers(tenant), line, (*state.TrustedIssuer).RecordName, (*state.TrustedIssuer).GetIssuer)
		},
		row: func(v *state.View, tenant, issuer string) (row[issuerBody], bool) {
			i := v.TrustedIssuer(tenant, issuer)
			return line(i), i != nil
		},
		check: a.checkIssuer,
		put: func(_ string, in *row[issuerBody], expect uint64) command.Command {
			return &command.PutTrustedIssuer{Issuer: in.Body.record, Expect: expect}
		},
		remove: func(r *request, issuer string, expect uint64) (command.Command, error) {
			return &command.DeleteTrustedIssuer{Tenant: r.tenant, Issuer: issuer, Expect: expect}, nil
		},
	}

	return append(g.buildEndpoints(a), endpoint{
		method: "POST", path: g.path + "/{id}/subjects", tenanted: true, idempotent: true, query: []string{"wait", "timeout"},
		timeout: a.WriteTimeout + maxReceiptTimeout + 2*time.Second, serve: a.assignSubject,
	}, endpoint{method: "POST", path: g.path + "/{id}/check", tenanted: true, timeout: checkTimeout, serve: a.tryIssuer})
}

// assignSubject handles POST /admin/v1/trusted-issuers/{id}/subjects. It answers as a revocation does.
func (a *api) assignSubject(r *request) error {
	issuer, err := r.pathName()
	if err != nil {
		return err
	}
	var in struct {
		Subject string `json:"subject"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	return a.runStop(r, func(ctx context.Context) (tokens.Revoked, error) {
		done, err := a.commitStop(ctx, &command.AssignSubject{Tenant: r.tenant, Subject: in.Subject, Issuer: issuer})
		switch {
		case errors.Is(err, command.NotFound):
			err = notFound("there is no such trusted issuer")
		case errors.Is(err, command.Invalid), errors.Is(err, command.Conflict):
			err = invalidField("subject", "give the subject as its issuer names it, without ISSUER#; it must not be the id of a user or client")
		}
		return done, err
	})
}

func (a *api) checkIssuer(r *request, name string, in *issuerBody) error {
	old := r.view.TrustedIssuer(r.tenant, name)
	issuer := cmp.Or(in.Issuer, old.GetIssuer(), name)
	switch {
	case r.IsPost(): // if the name is taken, the command says so
		in.BearerToken = cmp.Or(in.BearerToken, new(""))
	case old != nil && issuer != old.GetIssuer():
		return invalidField("issuer", "the issuer of a record cannot change; create a new one")
	}

	own, err := a.Signing.Issuer(r.view, r.tenant)
	if err != nil {
		return err
	}
	base := strings.TrimSuffix(issuer, saml.MetadataPath)
	if tenant, isOurs := tokens.TenantOf(r.view, base); isOurs && tenant == r.tenant { // the tenant's own host or a former issuer
		own = base
	}

	i, err := in.toRecord(r.tenant, issuer, a.Now().Unix())
	if err != nil {
		return asInvalidField(err)
	}
	if name != issuer {
		i.Name = name
	}
	in.record = i
	return asInvalidField(a.checkIssuerRecord(r, i, own, in))
}

// asInvalidField drops the code of a field's error: some rules are shared with clients, but their error code is not.
func asInvalidField(err error) error {
	if invalid, ok := errors.AsType[*validation.FieldError](err); ok {
		return invalidField(invalid.Field, "%s", invalid.DetailText())
	}
	return err
}

// checkIssuerRecord validates a record and seals its token. own is the tenant's own issuer. If a JWT issuer has no
// keys, it sets the jwks_uri from the issuer's discovery document. The error is a *validation.FieldError.
func (a *api) checkIssuerRecord(r *request, i *state.TrustedIssuer, own string, in *issuerBody) error {
	hasKeys := i.GetJwksUri() != "" || len(i.GetJwks()) > 0 || len(i.GetCertificates()) > 0
	discover := !hasKeys && i.GetKind() == issuers.KindJWT && strings.HasPrefix(i.GetIssuer(), "http")
	if discover {
		i.JwksUri = i.GetIssuer() // stands in for the address, so that nothing is fetched for an invalid record
	}
	if err := issuers.Check(i, own, a.OutboundURL); err != nil {
		return err
	}

	if len(i.GetJwks()) > 0 {
		public, err := clients.PublicKeySet(i.GetJwks())
		if err != nil {
			return validation.Errorf("jwks", "%v", err)
		}
		i.Jwks = public
	}

	byName, err := storeRolesByName(in.RolesByName, r.view.TrustedIssuer(r.tenant, i.RecordName()), i.GetRolesClaim())
	if err != nil {
		return err
	}
	i.RolesByName = byName

	if err := issuers.CheckName(r.view, i); err != nil {
		return err
	}
	if err := issuers.CheckTenant(r.view, i); err != nil {
		return err
	}
	if err := issuers.CheckClients(r.view, i); err != nil {
		return err
	}

	if err := a.IssuerAccess.Prepare(r.ctx, r.view, i, in.Settings, in.BearerToken, discover); err != nil {
		return err
	}
	if err := issuers.Check(i, own, a.OutboundURL); err != nil {
		return err
	}
	return issuers.CheckSameIssuer(r.view, i, a.Now().Unix())
}

// toRecord converts the body to a stored record. now (Unix seconds) is used to reject expired SAML metadata.
// The error is a *validation.FieldError.
func (b *issuerBody) toRecord(tenant, issuer string, now int64) (*state.TrustedIssuer, error) {
	i := issuerFields.ToRecord(b, &state.TrustedIssuer{Tenant: tenant, Issuer: issuer})
	i.Kind = cmp.Or(b.Kind, issuers.KindJWT)
	for _, rule := range b.ClientMapping {
		i.ClientMapping = append(i.ClientMapping, &state.ClientRule{ClientId: rule.ClientID, BoundClaims: rule.BoundClaims.ToRecords()})
	}

	switch {
	case b.OneTime == nil:
	case i.GetKind() != issuers.KindSAML:
		i.OneTime = *b.OneTime
	case !*b.OneTime:
		return i, validation.Errorf("one_time", "a SAML assertion is always accepted only once; leave this field out")
	}

	if len(b.JWKS) > 0 && string(b.JWKS) != "null" {
		i.Jwks = b.JWKS
	}
	text := b.PEM
	if len(b.Certificates) > 0 {
		if text != "" {
			return i, validation.Errorf("certificates", "set either pem or certificates, not both")
		}
		text = strings.Join(b.Certificates, "\n")
	}
	var err error
	if text != "" {
		if i.Certificates, err = issuers.ParsePEM(text); err != nil {
			return i, err
		}
	}

	switch {
	case b.Metadata == "":
	case len(i.Certificates) > 0 || i.GetKind() != issuers.KindSAML:
		err = &validation.FieldError{Field: "metadata", Detail: "only an issuer of the kind saml can have metadata, and not together with certificates"}
	case strings.HasPrefix(saml.DocumentText([]byte(b.Metadata)), "<"):
		i.Certificates, err = issuers.ParseMetadata(b.Metadata, issuer, now)
	default:
		i.MetadataUri = b.Metadata
	}
	return i, err
}

var convertClaimMappings = storetag.Convert(mappingRecords, mappingsOf)

func mappingRecords(all []claimMapping) (out []*state.ClaimMapping) {
	for _, m := range all {
		out = append(out, &state.ClaimMapping{Remote: strings.TrimSpace(m.Remote), Local: strings.TrimSpace(m.Local)})
	}
	return out
}

func mappingsOf(all []*state.ClaimMapping) (out []claimMapping) {
	for _, m := range all {
		out = append(out, claimMapping{m.GetRemote(), m.GetLocal()})
	}
	return out
}

func issuerBodyOf(i *state.TrustedIssuer) issuerBody {
	b := issuerFields.ToBody(i)
	b.Issuer = i.GetIssuer()
	b.Metadata = i.GetMetadataUri()
	b.JWKS = i.GetJwks()
	b.RolesByName = showRolesByName(i)
	b.Settings = servertls.SettingsOf(i.GetTls())
	b.HasBearerToken = i.GetBearerToken() != ""
	if i.GetKind() != issuers.KindSAML {
		b.OneTime = new(i.GetOneTime())
	}
	for _, rule := range i.GetClientMapping() {
		b.ClientMapping = append(b.ClientMapping, clientRule{rule.GetClientId(), clients.BoundClaimsOf(rule.GetBoundClaims())})
	}
	if i.GetKind() != issuers.KindSAML && len(i.GetCertificates()) > 0 {
		b.PEM = issuers.FormatPEM(i.GetCertificates())
		return b
	}
	for _, der := range i.GetCertificates() {
		b.Certificates = append(b.Certificates, issuers.FormatPEM([][]byte{der}))
	}
	return b
}
