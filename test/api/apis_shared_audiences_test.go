package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// newVersionsFixture has the APIs v1 and v2 with one audience. Both use the scope read, and only v1 uses legacy.
func newVersionsFixture(t *testing.T) *gatewayFixture {
	b := newGatewayFixture(t)
	for _, name := range []string{"read", "legacy"} {
		b.create("scopes", object{"name": name, "api": "v1"})
	}
	reads := object{"method": "GET", "path": "/*", "scopes": []string{"read"}}
	posts := object{"method": "POST", "path": "/*", "scopes": []string{"legacy"}}
	b.create("apis", object{"name": "v1", "audience": ledger, "sandbox": true, "operations": []object{reads, posts}})
	b.create("apis", object{"name": "v2", "audience": ledger, "operations": []object{reads}})
	return b
}

func TestASubscriptionToOneVersionGivesTheAudienceButNotTheOthers(t *testing.T) {
	t.Parallel()
	b := newVersionsFixture(t)
	for api, other := range map[string]string{"v1": "v2", "v2": "v1"} {
		job := b.createMachine("of-"+api, nil)
		job.expectAudience("invalid_target", "resource", ledger)

		b.subscribe(api, object{"client_id": "of-" + api})
		token := job.getLedgerToken()
		b.awaitReason("", core.Request{Token: token, API: api, Method: "GET", URL: "/"})
		b.awaitReason(core.NotSubscribed, core.Request{Token: token, API: other, Method: "GET", URL: "/"})
	}
}

func TestAVersionWithoutASandboxLeavesSandboxKeysTheOther(t *testing.T) {
	t.Parallel()
	b := newVersionsFixture(t)
	app := b.createApp("Shop")
	key := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", object{"key_type": "SANDBOX"})))
	for _, api := range []string{"v1", "v2"} {
		b.subscribe(api, object{"application": path.Base(app)})
	}
	key.expectAudience(ledger, "scope", "read")
}

func TestWhichTokensEndWithOneOfTwoSubscriptions(t *testing.T) {
	t.Parallel()
	unsubscribe := func(b *gatewayFixture, v1 string) { b.Await(204, "DELETE", v1, nil) }
	for name, tt := range map[string]struct {
		act         func(b *gatewayFixture, v1 string)
		endsReading bool
	}{
		"she unsubscribes": {unsubscribe, false},
		"v1 is deleted":    {func(b *gatewayFixture, _ string) { b.Await(204, "DELETE", "/admin/v1/apis/v1", nil) }, false},
		"she is blocked":   {func(b *gatewayFixture, v1 string) { b.Await(200, "PATCH", v1, object{"state": "blocked"}) }, true},
		"it is narrowed":   {func(b *gatewayFixture, v1 string) { b.Await(200, "PATCH", v1, object{"scopes": []string{"read"}}) }, false},
		"she unsubscribes while v2 is disabled": {func(b *gatewayFixture, v1 string) {
			b.patch("apis/v2", 200, `{"enabled":false}`)
			unsubscribe(b, v1)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newVersionsFixture(t)
			app := b.createApp("Shop")
			key := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", object{"key_type": "PRODUCTION"})))
			callers := map[*Client]object{key: {"application": path.Base(app)}, b.createMachine("job", nil): {"client_id": "job"}}

			var subscriptions, reading, posting []string
			for caller, holder := range callers {
				subscriptions = append(subscriptions, b.subscribe("v1", holder))
				b.subscribe("v2", holder)
				reading = append(reading, ownToken(caller, "read"))
				posting = append(posting, ownToken(caller, "read legacy"))
			}

			if name == "v1 is deleted" {
				subscriptions = subscriptions[:1]
			}
			for _, v1 := range subscriptions {
				tt.act(b, v1)
			}
			for i := range reading {
				assert.Equal(t, tt.endsReading, b.isRevoked(reading[i]), "a token with a scope of both")
				assert.True(t, b.isRevoked(posting[i]), "a token with a scope that only v1 gives")
			}
		})
	}
}

func TestTheLastSubscriptionTakesTheAudienceAlong(t *testing.T) {
	t.Parallel()
	b := newVersionsFixture(t)
	job := b.createMachine("job", nil)
	v1, v2 := b.subscribe("v1", object{"client_id": "job"}), b.subscribe("v2", object{"client_id": "job"})
	token := ownToken(job, "read")

	b.Await(204, "DELETE", v1, nil)
	b.Await(204, "DELETE", v2, nil)
	assert.True(t, b.isRevoked(token))
}

func TestOnlyAPIsOfOneOwnerShareAnAudience(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.createAPIDeveloper("pat")
	owner := pat.Await(201, "POST", "/admin/v1/apis", object{"name": "v1", "audience": ledger}).Field("owner")
	s.confirmAPIs("v1")

	refusal := s.Expect(409, "POST", "/admin/v1/apis", object{"name": "other", "audience": ledger + "/"})
	assert.Contains(t, refusal.Body, "the API v1, which has another owner")
	s.create("apis", object{"name": "other"})
	s.Expect(409, "PATCH", "/admin/v1/apis/other", object{"audience": ledger})

	s.create("apis", object{"name": "v2", "audience": []string{ledger, "books"}, "owner": owner})
	s.create("apis", object{"name": "v3", "audience": "books", "owner": owner})
	s.create("groups", object{"name": "team"})
	s.Await(200, "PATCH", "/admin/v1/apis/v1", object{"owner": "group team"})
	for name, want := range map[string]string{"v2": "group team", "v3": "group team", "other": ""} {
		assert.Equal(t, want, s.Await(200, "GET", "/admin/v1/apis/"+name, nil).Field("owner"), name)
	}
}

func TestTheLastAPIWithAnAudienceClearsTheDefaultsThatNameIt(t *testing.T) {
	t.Parallel()
	b := newVersionsFixture(t)
	app := b.createApp("Shop", object{"default_audience": ledger})
	job := b.createMachine("job", object{"default_audience": ledger + "/"})
	b.createMachine("kafka", object{"default_audience": "kafka"})
	b.patch("tenants/default", 200, `{"default_audience":"`+ledger+`"}`)
	b.subscribe("v2", object{"client_id": "job"})
	listDefaults := func() (defaults []string) {
		for _, record := range []string{"/admin/v1/tenants/default", app, "/admin/v1/clients/job", "/admin/v1/clients/kafka"} {
			defaults = append(defaults, b.Await(200, "GET", record, nil).Field("default_audience"))
		}
		return defaults
	}

	b.Await(204, "DELETE", "/admin/v1/apis/v1", nil)
	assert.Equal(t, []string{ledger, ledger, ledger + "/", "kafka"}, listDefaults())

	b.Await(204, "DELETE", "/admin/v1/apis/v2", nil)
	assert.Equal(t, []string{"", "", "", "kafka"}, listDefaults())
	job.expectAudience(b.BaseURL)
	job.expectAudience("invalid_target", "resource", ledger)
}
