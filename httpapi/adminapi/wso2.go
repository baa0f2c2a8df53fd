package adminapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/keymanagers"
)

// The paths that WSO2 API Manager's WSO2-IS connector calls for clients, scopes and user claims. They let
// Keyraft act as its key manager. The caller sends an admin token as the Basic password, with any username.
const (
	wso2ClientsPath = "/keymanager-operations/dcr/register"
	wso2ClaimsPath  = "/keymanager-operations/user-info/claims"
	wso2ScopesPath  = "/api/identity/oauth2/v1.0/scopes"
)

func (a *api) wso2Endpoints() []endpoint {
	const client, scope = wso2ClientsPath + "/{id}", wso2ScopesPath + "/name/{id}"
	all := []endpoint{
		{method: "POST", path: wso2ClientsPath, serve: a.mountWSO2(wso2.CreateClient)},
		{method: "GET", path: client, cost: httpapi.Cheap, serve: a.mountWSO2(wso2.GetClient)},
		{method: "PUT", path: client, serve: a.mountWSO2(wso2.PutClient)},
		{method: "DELETE", path: client, serve: a.mountWSO2(wso2.DeleteClient)},
		{method: "POST", path: client + "/regenerate-consumer-secret", serve: a.mountWSO2(wso2.RotateSecret)},
		{method: "POST", path: client + "/change-owner", query: []string{"applicationOwner"}, serve: a.mountWSO2(wso2.GetClient)},
		{
			method: "GET", path: wso2ClaimsPath, query: []string{"username", "domain", "dialect"}, cost: httpapi.Cheap,
			serve: a.mountWSO2(wso2.UserClaims),
		},
		{method: "POST", path: wso2ClaimsPath + "/generate", serve: a.mountWSO2(wso2.UserClaims)},
		{method: "GET", path: wso2ScopesPath, query: []string{"startIndex", "count"}, serve: a.mountWSO2(wso2.ListScopes)},
		{method: "POST", path: wso2ScopesPath, serve: a.mountWSO2(wso2.CreateScope)},
		{method: "GET", path: scope, cost: httpapi.Cheap, serve: a.mountWSO2(wso2.GetScope)},
		{method: "PUT", path: scope, serve: a.mountWSO2(wso2.PutScope)},
		{method: "DELETE", path: scope, serve: a.mountWSO2(wso2.DeleteScope)},
	}
	for i := range all {
		all[i].tenanted = true
		all[i].password = true
	}
	return all
}

// passwordAsToken rewrites a Basic Authorization header to a Bearer header with the password as the token.
func passwordAsToken(c *fasthttp.RequestCtx) {
	if basic, ok := clients.ParseBasic(c.Request.Header.Peek(fasthttp.HeaderAuthorization)); ok {
		c.Request.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+basic.Secret)
	}
}

// mountWSO2 adapts a handler of package wso2 to the admin API.
func (a *api) mountWSO2(serve func(*wso2.AdminRequest) error) func(*request) error {
	return func(r *request) error {
		return serve(&wso2.AdminRequest{
			Request: wso2.Request{RequestCtx: r.RequestCtx, Context: r.ctx, View: r.view, Query: r.query},
			Tenant:  r.tenant, CallerID: r.caller.ID, Clients: a.Clients, Propose: a.Propose, PathName: r.pathName,
			ImportClient: func(reg *clients.Registration, secret clients.Secret) (*clients.Registered, error) {
				return a.importClient(r, reg, secret)
			},
			UserByName: func(name string) (*state.User, error) { return a.userByName(r, name) },
			StoreScope: func(old *state.Scope, in *wso2.Scope, expect uint64) error {
				return a.wso2StoreScope(r, old, in, expect)
			},
		})
	}
}

// wso2StoreScope stores a scope given in WSO2's format, replacing old. expect is the required record version.
// It creates missing roles without members, because API Manager sends its own role names.
func (a *api) wso2StoreScope(r *request, old *state.Scope, in *wso2.Scope, expect uint64) error {
	in.Bindings = access.NonNil(in.Bindings)
	if len(in.Bindings) > maxListed {
		return invalidField("bindings", "at most %d names", maxListed)
	}
	for _, name := range in.Bindings {
		if err := checkTexts(name, "", ""); err != nil || name == "" {
			return invalidField("bindings", "each is the name of a role, of 1 to 255 bytes")
		}
	}

	// Validate everything except the roles first, so that a rejected scope creates no roles.
	body := new(scopeFields.ToBody(old))
	body.DisplayName = in.DisplayName
	body.Description = in.Description
	body.Roles = nil
	if err := checkScope(r, in.Name, body); err != nil {
		return err
	}

	var missing []string
	for _, name := range in.Bindings {
		if r.view.Role(r.tenant, name) != nil || slices.Contains(old.GetRoles(), name) {
			continue
		}
		if err := r.view.Rules(r.tenant).RefuseLeftOver("bindings", state.Ref{Kind: state.RefRole, Name: name}); err != nil {
			return err
		}
		missing = append(missing, name)
	}

	for _, name := range missing {
		result, err := a.Propose(r.ctx, &command.PutRole{Role: &state.Role{Tenant: r.tenant, Name: name}})
		if err != nil {
			return err
		}
		if err := result.Err(); err != nil && !errors.Is(err, command.Exists) {
			return err
		}
	}
	if err := a.refreshView(r); err != nil {
		return err
	}

	body.Roles = in.Bindings
	if err := checkScope(r, in.Name, body); err != nil {
		return err
	}
	return a.Propose.Commit(r.ctx, scopeCollection().put(r.tenant, &row[scopeBody]{Name: in.Name, Body: *body}, expect))
}

// wso2KeyManagersPath serves our key managers in the format of WSO2 API Manager's admin API, for existing
// scripts. A key manager's name is its ID.
const wso2KeyManagersPath = "/api/am/admin/v4/key-managers"

func (a *api) wso2KeyManagerEndpoints() []endpoint {
	g := a.keyManagers(wso2KeyManagersPath)
	g.form = func(line row[keyManagerBody]) any { return wso2KeyManagerOf(&line) }
	g.check = func(r *request, name string, in *keyManagerBody) error {
		if old := r.view.KeyManager(r.tenant, name); old.GetTenant() == r.tenant {
			in.keepWhatWSO2Lacks(new(a.keyManagerBodyOf(old)))
		}
		return a.checkKeyManager(r, name, in)
	}

	discover := endpoint{method: "POST", path: wso2KeyManagersPath + "/discover", tenanted: true, timeout: checkTimeout, serve: a.wso2Discover}
	all := append(g.buildEndpoints(a), discover)
	all = slices.DeleteFunc(all, func(e endpoint) bool { return e.method == "PATCH" })
	for i, e := range all {
		all[i].password = true
		switch {
		case e.method == "GET" && e.path == wso2KeyManagersPath:
			all[i].query = nil
			all[i].offersStale = false
			all[i].serve = a.wso2ListKeyManagers
		case e.method == "DELETE":
			all[i].serve = func(r *request) error {
				err := e.serve(r)
				r.SetStatusCode(fasthttp.StatusOK)
				return err
			}
		}
	}
	return all
}

// keepWhatWSO2Lacks fills in the stored settings that WSO2's format does not show, so that a script can send back what it has read.
func (b *keyManagerBody) keepWhatWSO2Lacks(old *keyManagerBody) {
	b.Signals = cmp.Or(b.Signals, old.Signals)
	b.SigningAlg = cmp.Or(b.SigningAlg, old.SigningAlg)
	b.keepReading(old)
	b.CACertificates = cmp.Or(b.CACertificates, old.CACertificates)
	b.ClientCertificate = cmp.Or(b.ClientCertificate, old.ClientCertificate)

	if b.Issuer == old.Issuer {
		b.Endpoints.JWKS = cmp.Or(b.Endpoints.JWKS, old.Endpoints.JWKS)
	}
	if b.MaxTokenLifetime == nil {
		b.MaxTokenLifetime = old.MaxTokenLifetime
	}
	if b.Constraints == nil {
		b.Constraints = old.Constraints
	}
	if b.FurtherIssuers == nil {
		b.FurtherIssuers = slices.DeleteFunc(slices.Clone(old.FurtherIssuers), func(other string) bool { return other == b.Issuer })
	}

	for i, sent := range b.TokenHandling {
		pattern, _ := access.DecodeString(sent.Value)
		for _, h := range old.TokenHandling {
			if h.Kind == keymanagers.HandlingReference && sent.Kind == keymanagers.HandlingCustom && pattern == patternOfPrefix(h.Value) {
				b.TokenHandling[i].Kind = h.Kind
				b.TokenHandling[i].Value = h.Value
			}
		}
	}
}

// keepReading keeps how the tokens are read. WSO2's format shows only the first claim for the client and for the scopes, so those lists
// stay if they begin with the claim that was sent.
func (b *keyManagerBody) keepReading(old *keyManagerBody) {
	sent := b.Reading
	if firstOf(sent.ClientClaims) == firstOf(old.ClientClaims) {
		b.ClientClaims = old.ClientClaims
	}
	if firstOf(sent.ScopeClaims) == firstOf(old.ScopeClaims) {
		b.ScopeClaims = old.ScopeClaims
	}
	b.Reading = b.Or(keymanagers.Reading{
		UserClaims: old.UserClaims, UserMarks: old.UserMarks, ClientMarks: old.ClientMarks, AccessTokenMarks: old.AccessTokenMarks,
	})
	b.SubjectClaim = cmp.Or(b.SubjectClaim, old.SubjectClaim)
	if b.DefaultAudience == nil {
		b.DefaultAudience = old.DefaultAudience
	}
	if b.FixedTokenLifetime == nil {
		b.FixedTokenLifetime = old.FixedTokenLifetime
	}
}

// firstOf returns the first of some names, or "".
func firstOf(names []string) string { return cmp.Or(names...) }

// patternOfPrefix returns WSO2's pattern for the value of one of our reference rules.
func patternOfPrefix(value json.RawMessage) string {
	prefix, _ := access.DecodeString(value)
	return regexp.QuoteMeta(prefix) + ".+"
}

func wso2KeyManagerOf(line *row[keyManagerBody]) wso2.KeyManager {
	b := &line.Body
	urls := map[string]string{}
	if text, err := json.Marshal(b.Endpoints); err == nil { // cannot fail: only strings
		_ = json.Unmarshal(text, &urls)
	}

	out := wso2.KeyManager{
		ID: line.Name, Name: wso2.KeyManagerName(line.Name), DisplayName: b.DisplayName, Description: b.Description,
		Type:      wso2.TypeNameOr(b.Type, b.Type),
		WellKnown: b.WellKnownURL, Issuer: b.Issuer, Alias: b.Alias, Endpoints: wso2.EndpointsOf(urls),
		GrantTypes: access.NonNil(b.GrantTypes), TokenType: strings.ToUpper(b.TokenType), Enabled: isTrue(b.Enabled, true), Global: b.Global,
		TokenGeneration: isTrue(b.TokenGeneration, false), OutOfBand: isTrue(b.OutOfBand, false), Registration: isTrue(b.Registration, false),
		SelfValidateJWT:  isTrue(b.SelfValidateJWT, true),
		ConsumerKeyClaim: cmp.Or(firstOf(b.ClientClaims), "client_id"), ScopesClaim: cmp.Or(firstOf(b.ScopeClaims), "scope"),
		ClaimMappings: []wso2.ClaimMapping{}, TokenHandling: []wso2.TokenHandling{}, Connection: map[string]json.RawMessage{},
		Permissions: wso2.Permissions{Type: strings.ToUpper(b.Permissions.Kind), Roles: access.NonNil(b.Permissions.Roles)},
	}

	if b.Certificates != nil {
		out.Certificates = &wso2.Certificates{Type: strings.ToUpper(b.Certificates.Kind), Value: b.Certificates.Value}
	}
	for _, m := range b.ClaimMappings {
		out.ClaimMappings = append(out.ClaimMappings, wso2.ClaimMapping(m))
	}
	for i, h := range b.TokenHandling {
		value := h.Value
		if h.Kind == keymanagers.HandlingReference {
			value = access.QuoteJSON(patternOfPrefix(h.Value))
		}
		out.TokenHandling = append(out.TokenHandling, wso2.TokenHandling{ID: i + 1, Enable: true, Type: strings.ToUpper(h.Kind), Value: value})
	}
	maps.Copy(out.Connection, b.Connection)
	return out
}

func (a *api) wso2ListKeyManagers(r *request) error {
	list := []wso2.KeyManager{}
	for _, m := range a.KeyManagers.List(r.view, r.tenant) {
		list = append(list, wso2KeyManagerOf(&row[keyManagerBody]{Name: m.GetName(), Body: a.keyManagerBodyOf(m)}))
	}
	return r.writeJSON(fasthttp.StatusOK, wso2.ListOf(list))
}

// wso2Discover handles WSO2's key manager discovery request, a multipart form with url and type.
func (a *api) wso2Discover(r *request) error {
	url, kind, err := wso2.ParseDiscovery(r.RequestCtx)
	if err != nil {
		return err
	}
	found, err := a.KeyManagers.Discover(r.ctx, r.view, url, kind, servertls.Settings{})
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Valid bool            `json:"valid"`
		Value wso2.KeyManager `json:"value"`
	}{true, wso2KeyManagerOf(&row[keyManagerBody]{Body: a.keyManagerBodyOf(found.KeyManager)})})
}
