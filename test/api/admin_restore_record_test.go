package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func (c *Client) takeBackup() string {
	c.t.Helper()
	return c.Await(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
}

func TestADeveloperCannotEnableAnApplication(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop", object{"owner": s.userID("alice"), "enabled": false})
	s.patch("tenants/default", 200, `{"grant_types":["password"]}`)
	tool := s.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "keyraft:applications", "skip_consent": true})
	developer := s.As("Bearer " + passwordGrant(tool, "alice", "keyraft:applications").Field("access_token"))
	developer.Expect(200, "PATCH", app, object{"description": "mine"})
	developer.Send("PATCH", app, object{"enabled": true})
	assert.Equal(t, false, s.Expect(200, "GET", app, nil).JSON["enabled"])
}

func TestAnAPIThatAWholeRestoreKeepsDoesNotCountAsDeleted(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createMachine("till", nil)
	backup := s.takeBackup()
	s.create("apis", object{"name": "ledger", "context": "/ledger", "subscription": "open"})
	block := s.create("subscriptions", object{"api": "ledger", "client_id": "till", "state": "blocked"})
	s.restoreBackup(backup, "")
	s.Await(204, "DELETE", "/admin/v1/subscriptions/"+text(block, "id"), nil)
	s.restoreBackup(backup, "")
	assert.Empty(t, s.Await(200, "GET", "/admin/v1/subscriptions?api=ledger", nil).JSON["items"])
}

func TestARestoreGoesByTheSecretAndTheBlockInTheBin(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	app := b.createApp("Shop")
	key := b.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	id, backup := key.Field("consumer_key"), b.takeBackup()
	newer := b.Expect(200, "POST", "/admin/v1/clients/"+id+"/secret", `{"keep":0}`).Field("client_secret")
	block := b.create("subscriptions", object{"api": "ledger", "application": path.Base(app), "state": "blocked"})
	b.Await(204, "DELETE", app, nil)
	b.restoreBackup(backup, "")

	assert.Empty(t, b.Await(200, "GET", "/admin/v1/bin", nil).JSON["items"])
	assert.Equal(t, "blocked", b.Expect(200, "GET", "/admin/v1/subscriptions/"+text(block, "id"), nil).Field("state"))
	form := newForm("grant_type", "client_credentials")
	assert.Empty(t, b.AsClient(id, newer).Send("POST", "/oauth2/token", form).Field("access_token"))
	b.Expect(200, "PATCH", app, object{"enabled": true})
	b.AsClient(id, newer).Expect(200, "POST", "/oauth2/token", form)
	b.AsClient(id, key.Field("consumer_secret")).Expect(401, "POST", "/oauth2/token", form)
}

func TestARequestThatIsRepeatedAfterARestoreBringsNoSecretBack(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	backup := root.takeBackup()
	create := func() Response {
		return root.Await(201, "POST", "/admin/v1/admin-tokens", object{"name": "job"}, "Idempotency-Key", "fixed")
	}
	leaked := create()
	root.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+leaked.Field("id"), nil)
	root.restoreBackup(backup, "")
	create()
	root.As("Bearer "+leaked.Field("token")).Expect(401, "GET", "/admin/v1/clients", nil)
}

func TestADeveloperCannotEnableARestoredAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", object{"username": "ann", "password": phrase, "roles": []string{"api-developer"}})
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	tool := s.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "keyraft:apis", "skip_consent": true})
	ann := func() *Client {
		return s.As("Bearer " + passwordGrant(tool, "ann", "keyraft:apis").Field("access_token"))
	}
	ann().Await(201, "POST", "/admin/v1/apis", object{"name": "hers", "audience": ledger})
	backup := s.takeBackup()
	for _, restore := range []func(){func() { s.restoreBackup(backup, "") }} {
		s.Await(204, "DELETE", "/admin/v1/apis/hers", nil)
		restore()
		s.Await(200, "PATCH", "/admin/v1/apis/hers", `{"description":"not checked yet"}`)
		ann().Await(403, "POST", "/admin/v1/apis", object{"name": "twin", "audience": ledger})
		assert.Contains(t, ann().Await(403, "PATCH", "/admin/v1/apis/hers", `{"enabled":true}`).Body, "ask an administrator")
		s.patch("apis/hers", 200, `{"enabled":true}`)
		ann().Await(200, "PATCH", "/admin/v1/apis/hers", `{"description":"hers again"}`)
	}
}
