package api

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestARefusalForItsKeyManagerCountsForTheSubscriber(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.closeLedger()
	app := b.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "shop-at-acme")
	one := b.subscribe("ledger", object{"application": path.Base(app)})
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"key_managers": []string{"resident"}})
	b.awaitChanges()

	token := b.getAcmeToken("shop-at-acme")
	other := b.getAcmeToken("somebody")
	forged := token[:strings.LastIndex(token, ".")] + other[strings.LastIndex(other, "."):]
	for _, sent := range []string{token, token, forged} {
		require.Equal(t, core.KeyManagerNotAtAPI, b.reason(core.Request{Token: sent, API: "ledger"}))
	}
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Refused: 3})
	b.awaitUsage(one, plans.Figures{Refused: 2})
}

func TestACredentialThatNeverCalledLacksItsApplicationsLastUse(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "approval", "api_keys": true})
	app := b.createApp("Shop")
	b.subscribe("ledger", object{"application": path.Base(app)})
	client := b.Await(201, "POST", app+"/keys", object{"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	busy, idle := b.Await(201, "POST", app+"/api-keys", object{}), b.Await(201, "POST", app+"/api-keys", object{})
	b.awaitChanges()
	require.Empty(t, b.reason(core.Request{APIKey: busy.Field("key"), API: "ledger"}))

	uses := map[string]string{}
	testwait.Until(t, "the call is reported", func() bool {
		for _, row := range b.readAccessReport("ledger") {
			uses[row.APIKey+row.ClientID] = row.LastUsedWithin
		}
		return uses[busy.Field("id")] == "hour"
	})
	assert.Equal(t, "never", uses[idle.Field("id")])
	assert.Equal(t, "never", uses[client.Field("consumer_key")])
}

func TestAnAPIKeyIsOfferedOnlyTheAPIsThatAdmitIt(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop")
	for name, members := range map[string]object{
		"keyless": {"api_keys": false}, "trial": {"api_keys": true, "sandbox": true}, "live": {"api_keys": true, "title": "Parcels"},
		"ended": {"api_keys": true},
	} {
		members["name"] = name
		members["subscription"] = "approval"
		s.create("apis", members)
		s.subscribe(name, object{"application": path.Base(app), "key_type": map[bool]string{true: "SANDBOX"}[name == "trial"]})
	}
	s.Await(200, "PATCH", "/admin/v1/apis/ended", object{"deprecated": true, "sunset_at": 1_700_000_000})

	assert.ElementsMatch(t, []string{"live", "trial"}, s.listAll(app+"/apis", "name"))
	assert.Equal(t, []string{"live"}, s.listAll(app+"/apis?key_type=PRODUCTION", "name"))
	assert.Equal(t, []string{"trial"}, s.listAll(app+"/apis?key_type=SANDBOX", "name"))
	assert.Equal(t, []string{"Parcels"}, s.listAll(app+"/apis?search=PARC", "title"))
	assert.Equal(t, []string{"live"}, s.listAll("/admin/v1/apis?search=PARC", "name"))
	s.Expect(400, "GET", app+"/apis?key_type=test", nil)
}
