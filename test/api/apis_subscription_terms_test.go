package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// termsFixture has the API orders, with a sandbox and the scopes read and write, and a developer with an application.
type termsFixture struct {
	*fixture
	dev *Client
	app string // its ID
}

func newTermsFixture(t *testing.T, policy string) *termsFixture {
	f := &termsFixture{fixture: newFixture(t)}
	f.register("scopes", "read", "write")
	operations := []object{{"path": "/*", "scopes": []string{"read", "write"}}}
	f.create("apis", object{"name": "orders", "subscription": policy, "sandbox": true, "operations": operations})
	f.dev = f.createDeveloper()
	f.app = path.Base(f.dev.createApp("Shop"))
	return f
}

// ask sends the developer's request, and returns the answer with the path at which an approver decides.
func (f *termsFixture) ask(app, keyType string, scopes ...string) (answer Response, at string) {
	f.t.Helper()
	answer = f.dev.Send("POST", subscriptions, object{"api": "orders", "application": app, "key_type": keyType, "scopes": scopes})
	require.Less(f.t, answer.Status, 300, answer.Body)
	return answer, "/admin/v1/subscriptions/" + answer.Field("id")
}

func TestAnApprovalGrantsNoRequestUnseen(t *testing.T) {
	t.Parallel()
	for name, withdraws := range map[string]bool{"asked again": false, "withdrawn first": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newTermsFixture(t, "approval")
			_, at := f.ask(f.app, "SANDBOX", "read")
			seen := f.Expect(200, "GET", at, nil).Header.Get("ETag")
			if withdraws {
				f.dev.Expect(204, "DELETE", subscriptions+"/"+path.Base(at), nil)
			}
			f.ask(f.app, "PRODUCTION", "write")

			assert.Equal(t, 412, f.Send("POST", at+"/approve", nil, "If-Match", seen).Status)
			assert.Equal(t, "request_changed", f.Expect(409, "POST", at+"/approve", nil).Field("code"))
			f.Expect(409, "POST", at+"/approve", object{"key_type": "SANDBOX"})
			f.Expect(409, "PATCH", at, object{"state": "active"})

			seen = f.Expect(200, "GET", at, nil).Header.Get("ETag")
			approved := f.Send("POST", at+"/approve", nil, "If-Match", seen)
			assert.Subset(t, approved.JSON, object{"state": "active", "key_type": "PRODUCTION", "scopes": []any{"write"}})
		})
	}
}

func TestEachDecisionDoesOneThing(t *testing.T) {
	t.Parallel()
	f := newTermsFixture(t, "approval")
	_, at := f.ask(f.app, "SANDBOX", "read")
	f.Expect(409, "PATCH", at, object{"key_type": "PRODUCTION"})
	f.Expect(409, "POST", at+"/unblock", nil)
	f.Expect(400, "POST", at+"/approve", object{"key_type": "PRODUCTION"})
	f.Expect(400, "POST", at+"/approve", object{"scopes": []string{"write"}})

	f.Expect(200, "PATCH", at, object{"state": "blocked"})
	f.Expect(409, "POST", at+"/approve", nil)
	assert.Equal(t, "requested", f.Expect(200, "POST", at+"/unblock", nil).Field("state"), "lifting a block approves nothing")

	f.Expect(200, "POST", at+"/approve", nil)
	f.Expect(409, "POST", at+"/approve", nil)
	f.ask(f.app, "PRODUCTION", "write")
	assert.Subset(t, f.Expect(200, "PATCH", at, object{"scopes": []string{}}).JSON,
		object{"key_type": "SANDBOX", "production_requested": true, "requested_scopes": []any{"write"}}, "an update answers no request")
	assert.Subset(t, f.Expect(200, "POST", at+"/approve", nil).JSON, object{"key_type": "PRODUCTION", "scopes": []any{"write"}})

	f.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": "orders", "application": f.app, "state": "blocked"})
	assert.Equal(t, "blocked", f.Expect(200, "PATCH", at, object{"key_type": "SANDBOX"}).Field("state"))
	assert.Subset(t, f.Expect(200, "POST", at+"/unblock", nil).JSON,
		object{"state": "active", "key_type": "SANDBOX", "scopes": []any{"write"}})
	f.dev.Expect(204, "DELETE", subscriptions+"/"+path.Base(at), nil)

	f.subscribe("orders", object{"application": f.app, "state": "blocked"})
	f.Expect(204, "POST", at+"/unblock", nil)
	f.Expect(404, "GET", at, nil)
}

func TestSelfServiceGivesNothingBackThatAnApproverTook(t *testing.T) {
	t.Parallel()
	for name, less := range map[string]object{"production": {"key_type": "SANDBOX"}, "a scope": {"scopes": []string{"read"}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newTermsFixture(t, "self_service")
			_, at := f.ask(f.app, "PRODUCTION")
			narrowed := f.Expect(200, "PATCH", at, less).JSON

			again, _ := f.ask(f.app, "PRODUCTION", "read", "write")
			assert.Subset(t, again.JSON, object{"key_type": narrowed["key_type"], "scopes": narrowed["scopes"]})
			assert.Len(t, f.listAll("/admin/v1/subscriptions?state=requested", "id"), 1)

			f.dev.Expect(204, "DELETE", subscriptions+"/"+path.Base(at), nil)
			again, _ = f.ask(f.app, "PRODUCTION")
			assert.Equal(t, "requested", again.Field("state"), "after she has left")

			f.Expect(204, "DELETE", at, nil)
			f.subscribe("orders", object{"application": f.app})
			f.dev.Expect(204, "DELETE", subscriptions+"/"+path.Base(at), nil)
			again, _ = f.ask(f.app, "PRODUCTION")
			assert.Equal(t, "active", again.Field("state"), "once the approver has given everything back")
		})
	}
}

func TestABlockFollowsTheOwnerOfTheApplication(t *testing.T) {
	t.Parallel()
	f := newTermsFixture(t, "self_service")
	f.create("apis", object{"name": "news", "subscription": "self_service"})
	shop := apps + "/" + f.app
	key := f.dev.Expect(201, "POST", shop+"/keys", object{"key_type": "PRODUCTION"}).Field("id")
	_, block := f.ask(f.app, "PRODUCTION")
	f.Expect(200, "PATCH", block, object{"state": "blocked"})

	assert.Contains(t, f.dev.Expect(403, "DELETE", shop, nil).Body, "you can delete its keys")
	f.dev.Expect(403, "DELETE", shop+"?purge=true", nil)
	f.dev.Expect(204, "DELETE", shop+"/keys/"+key, nil)

	other := path.Base(f.dev.createApp("Other"))
	request, _ := f.ask(other, "PRODUCTION")
	assert.Equal(t, "requested", request.Field("state"))
	assert.Equal(t, "active", f.dev.Expect(201, "POST", subscriptions, object{"api": "news", "application": other}).Field("state"))

	f.Expect(200, "POST", block+"/unblock", nil)
	request, _ = f.ask(other, "PRODUCTION")
	assert.Equal(t, "active", request.Field("state"))
	f.dev.Expect(204, "DELETE", shop, nil)
}
