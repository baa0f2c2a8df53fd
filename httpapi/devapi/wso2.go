package devapi

import (
	"context"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/oauth"
)

// errWSO2NeedsToken is for scripts that rely on WSO2's Basic authentication, or on its anonymous catalogue.
var errWSO2NeedsToken = oauth.InvalidToken.With("this API takes no password and no anonymous calls; " +
	"get a token with the scope apim:subscribe from /oauth2/token, and send it as: Authorization: Bearer <token>").
	WithChallenge(httpapi.BearerChallenge)

// wso2Endpoints returns WSO2 API Manager's developer portal API, for tenants with wso2_compatibility.
func (a *api) wso2Endpoints() []endpoint {
	all := slices.Concat(a.wso2ApplicationEndpoints(), a.wso2CatalogueEndpoints())
	for i, e := range all {
		all[i].formatError = wso2.AddErrorFields
		all[i].formerPaths = wso2.FormerPaths(e.path)
		all[i].errNoToken = errWSO2NeedsToken
		all[i].serve = func(r *request) error {
			if !wso2.Enabled(r.view, r.developer.Tenant) {
				return access.NotFound("the WSO2 API is disabled for this tenant; ask its administrator to enable wso2_compatibility, or use %s", Path)
			}
			return e.serve(r)
		}
	}
	return all
}

func (a *api) wso2ApplicationEndpoints() []endpoint {
	const application = wso2.ApplicationsPath + "/{id}"
	const key, apiKeys = application + "/oauth-keys/{key}", application + "/api-keys/{key}"
	search, group := []string{"query", "sortBy", "sortOrder", "groupId", "limit", "offset"}, []string{"groupId"}

	return []endpoint{
		{method: "GET", path: wso2.ApplicationsPath, query: search, serve: a.mountWSO2(wso2.ListApplications)},
		{method: "POST", path: wso2.ApplicationsPath, serve: a.mountWSO2(wso2.CreateApplication)},
		{method: "GET", path: application, cost: httpapi.Cheap, serve: a.mountWSO2(wso2.GetApplication)},
		{method: "PUT", path: application, serve: a.mountWSO2(wso2.PutApplication)},
		{method: "DELETE", path: application, serve: a.deleteWSO2Application},
		{method: "POST", path: application + "/generate-keys", callsKeyManager: true, serve: a.mountWSO2(wso2.GenerateKey)},
		{method: "POST", path: application + "/map-keys", callsKeyManager: true, serve: a.mountWSO2(wso2.MapKey)},
		{method: "GET", path: application + "/oauth-keys", cost: httpapi.Cheap, serve: a.mountWSO2(wso2.ListKeys)},
		{method: "GET", path: key, query: group, cost: httpapi.Cheap, serve: a.mountWSO2(wso2.GetKey)},
		{method: "PUT", path: key, callsKeyManager: true, serve: a.mountWSO2(wso2.PutKey)},
		{method: "DELETE", path: key, callsKeyManager: true, serve: a.deleteWSO2Key},
		{
			method: "POST", path: key + "/regenerate-secret", callsKeyManager: true, counts: ending,
			serve: a.mountWSO2(wso2.RegenerateSecret),
		},
		// It also deletes a finished key, as at WSO2.
		{method: "POST", path: key + "/clean-up", callsKeyManager: true, counts: ending, serve: a.deleteWSO2Key},
		{method: "POST", path: key + "/generate-token", callsKeyManager: true, serve: a.mountWSO2(wso2.GenerateToken)},
		{method: "GET", path: key + "/secrets", callsKeyManager: true, cost: httpapi.Cheap, serve: a.mountWSO2(wso2.ListSecrets)},
		{method: "POST", path: key + "/generate-secret", callsKeyManager: true, serve: a.mountWSO2(wso2.AddSecret)},
		{
			method: "POST", path: key + "/revoke-secret", callsKeyManager: true, counts: ending,
			serve: a.mountWSO2(wso2.DropSecret),
		},
		{method: "POST", path: apiKeys + "/generate", waitsForGateways: true, counts: creation, serve: a.generateWSO2APIKey},
		{method: "POST", path: apiKeys + "/revoke", waitsForGateways: true, counts: ending, serve: a.revokeWSO2APIKey},
	}
}

func (a *api) wso2CatalogueEndpoints() []endpoint {
	const subscription = wso2.SubscriptionsPath + "/{id}"
	search, page := []string{"query", "limit", "offset"}, []string{"limit", "offset"}
	subscriptionQuery := []string{"applicationId", "apiId", "groupId", "limit", "offset"}
	return []endpoint{
		{method: "GET", path: wso2.APIsPath, query: search, serve: a.mountWSO2(wso2.ListAPIs)},
		{method: "GET", path: wso2.APIsPath + "/{id}", serve: a.mountWSO2(wso2.GetAPI)},
		{method: "GET", path: wso2.PublisherPath + "/apis", query: search, serve: a.mountWSO2(wso2.ListAPIs)},
		{method: "GET", path: wso2.PublisherPath + "/apis/{id}", serve: a.mountWSO2(wso2.GetAPI)},
		{method: "GET", path: wso2.PublisherPath + "/search", query: search, serve: a.mountWSO2(wso2.ListAPIs)},
		{method: "GET", path: wso2.DeveloperPath + "/key-managers", serve: a.mountWSO2(wso2.ListOfferedManagers)},
		{
			method: "GET", path: wso2.DeveloperPath + "/throttling-policies/application", query: page, cost: httpapi.Cheap,
			serve: a.mountWSO2(wso2.ListApplicationTiers),
		},
		{method: "GET", path: wso2.SubscriptionsPath, query: subscriptionQuery, serve: a.mountWSO2(wso2.ListSubscriptions)},
		{method: "POST", path: wso2.SubscriptionsPath, serve: a.mountWSO2(wso2.Subscribe)},
		{method: "GET", path: subscription, cost: httpapi.Cheap, serve: a.mountWSO2(wso2.GetSubscription)},
		{method: "PUT", path: subscription, serve: a.mountWSO2(wso2.PutSubscription)},
		{method: "DELETE", path: subscription, serve: a.mountWSO2(wso2.Unsubscribe)},
	}
}

// mountWSO2 adapts a handler of package wso2 to the developer API.
func (a *api) mountWSO2(serve func(*wso2.DeveloperRequest) error) func(*request) error {
	return func(r *request) error { return serve(a.toWSO2(r)) }
}

func (a *api) toWSO2(r *request) *wso2.DeveloperRequest {
	out := &wso2.DeveloperRequest{
		Request:   wso2.Request{RequestCtx: r.RequestCtx, Context: r.ctx, View: r.view, Query: r.query},
		Developer: r.developer, ApplicationID: r.applicationID(), NativePath: Path,
		Applications: a.Applications, CurrentView: a.viewOf,
		LatestApplication: func() (*state.Application, error) { return a.latestApplication(r) },
	}
	out.KeyID = wso2.FindKeyID(out, r.keyID())
	return out
}

// deleteWSO2Application answers 200 without a body, as WSO2 does for every deletion.
func (a *api) deleteWSO2Application(r *request) error { return a.runIfMatch(r, a.Applications.Delete) }

func (a *api) deleteWSO2Key(r *request) error {
	pending, err := a.Applications.DeleteKey(r.ctx, r.view, r.developer, r.applicationID(), a.toWSO2(r).KeyID)
	if err != nil || pending == nil {
		return err
	}
	return a.writeRemoved(r, pending)
}

func (a *api) generateWSO2APIKey(r *request) error {
	in, err := wso2.DecodeAPIKey(r.RequestCtx, httpapi.PathParam(r.RequestCtx, "key"))
	if err != nil {
		return err
	}
	start := time.Now()
	key, err := a.createInTime(r, func(ctx context.Context) (*applications.NewAPIKey, error) {
		return a.APIKeys.Create(ctx, r.view, r.developer, r.applicationID(), in)
	})
	if err != nil {
		return err
	}
	a.awaitReceipt(r, key.Result, start, deliveryTimeout)
	return r.writeJSON(fasthttp.StatusOK, wso2.APIKeyOf(key))
}

func (a *api) revokeWSO2APIKey(r *request) error {
	id, err := wso2.DecodeAPIKeyID(r.RequestCtx)
	if err != nil {
		return err
	}
	_, err = a.APIKeys.Revoke(r.ctx, r.view, r.developer, r.applicationID(), id)
	return err
}
