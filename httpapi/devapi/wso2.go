package devapi

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/wso2"
)

// wso2Endpoints returns WSO2 API Manager's developer portal API, for tenants with wso2_compatibility.
func (a *api) wso2Endpoints() []endpoint {
	const application = wso2.ApplicationsPath + "/{id}"
	const key = application + "/oauth-keys/{key}"
	subscriptionQuery := []string{"applicationId", "apiId", "limit", "offset"}
	all := []endpoint{
		{method: "GET", path: wso2.ApplicationsPath, query: []string{"limit", "offset"}, serve: a.mountWSO2(wso2.ListApplications)},
		{method: "POST", path: wso2.ApplicationsPath, serve: a.mountWSO2(wso2.CreateApplication)},
		{method: "GET", path: application, serve: a.mountWSO2(wso2.GetApplication)},
		{method: "PUT", path: application, serve: a.mountWSO2(wso2.PutApplication)},
		{method: "DELETE", path: application, serve: a.deleteApplication},
		{method: "POST", path: application + "/generate-keys", callsKeyManager: true, serve: a.mountWSO2(wso2.GenerateKey)},
		{method: "POST", path: application + "/map-keys", callsKeyManager: true, serve: a.mountWSO2(wso2.MapKey)},
		{method: "GET", path: application + "/oauth-keys", serve: a.mountWSO2(wso2.ListKeys)},
		{method: "GET", path: key, serve: a.mountWSO2(wso2.GetKey)},
		{method: "PUT", path: key, callsKeyManager: true, serve: a.mountWSO2(wso2.PutKey)},
		{method: "DELETE", path: key, callsKeyManager: true, serve: a.deleteKey},
		{method: "POST", path: key + "/regenerate-secret", callsKeyManager: true, serve: a.mountWSO2(wso2.RegenerateSecret)},
		{method: "POST", path: key + "/clean-up", callsKeyManager: true, serve: a.cleanUp},
		{method: "POST", path: key + "/generate-token", callsKeyManager: true, serve: a.mountWSO2(wso2.GenerateToken)},
		{method: "GET", path: key + "/secrets", callsKeyManager: true, serve: a.mountWSO2(wso2.ListSecrets)},
		{method: "POST", path: key + "/generate-secret", callsKeyManager: true, serve: a.mountWSO2(wso2.AddSecret)},
		{method: "POST", path: key + "/revoke-secret", callsKeyManager: true, serve: a.mountWSO2(wso2.DropSecret)},
		{method: "GET", path: wso2.APIsPath, query: []string{"limit", "offset", "query"}, serve: a.mountWSO2(wso2.ListAPIs)},
		{method: "GET", path: wso2.SubscriptionsPath, query: subscriptionQuery, serve: a.mountWSO2(wso2.ListSubscriptions)},
		{method: "POST", path: wso2.SubscriptionsPath, serve: a.mountWSO2(wso2.Subscribe)},
		{method: "GET", path: wso2.SubscriptionsPath + "/{id}", serve: a.mountWSO2(wso2.GetSubscription)},
		{method: "DELETE", path: wso2.SubscriptionsPath + "/{id}", serve: a.mountWSO2(wso2.Unsubscribe)},
	}
	for i, e := range all {
		all[i].formatError = wso2.AddErrorFields
		all[i].serve = func(r *request) error {
			if !wso2.Enabled(r.view, r.developer.Tenant) {
				return access.NotFound("the WSO2 API is disabled for this tenant; ask its administrator to enable wso2_compatibility, or use %s", Path)
			}
			return e.serve(r)
		}
	}
	return all
}

// mountWSO2 adapts a handler of package wso2 to the developer API.
func (a *api) mountWSO2(serve func(*wso2.DeveloperRequest) error) func(*request) error {
	return func(r *request) error {
		return serve(&wso2.DeveloperRequest{
			Request:   wso2.Request{RequestCtx: r.RequestCtx, Context: r.ctx, View: r.view, Query: r.query},
			Developer: r.developer, ApplicationID: r.applicationID(), KeyID: r.keyID(), NativePath: Path,
			Applications: a.Applications, CurrentView: a.viewOf,
			LatestApplication: func() (*state.Application, error) { return a.latestApplication(r) },
		})
	}
}
