package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
)

func decodeAccessChanges(t *testing.T, body string) admin.AccessChanges {
	t.Helper()
	var answer admin.DryRunResult
	require.NoError(t, json.Unmarshal([]byte(body), &answer))
	return answer.AccessChanges
}

// listChanges returns lines such as "-Shop ledger not_subscribed" and "+job ledger".
func listChanges(changes admin.AccessChanges) (lines []string) {
	for sign, list := range map[string]admin.AccessChangeList{"-": changes.Loses, "+": changes.Gains} {
		for _, e := range list.Items {
			words := []string{sign + cmp.Or(e.ApplicationName, e.ClientID, "*"+e.KeyManager), e.API, e.Reason, e.Operation, e.Audience}
			lines = append(lines, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
		}
	}
	return lines
}

// tryWrite returns who would lose or gain an API by a request.
func (c *Client) tryWrite(method, target string, body any) admin.AccessChanges {
	c.t.Helper()
	separator := "?"
	if strings.Contains(target, "?") {
		separator = "&"
	}
	return decodeAccessChanges(c.t, c.Await(200, method, target+separator+"dry_run=true", body).Body)
}

func TestAWriteListsWhoLosesOrGainsAnAPI(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.closeLedger()
	b.create("scopes", object{"name": "read", "api": "ledger"})
	b.create("scopes", object{"name": "pay", "api": "ledger"})
	reads := object{"method": "GET", "path": "/*", "scopes": []string{"read"}}
	pays := object{"method": "POST", "path": "/*", "scopes": []string{"pay"}}
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"operations": []object{reads, pays}})
	b.create("apis", object{"name": "next"})
	shop, till := b.createApp("Shop"), b.createApp("Till")
	b.linkAtAcme(shop, "PRODUCTION", "shop")
	b.createMachine("job", object{"scope": "read"})
	ofShop := b.subscribe("ledger", object{"application": path.Base(shop)})
	ofJob := b.subscribe("ledger", object{"client_id": "job", "scopes": []string{"read"}})
	const api = "/admin/v1/apis/ledger"
	stored := b.Await(200, "GET", api, nil).Body

	for _, c := range []struct {
		method, target string
		body           any
		want           []string
		isConfirmed    bool
	}{
		{"PATCH", api, object{"description": "Books"}, nil, false},
		{"PATCH", api, object{"enabled": false}, []string{"-Shop ledger api_disabled", "-job ledger api_disabled"}, false},
		{"DELETE", api, nil, []string{"-Shop ledger api_deleted", "-job ledger api_deleted"}, true},
		{"PATCH", api, object{"key_managers": []string{"resident"}}, []string{"-Shop ledger key_manager_refused"}, true},
		{"PATCH", api, object{"audience": []string{"books"}},
			[]string{"-Shop ledger audience_changed books", "-job ledger audience_changed books"}, true},
		{"PATCH", api, object{"audience": []string{ledger, "books"}}, nil, false},
		{"PATCH", api, object{"operations": []object{{"method": "GET", "path": "/*", "scopes": []string{"pay"}}, pays}},
			[]string{"-job ledger operation_refused GET /*", "-Shop ledger scope_needed GET /*"}, true},
		{"PATCH", ofShop, object{"scopes": []string{"read"}}, []string{"-Shop ledger operation_refused POST /*"}, true},
		{"PATCH", ofJob, object{"state": "blocked"}, []string{"-job ledger subscription_blocked"}, false},
		{"DELETE", ofJob, nil, []string{"-job ledger not_subscribed"}, true},
		{"POST", "/admin/v1/subscriptions", object{"api": "ledger", "application": path.Base(till)}, []string{"+Till ledger"}, false},
		{"PATCH", "/admin/v1/apis/next", object{"succeeds": "ledger"}, []string{"+Shop next", "+job next"}, false},
		{"PATCH", "/admin/v1/scopes/pay", object{"assigned_only": true}, []string{"-Shop ledger operation_refused POST /*"}, true},
		{"PATCH", ofJob, object{"scopes": []string{"read", "pay"}}, []string{"+job ledger POST /*"}, false},
	} {
		got, what := b.tryWrite(c.method, c.target, c.body), fmt.Sprint(c.method, c.target, c.body)
		assert.ElementsMatch(t, c.want, listChanges(got), what)
		assert.Equal(t, c.isConfirmed, got.NeedsConfirmation, what)
	}
	const acme = "/admin/v1/key-managers/acme"
	assert.Contains(t, listChanges(b.tryWrite("PATCH", acme, object{"enabled": false})), "-Shop ledger key_manager_disabled")
	assert.Contains(t, listChanges(b.tryWrite("DELETE", acme+"?force=true", nil)), "-Shop ledger key_manager_refused")
	assert.NotContains(t, listChanges(b.tryWrite("PATCH", api, object{"subscription": "open"})), "+*acme ledger")
	assert.Contains(t, listChanges(b.tryWrite("PATCH", api, object{"subscription": "open", "open_to": []string{"acme"}})), "+*acme ledger")
	b.Expect(400, "PATCH", api+"?dry_run=false", object{"enabled": false})
	b.Expect(400, "PATCH", api+"?dry_run=true", object{"subscription": "never"})
	assert.Equal(t, stored, b.Await(200, "GET", api, nil).Body, "a dry run has changed the API")

	done := b.Await(200, "PATCH", ofShop+"?access_changes=true", object{"state": "blocked"})
	assert.Equal(t, "blocked", done.Field("state"))
	assert.Equal(t, []string{"-Shop ledger subscription_blocked"}, listChanges(decodeAccessChanges(t, done.Body)))
	done = b.Await(200, "DELETE", ofJob+"?access_changes=true", nil)
	assert.Equal(t, []string{"-job ledger not_subscribed"}, listChanges(decodeAccessChanges(t, done.Body)))
	b.Expect(404, "GET", ofJob, nil)
}

func TestAFirstAPIForAnAudienceListsItsClientsAndCanBeUndone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	job := s.createMachine("job", object{"resources": []string{ledger}})
	s.createMachine("other", nil)
	api := object{"name": "ledger", "audience": ledger}
	changes := s.tryWrite("POST", "/admin/v1/apis", api)
	assert.Equal(t, []string{"-job ledger audience_restricted " + ledger}, listChanges(changes))
	assert.True(t, changes.NeedsConfirmation)
	job.getLedgerToken()

	s.create("apis", api)
	job.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", ledger))
	subscription := s.subscribe("ledger", object{"client_id": "other"})
	s.Expect(409, "DELETE", "/admin/v1/apis/ledger", nil)
	s.Await(204, "DELETE", subscription, nil)
	s.tryWrite("PATCH", "/admin/v1/apis/ledger", object{"audience": nil})
	done := s.Await(200, "DELETE", "/admin/v1/apis/ledger?access_changes=true", nil)
	assert.Equal(t, []string{"+job ledger " + ledger}, listChanges(decodeAccessChanges(t, done.Body)))
	job.getLedgerToken()
	assert.Equal(t, 1, s.tryWrite("POST", "/admin/v1/apis/ledger/undelete", nil).Loses.Count)
}

func TestAFirstAPIForAnAudienceListsItsClientsHoweverTheyHaveIt(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "books", "audiences": []string{"https://scope.example"}})
	s.createMachine("scope", object{"scope": "books"})
	s.createMachine("default", object{"default_audience": "https://default.example"})
	s.createMachine("resource", object{"resources": []string{"https://resource.example"}})

	for name, losers := range map[string]int{"scope": 1, "default": 1, "resource": 1, "nobody": 0} {
		changes := s.tryWrite("POST", "/admin/v1/apis", object{"name": name, "audience": "https://" + name + ".EXAMPLE"})
		assert.Equal(t, losers, changes.Loses.Count, name)
	}
}

func TestOnlyALowerLimitOfAPlanListsItsSubscribers(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	quota := func(limit int) object { return object{"name": "gold", "quota": object{"limit": limit, "per": "day"}} }
	s.create("plans", quota(100))
	s.create("apis", object{"name": "ledger", "plans": []string{"gold"}})
	s.createMachine("job", nil)
	s.subscribe("ledger", object{"client_id": "job"})

	assert.Empty(t, listChanges(s.tryWrite("PATCH", "/admin/v1/plans/gold", quota(101))))
	assert.Equal(t, []string{"-job ledger limit_lowered"}, listChanges(s.tryWrite("PATCH", "/admin/v1/plans/gold", quota(99))))
}

func TestAnAPIDeveloperLearnsOnlyTheNamesOfHerSubscribers(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat, kim := s.createAPIDeveloper("pat"), s.createAPIDeveloper("kim")
	for i := range 25 {
		s.createMachine(fmt.Sprint("secret-", i), nil)
	}
	s.createMachine("shop", nil)
	clients := strings.Count(s.Await(200, "GET", "/admin/v1/clients?limit=100", nil).Body, `"client_id":`)
	const api = "/admin/v1/apis/ledger"
	pat.Await(201, "POST", "/admin/v1/apis", object{"name": "ledger", "subscription": "open", "audience": ledger})
	pat.subscribe("ledger", object{"client_id": "shop"})
	gains := s.tryWrite("POST", api+"/confirmation", nil).Gains
	assert.Equal(t, clients, gains.Count)
	assert.Len(t, gains.Items, 20)
	s.confirmAPIs("ledger")

	changes := pat.tryWrite("DELETE", api, nil)
	assert.Equal(t, clients, changes.Loses.Count)
	assert.Equal(t, []string{"-shop ledger api_deleted"}, listChanges(changes))
	kim.Expect(403, "DELETE", api+"?dry_run=true", nil)

	assert.Zero(t, pat.tryWrite("PATCH", api, object{"audience": "books"}).Loses.Count, "the change waits")
	pat.Await(200, "PATCH", api, object{"audience": "books"})
	assert.Equal(t, clients, s.tryWrite("POST", api+"/confirmation", nil).Loses.Count)
}

func TestDevelopersCannotTakeEachOthersDryRuns(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const dryRuns = "/admin/v1/dry-runs"
	for _, room := range []int{3, 3, 2} {
		stranger := s.createDeveloper()
		for range room {
			stranger.Expect(201, "POST", dryRuns, nil)
		}
		stranger.Expect(503, "POST", dryRuns, nil)
	}
	s.createAPIDeveloper("pat").tryWrite("POST", "/admin/v1/apis", object{"name": "ledger"})
}

func TestSubscribingAnApplicationUnaskedDoesNotShowItsOwner(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.createAPIDeveloper("pat")
	pat.Await(201, "POST", "/admin/v1/apis", object{"name": "ledger"})
	app := s.createDeveloper().createApp("Shop")
	unasked := pat.Await(201, "POST", "/admin/v1/subscriptions", object{"api": "ledger", "application": path.Base(app)})
	assert.NotContains(t, unasked.Body, "requester")
}
