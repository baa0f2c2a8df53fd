package api

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// lineFixture has a gateway, and the applications Her and Other with an API key each.
type lineFixture struct {
	*fixture
	gateway *Client
	ids     map[string]string // by the application's name
	keys    map[string]string
}

func newLineFixture(t *testing.T, isOfLevel3 bool) *lineFixture {
	settings := apitest.DevAtLevel(2)
	if isOfLevel3 {
		settings = apitest.DevAtLevel(command.Level)
	}
	f := &lineFixture{fixture: newFixtureWith(t, settings, http.DefaultClient), ids: map[string]string{}, keys: map[string]string{}}
	f.gateway = f.runGateway(map[string]string{})["listen"]
	for _, name := range []string{"Her", "Other"} {
		app := f.createApp(name)
		f.ids[name] = path.Base(app)
		f.keys[name] = f.Await(201, "POST", app+"/api-keys", object{"name": "live"}).Field("key")
	}
	return f
}

func withLinesOfBothLevels(t *testing.T, test func(*testing.T, *lineFixture)) {
	for name, isOfLevel3 := range map[string]bool{"level 2": false, "level 3": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newLineFixture(t, isOfLevel3))
		})
	}
}

// cli runs a command line, which must succeed, and returns all that it prints.
func (f *lineFixture) cli(line string) string {
	f.t.Helper()
	got := f.runCLI(strings.Fields(line)...)
	require.Zero(f.t, got.code, "%s: %s", line, got.err)
	return got.out + got.err
}

// publishPay creates the API pay with both subscribers, and its version pay2.
func (f *lineFixture) publishPay() {
	f.create("apis", object{"name": "pay", "context": "/pay"})
	for _, id := range f.ids {
		f.subscribe("pay", object{"application": id})
	}
	f.cli("api new-version pay pay2 --context /pay2")
}

func (f *lineFixture) ask(api, method, path string, header ...string) int {
	header = append(header, "X-Forwarded-Method", method, "X-Forwarded-Uri", "/"+api+path)
	return f.gateway.Send("GET", "/validate?api="+api, nil, header...).Status
}

// admitting returns those of the APIs that admit an application's key, once the gateway has every change.
func (f *lineFixture) admitting(application string, apis ...string) []string {
	f.awaitTenantReceipt()
	return f.admittingNow(application, apis...)
}

func (f *lineFixture) admittingNow(application string, apis ...string) []string {
	refuses := func(api string) bool { return f.ask(api, "GET", "/1", "X-API-Key", f.keys[application]) != 204 }
	return slices.DeleteFunc(slices.Clone(apis), refuses)
}

func TestABlockHoldsForEveryVersion(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		f.publishPay()
		f.cli("api new-version pay open --context /open --subscription open --yes")
		f.cli("subscription delete open --application Her --yes")
		all := []string{"pay", "pay2", "open"}
		require.Equal(t, all, f.admitting("Her", all...))

		f.cli("subscription block pay --application Her --wait gateways")
		assert.Empty(t, f.admittingNow("Her", all...), "the receipt covers them all")
		f.cli("api new-version pay2 pay3 --context /pay3")
		all = append(all, "pay3")
		assert.Empty(t, f.admitting("Her", all...))
		assert.Equal(t, all, f.admitting("Other", all...))

		t.Log("a script may still block her at each")
		f.cli("subscription block pay2 --application Her")
		f.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": "open", "application": f.ids["Her"], "state": "blocked"})

		f.cli("subscription unblock pay3 --application Her --yes")
		assert.Equal(t, all, f.admitting("Her", all...))
		assert.NotContains(t, f.termsAt("open"), "Her", "she had nothing but the block")
	})
}

func TestABlockAtOneVersionIsListedUntilItIsRepeated(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		f.publishPay()
		f.cli("subscription block pay --application Her --this-version")
		assert.Equal(t, []string{"pay2"}, f.admitting("Her", "pay", "pay2"))
		assert.Regexp(t, `NOT BLOCKED AT[^\n]*\npay .*blocked.* pay2`, f.cli("subscription list --state blocked"))

		f.cli("subscription block pay --application Her")
		assert.Empty(t, f.admitting("Her", "pay", "pay2"))
		assert.NotContains(t, f.cli("subscription list --state blocked --output json"), "not_blocked_at")

		f.cli("subscription unblock pay2 --application Her --this-version --yes")
		assert.Equal(t, []string{"pay2"}, f.admitting("Her", "pay", "pay2"))
	})
}

func TestABlockThatMissesAnothersVersionHasNoCompleteReceipt(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	ann := f.createAPIDeveloper("ann")
	f.publishPay()
	f.Expect(200, "PATCH", "/admin/v1/apis/pay", object{"owner": "ann"})

	block := object{"api": "pay", "application": f.ids["Her"], "state": "blocked"}
	got := ann.Expect(201, "POST", "/admin/v1/subscriptions?wait=gateways", block)
	assert.Subset(t, got.JSON, object{"complete": false, "not_blocked_at": []any{"pay2"}})
	assert.Contains(t, ann.runCLI("subscription", "block", "pay", "--application", "Her").err, "blocked, but another version")
	assert.Equal(t, []string{"pay2"}, f.admitting("Her", "pay", "pay2"))

	got = ann.Expect(201, "POST", "/admin/v1/subscriptions?wait=gateways&this_version=true", block)
	assert.Equal(t, true, got.JSON["complete"])
}

func TestABlockReachesWhatWasInTheBin(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		f.publishPay()
		f.cli("api delete pay2 --yes")
		f.cli("subscription block pay --application Her")
		f.cli("api undelete pay2 --yes")
		f.cli("api enable pay2 --yes")
		assert.Empty(t, f.admitting("Her", "pay", "pay2"))
		assert.Len(t, f.admitting("Other", "pay", "pay2"), 2)

		application := "/devportal/v1/applications/" + f.ids["Her"]
		f.Expect(204, "DELETE", application, nil)
		f.cli("api new-version pay2 open --context /open --subscription open --yes")
		f.Expect(200, "POST", application+"/undelete", nil)
		assert.Equal(t, "blocked", f.termsAt("open")["Her"][0])
	})
}

func TestANarrowingStaysWithItsVersion(t *testing.T) {
	t.Parallel()
	withLinesOfBothLevels(t, func(t *testing.T, f *lineFixture) {
		f.create("scopes", object{"name": "pay:read"})
		f.publishPay()
		f.cli("api new-version pay2 pay3 --context /pay3")
		all := []string{"pay", "pay2", "pay3"}

		assert.Contains(t, f.cli("subscription delete pay --application Her --yes"), "stays active at pay2, pay3; --all-versions")
		assert.Equal(t, all[1:], f.admitting("Her", all...))

		f.cli("api update pay2 --sandbox --yes")
		assert.Contains(t, f.cli("subscription update pay2 --application Her --key-type sandbox --yes"), "keeps what it has at pay3")
		assert.Equal(t, all[2:], f.admitting("Her", all...))
		f.cli("subscription update pay2 --application Her --key-type sandbox --all-versions --yes")
		assert.Empty(t, f.admitting("Her", all...))

		f.cli("subscription block pay3 --application Other --this-version")
		f.cli("subscription delete pay2 --application Other --all-versions --yes")
		assert.Empty(t, f.admitting("Other", all...))
		assert.Equal(t, "blocked", f.termsAt("pay3")["Other"][0], "ending her grants lifts no block")
	})
}

func TestADeveloperLeavesAllVersions(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	dev := f.createDeveloper()
	f.create("apis", object{"name": "pay", "context": "/pay", "subscription": "self_service"})
	id := dev.Expect(201, "POST", subscriptions, object{"api": "pay", "application": path.Base(dev.createApp("Own"))}).Field("id")
	f.cli("api new-version pay pay2 --context /pay2")
	require.Len(t, f.termsAt("pay2"), 1)

	dev.Expect(400, "DELETE", subscriptions+"/"+id+"?all_versions=yes", nil)
	dev.Expect(204, "DELETE", subscriptions+"/"+id+"?all_versions=true", nil)
	assert.Empty(t, f.termsAt("pay2"))
}

// randomLine makes random writes to one line of versions, and knows whether the application Her is blocked for all of it.
type randomLine struct {
	*lineFixture
	dice      *rand.Rand
	prefix    string
	live, bin []string
	isBlocked bool
	history   []string
}

func (l *randomLine) pick(names []string) string { return names[l.dice.IntN(len(names))] }

func (l *randomLine) try(method, target string, body any) Response {
	got := l.Send(method, target, body)
	l.history = append(l.history, fmt.Sprint(method, " ", target, " ", body, ": ", got.Status))
	require.Less(l.t, got.Status, 500, got.Body)
	return got
}

func (l *randomLine) writeVersion() {
	rule := l.pick([]string{"open", "open", "self_service", "approval"})
	if len(l.live) == 0 || len(l.bin) > 0 && l.dice.IntN(4) == 0 {
		name := l.pick(l.bin)
		require.Equal(l.t, 200, l.try("POST", "/admin/v1/apis/"+name+"/undelete", nil).Status)
		l.try("PATCH", "/admin/v1/apis/"+name, object{"enabled": true})
		l.live, l.bin = append(l.live, name), slices.DeleteFunc(l.bin, func(other string) bool { return other == name })
		return
	}

	api := l.pick(l.live)
	switch l.dice.IntN(4) {
	case 0:
		l.try("PATCH", "/admin/v1/apis/"+api, object{"enabled": l.dice.IntN(4) > 0, "subscription": rule})
	case 1:
		require.Equal(l.t, 204, l.try("DELETE", "/admin/v1/apis/"+api, nil).Status)
		l.bin, l.live = append(l.bin, api), slices.DeleteFunc(l.live, func(other string) bool { return other == api })
	default:
		name := fmt.Sprint(l.prefix, len(l.live)+len(l.bin))
		body := object{"name": name, "context": "/" + name, "subscription": rule, "enabled": l.dice.IntN(3) > 0}
		if l.dice.IntN(4) == 0 {
			body["left_out"] = []string{"application/" + l.ids["Her"]}
		}
		require.Equal(l.t, 201, l.try("POST", "/admin/v1/apis/"+api+"/versions", body).Status)
		l.live = append(l.live, name)
	}
}

func (l *randomLine) writeSubscription() {
	api := l.pick(l.live)
	her := object{"api": api, "application": l.ids["Her"]}
	var own object
	found := l.Expect(200, "GET", "/admin/v1/subscriptions?api="+api+"&application="+l.ids["Her"], nil)
	if items := found.JSON["items"].([]any); len(items) > 0 {
		own = items[0].(object)
	}
	record := fmt.Sprint("/admin/v1/subscriptions/", own["id"])

	switch l.dice.IntN(8) {
	case 0, 1:
		her["state"] = "blocked"
		require.Equal(l.t, true, l.try("POST", "/admin/v1/subscriptions?wait=gateways", her).JSON["complete"])
		l.isBlocked = true
	case 2:
		if l.try("POST", record+"/unblock", nil).Status < 300 {
			l.isBlocked = false
			for _, name := range l.live {
				require.NotContains(l.t, fmt.Sprint(l.termsAt(name)["Her"]), "blocked", l.history)
			}
		}
	case 3:
		l.try("POST", subscriptions, her)
	case 4:
		l.try("PATCH", record+"?all_versions=true", object{"key_type": "PRODUCTION"})
	case 5:
		if own["state"] != "blocked" { // that would be the end of the block here
			l.try("DELETE", record+"?all_versions="+l.pick([]string{"true", "false"}), nil)
		}
	default:
		l.try("POST", "/admin/v1/subscriptions", her)
	}
}

func TestAfterABlockNoVersionAdmitsHer(t *testing.T) {
	t.Parallel()
	f := newLineFixture(t, true)
	refused, admitted := 0, 0
	for seed := range uint64(12) {
		l := &randomLine{lineFixture: f, dice: rand.New(rand.NewPCG(seed, 1)), prefix: fmt.Sprintf("line%d-v", seed)}
		l.live = []string{l.prefix + "0"}
		f.create("apis", object{"name": l.live[0], "context": "/" + l.live[0]})

		for range 30 {
			if len(l.live) == 0 || l.dice.IntN(5) < 3 {
				l.writeVersion()
			} else {
				l.writeSubscription()
			}

			passed := f.admitting("Her", l.live...)
			admitted += len(passed)
			if l.isBlocked {
				require.Empty(t, passed, "seed %d:\n%s", seed, strings.Join(l.history, "\n"))
				refused += len(f.admittingNow("Other", l.live...))
			}
		}
	}
	assert.Greater(t, admitted, 50, "her calls while she is not blocked")
	assert.Greater(t, refused, 50, "calls of another that pass where hers do not")
}
