package upgrade

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// grantFiles has two versions of an API, and subscriptions without a list of scopes.
const grantFiles = `
{kind: Owner, name: shop}
---
{kind: Scope, name: look}
---
{kind: Scope, name: change}
---
{kind: Scope, name: erase, spec: {assigned_only: true}}
---
kind: API
name: v1
spec:
  context: /v1
  sandbox: true
  operations:
    - {method: GET, path: /*, scopes: [look]}
    - {method: POST, path: /*, scopes: [change]}
    - {method: DELETE, path: /*, scopes: [erase]}
---
kind: API
name: v2
spec:
  context: /v2
  succeeds: v1
  sandbox: true
  operations:
    - {method: GET, path: /*, scopes: [look]}
    - {method: POST, path: /*, scopes: [change]}
    - {method: DELETE, path: /*, scopes: [erase]}
---
{kind: Client, name: job, spec: {grant_types: [client_credentials]}}
---
{kind: Client, name: reader, spec: {grant_types: [client_credentials], scope: look}}
---
{kind: Application, name: Shop}
---
{kind: Subscription, spec: {api: v1, client_id: job}}
---
{kind: Subscription, spec: {api: v1, client_id: reader}}
---
{kind: Subscription, spec: {api: v1, application: Shop}}
---
{kind: Subscription, spec: {api: v2, application: Shop}}
`

// listGrantCalls returns a call for each caller, version and method. Those of sandbox credentials come apart.
func (s *site) listGrantCalls() (production, sandbox contents) {
	add := func(to *contents, with call, passing ...string) {
		for _, with.Path = range []string{"/v1/1", "/v2/1"} {
			for _, with.Method = range []string{"GET", "POST", "DELETE"} {
				with.Passes = slices.Contains(passing, with.Method)
				to.Calls = append(to.Calls, with)
			}
		}
	}
	keyOf := func(application, keyType string) proc.Client {
		key := s.create(application+"/keys", object{"key_type": keyType, "grant_types": []string{"client_credentials"}})
		return proc.Client{ID: key.Field("consumer_key"), Secret: key.Field("consumer_secret")}
	}
	clientNamed := func(id string) proc.Client {
		secret := rand.Text() + rand.Text()
		s.Await(200, "PATCH", "/admin/v1/clients/"+id, object{"client_secret": secret})
		return proc.Client{ID: id, Secret: secret}
	}

	add(&production, call{Caller: "job", Client: clientNamed("job")}, "GET", "POST")
	add(&production, call{Caller: "reader", Client: clientNamed("reader")}, "GET")

	shop := applicationsPath + "/" + s.Await(200, "GET", applicationsPath, nil).JSON["items"].([]any)[0].(object)["id"].(string)
	add(&production, call{Caller: "Shop", Client: keyOf(shop, "PRODUCTION")}, "GET", "POST")
	add(&production, call{Caller: "its API key", Bearer: s.create(shop+"/api-keys", object{}).Field("key")}, "GET", "POST")
	add(&sandbox, call{Caller: "its sandbox key", Client: keyOf(shop, "SANDBOX")}, "GET", "POST")

	trial := s.create(applicationsPath, object{"name": "Trial"}).Field("id")
	for _, api := range []string{"v1", "v2"} {
		s.create(subscriptionsPath, object{"api": api, "application": trial, "key_type": "SANDBOX"})
	}
	add(&production, call{Caller: "Trial", Client: keyOf(applicationsPath+"/"+trial, "PRODUCTION")})
	apiKey := s.create(applicationsPath+"/"+trial+"/api-keys", object{"key_type": "SANDBOX"}).Field("key")
	add(&sandbox, call{Caller: "its sandbox API key", Bearer: apiKey}, "GET", "POST")
	return production, sandbox
}

// asRefused returns the calls of c, of which none may pass.
func (c contents) asRefused() *contents {
	var refused contents
	for _, one := range c.Calls {
		one.Passes, one.Answer = false, ""
		refused.Calls = append(refused.Calls, one)
	}
	return &refused
}

func TestGrantsGiveWhatTheyGaveAfterAnUpgrade(t *testing.T) {
	testsuite.Join(t, "upgrade")
	oldBin, newBin := buildCommit(t, findLastCommit(t, 2)), testsuite.Keyraft(t)
	m := newMachine(t)
	n1 := m.bootstrap("n1", oldBin)
	n2 := n1.invite("n2", "127.0.0.1", "voter")
	n2.start(oldBin)

	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, "shop.yaml"), []byte(grantFiles), 0o600))
	m.runCommand(oldBin, n1, "apply", "-f", folder, "--yes")
	production, sandbox := n1.site(t).listGrantCalls()
	credential := n1.site(t).create("/admin/v1/gateways", object{"name": "edge"}).Field("credential")
	oldGateway, _ := m.startGateway("old", oldBin, credential, n1, n2)
	n1.site(t).checkCalls(oldGateway.Base, &production)
	n1.site(t).checkCalls(oldGateway.Base, &sandbox)

	t.Log("both programs serve")
	n1.restart(newBin)
	newGateway, _ := m.startGateway("new", newBin, credential, n1, n2)
	check := func(n *node) {
		t.Helper()
		s := n.site(t)
		s.checkCalls(oldGateway.Base, &production)
		s.checkCalls(newGateway.Base, &production)
		s.checkCalls(newGateway.Base, sandbox.asRefused())
		m.runCommand(newBin, n, "apply", "-f", folder, "--prune", "--dry-run") // a change would be exit code 3
	}
	check(n1)
	check(n2)
	require.EqualValues(t, 2, n1.site(t).readLevel())

	t.Log("the changelog's step for sandbox keys needs no new level")
	setSandboxBackend := func(value string) {
		for _, api := range []string{"v1", "v2"} {
			n1.site(t).Await(200, "PATCH", apisPath+"/"+api, object{"sandbox_backend": value})
		}
	}
	setSandboxBackend("proxy")
	n1.site(t).checkCalls(newGateway.Base, &sandbox)
	n1.site(t).checkCalls(oldGateway.Base, &sandbox)
	setSandboxBackend("")

	t.Log("the level has risen")
	n2.restart(newBin)
	s := n2.site(t)
	s.awaitLevel(command.Level)
	check(n2)

	t.Log("a later scope reaches no grant from before")
	s.create("/admin/v1/scopes", object{"name": "later"})
	for _, api := range []string{"v1", "v2"} {
		operations := s.Await(200, "GET", apisPath+"/"+api, nil).JSON["operations"].([]any)
		operations[2].(object)["scopes"] = []string{"erase", "later"}
		assert.Contains(t, s.Await(200, "PATCH", apisPath+"/"+api, object{"operations": operations}).Body, "do not get later")
	}
	s.checkCalls(oldGateway.Base, &production)
	s.checkCalls(newGateway.Base, &production)
}
