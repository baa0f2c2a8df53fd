package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/plans"
)

// ownedApp is a developer's application with a client at the key manager acme.
type ownedApp struct {
	path, token  string
	subscription string // its ID, once it has asked
}

func (b *gatewayFixture) createOwnedApp(dev *Client, name string) *ownedApp {
	app := dev.createApp(name)
	b.linkAtAcme(app, "PRODUCTION", name)
	return &ownedApp{path: app, token: b.getAcmeToken(name)}
}

func (a *ownedApp) askForLedger(dev *Client) *ownedApp {
	a.subscription = dev.Await(201, "POST", subscriptions, object{"api": "ledger", "application": path.Base(a.path)}).Field("id")
	return a
}

func TestAnotherApplicationGetsItsOwnerNoFurtherQuota(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"open", "self_service"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			b := newPlanFixture(t)
			b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": rule})
			ann, bob := b.createDeveloper(), b.createDeveloper()
			first := b.createOwnedApp(ann, "first").askForLedger(ann)
			require.Equal(t, 3, b.countAdmitted(first.token))

			b.Await(204, "DELETE", first.path+"?purge=true", nil)
			second := b.createOwnedApp(ann, "second").askForLedger(ann)
			assert.Zero(t, b.countAdmitted(second.token))
			key := ann.Await(201, "POST", second.path+"/api-keys", object{}).Field("key")
			assert.Zero(t, b.countAdmitted(key), "with an API key")
			assert.Equal(t, 3, b.countAdmitted(b.createOwnedApp(bob, "bobs").askForLedger(bob).token), "another owner")

			usage := ann.awaitUsage(subscriptions+"/"+second.subscription, plans.Figures{Throttled: 2})
			assert.Equal(t, "owner", usage.Limits[0].CountOf)
			assert.Zero(t, usage.Limits[0].Remaining)
		})
	}
}

func TestApplicationKeepsItsCountWhenItGainsOrLosesAnApproval(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	ann, bob := b.createDeveloper(), b.createDeveloper()
	picked, other := b.createOwnedApp(ann, "picked").askForLedger(ann), b.createOwnedApp(ann, "other").askForLedger(ann)
	b.awaitChanges()
	require.Empty(t, b.reason(core.Request{Token: picked.token, API: "ledger"}))

	b.Await(200, "PATCH", "/admin/v1/subscriptions/"+picked.subscription, object{"plan": "gold"})
	assert.Equal(t, 4, b.countAdmitted(picked.token))
	assert.Equal(t, 2, b.countAdmitted(other.token), "approved calls take nothing from the owner")

	approved := b.createOwnedApp(bob, "approved")
	one := b.subscribe("ledger", object{"application": path.Base(approved.path)})
	require.Equal(t, 3, b.countAdmitted(approved.token))
	bob.Await(204, "DELETE", subscriptions+"/"+path.Base(one), nil)
	assert.Zero(t, b.countAdmitted(approved.askForLedger(bob).token))
}

func TestResetReachesTheOwnersCountAndHerApplications(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	ann := b.createDeveloper()
	busy, idle := b.createOwnedApp(ann, "busy").askForLedger(ann), b.createOwnedApp(ann, "idle").askForLedger(ann)
	require.Equal(t, 3, b.countAdmitted(busy.token))

	b.Await(204, "POST", "/admin/v1/subscriptions/"+idle.subscription+"/reset", nil)
	assert.EqualValues(t, 3, ann.awaitUsage(subscriptions+"/"+idle.subscription, plans.Figures{}).Limits[0].Remaining)
	assert.Equal(t, 3, b.countAdmitted(busy.token))

	b.Await(204, "DELETE", idle.path, nil)
	b.close()
	b.startGateway()
	assert.Zero(t, b.countAdmitted(b.createOwnedApp(ann, "later").askForLedger(ann).token), "it has never seen that reset")

	rows := b.Await(200, "GET", "/admin/v1/audit/export", nil).Body
	assert.Regexp(t, `"used_up".*"application_name":"busy"`, rows)
}

func TestBlockAtASelfServiceAPIOutlastsTheApplication(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	ann := b.createDeveloper()
	first := (&ownedApp{path: ann.createApp("first")}).askForLedger(ann)
	b.Await(200, "PATCH", "/admin/v1/subscriptions/"+first.subscription, object{"state": "blocked"})

	assert.Contains(t, ann.Await(403, "DELETE", first.path, nil).Body, "blocked")
	second := b.createOwnedApp(ann, "second").askForLedger(ann)
	b.awaitChanges()
	assert.Equal(t, core.NotSubscribed, b.reason(core.Request{Token: second.token, API: "ledger"}))
}

func TestPlanCountsForEachUser(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.closeLedger()
	b.Await(200, "PATCH", "/admin/v1/plans/free", object{"per_user": true})
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", object{"user_marks": []string{"email"}})
	app := b.createApp("Web")
	b.linkAtAcme(app, "PRODUCTION", "web")
	own, _ := b.linkOwnClient(&b.Client, app, "job", "PRODUCTION")
	one := b.subscribe("ledger", object{"application": path.Base(app)})
	forUser := func(user string) string {
		return b.partners["acme"].Token("k1", object{"aud": ledger, "azp": "web", "sub": user, "email": "x@example.com"})
	}

	assert.Equal(t, 3, b.countAdmitted(forUser("ann")))
	assert.Zero(t, b.countAdmitted(forUser("ANN")), "another spelling")
	assert.Equal(t, 3, b.countAdmitted(forUser("bob")))
	usage := b.awaitUsage(one, plans.Figures{Accepted: 6, Throttled: 3})
	assert.EqualValues(t, 3, usage.Limits[0].Remaining, "for tokens without a user")

	assert.Equal(t, 3, b.countAdmitted(b.getAcmeToken("web")))
	assert.Zero(t, b.countAdmitted(own.getLedgerToken()), "those share a count")

	b.close()
	b.startGateway()
	assert.Zero(t, b.countAdmitted(forUser("ann")), "at a new gateway")
	b.Await(204, "POST", one+"/reset", nil)
	assert.Equal(t, 3, b.countAdmitted(forUser("ann")), "after a reset")
	b.close()
	b.startGateway()
	assert.Zero(t, b.countAdmitted(forUser("ann")))
	assert.Equal(t, 3, b.countAdmitted(forUser("bob")))
}

func TestNewVersionCountsItsQuotaApart(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.closeLedger()
	app := b.createOwnedApp(b.createDeveloper(), "shop")
	b.subscribe("ledger", object{"application": path.Base(app.path), "plan": "gold"})
	require.Equal(t, 5, b.countAdmitted(app.token))

	b.create("apis", object{
		"name": "next", "succeeds": "ledger", "subscription": "approval", "audience": []string{ledger}, "plans": []string{"free", "gold"},
	})
	b.awaitChanges()
	for range 5 {
		require.Empty(t, b.reason(core.Request{Token: app.token, API: "next"}), "the copy has the plan, but not the count")
	}
	assert.Equal(t, core.QuotaExceeded, b.reason(core.Request{Token: app.token, API: "next"}))
	assert.Zero(t, b.countAdmitted(app.token))
}
