package api

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// applyFiles returns a function that applies documents, each on a line of its own, with --prune --yes, and returns the plan.
func (f *lineFixture) applyFiles() func(documents ...string) string {
	apply := f.applyFolder()
	return func(documents ...string) string {
		f.t.Helper()
		got := apply(strings.Join(documents, "\n---\n")+"\n", "--prune", "--yes")
		require.Zero(f.t, got.code, got.out+got.err)
		return got.out + got.err
	}
}

const (
	payFile  = "{kind: API, name: pay, spec: {context: /pay}}"
	pay2File = "{kind: API, name: pay2, spec: {context: /pay2, succeeds: pay}}"
)

func subscriptionFile(api, application, more string) string {
	return fmt.Sprintf("{kind: Subscription, spec: {api: %s, application: %s, %s}}", api, application, more)
}

func TestWhoeverLeavesTheFilesLeavesHerCopies(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		apply := f.applyFiles()
		her, other := subscriptionFile("pay", "Her", ""), subscriptionFile("pay", "Other", "")
		apply(payFile, her, other)
		apply(payFile, her, other, pay2File)
		require.Len(t, f.admitting("Her", "pay", "pay2"), 2)

		assert.Contains(t, apply(payFile, other, pay2File), `its copy at "pay2" goes too`)
		assert.Empty(t, f.admitting("Her", "pay", "pay2"))
		assert.Len(t, f.admitting("Other", "pay", "pay2"), 2)
		assert.Contains(t, apply(payFile, other, pay2File), "the cluster matches the files")

		t.Log("one whom the files describe at another version has only moved")
		const pay3File = "{kind: API, name: pay3, spec: {context: /pay3, succeeds: pay2}}"
		assert.Contains(t, apply(payFile, pay2File, pay3File, subscriptionFile("pay2", "Other", "")), `keeps what it has at "pay2", "pay3"`)
		assert.Equal(t, []string{"pay2", "pay3"}, f.admitting("Other", "pay", "pay2", "pay3"))

		t.Log("a version that is new in the same run keeps nobody who leaves")
		apply(payFile, pay2File, pay3File, "{kind: API, name: pay4, spec: {context: /pay4, succeeds: pay3}}")
		assert.Empty(t, f.admitting("Other", "pay2", "pay3", "pay4"))
	})
}

func TestAFilesBlockHoldsWhereNoOtherStateIsStated(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		apply := f.applyFiles()
		const pay3File = "{kind: API, name: pay3, spec: {context: /pay3, succeeds: pay2}}"
		files := func(atFirst string, more ...string) []string {
			return append(more, payFile, pay2File, pay3File, subscriptionFile("pay", "Her", atFirst))
		}
		all := []string{"pay", "pay2", "pay3"}
		apply(files("")...)
		require.Equal(t, all, f.admitting("Her", all...), "one run ends like three")

		apply(files("state: blocked")...)
		assert.Empty(t, f.admitting("Her", all...))
		apply(files("state: active")...)
		assert.Equal(t, all, f.admitting("Her", all...))

		exception := files("state: blocked", subscriptionFile("pay2", "Her", "state: active"))
		apply(exception...)
		assert.Equal(t, []string{"pay2"}, f.admitting("Her", all...))
		assert.Contains(t, apply(exception...), "the cluster matches the files")
		assert.Contains(t, f.cli("export --kind API,Application,Subscription"), "state: active")

		t.Log("a file that states one version's state lifts no block at an earlier one that it describes")
		f.cli("subscription block pay --application Her")
		apply(files("", subscriptionFile("pay2", "Her", "state: active"))...)
		assert.Equal(t, all[1:], f.admitting("Her", all...))
	})
}

func TestAVersionLeavesOutWhomItsRecordLists(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	files := []string{
		payFile, subscriptionFile("pay", "Her", ""), subscriptionFile("pay", "Other", ""),
		strings.Replace(pay2File, "succeeds", "enabled: false, succeeds", 1), "{kind: Keep, name: Subscription/pay2/application/Her}",
	}
	apply := f.applyFiles()
	apply(files...)
	assert.Contains(t, apply(files...), "No changes")
	assert.Equal(t, []any{"application/" + f.ids["Her"]}, f.Expect(200, "GET", "/admin/v1/apis/pay2", nil).JSON["left_out"])
	assert.Contains(t, f.cli("export --kind API,Application,Subscription"), "Subscription/pay2/application/Her")

	f.cli("api enable pay2 --yes")
	assert.Equal(t, []string{"pay"}, f.admitting("Her", "pay", "pay2"))
	assert.Len(t, f.admitting("Other", "pay", "pay2"), 2)

	f.Expect(400, "PATCH", "/admin/v1/apis/pay2", object{"left_out": []string{"application/" + f.ids["Other"]}})
	f.Expect(400, "POST", "/admin/v1/apis/pay/versions", object{"name": "odd", "context": "/odd", "left_out": []string{"Her"}})
}

func TestAtLevel2AVersionLeavesSomebodyOutOnlyAsItCopies(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, false)
	apply := f.applyFiles()
	files := func(enabled string) []string {
		return []string{
			payFile, subscriptionFile("pay", "Her", ""), subscriptionFile("pay", "Other", ""),
			strings.Replace(pay2File, "succeeds", "enabled: "+enabled+", succeeds", 1), "{kind: Keep, name: Subscription/pay2/application/Her}",
		}
	}
	assert.Contains(t, apply(files("false")...), "counts only in the write that copies")
	assert.Contains(t, apply(files("false")...), "No changes")
	apply(files("true")...)
	assert.Equal(t, []string{"pay"}, f.admitting("Her", "pay", "pay2"))
	assert.Len(t, f.admitting("Other", "pay", "pay2"), 2)
	assert.Contains(t, apply(files("true")...), "the cluster matches the files")

	ann := f.createAPIDeveloper("ann")
	f.Expect(200, "PATCH", "/admin/v1/apis/pay", object{"owner": "ann"})
	waiting := object{"name": "pay3", "context": "/pay3", "left_out": []string{"application/" + f.ids["Her"]}}
	assert.Contains(t, ann.Expect(409, "POST", "/admin/v1/apis/pay/versions", waiting).Body, "feature level 3")
}

func TestALeftOutSubscriberGetsHerBlockWithoutHerTerms(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		f.publishPay()
		f.cli("subscription block pay --application Her")
		f.cli("api new-version pay2 pay3 --context /pay3 --leave-out application/" + f.ids["Her"])
		assert.Equal(t, "blocked", f.termsAt("pay3")["Her"][0])
		assert.Contains(t, f.cli("export --kind API,Application,Subscription"), "Subscription/pay3/application/Her")

		f.cli("subscription unblock pay --application Her --yes")
		assert.Equal(t, []string{"pay", "pay2"}, f.admitting("Her", "pay", "pay2", "pay3"))
	})
}

func TestAnAPICannotSucceedItsLaterVersion(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		f.publishPay()
		f.cli("api new-version pay2 pay3 --context /pay3")
		f.cli("subscription delete pay --application Her --yes")

		assert.Contains(t, f.runCLI("api", "update", "pay", "--set", "succeeds=pay3", "--yes").err, "pay3 is a later version")
		assert.Empty(t, f.admitting("Her", "pay"))
		f.cli("api update pay3 --succeeds pay --yes")
	})
}

func TestANewVersionGetsNoRequest(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	pat := f.signInAsPartner()
	f.create("apis", object{"name": "pay", "context": "/pay", "partners": true})
	f.subscribe("pay", object{"application": f.ids["Other"]})
	apps := map[string]string{}
	for _, name := range []string{"Declined", "Waiting", "Blocked"} {
		apps[name] = path.Base(pat.createApp(name))
		pat.Expect(201, "POST", subscriptions, object{"api": "pay", "application": apps[name]})
	}
	f.cli("subscription decline pay --application Declined")
	f.cli("subscription block pay --application Blocked")

	f.Expect(201, "POST", "/admin/v1/apis/pay/versions", object{"name": "staff", "context": "/staff", "partners": false})

	terms := f.termsAt("staff")
	assert.Len(t, terms, 2)
	assert.Equal(t, []any{"active", "blocked"}, []any{terms["Other"][0], terms["Blocked"][0]})
	for name, id := range apps {
		assert.NotContains(t, pat.Expect(200, "GET", subscriptions+"?application="+id, nil).Body, "staff", name)
	}
}

func TestWhatWasClosedByHandStaysClosedInANewVersion(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	document := func(version string) string {
		return strings.ReplaceAll(ordersOfVersion(version), "/"+version+"/orders", "/"+version)
	}
	f.Expect(200, "POST", "/admin/v1/api-imports", object{"name": "v1", "document": document("v1")})
	f.subscribe("v1", object{"application": f.ids["Her"]})
	closed := object{"method": "DELETE", "path": "/{id}", "closed": true}
	f.Expect(200, "PATCH", "/admin/v1/apis/v1", object{"operations": []object{needs("GET", "/{id}", "read"), closed}})
	expectStatuses := func(api string, want ...int) {
		f.awaitTenantReceipt()
		key := []string{"X-API-Key", f.keys["Her"]}
		assert.Equal(t, want, []int{f.ask(api, "GET", "/1", key...), f.ask(api, "DELETE", "/1", key...)}, api)
	}

	request := object{"name": "v2", "document": document("v2"), "succeeds": "v1"}
	report := f.Expect(200, "POST", "/admin/v1/api-imports", request)
	assert.Contains(t, report.Body, `{"action":"keep","kind":"operation","name":"DELETE /{id}","before":"closed to all"`)
	f.Expect(200, "POST", "/admin/v1/api-imports", request)
	expectStatuses("v2", 204, 403)

	f.Expect(200, "POST", "/admin/v1/api-imports", object{"name": "v3", "document": document("v3"), "succeeds": "v2"})
	expectStatuses("v3", 204, 403)
	f.Expect(201, "POST", "/admin/v1/apis/v3/versions", object{"name": "v4", "version": "v4", "operations": []object{needs("", "/*", "read")}})
	expectStatuses("v4", 204, 403)

	t.Log("whoever opens it is told")
	request = object{"name": "v5", "document": document("v5"), "succeeds": "v1", "overwrite": true}
	assert.Contains(t, f.Expect(200, "POST", "/admin/v1/api-imports", request).Body, "closed at v1, but open here: DELETE /{id}")
}

func TestANewVersionSaysThatItHasItsOwnQuota(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	f.create("plans", object{"name": "gold", "quota": object{"limit": 100, "per": "day"}})
	f.create("apis", object{"name": "pay", "context": "/pay", "plans": []string{"gold"}})
	assert.Contains(t, f.cli("api new-version pay pay2 --context /pay2"), "each version counts its own quota")
}

// partnerAtV2 has moved to pay2, with an API key for pay and a token that she keeps as long as it works.
type partnerAtV2 struct {
	*lineFixture
	client     *Client
	key, token string
}

func (f *lineFixture) startPartner(subscribe func(application string)) *partnerAtV2 {
	pat := f.signInAsPartner()
	app := pat.createApp("Till")
	subscribe(path.Base(app))
	made := pat.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	p := &partnerAtV2{lineFixture: f, client: f.AsClient(made.Field("consumer_key"), made.Field("consumer_secret"))}
	p.key = pat.Expect(201, "POST", app+"/api-keys", object{"apis": []string{"pay"}}).Field("key")
	p.token = p.client.askOwnToken()
	return p
}

func (p *partnerAtV2) expectCallsToPass(after string) {
	p.t.Helper()
	p.awaitTenantReceipt()
	for what, header := range map[string][]string{
		"her API key": {"X-API-Key", p.key}, "her first token": {"Authorization", "Bearer " + p.token},
		"a new token":                  {"Authorization", "Bearer " + p.client.askOwnToken()},
		"a new token for the audience": {"Authorization", "Bearer " + p.client.askOwnToken("resource", "urn:pay", "scope", "pay:write")},
	} {
		assert.Equal(p.t, 204, p.ask("pay2", "POST", "/1", header...), "%s, after %s", what, after)
	}
}

func TestDeletingAnEndedVersionSparesTheTokensSinceItsSunset(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	for name, scope := range map[string]string{"pay": "old:write", "pay2": "new:write"} {
		f.create("scopes", object{"name": scope})
		f.create("apis", object{"name": name, "context": "/" + name, "partners": true, "operations": []object{needs("POST", "/*", scope)}})
	}
	p := f.startPartner(func(id string) {
		f.subscribe("pay", object{"application": id})
		f.subscribe("pay2", object{"application": id})
	})

	f.cli("api deprecate pay --sunset 2100-01-01 --yes")
	f.cli(fmt.Sprint("api update pay --yes --set sunset_at=", time.Now().Unix()-60))
	token := p.client.askOwnToken()
	f.cli("api delete pay --yes")
	p.awaitTenantReceipt()
	assert.Equal(t, 204, p.ask("pay2", "POST", "/1", "Authorization", "Bearer "+token))
}

func TestRetiringAVersionByCommandsFailsNoCallAtTheNext(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	for _, name := range []string{"pay:read", "pay:write"} {
		f.create("scopes", object{"name": name, "api": "pay"})
	}
	f.create("apis", object{
		"name": "pay", "context": "/pay", "audience": "urn:pay", "partners": true, "sandbox": true,
		"operations": []object{needs("GET", "/*", "pay:read"), needs("POST", "/*", "pay:write")},
	})
	p := f.startPartner(func(id string) { f.subscribe("pay", object{"application": id}) })

	for _, line := range []string{
		"api new-version pay pay2 --context /pay2",
		"api deprecate pay --sunset 2100-01-01 --yes",
		"subscription update pay --application Till --scope pay:read --yes",
		"subscription update pay --application Till --key-type sandbox --yes",
		"subscription block pay --application Till --this-version",
		"subscription delete pay --application Till --yes",
		fmt.Sprint("api update pay --yes --set sunset_at=", time.Now().Unix()-60),
		"api disable pay",
		"api delete pay --yes",
		"api delete pay --purge --yes",
	} {
		f.cli(line)
		p.expectCallsToPass(line)
	}
}

func TestRetiringAVersionByFilesFailsNoCallAtTheNext(t *testing.T) {
	t.Parallel()
	for name, isTidied := range map[string]bool{"tidied first": true, "at once": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newLineFixture(t, true)
			apply := f.applyFiles()
			const members = "audience: 'urn:pay', partners: true, " +
				"operations: [{method: GET, path: /*, scopes: ['pay:read']}, {method: POST, path: /*, scopes: ['pay:write']}]"
			v1, v2 := strings.Replace(payFile, "context", members+", context", 1), strings.Replace(pay2File, "context", members+", context", 1)
			scopesOf := func(api string) string {
				return fmt.Sprintf("{kind: Scope, name: 'pay:read', spec: {api: %s}}\n---\n{kind: Scope, name: 'pay:write', spec: {api: %[1]s}}", api)
			}
			var id string
			p := f.startPartner(func(application string) {
				id = application
				apply(scopesOf("pay"), v1, subscriptionFile("pay", id, ""))
			})

			runs := [][]string{{scopesOf("pay"), v1, v2, subscriptionFile("pay", id, "")}, {scopesOf("pay2"), v2}}
			if moved := subscriptionFile("pay2", id, ""); isTidied {
				runs = [][]string{
					runs[0],
					{scopesOf("pay"), v1, v2, moved, subscriptionFile("pay", id, "scopes: ['pay:read']")},
					{scopesOf("pay"), v1, v2, moved},
					{scopesOf("pay2"), v2, moved},
				}
			}
			for i, files := range runs {
				apply(files...)
				p.expectCallsToPass(fmt.Sprint("run ", i))
			}
		})
	}
}
