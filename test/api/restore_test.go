package api

import (
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

func TestARestoreLeavesOutTheCopyOfAClientThatIsNoLongerShared(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	acme := root.createTenant("acme")
	app := root.createApp("Shop", object{"tenants": []string{"acme"}})
	copied := "/admin/v1/clients/" + root.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).Field("consumer_key")
	acme.Expect(200, "GET", copied, nil)
	backup := root.takeBackup()
	root.Await(200, "PATCH", app, object{"tenants": []string{}})
	root.restoreBackup(backup, "")
	root.Await(200, "GET", copied, nil)
	root.Await(404, "GET", "/t/acme"+copied, nil)
}

func TestARestoreGivesNoAccessBack(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	secrets := map[string]string{}
	for _, id := range []string{"rotated", "disabled", "deleted"} {
		secrets[id] = root.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"`+id+`","grant_types":["client_credentials"]}`).Field("client_secret")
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
	log := root.Expect(200, "GET", "/admin/v1/audit/export", nil).Body

	planned := root.restoreBackup(backup, "?dry_run=true")
	root.Expect(404, "GET", "/admin/v1/clients/deleted", nil)
	done := root.restoreBackup(backup, "")
	for _, result := range []member.RestoreResult{planned, done} {
		got := slices.DeleteFunc(result.Changes, func(c member.RestoreChange) bool { return c.Kind != "client" })
		want := []member.RestoreChange{
			{Tenant: "default", Kind: "client", ID: "deleted", Outcome: "disabled"},
			{Tenant: "default", Kind: "client", ID: "rotated", Outcome: "kept", Fields: []string{"secrets"}},
			{Tenant: "default", Kind: "client", ID: "disabled", Outcome: "kept", Fields: []string{"disabled"}},
		}
		assert.Equal(t, want, got, "dry run %v", result.DryRun)
	}
	for id, secret := range secrets {
		expectToken(401, id, secret)
	}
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

func TestKeepRefreshKeepsOnlyTheCurrentToken(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("clients/web", 200, `{"skip_consent":true,"refresh_grace":0}`)
	code := callbackParams(t, s.signIn(s.Open(t, authorizePath("scope", "openid offline_access")))).Get("code")
	refresh := func(status int, token string) string {
		t.Helper()
		return text(s.webToken(status, "grant_type", "refresh_token", "refresh_token", token), "refresh_token")
	}
	used := text(s.redeem(200, code), "refresh_token")
	time.Sleep(time.Until(time.Unix(time.Now().Unix()+1, 0))) // a restore revokes the grants of its backup's second
	backup := s.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	current := refresh(200, used)
	s.restoreBackup(backup, "?keep_refresh=true")
	current = refresh(200, current)
	s.restoreBackup(backup, "?keep_refresh=true&exact=true")
	current = refresh(200, current)
	s.restoreBackup(backup, "") // ends the grant for good
	s.restoreBackup(backup, "?keep_refresh=true")
	refresh(400, current)
	refresh(400, used)
	s.restoreBackup(backup, "?keep_refresh=true&exact=true")
	refresh(400, used)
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
