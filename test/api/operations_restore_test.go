package api

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func (c *Client) restoreBackup(backup, query string) (result member.RestoreResult) {
	c.t.Helper()
	answer := c.Expect(200, "POST", "/admin/v1/cluster/snapshot"+query, backup, "Content-Type", "application/octet-stream")
	require.NoError(c.t, json.Unmarshal([]byte(answer.Body), &result))
	return result
}

func TestTheCopyOfASharedClientComesBackWithoutAReplacedSecret(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	acme := root.createTenant("acme")
	app := root.createApp("Shop", object{"tenants": []string{"acme"}})
	key := root.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	copied := "/admin/v1/clients/" + key.Field("consumer_key")
	acme.Expect(200, "GET", copied, nil)
	backup := root.takeBackup()
	root.Await(200, "PATCH", app, object{"tenants": []string{}})
	newer := root.Expect(200, "POST", copied+"/secret", `{"keep":0}`).Field("client_secret")
	root.restoreBackup(backup, "")
	form := url.Values{"grant_type": {"client_credentials"}}
	root.AsClient(key.Field("consumer_key"), newer).Await(200, "POST", "/t/acme/oauth2/token", form)
	root.AsClient(key.Field("consumer_key"), key.Field("consumer_secret")).Expect(401, "POST", "/t/acme/oauth2/token", form)
}

func TestARestoreKeepsTheClosedListAndListsTheRest(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	secrets := map[string]string{}
	for _, id := range []string{"rotated", "disabled", "deleted", "narrowed"} {
		secrets[id] = root.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"`+id+`","grant_types":["client_credentials"],"scope":"read pay"}`).Field("client_secret")
	}
	expectToken := func(want int, id, secret string) {
		t.Helper()
		got := root.AsClient(id, secret).Send("POST", "/oauth2/token", url.Values{"grant_type": {"client_credentials"}})
		assert.Equal(t, want, got.Status, "the client %s got %d, want %d: %s", id, got.Status, want, got.Body)
	}
	backup := root.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	newer := root.Expect(200, "POST", "/admin/v1/clients/rotated/secret", `{"keep":0}`).Field("client_secret")
	root.Expect(200, "PATCH", "/admin/v1/clients/disabled", `{"enabled":false}`)
	root.Expect(204, "DELETE", "/admin/v1/clients/deleted", nil)
	root.Expect(200, "PATCH", "/admin/v1/clients/narrowed", `{"scope":"read"}`)
	log := root.Expect(200, "GET", "/admin/v1/audit/export", nil).Body

	planned := root.restoreBackup(backup, "?dry_run=true")
	root.Expect(404, "GET", "/admin/v1/clients/deleted", nil)
	done := root.restoreBackup(backup, "")
	for _, result := range []member.RestoreResult{planned, done} {
		got := slices.DeleteFunc(result.Changes, func(c member.RestoreChange) bool { return c.Kind != "client" })
		want := []member.RestoreChange{
			{Tenant: "default", Kind: "client", ID: "narrowed", Outcome: "reverted", GivesAccess: true,
				Fields: []member.RestoreField{{Name: "scopes", Added: []string{"pay"}, GivesAccess: true}}},
			{Tenant: "default", Kind: "client", ID: "deleted", Outcome: "disabled"},
			{Tenant: "default", Kind: "client", ID: "rotated", Outcome: "kept", Fields: []member.RestoreField{{Name: "secrets", Secret: true}}},
			{Tenant: "default", Kind: "client", ID: "disabled", Outcome: "kept",
				Fields: []member.RestoreField{{Name: "disabled", From: "false", To: "true"}}},
		}
		assert.Equal(t, want, got, "dry run %v", result.DryRun)
	}
	for _, id := range []string{"rotated", "disabled", "deleted"} {
		expectToken(401, id, secrets[id])
	}
	assert.Equal(t, "read pay", root.Expect(200, "GET", "/admin/v1/clients/narrowed", nil).Field("scope"))
	expectToken(200, "rotated", newer)
	root.Expect(200, "PATCH", "/admin/v1/clients/deleted", `{"enabled":true}`)
	expectToken(200, "deleted", secrets["deleted"])

	root.restoreBackup(backup, "?exact=true")
	for id, secret := range secrets {
		expectToken(200, id, secret)
	}
	later := root.Expect(200, "GET", "/admin/v1/audit/export", nil).Body
	assert.True(t, strings.HasPrefix(later, log), "got the audit log\n%s\nwant two restores after\n%s", later, log)
	assert.Equal(t, 2, strings.Count(later, `"backup_index"`))
	_, err := audit.Verify(strings.NewReader(later))
	require.NoError(t, err)
}

func TestADeletedTenantComesBackSuspendedWithNewKeys(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	secret := root.createTenant("acme").Expect(201, "POST", "/admin/v1/clients", `{"client_id":"job","grant_types":["client_credentials"]}`).Field("client_secret")
	job := root.AsClient("job", secret)
	form := url.Values{"grant_type": {"client_credentials"}}
	old := job.Await(200, "POST", "/t/acme/oauth2/token", form).Field("access_token")
	samlKey := func() string {
		return regexp.MustCompile(`X509Certificate>[^<]+`).FindString(root.Await(200, "GET", "/t/acme/saml/metadata", nil).Body)
	}
	oldSAMLKey := samlKey()
	root.Expect(201, "POST", "/t/acme/admin/v1/scim-sources", `{"name":"hr"}`)
	source := root.As("Bearer " + root.Expect(201, "POST", "/t/acme/admin/v1/scim-sources/hr/token", nil).Field("token"))
	source.Await(200, "GET", "/t/acme/scim/v2/Users", nil)
	backup := root.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	root.Send("DELETE", "/admin/v1/tenants/acme?force=true", nil)
	testwait.Until(t, "the tenant to be erased", func() bool { return root.Send("GET", "/admin/v1/tenants/acme", nil).Status == 404 })
	root.restoreBackup(backup, "")
	got := job.Send("POST", "/t/acme/oauth2/token", form)
	assert.NotEqual(t, 200, got.Status, "got a token, want the tenant suspended")
	root.Expect(200, "POST", "/admin/v1/tenants/acme/resume", nil)
	header, _, _ := strings.Cut(job.Await(200, "POST", "/t/acme/oauth2/token", form).Field("access_token"), ".")
	assert.False(t, strings.HasPrefix(old, header), "the backup's key signs, want a new one")
	assert.NotEqual(t, oldSAMLKey, samlKey())
	source.Expect(401, "GET", "/t/acme/scim/v2/Users", nil)
}

func TestARestoreEndsAllEarlierSessionsAndTokens(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("clients/web", 200, `{"skip_consent":true}`)
	signIn := func() object {
		return s.redeem(200, callbackParams(t, s.signIn(s.Open(t, authorizePath("scope", "openid offline_access")))).Get("code"))
	}
	for _, query := range []string{"", "?exact=true"} {
		tokens := signIn() // it fails if the browser's session goes on
		user := s.As("Bearer " + text(tokens, "access_token"))
		user.Expect(200, "GET", "/oauth2/userinfo", nil)
		s.restoreBackup(s.takeBackup(), query)
		user.Expect(401, "GET", "/oauth2/userinfo", nil)
		s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(tokens, "refresh_token"))
	}
	s.As("Bearer "+text(signIn(), "access_token")).Expect(200, "GET", "/oauth2/userinfo", nil)
}

func TestAnOperatorWhoseTokenTheRestoreEndsIsInTheAuditLog(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"operates_cluster":true,"grant_types":["password"]}`)
	root.Expect(201, "POST", "/admin/v1/roles", `{"name":"admin"}`)
	root.Expect(201, "POST", "/admin/v1/users", object{"username": "olga", "password": phrase, "roles": []string{"admin"}})
	const scope = "keyraft:admin keyraft:cluster"
	client := object{"client_id": "console", "grant_types": []string{"password"}, "scope": scope, "skip_consent": true}
	console := root.AsClient("console", root.Expect(201, "POST", "/admin/v1/clients", client).Field("client_secret"))
	ops := root.As("Bearer " + passwordGrant(console, "olga", scope).Field("access_token"))
	got := ops.Expect(200, "POST", "/admin/v1/cluster/snapshot", root.takeBackup(), "Content-Type", "application/octet-stream")
	assert.NotContains(t, got.Body, "warnings")
	assert.Regexp(t, `olga.*"action":"restore"`, root.Expect(200, "GET", "/admin/v1/audit/export", nil).Body)
}

func TestReceiptsWaitForATenantWhoseShareARestoreHasEnded(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	acme, backup := s.createTenant("acme"), s.takeBackup()
	acme.Await(200, "POST", s.createApp("Shop", object{"tenants": []string{"acme"}})+"/accept", nil)
	s.restoreBackup(backup, "")
	v := s.node.LocalView()
	reach, err := v.Reach("default")
	require.NoError(t, err)
	require.Len(t, reach, 1)
	assert.Equal(t, []any{"acme", v.Head()}, []any{reach[0].GetTenant(), reach[0].GetSeq()})
}

func TestAFollowerReportsOnARestoreByEvents(t *testing.T) {
	t.Parallel()
	leader := apitest.StartDev(t)
	root := adminOf(t, leader)
	token := root.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"suffrage":"nonvoter"}`).Field("token")
	second := apitest.Start(t, map[string]string{"dev": "true", "non-voter": "true", "join": leader.URL, "join-token": token})
	follower := NewClient(t, second.URL, root.Auth)
	backup := follower.Await(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	restore := func(query, body string) (first, last string) {
		answer := follower.Await(200, "POST", "/admin/v1/cluster/snapshot"+query, body,
			"Content-Type", "application/octet-stream", "Accept", "text/event-stream")
		events := strings.Split(strings.TrimSpace(answer.Body), "\n\n")
		return events[0], events[len(events)-1]
	}

	first, last := restore("?dry_run=true", backup)
	assert.Equal(t, `data: {"progress":{"state":"running"}}`, first)
	assert.Regexp(t, `^data: {"result":{.*"dry_run":true`, last)
	assert.NotContains(t, follower.Await(200, "GET", "/admin/v1/cluster/status", nil).Body, "last_restore")

	_, last = restore("", backup[:len(backup)-1])
	assert.Regexp(t, `^data: {"error":{"status":422,"code":"bad_snapshot","detail":"nothing was changed`, last)
	assert.Contains(t, follower.Await(200, "GET", "/admin/v1/cluster/status", nil).Body, `"last_restore":{"state":"failed"`)

	_, last = restore("", backup)
	assert.Regexp(t, `^data: {"result":{"epoch":2,.*"safety_backup"`, last)
	assert.Regexp(t, `"last_restore":{"state":"done",.*"epoch":2`, follower.Await(200, "GET", "/admin/v1/cluster/status", nil).Body)
}

func TestARestoreDoesOnlyWhatItsDryRunHasListed(t *testing.T) {
	t.Parallel()
	leader := apitest.StartDev(t)
	root := adminOf(t, leader)
	token := root.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"suffrage":"nonvoter"}`).Field("token")
	second := apitest.Start(t, map[string]string{"dev": "true", "non-voter": "true", "join": leader.URL, "join-token": token})
	follower := NewClient(t, second.URL, root.Auth)
	for _, id := range []string{"shop", "wiki", "blog"} {
		root.Expect(201, "POST", "/admin/v1/clients", object{"client_id": id, "grant_types": []string{"client_credentials"}, "scope": "read pay"})
	}
	backup := follower.Await(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	root.Expect(204, "DELETE", "/admin/v1/clients/blog", nil)

	seen := follower.restoreBackup(backup, "?dry_run=true").Fingerprint
	root.Expect(200, "PATCH", "/admin/v1/clients/shop", `{"scope":"read"}`)
	for _, node := range []*Client{root, follower} {
		refusal := node.Expect(409, "POST", "/admin/v1/cluster/snapshot?expect="+seen, backup, "Content-Type", "application/octet-stream")
		assert.Equal(t, member.CodeOutdatedPreview, refusal.Field("code"))
	}
	assert.Equal(t, "read", root.Expect(200, "GET", "/admin/v1/clients/shop", nil).Field("scope"))

	// Neither a new account nor a change that stays outdates the list.
	seen = follower.restoreBackup(backup, "?dry_run=true").Fingerprint
	root.Expect(201, "POST", "/admin/v1/users", `{"username":"newcomer"}`)
	root.Expect(200, "PATCH", "/admin/v1/clients/wiki", `{"enabled":false}`)
	assert.EqualValues(t, 2, follower.restoreBackup(backup, "?expect="+seen).Epoch)
}

func TestEveryDoorNamesARestoreThatPausesWrites(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{command.ErrUnavailable, member.ErrStale} {
		err := fmt.Errorf("%w: %w", cause, command.ErrRestoring)
		for _, refusal := range []error{oauthapi.TranslateError(err), access.ResponseError(err)} {
			assert.ErrorContains(t, refusal, "temporarily_unavailable")
			assert.ErrorContains(t, refusal, "being restored from a backup")
		}
	}
}
