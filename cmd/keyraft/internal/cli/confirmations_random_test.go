package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

var randomHistories = flag.Uint64("histories", 3, "how many seeds TestNothingOpensOrClosesUnasked tries")

// TestNothingOpensOrClosesUnasked makes random writes as a script would, and tries every call after each.
func TestNothingOpensOrClosesUnasked(t *testing.T) {
	t.Parallel()
	for seed := range *randomHistories {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			w := newChangingTenant(t, seed)
			for step := range 60 {
				if step == 45 {
					w.passTime()
				}
				w.check(w.pickWrite())
			}
		})
	}
}

const anybody = "anybody"

var (
	randomAPIs     = []string{"pay", "pay2", "pay3", "wiki"}
	randomCallers  = []string{"job", "svc", "Shop"}
	randomScopes   = []string{"read", "write", "admin"}
	randomRequests = []string{"GET /a", "GET /b", "POST /a", "DELETE /a"}
)

// probedCall is a request of a caller, with any of its credentials.
type probedCall struct{ caller, api, request string }

// heldCall is a call with one credential.
type heldCall struct {
	probedCall
	credential string
}

// changingTenant is a tenant that gets random writes.
type changingTenant struct {
	*applyEnv
	random  *rand.Rand
	ahead   *atomic.Int64 // of the node's clock
	clients map[string]*apitest.Client
	ids     map[string]string // of the callers' clients
	apiKey  string            // of Shop
	passing []heldCall
	blocked map[string]bool // see randomWrite.blocks
	history []string
}

func newChangingTenant(t *testing.T, seed uint64) *changingTenant {
	w := &changingTenant{
		random: rand.New(rand.NewPCG(seed, 0)), ahead: new(atomic.Int64), clients: map[string]*apitest.Client{}, ids: map[string]string{},
		blocked: map[string]bool{},
	}
	flags := apitest.DevAtLevel(command.Level)
	if seed%3 == 2 {
		flags = apitest.DevAtLevel(command.ServedLevel)
	}
	w.applyEnv = watchNode(t, apitest.StartWith(t, flags, func(cfg *server.Config) { cfg.Now = w.now })).newEnv(t)
	w.shortenOpenAPI(t)

	for _, scope := range randomScopes {
		w.line(0, "scope create "+scope)
	}
	w.line(0, "api create pay --context /pay --audience urn:pay --operation GET|/a=read --operation POST|/a=write")
	w.line(0, "api create wiki --context /wiki --subscription self_service --operation GET|/*")
	w.line(0, "application create Shop")
	w.addCaller("job", w.object("client create --id job --scope read"), "client_id", "client_secret")
	w.addCaller("svc", w.object("client create --id svc"), "client_id", "client_secret")
	w.addCaller("Shop", w.object("application key create Shop --grant client_credentials"), "consumer_key", "consumer_secret")
	for _, caller := range randomCallers {
		w.line(0, "subscription create pay "+subscriberFlag(caller))
	}
	w.line(0, "subscription create wiki --application Shop")
	w.apiKey = w.object("api-key create Shop --name live")["key"].(string)

	w.passing = w.probe()
	require.NotEmpty(t, w.passing)
	return w
}

func (w *changingTenant) now() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }

func (w *changingTenant) addCaller(name string, created map[string]any, id, secret string) {
	w.ids[name] = created[id].(string)
	w.clients[name] = w.As(apitest.BasicAuth(w.ids[name], created[secret].(string)))
}

func subscriberFlag(caller string) string {
	if caller == "Shop" {
		return "--application Shop"
	}
	return "--client-id " + caller
}

// listCredentials returns a token for each request that gets one: without a scope, and with each.
func (w *changingTenant) listCredentials(caller string) (all []string) {
	switch caller {
	case anybody:
		return []string{"none"}
	case "Shop":
		all = append(all, w.apiKey)
	}

	for _, scope := range append([]string{""}, randomScopes...) {
		got := w.clients[caller].Send("POST", "/oauth2/token", url.Values{"grant_type": {"client_credentials"}, "scope": {scope}})
		require.Less(w.t, got.Status, 500, got.Body)
		if got.Status == 200 {
			all = append(all, got.Field("access_token"))
		}
	}
	return all
}

func (w *changingTenant) passes(c heldCall) bool {
	method, path, _ := strings.Cut(c.request, " ")
	body := map[string]any{"token": c.credential, "api": c.api, "method": method, "url": path, "context_removed": true}
	got := w.Send("POST", "/admin/v1/explain", body)
	require.Less(w.t, got.Status, 500, got.Body)
	return got.JSON["accepted"] == true
}

// probe returns the calls that pass, each with the first new credential that lets it. A public operation counts only for anybody.
func (w *changingTenant) probe() (passing []heldCall) {
	credentials := map[string][]string{}
	callers := append([]string{anybody}, randomCallers...)
	for _, caller := range callers {
		credentials[caller] = w.listCredentials(caller)
	}

	for _, api := range w.listAPIs() {
		for _, request := range randomRequests {
			for _, caller := range callers {
				call := probedCall{caller, api, request}
				i := slices.IndexFunc(credentials[caller], func(token string) bool { return w.passes(heldCall{call, token}) })
				if i < 0 {
					continue
				}
				if passing = append(passing, heldCall{call, credentials[caller][i]}); caller == anybody {
					break
				}
			}
		}
	}
	return passing
}

func (w *changingTenant) listAPIs() []string { return slices.Sorted(maps.Keys(w.readSunsets())) }

// readSunsets returns the sunset of each API, or 0.
func (w *changingTenant) readSunsets() map[string]int64 {
	var list struct {
		Items []struct {
			Name     string
			SunsetAt int64 `json:"sunset_at"`
		}
	}
	require.NoError(w.t, json.Unmarshal([]byte(w.Await(200, "GET", "/admin/v1/apis", nil).Body), &list))

	sunsets := map[string]int64{}
	for _, api := range list.Items {
		sunsets[api.Name] = api.SunsetAt
	}
	return sunsets
}

// listGains returns the calls in after that before lacks, also as public ones.
func listGains(before, after []heldCall) []heldCall {
	return slices.DeleteFunc(slices.Clone(after), func(c heldCall) bool {
		return slices.ContainsFunc(before, func(old heldCall) bool {
			return old.probedCall == c.probedCall || old.probedCall == probedCall{anybody, c.api, c.request}
		})
	})
}

// passTime lets so much time pass that the bin expires. That opens nothing, and ends only the APIs whose sunset has come.
func (w *changingTenant) passTime() {
	w.history = append(w.history, "50 days pass")
	w.ahead.Add(int64(50 * 24 * time.Hour))
	require.True(w.t, testwait.Poll(func() bool { // the node pauses after such a jump
		return w.Send("PATCH", "/admin/v1/clients/svc", `{"client_name":"Service"}`).Status == 200
	}))

	before, sunsets := w.passing, w.readSunsets()
	w.passing = w.probe()
	for _, c := range listGains(before, w.passing) {
		w.fail("time has opened %v", c.probedCall)
	}
	for _, c := range listGains(w.passing, before) {
		if end := sunsets[c.api]; end == 0 || end > w.now().Unix() {
			w.fail("time has ended %v", c.probedCall)
		}
	}
}

// check makes a write, with --yes only if it is asked for, and compares the calls that pass before and after it.
func (w *changingTenant) check(write randomWrite) {
	got := cliCall{args: write.args, env: w.env}.run(w.t)
	hasAsked := got.code == 1 && strings.Contains(got.err, "add --yes")
	if hasAsked {
		got = cliCall{args: append(write.args, "--yes"), env: w.env}.run(w.t)
	}
	said := got.out + got.err
	w.history = append(w.history, fmt.Sprintf("%s %s (asked: %t, code %d)", strings.Join(write.args, " "), write.file, hasAsked, got.code))
	if hasAsked && write.neverAsks {
		w.fail("it has asked:\n%s", said)
	}
	if got.code != 0 {
		return
	}

	isListed := func(c heldCall, verbs string) bool {
		line := regexp.MustCompile(`(?m)^(\w+ ")?` + c.caller + `.* (` + verbs + `) access to "` + c.api + `"`)
		return hasAsked && line.MatchString(said)
	}
	before := w.passing
	w.passing = w.probe()

	for _, c := range listGains(before, w.passing) {
		isNewPublic := c.caller == anybody && hasAsked && strings.Contains(said, "without a credential")
		if !write.grants(c.probedCall) && !isListed(c, "gains") && !isNewPublic {
			w.fail("%v has opened unasked:\n%s", c.probedCall, said)
		}
	}
	w.checkBlocks(write)
	for _, c := range before {
		hasEnded := hasAsked && regexp.MustCompile(`the access tokens of the (client "`+w.ids[c.caller]+`"|scope "\w+") end`).MatchString(said)
		if !w.passes(c) && !write.takes(c.probedCall) && !isListed(c, "loses|may lose") && !hasEnded {
			w.fail("%v has ended unasked:\n%s", c.probedCall, said)
		}
	}
}

// checkBlocks fails if any version admits a caller who is blocked at one of them.
func (w *changingTenant) checkBlocks(write randomWrite) {
	w.blocked[write.blocks], w.blocked[write.lifts] = true, false
	for _, c := range w.passing {
		if w.blocked[c.caller+" "+c.api[:3]] {
			w.fail("%v passes in spite of a block", c.probedCall)
		}
	}
}

func (w *changingTenant) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(w.history, "\n"))
}
