package upgrade

import (
	"maps"
	"net/url"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tools/proc"
)

const (
	apisPath          = "/admin/v1/apis"
	subscriptionsPath = "/admin/v1/subscriptions"
	applicationsPath  = "/devportal/v1/applications"
)

// fillAPIs stores APIs with all that hangs on them, and notes the calls that show what each record means.
func (f *filler) fillAPIs() {
	for _, scope := range []string{f.named("look"), f.named("change")} {
		f.add("/admin/v1/scopes", "name", object{"name": scope})
	}
	f.add("/admin/v1/plans", "name", object{"name": f.named("basic"), "rate": object{"limit": 1000, "per": "second"}})
	f.add("/admin/v1/plans", "name", object{"name": f.named("gold"), "quota": object{"limit": 1_000_000, "per": "month"}})
	f.add("/admin/v1/plans", "name", object{"name": f.named("budget"), "model_tokens": object{"limit": 5000, "per": "day"}})

	f.fillSubscriptions()
	f.fillOpenAPI()
	f.fillVersions()
	f.fillDrafts()
	f.fillDeletedAPI()
	f.fillFormerDefaults()
	f.Await(200, "POST", "/admin/v1/api-imports", object{"name": f.named("pets"), "context": "/" + f.named("pets"), "document": `
openapi: 3.0.3
info: {title: Pets, version: "1"}
paths:
  /pets: {get: {summary: List the pets, responses: {"200": {description: The pets}}}}
`})
}

// guardedAPI returns an API whose context is its name. Reading and deleting each need a scope.
func (f *filler) guardedAPI(name string, more object) object {
	api := object{"name": f.named(name), "context": "/" + f.named(name), "operations": []object{
		{"method": "GET", "path": "/items/{id}", "scopes": []string{f.named("look")}},
		{"method": "DELETE", "path": "/items/{id}", "scopes": []string{f.named("change")}},
		{"method": "GET", "path": "/health", "public": true},
		{"method": "POST", "path": "/reset", "closed": true},
	}}
	maps.Copy(api, more)
	return api
}

// addCaller returns a new application and its key.
func (f *filler) addCaller(name string) (application string, key proc.Client) {
	application = f.add(applicationsPath, "id", object{"name": f.named(name)}).Field("id")
	created := f.create(applicationsPath+"/"+application+"/keys",
		object{"key_manager": "resident", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	return application, proc.Client{ID: created.Field("consumer_key"), Secret: created.Field("consumer_secret")}
}

// fillSubscriptions stores a subscription in each state.
func (f *filler) fillSubscriptions() {
	api := f.named("stock")
	f.add(apisPath, "name", f.guardedAPI("stock", object{
		"subscription": "approval", "sandbox": true, "api_keys": true, "plans": []string{f.named("basic"), f.named("gold")},
		"backend": "https://stock.example", "allowed_origins": []string{"https://app.example"}, "title": "Stock",
	}))

	for _, s := range []struct {
		name         string
		terms, later object
		get, delete  bool
	}{
		{name: "whole", terms: object{"all_scopes": true, "plan": f.named("gold")}, get: true, delete: true},
		{name: "narrow", terms: object{"scopes": []string{f.named("look")}}, get: true},
		{name: "sandbox", terms: object{"all_scopes": true, "key_type": "SANDBOX"}},
		{name: "blocked", terms: object{"all_scopes": true}, later: object{"state": "blocked"}},
		{name: "requested", terms: object{"all_scopes": true, "state": "requested"}},
		{name: "declined", terms: object{"all_scopes": true, "state": "requested"}, later: object{"state": "declined", "reason": "No contract"}},
	} {
		application, key := f.addCaller(s.name)
		s.terms["api"], s.terms["application"] = api, application
		path := subscriptionsPath + "/" + url.PathEscape(f.create(subscriptionsPath, s.terms).Field("id"))
		if s.later != nil {
			f.Await(200, "PATCH", path, s.later)
		}
		f.keep(path, "state", "scopes", "all_scopes", "key_type", "plan", "requested_scopes", "reason")

		f.noteCall(s.get, call{Caller: s.name, Client: key, Method: "GET", Path: "/" + api + "/items/7"})
		f.noteCall(s.delete, call{Caller: s.name, Client: key, Method: "DELETE", Path: "/" + api + "/items/7"})
		f.noteCall(false, call{Caller: s.name, Client: key, Method: "POST", Path: "/" + api + "/reset"})
		if s.name == "narrow" {
			secret := f.create(applicationsPath+"/"+application+"/api-keys", object{"apis": []string{api}, "expires_in": 86_400}).Field("key")
			f.noteCall(true, call{Caller: "an API key", Bearer: secret, Method: "GET", Path: "/" + api + "/items/7"})
			f.noteCall(false, call{Caller: "an API key", Bearer: secret, Method: "DELETE", Path: "/" + api + "/items/7"})
		}
	}

	client := f.addClient("", "subscriber", object{"scope": f.named("look")})
	f.create(subscriptionsPath, object{"api": api, "client_id": client.ID, "scopes": []string{f.named("look")}})
	f.noteCall(true, call{Caller: "a subscribed client", Client: client, Method: "GET", Path: "/" + api + "/items/7"})
	f.noteCall(true, call{Caller: "nobody", Method: "GET", Path: "/" + api + "/health"})
	f.noteCall(false, call{Caller: "nobody", Method: "GET", Path: "/" + api + "/items/7"})
}

// fillOpenAPI stores an API that needs no subscription, and a block at it.
func (f *filler) fillOpenAPI() {
	item := "/" + f.named("wiki") + "/items/7"
	f.add(apisPath, "name", f.guardedAPI("wiki", object{"subscription": "open"}))
	reader := f.addClient("", "reader", object{"scope": f.named("look")})
	unwanted := f.addClient("", "unwanted", object{"scope": f.named("look")})
	f.create(subscriptionsPath, object{"api": f.named("wiki"), "client_id": unwanted.ID, "state": "blocked"})

	f.noteCall(true, call{Caller: "a reader", Client: reader, Method: "GET", Path: item})
	f.noteCall(false, call{Caller: "a reader", Client: reader, Method: "DELETE", Path: item})
	f.noteCall(false, call{Caller: "a reader", Client: reader, Method: "GET", Path: "/" + f.named("stock") + "/items/7"})
	f.noteCall(false, call{Caller: "a blocked client", Client: unwanted, Method: "GET", Path: item})
}

// fillVersions stores a deprecated API, its successor, and a disabled API.
func (f *filler) fillVersions() {
	first, second := f.named("ledger"), f.named("ledger2")
	f.add(apisPath, "name", f.guardedAPI("ledger", object{"subscription": "self_service", "version": "1"}))
	application, key := f.addCaller("accounting")
	f.create("/devportal/v1/subscriptions", object{"api": first, "application": application})
	f.create(apisPath+"/"+first+"/versions", object{"name": second, "version": "2", "context": "/" + second})
	f.Await(200, "PATCH", apisPath+"/"+first, object{"deprecated": true, "sunset_at": f.now().Unix() + 90*86_400})
	f.keep(apisPath+"/"+first, "deprecated", "sunset_at")
	f.keep(apisPath+"/"+second, "succeeds", "version", "operations")
	f.add(apisPath, "name", f.guardedAPI("paused", object{"subscription": "open", "enabled": false}))

	f.noteCall(true, call{Caller: "accounting", Client: key, Method: "GET", Path: "/" + first + "/items/7"})
	f.noteCall(true, call{Caller: "accounting", Client: key, Method: "GET", Path: "/" + second + "/items/7"})
	f.noteCall(false, call{Caller: "nobody", Method: "GET", Path: "/" + f.named("paused") + "/health"})
}

// fillDrafts stores what a developer has written and no administrator has confirmed: a new API, and a change.
func (f *filler) fillDrafts() {
	developer := f.signInWithRole("ann", "api-developer", "keyraft:apis")
	path := apisPath + "/" + f.named("tea")
	developer.Await(201, "POST", apisPath, object{"name": f.named("tea"), "context": "/" + f.named("tea")})
	f.Await(200, "POST", path+"/confirmation", nil)
	developer.Await(200, "PATCH", path, object{"operations": []object{{"method": "GET", "path": "/menu", "public": true}}})
	developer.Await(201, "POST", apisPath, object{"name": f.named("coffee"), "context": "/" + f.named("coffee")})

	require.NotEmpty(f.t, f.keep(path+"/confirmation", "changes")["changes"])
	f.keep(apisPath+"/"+f.named("coffee"), "unconfirmed", "owner")
	f.noteCall(false, call{Caller: "nobody", Method: "GET", Path: "/" + f.named("tea") + "/menu"})
}

// fillDeletedAPI puts an API with a subscription into the bin, and an application with a key.
func (f *filler) fillDeletedAPI() {
	f.create(apisPath, f.guardedAPI("retired", object{"subscription": "approval"}))
	subscriber, _ := f.addCaller("loyal")
	f.create(subscriptionsPath, object{"api": f.named("retired"), "application": subscriber, "scopes": []string{f.named("look")}})
	f.remove(apisPath + "/" + f.named("retired"))

	application, _ := f.addCaller("abandoned")
	f.remove(applicationsPath + "/" + application)
}
