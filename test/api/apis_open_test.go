package api

import (
	"encoding/json"
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

const ledgerPath = "/admin/v1/apis/ledger"

// openToAll opens an open API to every client of the other servers whose tokens it accepts.
func (c *Client) openToAll(api string) {
	c.t.Helper()
	accepted, isList := c.Await(200, "GET", "/admin/v1/apis/"+api, nil).JSON["key_managers"].([]any)
	isLeftOut := func(name string) bool { return name == "resident" || isList && !slices.Contains(accepted, any(name)) }
	names := slices.DeleteFunc(c.listAll("/admin/v1/key-managers?limit=100", "name"), isLeftOut)
	c.Await(200, "PATCH", "/admin/v1/apis/"+api, object{"open_to": names, "any_audience": true})
}

// createOpenAPI creates an API that every client of the present key managers may call.
func (c *Client) createOpenAPI(members object) {
	c.t.Helper()
	c.openToAll(c.Await(201, "POST", "/admin/v1/apis", members).Field("name"))
}

// newOpenFixture has the open API ledger, which names nobody and has no audience.
func newOpenFixture(t *testing.T) *gatewayFixture {
	b := newGatewayFixture(t)
	b.createMachine("marker", nil)
	b.create("apis", object{"name": "ledger", "subscription": "open"})
	return b
}

func TestAnOpenAPIAdmitsOnlyTheStrangersThatItNames(t *testing.T) {
	t.Parallel()
	b := newOpenFixture(t)
	tokenOf := func(server, client string) string {
		return b.partners[server].Token("k1", object{"aud": "account", "azp": client})
	}
	wiki, key, subscriber := tokenOf("acme", "wiki"), tokenOf("acme", "shop"), tokenOf("acme", "billing")
	b.linkAtAcme(b.createApp("Shop"), "PRODUCTION", "shop")
	b.subscribe("ledger", object{"client_id": "billing", "key_manager": "acme"})

	b.expectAtLedger("our own", "", b.createMachine("own", nil).askOwnToken(), key, subscriber)
	b.expectAtLedger("strangers", core.NotSubscribed, wiki, tokenOf("globex", "shop"))
	assert.Contains(t, b.Expect(200, "POST", "/admin/v1/explain", object{"token": wiki, "api": "ledger"}).Body, "open_to")
	_, err := b.g.Validate(t.Context(), core.Request{Token: wiki, API: "ledger"})
	assert.ErrorContains(t, err, "open_to")

	assert.Contains(t, b.Expect(400, "PATCH", ledgerPath, object{"open_to": []string{"acme"}}).Body, "any_audience")
	b.Expect(200, "PATCH", ledgerPath, object{"open_to": []string{"acme"}, "any_audience": true})
	b.expectAtLedger("named", "", wiki)
	b.expectAtLedger("of another server", core.NotSubscribed, tokenOf("globex", "wiki"))

	b.Expect(200, "PATCH", ledgerPath, object{"subscription": "approval"})
	assert.NotContains(t, b.Expect(200, "PATCH", ledgerPath, object{"subscription": "open"}).JSON, "open_to")
	b.expectAtLedger("opened again", core.NotSubscribed, wiki)
}

func TestOpenToIsValidated(t *testing.T) {
	t.Parallel()
	b := newOpenFixture(t)
	for says, patch := range map[string]object{
		"no other server's key manager": {"open_to": []string{"resident"}},
		"there are: ":                   {"open_to": []string{"nobody"}},
		"appears twice":                 {"open_to": []string{"acme", "acme"}},
		"add it to key_managers":        {"open_to": []string{"acme"}, "key_managers": []string{"globex"}},
		"only at an open API":           {"open_to": []string{"acme"}, "subscription": "approval"},
	} {
		patch["audience"] = ledger
		assert.Contains(t, b.Expect(400, "PATCH", ledgerPath, patch).Body, says)
	}

	b.expectCLI(0, "api", "update", "ledger", "--audience", ledger, "--open-to", "acme,globex", "--yes")
	assert.Contains(t, b.Expect(400, "PATCH", ledgerPath, object{"audience": nil}).Body, "any_audience")
	assert.Equal(t, []any{"globex"}, b.Expect(200, "PATCH", ledgerPath, object{"key_managers": []string{"globex"}}).JSON["open_to"])
}

func TestAnOpenAPIAdmitsPartnersOnlyIfItIsOpenedToThem(t *testing.T) {
	t.Parallel()
	b := newOpenFixture(t)
	pat := b.signInAsPartner()
	app := pat.createApp("Shop")
	client := b.As(keyAuth(pat.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))))
	token, key := client.askOwnToken(), pat.Expect(201, "POST", app+"/api-keys", object{}).Field("key")
	staff := b.createDeveloper()
	staffKey := staff.Expect(201, "POST", staff.createApp("Till")+"/api-keys", object{}).Field("key")

	b.expectAtLedger("a partner", core.NotSubscribed, token, key)
	b.expectAtLedger("staff", "", staffKey)
	pat.Expect(404, "GET", cataloguePath+"/ledger", nil)
	b.create("apis", object{"name": "books", "subscription": "open", "audience": ledger})
	client.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", ledger))

	var published struct{ Items []wire.API }
	require.NoError(t, json.Unmarshal([]byte(b.As("Bearer "+b.credential).Expect(200, "GET", "/gateway/v1/apis", nil).Body), &published))
	assert.Equal(t, []string{"open_to"}, published.Items[0].Requires, "a gateway that does not know the rule would admit her")

	b.Expect(200, "PATCH", ledgerPath, object{"partners": true})
	b.expectAtLedger("opened", "", token, key)
	b.Expect(200, "PATCH", ledgerPath, object{"partners": false})
	b.expectAtLedger("closed again", core.NotSubscribed, token, key)

	b.subscribe("books", object{"application": path.Base(app)})
	client.getLedgerToken()
	b.Expect(200, "PATCH", "/admin/v1/"+b.pathOfUser("pat@partner.example"), object{"signed_up": false, "roles": []string{"developer"}})
	b.expectAtLedger("no partner any more", "", key)
}

func TestAPartnersRecordOpensNothing(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.signInAsPartner()
	app := path.Base(pat.createApp("Shop"))
	s.create("apis", object{"name": "pay", "context": "/pay", "partners": true, "sandbox": true})
	request := "/admin/v1/subscriptions/" + pat.Expect(201, "POST", subscriptions, object{"api": "pay", "application": app}).Field("id")
	s.Expect(200, "PATCH", request, object{"state": "declined"})
	pat.Expect(200, "GET", cataloguePath+"/pay", nil)

	closed := object{"partners": false, "subscription": "self_service"}
	s.Expect(201, "POST", "/admin/v1/apis/pay/versions", object{
		"name": "v2", "context": "/v2", "partners": false, "subscription": "self_service",
	})
	s.Expect(200, "PATCH", "/admin/v1/apis/pay", closed)
	for _, api := range []string{"pay", "v2"} {
		pat.Expect(404, "GET", cataloguePath+"/"+api, nil)
		pat.Expect(400, "POST", subscriptions, object{"api": api, "application": app})
	}

	s.create("apis", object{"name": "stock", "subscription": "self_service", "partners": true, "sandbox": true})
	pat.Expect(201, "POST", subscriptions, object{"api": "stock", "application": app, "key_type": "SANDBOX"})
	s.Expect(200, "PATCH", "/admin/v1/apis/stock", closed)
	pat.Expect(200, "GET", cataloguePath+"/stock", nil)
	assert.Contains(t, pat.Expect(403, "POST", subscriptions, object{"api": "stock", "application": app}).Body, "not opened to partners")
}

func TestAnAPIOfLevel1ShowsAndKeepsItsDefaults(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, name := range []string{"ledger", "books"} {
		stored := &state.API{
			Tenant: "default", Name: name, Subscription: state.Open, EveryKeyManager: true,
			Operations: []*state.Operation{{Path: "/feed", Public: true}},
		}
		require.NoError(t, command.Propose(s.node.Propose).Commit(t.Context(), &command.PutAPI{Api: stored}))
	}

	shown := s.Expect(200, "GET", ledgerPath, nil)
	for _, member := range []string{"partners", "pass_preflights", "pass_identity", "websocket"} {
		assert.Contains(t, shown.Body, `"`+member+`":true`)
	}
	s.Expect(200, "PUT", ledgerPath, shown.Body)
	s.Expect(200, "PATCH", ledgerPath, object{"title": "Ledger"})
	written := s.storedAPI("ledger")
	written.ListsGrants = false // every API has this from level 3 on
	assert.EqualValues(t, 1, command.MessageLevel(written.ProtoReflect()), "nothing of its meaning has changed")
	assert.False(t, s.storedAPI("ledger").GetPartners())

	closed := s.Expect(200, "PATCH", ledgerPath, object{"subscription": "self_service"})
	assert.Equal(t, true, closed.JSON["partners"], "it counts as chosen, as it does once level 3 has written it out")
	assert.NotContains(t, s.Expect(200, "PATCH", "/admin/v1/apis/books", object{"partners": false}).JSON, "partners")
}

func TestADeveloperGetsNoDraftThatSheHasNotWritten(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	store := func(named *state.OpenTo) {
		api := s.storedAPI("orders")
		api.Subscription = state.Open
		api.OpenTo = named
		require.NoError(t, command.Propose(s.node.Propose).Commit(t.Context(), &command.PutAPI{Api: api, Expect: api.GetGeneration()}))
	}

	store(&state.OpenTo{KeyManagers: []*state.KeyManagerRef{{Name: "deleted", Id: 1 << 40}}})
	later := &state.KeyManager{Tenant: "default", Name: "later", Type: "oidc", Issuer: "https://later.example", Disabled: true}
	require.NoError(t, command.Propose(s.node.Propose).Commit(t.Context(), &command.PutKeyManager{KeyManager: later}))
	ann.Expect(200, "PATCH", draftedAPI, object{"open_to": []string{"later"}, "any_audience": true})
	require.NotNil(t, s.storedAPI("orders").GetDraft())
	ann.Expect(200, "PATCH", draftedAPI, object{"open_to": []string{}})
	assert.Nil(t, s.storedAPI("orders").GetDraft(), "she has undone her change, and cannot name the deleted key manager")

	store(nil)
	ann.Expect(200, "PATCH", draftedAPI, object{"title": "Orders"})
	assert.Nil(t, s.storedAPI("orders").GetDraft(), "the API is from level 1")
	ann.Expect(200, "PATCH", draftedAPI, object{"subscription": "approval"})
	assert.Nil(t, s.storedAPI("orders").GetDraft(), "closing counts at once")
	assert.False(t, s.storedAPI("orders").IsOpenToPartners())
}
