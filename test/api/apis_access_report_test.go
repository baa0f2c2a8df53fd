package api

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func (c *Client) readAccessReport(api string) []admin.AccessReportRow {
	c.t.Helper()
	var report admin.AccessReport
	require.NoError(c.t, json.Unmarshal([]byte(c.Await(200, "GET", "/admin/v1/apis/"+api+"/access", nil).Body), &report))
	return report.Items
}

// reportedCaller is a credential of a generated tenant.
type reportedCaller struct {
	id      string                           // of its client or API key
	present func(api, scope string) []string // the headers of its best try
}

// generateCallers creates clients, keys and API keys, each with a random subscription to each API.
func (s *fixture) generateCallers(random *rand.Rand, issuer *testpeer.Issuer, apis []string) (all []reportedCaller) {
	subscribe := func(who object) {
		for _, api := range apis {
			terms := []object{
				nil, {}, {"state": "blocked"}, {"state": "requested"}, {"scopes": []string{api + ":read"}}, {"scopes": []string{}},
				{"key_type": "SANDBOX"}, {"plan": "gold"},
			}[random.IntN(8)]
			for name, value := range who {
				if terms != nil {
					terms[name] = value
				}
			}
			if terms != nil {
				s.subscribe(api, terms)
			}
		}
	}
	addClient := func(id string, client *Client) {
		all = append(all, reportedCaller{id, func(api, scope string) []string {
			form := newForm("grant_type", "client_credentials", "resource", "https://"+api+".example", "scope", scope)
			token, _ := client.Send("POST", "/oauth2/token", form).JSON["access_token"].(string)
			return []string{"Authorization", "Bearer " + token}
		}})
	}

	for i := range 8 {
		id := fmt.Sprint("job", i)
		addClient(id, s.createMachine(id, object{"scope": []string{"", "open:read", "open:write closed:write"}[random.IntN(3)]}))
		subscribe(object{"client_id": id})
		if i == 0 {
			s.Await(200, "PATCH", "/admin/v1/clients/"+id, object{"enabled": false})
		}

		app, keyType := s.createApp(fmt.Sprint("App ", i)), []string{"PRODUCTION", "SANDBOX"}[i%2]
		subscribe(object{"application": path.Base(app)})
		key := s.Await(201, "POST", app+"/keys", object{"key_type": keyType, "grant_types": []string{"client_credentials"}})
		addClient(key.Field("consumer_key"), s.AsClient(key.Field("consumer_key"), key.Field("consumer_secret")))
		apiKey := s.Await(201, "POST", app+"/api-keys", object{"name": "key", "key_type": keyType})
		all = append(all, reportedCaller{apiKey.Field("id"), func(_, _ string) []string { return []string{"X-API-Key", apiKey.Field("key")} }})

		foreign := fmt.Sprint("foreign", i)
		subscribe(object{"client_id": foreign, "key_manager": "corp"})
		all = append(all, reportedCaller{foreign, func(api, scope string) []string {
			claims := object{"azp": foreign, "sub": foreign, "aud": "https://" + api + ".example", "scp": strings.Fields(scope)}
			return []string{"Authorization", "Bearer " + issuer.Token("k1", claims)}
		}})
	}
	return all
}

func TestTheReportOfAccessAgreesWithAGateway(t *testing.T) {
	t.Parallel()
	s, issuer := newFixture(t), testpeer.NewIssuer(t, "corp", "corp_.+")
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(backend.Close)
	s.create("key-managers", issuer.KeyManager(object{"kind": "reference", "value": "corp_"}))
	for _, plan := range []string{"basic", "gold"} {
		s.create("plans", object{"name": plan, "quota": object{"limit": 1000, "per": "day"}})
	}

	apis := []string{"closed", "open"}
	for _, api := range apis {
		record := object{
			"name": api, "context": "/" + api, "audience": "https://" + api + ".example", "backend": backend.URL + "/" + api, "sandbox": true,
			"sandbox_backend": backend.URL + "/sandbox-" + api, "plans": []string{"basic", "gold"}, "api_keys": true,
			"operations": []object{
				{"method": "GET", "path": "/read", "scopes": []string{api + ":read"}},
				{"method": "GET", "path": "/write", "scopes": []string{api + ":write"}},
			},
		}
		if api == "open" {
			record["subscription"] = "open"
			record["operations"] = append(record["operations"].([]object), object{"method": "GET", "path": "/any"})
		}
		s.create("scopes", object{"name": api + ":read", "api": api})
		s.create("scopes", object{"name": api + ":write", "api": api})
		s.create("apis", record)
	}
	callers := s.generateCallers(rand.New(rand.NewPCG(1, 2)), issuer, apis)
	proxy := s.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": backend.URL})["proxy_listen"]

	for _, api := range apis {
		rows, admitted := s.readAccessReport(api), 0
		for _, c := range callers {
			var scopes []string
			for _, operation := range []string{"read", "write"} {
				if proxy.Send("GET", "/"+api+"/"+operation, nil, c.present(api, api+":"+operation)...).Status == 200 {
					scopes = append(scopes, api+":"+operation)
				}
			}
			passes := scopes != nil || proxy.Send("GET", "/"+api+"/any", nil, c.present(api, "")...).Status == 200

			i := slices.IndexFunc(rows, func(row admin.AccessReportRow) bool { return row.ClientID == c.id || row.APIKey == c.id })
			if assert.Equal(t, passes, i >= 0, "%s at %s", c.id, api) && passes {
				assert.ElementsMatch(t, scopes, rows[i].Scopes, "%s at %s", c.id, api)
				admitted++
			}
		}
		assert.True(t, admitted > 4 && admitted < len(callers), "%s admits %d callers", api, admitted)
	}

	testwait.Until(t, "every subscriber has a last use", func() bool {
		return !slices.ContainsFunc(s.readAccessReport("closed"), func(row admin.AccessReportRow) bool { return row.LastUsedWithin != "hour" })
	})
	assert.Contains(t, s.Await(200, "GET", "/admin/v1/apis/closed/access?limit=1", nil).Body, `"last_used_within":"hour"`)
}

func TestTheReportOfAccessNamesTheApproverAndThePlan(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	developer := s.createAPIDeveloper("maria")
	for _, plan := range []string{"basic", "gold"} {
		s.create("plans", object{"name": plan, "quota": object{"limit": 1000, "per": "day"}})
	}
	s.create("apis", object{"name": "orders", "owner": s.userID("maria"), "plans": []string{"basic", "gold"}})
	s.createMachine("till", object{"client_name": "=Till"})
	at := s.subscribe("orders", object{"client_id": "till", "state": "requested"})
	assert.Empty(t, s.readAccessReport("orders"))

	developer.Await(200, "POST", at+"/approve", nil)
	s.Await(200, "PATCH", at, object{"plan": "gold"})
	rows := s.readAccessReport("orders")
	require.Len(t, rows, 1)
	assert.Equal(t, "user maria", rows[0].ApprovedBy)
	assert.Equal(t, "gold", rows[0].Plan)
	assert.EqualValues(t, "never", rows[0].LastUsedWithin)
	assert.WithinDuration(t, time.Now(), time.Unix(*rows[0].GrantedAt, 0), time.Hour)
	assert.Equal(t, "user maria", s.Await(200, "GET", at, nil).Field("approved_by"))

	assert.Regexp(t, `=Till +client till +PRODUCTION .* gold +user maria .* never`, s.expectCLI(0, "api", "access", "orders"))
	records, err := csv.NewReader(strings.NewReader(s.expectCLI(0, "api", "access", "orders", "--csv"))).ReadAll()
	require.NoError(t, err)
	assert.Equal(t, []string{"orders", "client", "'=Till"}, records[1][:3])
}

func TestTheReportOfAccessHasChildAgentsUntilALeakStopsThem(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "orders"})
	parent := s.newAgent("bot", s.userID("alice"), nil)
	s.subscribe("orders", object{"client_id": "bot"})
	child := parent.startChild()
	token := child.ownToken()

	rows := s.readAccessReport("orders")
	require.Len(t, rows, 2)
	isChild := func(row admin.AccessReportRow) bool { return row.ClientID == child.id && row.StartedBy == "bot" }
	assert.True(t, slices.ContainsFunc(rows, isChild))

	s.expectCLI(0, "client", "rotate-secret", "bot", "--leaked")
	assert.True(t, s.isRevoked(token))
	assert.Len(t, s.readAccessReport("orders"), 1)
}

func TestTheReportOfAccessGivesAnAdministratorsKeyAScopeWithARole(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "boss"})
	s.create("scopes", object{"name": "pay", "roles": []string{"boss"}})
	s.create("apis", object{"name": "orders", "operations": []object{{"path": "/*", "scopes": []string{"pay"}}}})
	app := s.createApp("Shop")
	s.subscribe("orders", object{"application": path.Base(app)})
	s.Await(201, "POST", app+"/api-keys", object{"name": "key"})

	rows := s.readAccessReport("orders")
	require.Len(t, rows, 1)
	assert.Equal(t, []string{"pay"}, rows[0].Scopes)
}

func TestThePagesOfTheReportOfAccessMakeTheWhole(t *testing.T) {
	t.Parallel()
	s, issuer := newFixture(t), testpeer.NewIssuer(t, "corp", "corp_.+")
	s.create("key-managers", issuer.KeyManager(object{"kind": "reference", "value": "corp_"}))
	s.create("plans", object{"name": "gold", "quota": object{"limit": 1000, "per": "day"}})
	s.create("scopes", object{"name": "open:read"})
	s.create("apis", object{
		"name": "open", "subscription": "open", "sandbox": true, "api_keys": true, "plans": []string{"gold"},
		"operations": []object{{"path": "/read", "scopes": []string{"open:read"}}, {"path": "/any"}, {"path": "/status", "public": true}},
	})
	s.generateCallers(rand.New(rand.NewPCG(3, 4)), issuer, []string{"open"})
	whole := s.readAccessReport("open")
	require.Greater(t, len(whole), 6)

	readPages := func(query string) (rows []admin.AccessReportRow) {
		for cursor := ""; ; {
			var page admin.AccessReport
			require.NoError(t, json.Unmarshal([]byte(s.Await(200, "GET", "/admin/v1/apis/open/access?"+query+cursor, nil).Body), &page))
			assert.LessOrEqual(t, len(page.Items), 3)
			if rows = append(rows, page.Items...); page.NextCursor == "" {
				return rows
			}
			cursor = "&cursor=" + page.NextCursor
		}
	}
	assert.Equal(t, whole, readPages("limit=1"))
	assert.Equal(t, whole, readPages("limit=3"))

	sandbox := slices.DeleteFunc(slices.Clone(whole), func(row admin.AccessReportRow) bool { return row.KeyType != "SANDBOX" })
	require.NotEmpty(t, sandbox)
	assert.Equal(t, sandbox, readPages("limit=2&search=sandBOX"))
	assert.Contains(t, s.Await(400, "GET", "/admin/v1/apis/open/access?limit=2&format=csv", nil).Body, "has no pages")
}
