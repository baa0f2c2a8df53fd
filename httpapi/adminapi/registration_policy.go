package adminapi

import (
	"cmp"
	"errors"
	"slices"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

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
