package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestABlockEndsTheTokensFromBeforeTheAPIHadItsAudience(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("apis/ledger", 200, `{"audience":[],"any_audience":true}`)
	tokens, app := map[string]string{}, b.createApp("Shop")
	for _, id := range []string{"early", "assigned", "late", "honest"} {
		tokens[id] = b.createMachine(id, object{"resources": []string{ledger}}).getLedgerToken()
	}
	b.patch("clients/assigned", 200, `{"application":"`+path.Base(app)+`"}`)
	b.blockAtLedger(app)
	b.subscribe("ledger", object{"client_id": "early", "state": "blocked"})
	b.patch("apis/ledger", 200, `{"audience":["`+ledger+`/"]}`)
	b.subscribe("ledger", object{"client_id": "late", "state": "blocked"})
	for id, token := range tokens {
		assert.Equal(t, id != "honest", b.isRevoked(token), id)
	}
}

func TestAnAudienceStaysWithItsAPIWhileAClientListsIt(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	shop := b.createMachine("shop", object{"resources": []string{ledger}})
	token := b.createMachine("till", nil).getLedgerToken()
	b.subscribe("ledger", object{"client_id": "till"})
	b.subscribe("ledger", object{"client_id": "shop", "state": "blocked"})
	b.patch("apis/ledger", 200, `{"audience":["books","`+ledger+`"]}`)
	assert.False(t, b.isRevoked(token))
	refusal := b.Expect(409, "PATCH", "/admin/v1/apis/ledger", `{"audience":["books"]}`)
	assert.Contains(t, refusal.Body, `"name":"shop"`)
	shop.expectBlockAtLedger("after the refusal")

	b.patch("clients/shop", 200, `{"resources":[]}`)
	b.patch("apis/ledger", 200, `{"audience":["books"]}`)
	assert.True(t, b.isRevoked(token), "no later block could reach it")
}

func TestASubscribersTokenEndsWithItsAPIAlthoughAnotherHasTheAudience(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.closeLedger()
	till := b.createMachine("till", nil)
	b.subscribe("ledger", object{"client_id": "till"})
	token := till.getLedgerToken()
	b.create("apis", object{"name": "books", "subscription": "approval", "audience": []string{ledger}})
	assert.False(t, b.isRevoked(token))
	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	assert.True(t, b.isRevoked(token))
}

func TestAnUnlinkedClientLosesTheTokensThatItHadByItsApplication(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.closeLedger()
	for id, hasOwnSubscription := range map[string]bool{"shop": false, "till": true} {
		app, secret := b.createApp(id), text(b.create("clients", object{"client_id": id}), "client_secret")
		if hasOwnSubscription {
			b.subscribe("ledger", object{"client_id": id})
		}
		b.subscribe("ledger", object{"application": path.Base(app)})
		key := b.Await(201, "POST", app+"/map-keys", object{"key_type": "PRODUCTION", "consumer_key": id, "consumer_secret": secret})
		token := b.AsClient(id, secret).getLedgerToken()
		b.Await(204, "DELETE", app+"/keys/"+key.Field("id"), nil)
		assert.Equal(t, !hasOwnSubscription, b.isRevoked(token), id)
	}
}
