package adminapi

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

func (a *api) apiKeyEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/api-keys", tenanted: true,
			query: []string{"limit", "cursor", "search", "api", "application"}, serve: a.listAPIKeys,
		},
	}
}

// listAPIKeys handles GET /admin/v1/api-keys, which lists the API keys of all of a tenant's applications.
func (a *api) listAPIKeys(r *request) error {
	api, application := r.query.Get("api"), r.query.Get("application")
	application = application[:min(len(application), maxID)] // it becomes part of a key
	list := access.Listing[*state.APIKey]{
		Read: func(q state.Query) ([]*state.APIKey, string, error) {
			return r.view.FindAPIKeys(r.tenant, api, application, q)
		},
		Cursor: (*state.APIKey).GetId,
	}
	rows, err := readPage(a, r, "api-keys", list)
	if err != nil {
		return err
	}
	keys, err := access.DescribeAPIKeys(r.ctx, a.Traffic, r.view, a.Now(), rows.Items...)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, page[applications.APIKeyInfo]{Items: keys, Next: rows.Next})
}

// apiKeySettings holds the fields of an API that concern API keys.
type apiKeySettings struct {
	AcceptsKeys *bool  `json:"api_keys,omitempty"`
	KeyHeader   string `json:"api_key_header,omitempty"`
	KeyQuery    string `json:"api_key_query,omitempty"`
}

func apiKeySettingsOf(s *state.API) apiKeySettings {
	return apiKeySettings{AcceptsKeys: new(!s.GetKeysOff()), KeyHeader: s.GetKeyHeader(), KeyQuery: s.GetKeyQuery()}
}

func (b *apiKeySettings) keysOff() bool { return b.AcceptsKeys != nil && !*b.AcceptsKeys }

func (b *apiKeySettings) checkKeySettings() error {
	names := match.SplitHeaders(b.KeyHeader)
	isUnfit := func(name string) bool { return !match.IsKeyHeader(name) }
	if b.KeyHeader != "" && (len(names) > match.MaxKeyPlaces || slices.ContainsFunc(names, isUnfit)) {
		return invalidField("api_key_header", "name a header without another meaning, in up to 64 letters, digits, hyphens and underscores, "+
			"such as X-Shop-Key; separate up to %d with commas", match.MaxKeyPlaces)
	}

	names = match.SplitHeaders(b.KeyQuery)
	isUnfit = func(name string) bool { return !match.IsKeyQuery(name) }
	if b.KeyQuery != "" && (len(names) > match.MaxKeyPlaces || slices.ContainsFunc(names, isUnfit)) {
		return invalidField("api_key_query", "name a query parameter other than access_token, such as apikey; separate up to %d with commas",
			match.MaxKeyPlaces)
	}
	return nil
}

// namesAPIKey reports whether a revocation names an API key, by its ID or by its text.
func (r *request) namesAPIKey(t *tokens.Target) bool { return t.APIKey != "" || r.isAPIKey(t.Token) }

// isAPIKey reports whether text has the form of an API key, or is an imported one that the tenant has or has revoked lately.
func (r *request) isAPIKey(text string) bool {
	hash, ok := match.HashKeyOf(r.tenant, text)
	if !ok || match.LooksLikeAPIKey(text) {
		return text != ""
	}
	key, _ := r.view.APIKey(r.tenant, hash.ID())
	return key != nil || r.revokedBefore(verify.KindAPIKey, hash.ID())
}

// findAPIKey replaces the API key in t with the key's ID, so that the key's text reaches no log. It returns 404
// if the tenant has no such key and has not revoked it lately.
func (r *request) findAPIKey(t *tokens.Target) error {
	id := t.APIKey + t.Token // only one is set
	field := "api_key"
	if t.Token != "" {
		field = "token"
	}
	if t.IssuedBefore != 0 {
		return invalidField("issued_before", "an API key can only be revoked completely; give no time")
	}

	if r.isAPIKey(id) {
		hash, ok := match.HashKeyOf(r.tenant, id)
		if !ok {
			return invalidField(field, "the API key is not well-formed; copy the whole key")
		}
		id = hash.ID()
	}
	*t = tokens.Target{APIKey: id}

	if key, err := r.view.APIKey(r.tenant, id); key != nil || err != nil {
		return err
	}
	if r.revokedBefore(verify.KindAPIKey, id) {
		return nil
	}

	if tenant := r.findTenantOfAPIKey(id); tenant != "" {
		return httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", field, "the API key belongs to the tenant %s; repeat the request there", tenant)
	}
	return httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", field, "the tenant has no such API key, so nothing was revoked")
}

// findTenantOfAPIKey returns the tenant that has the key, or "". Only a cluster operator gets an answer. A
// leaked key does not show its tenant.
func (r *request) findTenantOfAPIKey(id string) string {
	if r.caller.Tenant != "" {
		return ""
	}
	all := r.view.Tenants()
	i := slices.IndexFunc(all, func(t *state.Tenant) bool {
		key, _ := r.view.APIKey(t.GetId(), id)
		return key != nil
	})
	if i < 0 {
		return ""
	}
	return all[i].GetId()
}

// explainAPIKey explains whether a gateway would accept the API key in q.Token.
func (a *api) explainAPIKey(r *request, q *explainQuery) (explanation, error) {
	explain := func(reason core.Reason, needs ...string) explanation {
		return explanation{Explanation: core.ExplainAPIKey(reason, strings.Join(needs, " ")).WithKeyScopes(q.api)}
	}

	address, err := netip.ParseAddr(q.Address)
	if err != nil && q.Address != "" {
		return explanation{}, invalidField("address", "an IP address is needed, such as 192.0.2.7")
	}

	hash, ok := match.HashKeyOf(r.tenant, q.Token)
	if !ok {
		return explain(core.Malformed), nil
	}
	row, err := r.view.APIKey(r.tenant, hash.ID())
	if err != nil {
		return explanation{}, err
	}

	if revocation := r.view.Revocation(r.tenant, "", verify.KindAPIKey, hash.ID(), 0); revocation.Seq > row.GetHead() {
		e := explain(core.Revoked)
		e.Seq = revocation.Seq
		return e, nil
	}
	k := gatewayform.APIKey(row)
	if !k.Matches(r.tenant, hash) {
		return explain(core.UnknownAPIKey), nil
	}

	if err := q.loadSubscriptions(r.view, new(k.Caller())); err != nil {
		return explanation{}, err
	}
	use := match.APIKeyUse{API: q.api, Request: q.apiRequest(), Address: address, Audience: q.Audience, Now: a.Now().Unix()}
	_, needs, verdict := q.rules.CheckAPIKey(k, use)

	e := explain(core.Reason(verdict), needs...)
	switch {
	case verdict == match.WrongNetwork:
		return e.withDetail("the key's networks are %s", strings.Join(row.GetNetworks(), ", ")), nil
	case verdict == match.WrongAPI && len(k.APIs) > 0:
		return e.withDetail("the key's APIs are %s", strings.Join(k.APIs, ", ")), nil
	}
	return e.withDetail("the key %s belongs to the application %s", row.GetId(), k.Application), nil
}
