package devapi

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

const (
	apiKeysPath = applicationPath + "/api-keys"
	apiKeyPath  = apiKeysPath + "/{key}"
)

// deliveryTimeout is how long a new key waits for gateways. A developer expects that it works as soon as it is shown.
const deliveryTimeout = 2 * time.Second

func (a *api) apiKeyEndpoints() []endpoint {
	wait := []string{"wait", "timeout"}
	return []endpoint{
		{method: "GET", path: applicationPath + "/apis", query: []string{"limit", "cursor", "search", "key_type"}, serve: a.listAPIs},
		{method: "GET", path: apiKeysPath, cost: httpapi.Lengthy, joinsDryRun: true, serve: a.listAPIKeys},
		{
			method: "POST", path: apiKeysPath, query: wait, waitsForGateways: true, counts: creation, joinsDryRun: true, imported: true,
			serve: a.createAPIKey,
		},
		{method: "GET", path: apiKeyPath, cost: httpapi.Cheap, serve: a.getAPIKey},
		{method: "POST", path: apiKeyPath + "/regenerate", query: wait, waitsForGateways: true, counts: creation, serve: a.regenerateAPIKey},
		{method: "DELETE", path: apiKeyPath, query: wait, waitsForGateways: true, serve: a.revokeAPIKey},
	}
}

// apiLine is the JSON form of an API for which an application may have keys.
type apiLine struct {
	Name    string   `json:"name"`
	Title   string   `json:"title,omitempty"`
	Context string   `json:"context,omitempty"`
	Scopes  []string `json:"scopes"`
}

func (a *api) listAPIs(r *request) error {
	applicant, err := a.APIKeys.FindApplicant(r.view, r.developer, r.applicationID())
	if err != nil {
		return err
	}

	types := map[string][]bool{"": {false, true}, subscription.Production: {false}, subscription.Sandbox: {true}}[r.query.Get("key_type")]
	if types == nil {
		return validation.Errorf("key_type", "must be PRODUCTION or SANDBOX")
	}
	// findType returns the place in types of the first that the API admits, or -1.
	findType := func(api *state.API) int {
		return slices.IndexFunc(types, func(isSandbox bool) bool { return applicant.CheckAPI(api, isSandbox) == nil })
	}

	list := access.Listing[*state.API]{
		Read:   func(q state.Query) ([]*state.API, string, error) { return r.view.FindAPIs(r.developer.Tenant, q) },
		Cursor: (*state.API).GetName,
		Names:  func(row *state.API) []string { return []string{row.GetName(), row.GetTitle()} },
		Filter: func(row *state.API) bool { return findType(row) >= 0 && !row.HasEnded(a.Callers.Now().Unix()) },
	}
	found, err := list.QueryPage(r.view, a.Cursors, "apis/"+r.developer.Tenant+"/"+r.applicationID(), r.query)
	if err != nil {
		return err
	}
	p := access.Page[apiLine]{Items: []apiLine{}, Next: found.Next}
	for _, row := range found.Items {
		scopes, err := applicant.OfferedScopes(row, types[findType(row)])
		if err != nil {
			return err
		}
		line := apiLine{Name: row.GetName(), Title: row.VersionedTitle(), Context: gatewayform.API(row).Context, Scopes: scopes}
		p.Items = append(p.Items, line)
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) listAPIKeys(r *request) error {
	keys, err := a.APIKeys.List(r.view, r.developer, r.applicationID())
	if err != nil {
		return err
	}
	infos, err := access.DescribeAPIKeys(r.ctx, a.Traffic, r.view, a.Callers.Now(), keys...)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, access.Page[applications.APIKeyInfo]{Items: infos})
}

func (a *api) getAPIKey(r *request) error {
	k, err := a.APIKeys.Get(r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil {
		return err
	}
	infos, err := access.DescribeAPIKeys(r.ctx, a.Traffic, r.view, a.Callers.Now(), k)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, infos[0])
}

func (a *api) createAPIKey(r *request) error {
	var body struct {
		APIs      []string        `json:"apis"`
		Name      string          `json:"name"`
		KeyType   string          `json:"key_type"`
		Scopes    []string        `json:"scopes"`
		Networks  []string        `json:"networks"`
		ExpiresIn json.RawMessage `json:"expires_in"`
		KeySHA256 *string         `json:"key_sha256"`

		AtSubscriptions bool `json:"at_subscriptions"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &body); err != nil {
		return err
	}

	in := &applications.APIKeyInput{APIs: body.APIs, Name: body.Name, KeyType: body.KeyType, Scopes: body.Scopes, Networks: body.Networks}
	in.AtSubscriptions = body.AtSubscriptions
	if text := string(body.ExpiresIn); text != "" && text != "null" {
		_ = json.Unmarshal(body.ExpiresIn, &text) // a number stays as it is
		lifetime, err := access.ParseDuration("expires_in", text)
		if err != nil {
			return err
		}
		in.Lifetime = int64((lifetime + time.Second - 1) / time.Second) // rounded up, because 0 means for ever
	}

	return a.issueAPIKey(r, fasthttp.StatusCreated, func(ctx context.Context) (*applications.NewAPIKey, error) {
		if body.KeySHA256 != nil {
			return a.APIKeys.Import(ctx, r.view, r.developer, r.applicationID(), *body.KeySHA256, in)
		}
		return a.APIKeys.Create(ctx, r.view, r.developer, r.applicationID(), in)
	})
}

func (a *api) regenerateAPIKey(r *request) error {
	return a.issueAPIKey(r, fasthttp.StatusOK, func(ctx context.Context) (*applications.NewAPIKey, error) {
		return a.APIKeys.Regenerate(ctx, r.view, r.developer, r.applicationID(), r.keyID())
	})
}

// newAPIKey is the response that shows an API key, once.
type newAPIKey struct {
	applications.APIKeyInfo
	Key    string `json:"key,omitempty"` // "" for an imported one
	Header string `json:"header"`
	*receipt
}

// createInTime creates a key and leaves the remaining time of the request for the gateways.
func (a *api) createInTime(r *request, create func(context.Context) (*applications.NewAPIKey, error)) (*applications.NewAPIKey, error) {
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout))
	defer cancel()
	return create(ctx)
}

// issueAPIKey creates a key, waits until the gateways have it, and sends it.
func (a *api) issueAPIKey(r *request, status int, create func(context.Context) (*applications.NewAPIKey, error)) error {
	timeout, err := access.ReceiptTimeout(r.query)
	if err != nil {
		return err
	}

	start := time.Now()
	key, err := a.createInTime(r, create)
	if err != nil {
		return err
	}

	var api *state.API // the others may read other headers
	if len(key.GetApis()) > 0 {
		api, _ = r.view.API(key.GetTenant(), key.GetApis()[0])
	}
	out := newAPIKey{
		APIKeyInfo: applications.DescribeAPIKey(r.view, key.APIKey, a.Callers.Now()),
		Key:        key.Text.Reveal(), Header: cmp.Or(match.SplitHeaders(api.GetKeyHeader())[0], match.HeaderAPIKey),
	}

	if timeout != 0 {
		out.receipt = a.awaitReceipt(r, key.Result, start, timeout)
	} else if key.Text != "" { // nobody waits for an imported key, and there may be thousands
		a.awaitReceipt(r, key.Result, start, deliveryTimeout)
	}

	if status == fasthttp.StatusCreated {
		r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(Path+"/"+r.applicationID()+"/api-keys/"+key.GetId()))
	}
	return r.writeJSON(status, out)
}

func (a *api) revokeAPIKey(r *request) error {
	timeout, err := access.ReceiptTimeout(r.query)
	if err != nil {
		return err
	}
	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout))
	defer cancel()
	result, err := a.APIKeys.Revoke(ctx, r.view, r.developer, r.applicationID(), r.keyID())
	if err != nil || timeout == 0 {
		return httpapi.NoContentOr(r.RequestCtx, err)
	}
	return r.writeJSON(fasthttp.StatusOK, a.awaitReceipt(r, result, start, timeout))
}

// receipt lists the gateways that have confirmed a change. It has the form of the admin API's receipt.
type receipt struct {
	Seq      uint64              `json:"seq"`
	Head     uint64              `json:"head"`
	Gateways []wire.Confirmation `json:"receipt"`
	Complete bool                `json:"complete"`
}

func (a *api) awaitReceipt(r *request, result command.Result, start time.Time, timeout time.Duration) *receipt {
	revocation := wire.Revocation{Tenant: r.developer.Tenant, Epoch: result.Epoch, Seq: result.Seq, At: start}
	lines, complete := a.Receipt(r.ctx, revocation, timeout, nil)
	return &receipt{Seq: result.Seq, Head: result.Head, Gateways: append([]wire.Confirmation{}, lines...), Complete: complete}
}
