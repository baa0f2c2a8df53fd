package adminapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	initialTokensPath      = "/admin/v1/initial-access-tokens"
	registrationPolicyPath = "/admin/v1/registration-policy"
)

// registrationEndpoints returns the endpoints for initial access tokens and the dynamic client registration
// policy.
func (a *api) registrationEndpoints() []endpoint {
	return []endpoint{
		{method: "POST", path: initialTokensPath, tenanted: true, idempotent: true, serve: a.createInitialToken},
		{
			method: "GET", path: initialTokensPath, tenanted: true, offersStale: true,
			query: []string{"limit", "cursor", "search"}, serve: a.listInitialTokens,
		},
		{method: "DELETE", path: initialTokensPath + "/{id}", tenanted: true, idempotent: true, serve: a.deleteInitialToken},
		{method: "GET", path: registrationPolicyPath, tenanted: true, offersStale: true, apiScope: true, serve: a.getRegistrationPolicy},
		{method: "PUT", path: registrationPolicyPath, tenanted: true, idempotent: true, serve: a.putRegistrationPolicy},
	}
}

// initialTokenLine is the JSON form of an initial access token. Token is set only in the create response.
type initialTokenLine struct {
	ID        string `json:"id"`
	Token     string `json:"token,omitempty"`
	Uses      *int64 `json:"uses_left,omitempty"` // omitted if unlimited
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at"`
}

func initialTokenOf(t *state.InitialAccessToken) initialTokenLine {
	line := initialTokenLine{ID: t.GetId(), CreatedAt: toSeconds(t.GetCreatedAt()), ExpiresAt: t.GetExpiresAt()}
	if !t.GetUnlimited() {
		line.Uses = new(int64(t.GetUsesLeft()))
	}
	return line
}

// initialTokenLifetime is the default lifetime of an initial access token.
const initialTokenLifetime = 24 * time.Hour

// createInitialToken creates an initial access token. It returns the token once and stores only its keyed
// hash.
func (a *api) createInitialToken(r *request) error {
	var in struct {
		TTL  json.RawMessage `json:"ttl"`
		Uses *int            `json:"uses"` // 0 is unlimited; the default is 1
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	ttl, err := decodeDuration("ttl", in.TTL, initialTokenLifetime)
	if err != nil {
		return err
	}
	uses := 1
	if in.Uses != nil {
		uses = *in.Uses
	}
	created, err := a.Clients.NewInitialToken(r.ctx, r.view, r.tenant, ttl, uses)
	if err != nil {
		return err
	}
	a.settleKeys(r, r.tenant)
	line := initialTokenOf(created.Record)
	line.Token = created.Token
	return r.writeCreated(r.tenantURLPath(initialTokensPath+"/"+line.ID), line)
}

func (a *api) listInitialTokens(r *request) error {
	id := (*state.InitialAccessToken).GetId
	return writeListPage(a, r, "initial-access-tokens", access.Listing[*state.InitialAccessToken]{
		Read: access.SliceReader(r.view.InitialAccessTokens(r.tenant), id), Cursor: id,
		Names: func(t *state.InitialAccessToken) []string { return []string{id(t)} },
	}, initialTokenOf)
}

func (a *api) deleteInitialToken(r *request) error {
	return httpapi.NoContentOr(r.RequestCtx, a.Clients.DeleteInitialToken(r.ctx, r.tenant, httpapi.PathParam(r.RequestCtx, "id")))
}

// registrationPolicy is the JSON form of a tenant's rules for dynamic client registration.
type registrationPolicy struct {
	GrantTypes []string `json:"grant_types"` // empty: authorization_code and refresh_token
	Scopes     []string `json:"scopes"`      // in addition to the OpenID Connect scopes
	MaxClients uint64   `json:"max_clients"` // 0: 1000
	// MaxPerAddress limits the registrations per IP address, hour and node. 0 means 100.
	MaxPerAddress uint32 `json:"max_per_address"`
	// UnusedLifetime is how long a client from open registration is kept without obtaining a token. 0 means
	// 30 days.
	UnusedLifetime clients.Seconds `json:"unused_lifetime"`
	// Open lets anybody register, without an initial access token.
	Open bool `json:"open"`
	// AllowedOrigins lists the web origins whose pages may register clients (CORS).
	AllowedOrigins []string `json:"allowed_origins"`
	// AudienceIsEndpoint lets the assertions of all the tenant's clients name the token endpoint as audience.
	AudienceIsEndpoint bool `json:"assertion_audience_token_endpoint"`
	// StatementIssuers are the trusted issuers of software statements. RequireStatement makes a statement
	// mandatory.
	StatementIssuers []clients.StatementIssuer `json:"statement_issuers"`
	RequireStatement bool                      `json:"require_software_statement"`
}

// maxPolicyItems limits the length of each list in a registration policy.
const maxPolicyItems = 256

func policyOf(t *state.Tenant) registrationPolicy {
	p := t.GetSettings().GetRegistration()
	return registrationPolicy{
		GrantTypes: append([]string{}, p.GetGrantTypes()...), Scopes: append([]string{}, p.GetScopes()...),
		MaxClients: p.GetMaxClients(), MaxPerAddress: p.GetMaxPerAddress(), UnusedLifetime: clients.Seconds(p.GetUnusedLifetime()),
		Open: p.GetOpen(), AudienceIsEndpoint: p.GetAssertionAudienceTokenEndpoint(),
		AllowedOrigins:   append([]string{}, p.GetAllowedOrigins()...),
		StatementIssuers: clients.StatementIssuersOf(p), RequireStatement: p.GetRequireStatement(),
	}
}

// tenantRow returns the record of the request's tenant.
func (r *request) tenantRow() (*state.Tenant, error) {
	t := r.view.Tenant(r.tenant)
	if t == nil {
		return nil, notFound("there is no such tenant")
	}
	return t, nil
}

func (a *api) getRegistrationPolicy(r *request) error {
	t, err := r.tenantRow()
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(t.GetGeneration())) // the policy is part of the tenant's record
	return r.writeJSON(fasthttp.StatusOK, policyOf(t))
}

func (r *request) checkPolicyScopes(names []string) error {
	for _, name := range names {
		if scope := r.view.Scope(r.tenant, name); scope.GetAssignedOnly() {
			return invalidField("scopes", "the scope %q is assigned_only; remove it from the policy, and give it to single clients", name)
		}
	}
	return nil
}

// putRegistrationPolicy replaces the tenant's registration policy. Existing clients are checked against it
// only when they next update their registration.
func (a *api) putRegistrationPolicy(r *request) error {
	var in registrationPolicy
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if err := in.check(); err != nil {
		return err
	}
	if err := clients.CheckOrigins(in.AllowedOrigins); err != nil {
		return err
	}
	issuers, err := a.Clients.StatementIssuers(in.StatementIssuers)
	if err != nil {
		return err
	}

	for attempt := 1; ; attempt++ {
		old, err := r.tenantRow()
		if err != nil {
			return err
		}
		cond, err := r.ifMatch(old.GetGeneration())
		if err != nil {
			return err
		}
		if err := r.checkPolicyScopes(in.Scopes); err != nil {
			return err
		}

		next := proto.CloneOf(old)
		next.Settings = cmp.Or(next.Settings, &state.TenantSettings{})
		policy := &state.RegistrationPolicy{
			GrantTypes: in.GrantTypes, Scopes: in.Scopes, MaxClients: in.MaxClients, MaxPerAddress: in.MaxPerAddress,
			UnusedLifetime: int64(in.UnusedLifetime), Open: in.Open, AssertionAudienceTokenEndpoint: in.AudienceIsEndpoint,
			StatementIssuers: issuers, RequireStatement: in.RequireStatement, AllowedOrigins: in.AllowedOrigins,
		}
		next.Settings.Registration = policy

		err = a.Propose.Commit(r.ctx, &command.PutTenant{Tenant: next, Expect: cond.Expect})
		if err == nil {
			a.settleKeys(r, next.GetId())
			return r.writeJSON(fasthttp.StatusOK, policyOf(next))
		}
		if !errors.Is(err, command.Stale) {
			return err
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

func (p *registrationPolicy) check() error {
	if len(p.GrantTypes) > maxPolicyItems || slices.Contains(p.GrantTypes, "") {
		return invalidField("grant_types", "at most 256 names, none empty")
	}
	if p.UnusedLifetime < 0 || p.UnusedLifetime > maxSeconds {
		return invalidField("unused_lifetime", durationForm)
	}
	if len(p.Scopes) > maxPolicyItems {
		return invalidField("scopes", "at most 256")
	}
	for _, s := range p.Scopes {
		if names, err := oauth.SplitScope(s); err != nil || len(names) != 1 {
			return invalidField("scopes", "each is one scope, of printable ASCII without quotes and backslashes")
		}
	}
	return nil
}
