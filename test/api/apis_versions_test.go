package api

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// termsAt returns the state, key type, scopes and plan of each application's subscription to an API, by the application's name.
func (c *Client) termsAt(api string) map[any][]any {
	terms := map[any][]any{}
	for _, item := range c.Expect(200, "GET", "/admin/v1/subscriptions?api="+api, nil).JSON["items"].([]any) {
		s := item.(object)
		terms[s["application_name"]] = []any{s["state"], s["key_type"], s["scopes"], s["plan"]}
	}
	return terms
}

const ordersDocument = `
openapi: 3.0.0
info: {title: Orders, version: VERSION}
servers: [{url: "https://api.example/VERSION/orders"}]
paths:
  /{id}: {get: {summary: Show an order, security: [{oauth: [read]}]}, delete: {security: [{oauth: [write]}]}}
components:
  securitySchemes:
    oauth: {type: oauth2, flows: {clientCredentials: {tokenUrl: "https://id.example/token", scopes: {read: Read, write: Write}}}}
`

func ordersOfVersion(version string) string {
	return strings.ReplaceAll(ordersDocument, "VERSION", version)
}

// newVersionFixture returns the developer of the confirmed API orders, which has subscribers of each kind.
func newVersionFixture(t *testing.T) (s *fixture, ann *Client) {
	s = newFixture(t)
	ann = s.createAPIDeveloper("ann")
	for _, name := range []string{"gold", "silver"} {
		s.create("plans", object{"name": name})
	}
	ann.Expect(200, "POST", "/admin/v1/api-imports", object{"document": ordersOfVersion("v1")})
	s.create("scopes", object{"name": "shared"})
	operations := append(s.Expect(200, "GET", draftedAPI, nil).JSON["operations"].([]any), needs("GET", "/", "shared"))
	s.Expect(200, "PATCH", draftedAPI, object{
		"audience": "urn:orders", "sandbox": true, "plans": []string{"silver", "gold"}, "key_managers": []string{"resident"},
		"operations": operations,
	})
	s.confirmAPIs("orders")

	for name, members := range map[string]object{
		"all": {"plan": "gold"}, "reader": {"scopes": []string{"read"}, "key_type": "SANDBOX"}, "blocked": {"state": "blocked"},
	} {
		members["application"] = path.Base(s.createApp(name))
		ann.subscribe("orders", members)
	}
	return s, ann
}

func TestANewVersionHasTheSettingsAndOnceTheSubscribers(t *testing.T) {
	t.Parallel()
	s, ann := newVersionFixture(t)
	const next = "/admin/v1/apis/orders-v2"
	old, terms := s.Expect(200, "GET", draftedAPI, nil).JSON, s.termsAt("orders")
	require.Len(t, terms, 3)

	made := ann.Expect(201, "POST", draftedAPI+"/versions", object{"name": "orders-v2", "version": "v2"}).JSON
	assert.Subset(t, made, object{
		"succeeds": "orders", "context": "/v2/orders", "address": "https://api.example/v2/orders", "unconfirmed": true,
	})
	for _, name := range []string{"audience", "sandbox", "plans", "default_plan", "key_managers", "operations", "owner"} {
		assert.Equal(t, old[name], made[name], name)
	}
	assert.Empty(t, s.termsAt("orders-v2"))
	assert.Contains(t, s.waitingChanges("orders-v2"), "succeeds:  -> orders")
	assert.Zero(t, s.tryWrite("POST", next+"/confirmation", nil).Loses.Count)

	s.confirmAPIs("orders-v2")
	assert.Equal(t, terms, s.termsAt("orders-v2"))
	assert.Equal(t, terms, s.termsAt("orders"))
	assert.Contains(t, s.Expect(200, "GET", "/devportal/v1/apis/orders-v2", nil).Body, "Show an order")

	ann.subscribe("orders", object{"application": path.Base(s.createApp("late"))})
	ann.Expect(200, "PATCH", next, object{"enabled": false})
	ann.Expect(200, "PATCH", next, object{"enabled": true})
	ann.Expect(204, "DELETE", next, nil)
	ann.Expect(200, "POST", next+"/undelete", nil)
	ann.Expect(200, "PATCH", next, object{"enabled": true})
	s.confirmAPIs("orders-v2")
	assert.Equal(t, terms, s.termsAt("orders-v2"), "nothing is copied a second time")
}

func TestAVersionThatIsCreatedDisabledGetsItsSubscribersWhenItIsEnabled(t *testing.T) {
	t.Parallel()
	s, _ := newVersionFixture(t)
	s.Expect(201, "POST", draftedAPI+"/versions", object{"name": "v2", "version": "v2", "enabled": false})
	assert.Empty(t, s.termsAt("v2"))

	both, granted := path.Base(s.createApp("both")), path.Base(s.createApp("granted"))
	s.subscribe("orders", object{"application": both})
	s.subscribe("v2", object{"application": both, "state": "blocked"})
	s.subscribe("v2", object{"application": granted})
	s.Expect(201, "POST", "/admin/v1/subscriptions?this_version=true", object{"api": "orders", "application": granted, "state": "blocked"})
	s.Expect(200, "PATCH", "/admin/v1/apis/v2", object{"enabled": true})

	terms := s.termsAt("v2")
	assert.Equal(t, s.termsAt("orders")["all"], terms["all"])
	assert.Equal(t, "blocked", terms["both"][0])
	assert.Equal(t, "blocked", terms["granted"][0])
}

func TestAVersionWithSettingsOfItsOwnWarnsOfWhatItLacks(t *testing.T) {
	t.Parallel()
	s, ann := newVersionFixture(t)
	for name, as := range map[string]*Client{"hers": ann, "theirs": &s.Client} {
		answer := as.Expect(201, "POST", "/admin/v1/apis", object{"name": name, "succeeds": "orders"}).Body
		assert.Contains(t, answer, "who have silver or gold at orders have no limit here")
		assert.Contains(t, answer, "sandbox keys work only at orders")
	}
	assert.Contains(t, s.Expect(200, "GET", "/admin/v1/apis/hers/confirmation", nil).Body, "have no limit here")
}

func TestWhatCannotSucceedAnAPI(t *testing.T) {
	t.Parallel()
	s, ann := newVersionFixture(t)
	bob := s.createAPIDeveloper("bob")
	bob.Expect(403, "POST", draftedAPI+"/versions", object{"name": "his", "version": "v9"})
	bob.Expect(403, "POST", "/admin/v1/apis", object{"name": "his", "succeeds": "orders"})
	bob.Expect(403, "POST", "/admin/v1/api-imports", object{"document": ordersOfVersion("v9"), "succeeds": "orders"})

	assert.Contains(t, ann.Expect(400, "POST", draftedAPI+"/versions", object{"name": "same"}).Body, "a context of its own")
	ann.Expect(400, "POST", "/admin/v1/apis", object{"name": "typo", "succeeds": "odrers"})
	ann.Expect(400, "PATCH", draftedAPI, object{"succeeds": "orders"})

	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "unseen"})
	s.Expect(409, "POST", "/admin/v1/apis/unseen/versions", object{"name": "unseen-v2"})
}

func TestAVersionOutlivesItsPredecessor(t *testing.T) {
	t.Parallel()
	s, ann := newVersionFixture(t)
	ann.Expect(201, "POST", draftedAPI+"/versions", object{"name": "v2", "version": "v2"})
	s.confirmAPIs("v2")
	ann.Expect(204, "DELETE", draftedAPI, nil)

	for _, patch := range []object{{"description": "Tea"}, {"succeeds": "orders"}} {
		answer := ann.Expect(200, "PATCH", "/admin/v1/apis/v2", patch).JSON
		assert.NotContains(t, answer, "succeeds")
		assert.NotContains(t, answer, "unconfirmed")
	}
	assert.Len(t, s.termsAt("v2"), 3)
}

func TestAnImportedVersionHasWhatItsDocumentLacks(t *testing.T) {
	t.Parallel()
	s, ann := newVersionFixture(t)
	request := object{"document": ordersOfVersion("v2"), "succeeds": "orders"}
	report := ann.Expect(200, "POST", "/admin/v1/api-imports", request)
	name := report.Field("name")
	assert.Equal(t, true, report.JSON["unconfirmed"])
	s.confirmAPIs(name)

	old, made := s.Expect(200, "GET", draftedAPI, nil).JSON, s.Expect(200, "GET", "/admin/v1/apis/"+name, nil).JSON
	for _, member := range []string{"audience", "sandbox", "plans", "key_managers", "owner"} {
		assert.Equal(t, old[member], made[member], member)
	}
	assert.Equal(t, "/v2/orders", made["context"])
	assert.Len(t, made["operations"], 2)
	want := s.termsAt("orders")
	want["all"][2] = []any{"read", "write"} // the document does not use the shared scope
	assert.Equal(t, want, s.termsAt(name))
	assert.Equal(t, "unchanged", ann.Expect(200, "POST", "/admin/v1/api-imports", request).Field("result"))
}

func TestANewVersionPreparesItsSubscribersKeysAtAnotherServer(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, object{"add_scopes": true})
	f.create("apis", ordersAPI("read"))
	f.approve(&f.Client)
	_, key := f.createKey()

	f.Expect(201, "POST", draftedAPI+"/versions"+grantsScopes,
		object{"name": "v2", "context": "/v2", "operations": ordersAPI("write")["operations"]})
	assert.Equal(t, "read write", f.registered(key, "scope"))
}
