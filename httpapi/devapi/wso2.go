package devapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers/applications"
)

// Paths and values of WSO2 API Manager's developer portal API (v3), which is served for tenants with
// wso2_compatibility. It exposes the same applications and keys. Throttling policies and a generated key's
// token validity are accepted but ignored.
const (
	wso2Path = "/api/am/devportal/v3/applications"
	wso2One  = wso2Path + "/{id}"
	wso2Key  = wso2One + "/oauth-keys/{key}"

	wso2Resident  = "Resident Key Manager"
	wso2Unlimited = "Unlimited"
)

func (a *api) wso2Endpoints() []endpoint {
	all := []endpoint{
		{method: "GET", path: wso2Path, query: []string{"limit", "offset"}, serve: a.wso2List},
		{method: "POST", path: wso2Path, serve: a.wso2Create},
		{method: "GET", path: wso2One, serve: func(r *request) error { return a.wso2Show(r, fasthttp.StatusOK, r.applicationID()) }},
		{method: "PUT", path: wso2One, serve: a.wso2Replace},
		{method: "DELETE", path: wso2One, serve: a.deleteApplication},
		{method: "POST", path: wso2One + "/generate-keys", callsKeyManager: true, serve: a.wso2Generate},
		{method: "POST", path: wso2One + "/map-keys", callsKeyManager: true, serve: a.wso2Map},
		{method: "GET", path: wso2One + "/oauth-keys", serve: a.wso2Keys},
		{method: "GET", path: wso2Key, serve: a.wso2GetKey},
		{method: "PUT", path: wso2Key, callsKeyManager: true, serve: a.wso2PutKey},
		{method: "DELETE", path: wso2Key, callsKeyManager: true, serve: a.deleteKey},
		{method: "POST", path: wso2Key + "/regenerate-secret", callsKeyManager: true, serve: a.wso2Regenerate},
		{method: "POST", path: wso2Key + "/clean-up", callsKeyManager: true, serve: a.cleanUp},
		{method: "POST", path: wso2Key + "/generate-token", callsKeyManager: true, serve: a.wso2Token},
		{method: "GET", path: wso2Key + "/secrets", callsKeyManager: true, serve: a.wso2Secrets},
		{method: "POST", path: wso2Key + "/generate-secret", callsKeyManager: true, serve: a.wso2AddSecret},
		{method: "POST", path: wso2Key + "/revoke-secret", callsKeyManager: true, serve: a.wso2DropSecret},
	}
	for i, e := range all {
		all[i].serve = func(r *request) error {
			if t, _ := r.view.Tenant(r.developer.Tenant); !t.GetSettings().GetWso2Compatibility() {
				return wso2Error(access.NotFound("the WSO2 API is disabled for this tenant; ask its administrator to enable wso2_compatibility, or use %s", Path))
			}
			return wso2Error(access.MapError(e.serve(r)))
		}
	}
	return all
}

// wso2Codes maps our error codes to WSO2's numeric codes. Other errors use the HTTP status as their code.
var wso2Codes = map[string]int{
	applications.CodeForbidden: 902013, applications.CodeExists: 901408, applications.CodeNotSupported: 901405,
	"key_manager_refuses": 902003, "no_such_client": 902003, "key_manager_unreachable": 902004, "key_manager_failed": 902004, "key_manager_busy": 902004,
}

// wso2Error adds WSO2's error fields to an RFC 9457 problem. It returns other errors unchanged.
func wso2Error(err error) error {
	p, ok := httpapi.AsProblem(err)
	if !ok {
		return err
	}
	return httpapi.NewProblemWith(p.Status, "", "", p.Detail, map[string]any{
		"code": cmp.Or(wso2Codes[p.Code], p.Status), "message": fasthttp.StatusMessage(p.Status), "description": p.Detail.String(), "moreInfo": "", "error": []any{},
	})
}

type wso2Application struct {
	ID          string            `json:"applicationId"`
	Name        string            `json:"name"`
	Throttling  string            `json:"throttlingPolicy"`
	Description string            `json:"description"`
	TokenType   string            `json:"tokenType"`
	Status      string            `json:"status"`
	Groups      []string          `json:"groups"`
	Attributes  map[string]string `json:"attributes"`
	Owner       string            `json:"owner"`
	Keys        []wso2KeyLine     `json:"keys"`
}

func (r *request) wso2Application(a *state.Application) wso2Application {
	l := r.applicationLineOf(a)
	out := wso2Application{ID: l.ID, Name: l.Name, Throttling: wso2Unlimited, Description: l.Description, TokenType: "JWT", Status: "APPROVED",
		Groups: nonNilList(l.Groups), Attributes: l.Attributes, Owner: l.Owner, Keys: []wso2KeyLine{}}
	if l.Format == "opaque" {
		out.TokenType = "OAUTH"
	}
	if out.Attributes == nil {
		out.Attributes = map[string]string{}
	}
	return out
}

func (a *api) wso2Show(r *request, status int, id string) error {
	v, err := a.viewOf(r.ctx)
	if err != nil {
		return err
	}
	app, err := a.Applications.Get(v, r.developer, id)
	if err != nil {
		return err
	}
	out := r.wso2Application(app)
	if app.GetTenant() == r.developer.Tenant {
		keys, err := a.Applications.ListKeys(v, r.developer, id)
		if err != nil {
			return err
		}
		for _, k := range keys {
			out.Keys = append(out.Keys, wso2Line(k))
		}
	}
	return r.writeJSON(status, out)
}

// wso2MaxOffset limits the offset of a WSO2 list request. Longer lists need the cursors of our own API.
const wso2MaxOffset = 10_000

func (a *api) wso2List(r *request) error {
	limit, offset := 25, 0
	for name, at := range map[string]*int{"limit": &limit, "offset": &offset} {
		if text := r.query.Get(name); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil || n < 0 || n > wso2MaxOffset {
				return access.InvalidField(name, "a number up to 10000; for longer lists use %s", Path)
			}
			*at = n
		}
	}
	limit = min(max(limit, 1), 1000)
	lines := []wso2Application{}
	after := ""
	skip := offset
	for len(lines) < limit {
		page, next, err := a.Applications.List(r.view, r.developer, after, min(skip+limit-len(lines), 1000))
		if err != nil {
			return err
		}
		for _, app := range page[min(skip, len(page)):] {
			lines = append(lines, r.wso2Application(app))
		}
		skip -= min(skip, len(page))
		if after = next; after == "" {
			break
		}
	}
	return r.writeJSON(fasthttp.StatusOK, map[string]any{"count": len(lines), "list": lines, "pagination": map[string]any{"offset": offset, "limit": limit}})
}

func (a *api) wso2Create(r *request) error {
	in := new(wso2Application)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	input, err := in.toInput(nil)
	if err != nil {
		return err
	}
	id, err := a.Applications.Create(r.ctx, r.view, r.developer, input)
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(wso2Path+"/"+id))
	return a.wso2Show(r, fasthttp.StatusCreated, id)
}

// toInput converts an application from WSO2's API format to an ApplicationInput. That format cannot list the
// tenants that the application is shared with, so the caller passes them in shared.
func (in *wso2Application) toInput(shared []string) (*applications.Input, error) {
	format, ok := map[string]string{"": "", "JWT": "", "OAUTH": "opaque", "DEFAULT": ""}[in.TokenType]
	if !ok {
		return nil, access.InvalidField("tokenType", "JWT, or OAUTH for opaque tokens")
	}
	return &applications.Input{Name: in.Name, Description: in.Description, Groups: in.Groups, Attributes: in.Attributes, Tenants: shared, Owner: in.Owner, AccessTokenFormat: format}, nil
}

func (a *api) wso2Replace(r *request) error {
	in := new(wso2Application)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	now, err := a.Applications.Get(r.view, r.developer, r.applicationID())
	if err != nil {
		return err
	}
	input, err := in.toInput(r.applicationLineOf(now).Tenants)
	if err != nil {
		return err
	}
	input.DefaultAudience = now.GetDefaultAudience() // WSO2's format has no such field
	if err := a.Applications.Update(r.ctx, r.view, r.developer, r.applicationID(), input, now.GetGeneration()); err != nil {
		return err
	}
	if err := a.wso2Show(r, fasthttp.StatusOK, r.applicationID()); !errors.Is(err, command.NotFound) {
		return err
	}
	app, err := a.latestApplication(r) // the update removed the caller's access
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, r.wso2Application(app))
}

// wso2KeyLine describes one OAuth client of an application (an "application key") in WSO2's JSON format.
type wso2KeyLine struct {
	ID          string         `json:"keyMappingId"`
	KeyManager  string         `json:"keyManager"`
	ConsumerKey string         `json:"consumerKey"`
	Secret      string         `json:"consumerSecret,omitempty"`
	GrantTypes  []string       `json:"supportedGrantTypes"`
	CallbackURL string         `json:"callbackUrl"`
	State       string         `json:"keyState"` // APPROVED, CREATED (pending) or REJECTED (failed)
	KeyType     string         `json:"keyType"`
	Mode        string         `json:"mode"` // CREATED, MAPPED
	Properties  map[string]any `json:"additionalProperties"`
}

func wso2Line(k *state.ApplicationKey) wso2KeyLine {
	l := lineOf(k)
	out := wso2KeyLine{ID: l.ID, KeyManager: l.KeyManager, ConsumerKey: l.ConsumerKey, GrantTypes: l.GrantTypes, CallbackURL: strings.Join(l.RedirectURIs, ","),
		State: map[string]string{state.KeyCreated: "APPROVED", state.KeyPending: "CREATED", state.KeyFailed: "REJECTED"}[l.State], KeyType: l.KeyType, Mode: "CREATED", Properties: l.Properties}
	if l.Mapped {
		out.Mode = "MAPPED"
	}
	if l.KeyManager == state.ResidentKeyManager {
		out.KeyManager = wso2Resident
	}
	return out
}

func (r *request) writeWSO2Key(k *applications.Key, err error) error {
	if err != nil {
		return err
	}
	status := fasthttp.StatusOK
	l := wso2Line(k.ApplicationKey)
	l.Secret = k.Secret.Reveal()
	if k.GetState() == state.KeyPending {
		status = fasthttp.StatusAccepted
	}
	return r.writeJSON(status, l)
}

// wso2KeyBody is the request body of WSO2's generate-keys, map-keys and key update calls.
type wso2KeyBody struct {
	KeyManager  string                     `json:"keyManager"`
	KeyType     string                     `json:"keyType"`
	GrantTypes  []string                   `json:"grantTypesToBeSupported"`
	Supported   []string                   `json:"supportedGrantTypes"` // of an update
	CallbackURL string                     `json:"callbackUrl"`
	Scopes      []string                   `json:"scopes"`
	Properties  map[string]json.RawMessage `json:"additionalProperties"`
	ConsumerKey string                     `json:"consumerKey"`
	Secret      string                     `json:"consumerSecret"`
}

func (b *wso2KeyBody) toInput() (*applications.KeyInput, error) {
	if b.KeyManager == wso2Resident {
		b.KeyManager = state.ResidentKeyManager
	}
	maps.DeleteFunc(b.Properties, func(name string, _ json.RawMessage) bool { return name == "client_secret_description" })
	ours := keyBody{KeyManager: b.KeyManager, KeyType: b.KeyType, GrantTypes: b.GrantTypes, Scopes: b.Scopes, Properties: b.Properties, RedirectURIs: access.SplitCallbackURLs(b.CallbackURL)}
	if ours.GrantTypes == nil {
		ours.GrantTypes = b.Supported
	}
	return ours.toInput()
}

func (a *api) wso2Generate(r *request) error {
	in := new(wso2KeyBody)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	input, err := in.toInput()
	if err != nil {
		return err
	}
	made, err := a.Applications.GenerateKey(r.ctx, r.view, r.developer, r.applicationID(), input)
	return r.writeWSO2Key(made, err)
}

func (a *api) wso2Map(r *request) error {
	in := new(wso2KeyBody)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	input, err := in.toInput()
	if err != nil {
		return err
	}
	mapped, err := a.Applications.MapKey(r.ctx, r.view, r.developer, r.applicationID(), input, in.ConsumerKey, seal.Secret(in.Secret))
	return r.writeWSO2Key(mapped, err)
}

func (a *api) wso2Keys(r *request) error {
	keys, err := a.Applications.ListKeys(r.view, r.developer, r.applicationID())
	if err != nil {
		return err
	}
	lines := []wso2KeyLine{}
	for _, k := range keys {
		lines = append(lines, wso2Line(k))
	}
	return r.writeJSON(fasthttp.StatusOK, map[string]any{"count": len(lines), "list": lines})
}

func (a *api) wso2GetKey(r *request) error {
	k, err := a.Applications.Key(r.view, r.developer, r.applicationID(), r.keyID())
	return r.writeWSO2Key(&applications.Key{ApplicationKey: k}, err)
}

func (a *api) wso2PutKey(r *request) error {
	in := new(wso2KeyBody)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	input, err := in.toInput()
	if err != nil {
		return err
	}
	now, err := a.Applications.Key(r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	if input.Scopes == nil { // WSO2 clients send no scopes in an update
		input.Scopes = now.GetScopes()
	}
	changed, err := a.Applications.UpdateKey(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), input)
	return r.writeWSO2Key(changed, err)
}

func (a *api) wso2Regenerate(r *request) error {
	made, err := a.Applications.RegenerateSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, map[string]string{"consumerKey": made.GetConsumerKey(), "consumerSecret": made.Secret.Reveal()})
}

func (a *api) wso2Token(r *request) error {
	in := new(struct {
		Scopes []string `json:"scopes"`
		Revoke string   `json:"revokeToken"`
		Grant  string   `json:"grantType"`
	})
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	switch {
	case in.Grant != "" && in.Grant != "CLIENT_CREDENTIALS":
		return access.InvalidField("grantType", "CLIENT_CREDENTIALS; tokens are exchanged at the token endpoint")
	case in.Revoke != "":
		return access.InvalidField("revokeToken", "revoke the token at the revocation endpoint")
	}
	token, err := a.Applications.Token(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), in.Scopes)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, map[string]any{
		"accessToken": token.AccessToken.Reveal(), "tokenScopes": nonNilList(strings.Fields(token.Scope)), "validityTime": int64(token.ExpiresIn.Seconds()),
	})
}

type wso2Secret struct {
	ID         string         `json:"secretId"`
	Value      string         `json:"secretValue,omitempty"`
	Properties map[string]any `json:"additionalProperties"`
}

func (a *api) wso2SecretsOf(r *request) ([]wso2Secret, error) {
	all, err := a.Applications.ListSecrets(r.ctx, r.view, r.developer, r.applicationID(), r.keyID())
	lines := []wso2Secret{}
	for _, s := range all {
		l := wso2Secret{ID: s.ID, Properties: map[string]any{}}
		if !s.ExpiresAt.IsZero() {
			l.Properties["expiresAt"] = s.ExpiresAt.Unix()
		}
		lines = append(lines, l)
	}
	return lines, err
}

func (a *api) wso2Secrets(r *request) error {
	lines, err := a.wso2SecretsOf(r)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, map[string]any{"count": len(lines), "list": lines})
}

// wso2AddSecret handles WSO2's request to add a secret to an application's OAuth client. Like WSO2, it
// rejects a third secret, because both existing secrets may be in use.
func (a *api) wso2AddSecret(r *request) error {
	in := new(struct {
		ExpiresIn  uint32 `json:"expiresIn"`
		Properties struct {
			ExpiresIn uint32 `json:"expiresIn"`
		} `json:"additionalProperties"`
	})
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	life := time.Duration(cmp.Or(in.ExpiresIn, in.Properties.ExpiresIn)) * time.Second
	before, err := a.wso2SecretsOf(r)
	if err != nil {
		return err
	}
	const most = 2
	if len(before) >= most {
		return access.ConflictError("conflict", "", "the key has %d secrets; revoke one first", most)
	}
	made, err := a.Applications.AddSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), life)
	if err != nil {
		return err
	}
	if r.view, err = a.viewOf(r.ctx); err != nil {
		return err
	}
	after, err := a.wso2SecretsOf(r)
	if err != nil {
		return err
	}
	out := wso2Secret{Value: made.Secret.Reveal(), Properties: map[string]any{}}
	for _, s := range after {
		if !slices.ContainsFunc(before, func(b wso2Secret) bool { return b.ID == s.ID }) {
			out.ID = s.ID
		}
	}
	return r.writeJSON(fasthttp.StatusCreated, out)
}

func (a *api) wso2DropSecret(r *request) error {
	in := new(struct {
		ID        string `json:"secretId"`
		Reference string `json:"referenceId"`
	})
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	return httpapi.NoContentOr(r.RequestCtx, a.Applications.DropSecret(r.ctx, r.view, r.developer, r.applicationID(), r.keyID(), cmp.Or(in.ID, in.Reference)))
}
