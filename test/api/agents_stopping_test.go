package api

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

func testStopAgent(t *testing.T, f agentFixture) {
	agent := f.newAgent("runaway", "alice", map[string]any{"access_token_format": "opaque"})
	service := f.asAgent(f.create("clients", map[string]any{
		"scope": "read", "grant_types": []string{agentExchange}, "token_exchange_subjects": []string{f.issuer},
	}))
	child := agent.startChild()
	grandchild := child.startChild()
	user := f.userToken("alice", "", agent.id)
	held := agent.exchange(user)
	all := []string{held, agent.ownToken(), child.exchange(held), grandchild.ownToken(), service.exchange(grandchild.ownToken())}
	f.expectTokens("", all...)
	f.stop("agents/runaway/stop", nil)
	f.expectTokens(core.Revoked, all...)
	f.expectTokens("", user)
	f.Expect(400, "PATCH", "/admin/v1/clients/runaway", `{"enabled":true}`)
	f.Expect(409, "POST", "/admin/v1/agents/"+child.id+"/resume", nil)
	for _, stopped := range []testAgent{agent, child, grandchild} {
		stopped.expectNoTokens()
	}
	f.Expect(200, "POST", "/admin/v1/agents/runaway/resume", nil)
	f.expectTokens("", agent.ownToken())
	f.expectTokens(core.Revoked, all...)
	child.expectNoTokens()
	tree := f.Expect(200, "GET", "/admin/v1/agents/runaway/tree", nil)
	assert.Equal(t, 6, strings.Count(tree.Body, `"status":"revoked"`), "the tree: %s", tree.Body)
	assert.Equal(t, 2, strings.Count(tree.Body, `"status":"stopped"`), "the tree")
}

func testStopPerson(t *testing.T, f agentFixture) {
	carol, dave := f.newPerson("carol"), f.newPerson("dave")
	hers, his := f.newAgent("of-carol", carol, nil), f.newAgent("of-dave", dave, map[string]any{"skip_consent": true})
	user := f.userToken(carol, "", his.id)
	all := []string{user, hers.ownToken(), hers.startChild().ownToken(), his.exchange(user), his.startChild().exchange(his.exchange(user))}
	kept := []string{his.ownToken(), his.exchange(f.userToken(dave, "", his.id))}
	f.stop("stops", map[string]any{"user": carol})
	f.expectTokens(core.Revoked, all...)
	f.expectTokens("", kept...)
	hers.expectNoTokens()
	listed := f.Expect(200, "GET", "/admin/v1/agents?owner=carol", nil).Body
	assert.Equal(t, 2, strings.Count(listed, `"stop_reason":"owner"`), "her agents")
	assert.NotContains(t, listed, his.id, "her agents")
	f.Expect(200, "PATCH", "/admin/v1/users/"+f.userID(dave), `{"enabled":false}`)
	f.awaitReason(core.Revoked, core.Request{Token: kept[0]})
	f.Expect(409, "POST", "/admin/v1/agents/of-dave/resume", nil)
	his.expectNoTokens()
}

func testStopTree(_ *testing.T, f agentFixture) {
	agent := f.newAgent("grower", "alice", nil)
	child := agent.startChild()
	for _, member := range []string{"root", "token"} {
		root, other := f.userToken("alice", "", agent.id), agent.exchange(f.userToken("alice", "", agent.id))
		branch, twig := agent.exchange(root), agent.exchange(root)
		leaf := child.exchange(branch)
		target := func(token string) map[string]any {
			if member == "root" {
				token = text(f.introspect(token), "jti")
			}
			return map[string]any{member: token}
		}
		f.stop("stops", target(branch))
		f.expectTokens(core.Revoked, branch, leaf)
		f.expectTokens("", root, twig)
		leaf = child.exchange(twig)
		f.stop("stops", target(root))
		f.expectTokens(core.Revoked, root, twig, leaf)
		f.expectTokens("", other)
	}
}

// testAgentsOfThirdParties exchanges a key manager's tokens through two agents, and ends them in every way.
func testAgentsOfThirdParties(t *testing.T, f agentFixture) {
	acme := f.partners["acme"]
	f.Expect(200, "PATCH", "/admin/v1/key-managers/acme", `{"token_type":"both"}`)
	agent := f.newAgent("importer", "alice", nil)
	child := agent.startChild()

	derive := func(name string) (external string, derived []string) {
		claims := map[string]any{"aud": f.issuer, "sub": name, "azp": name}
		if lacking, ok := strings.CutPrefix(name, "without-"); ok {
			claims[lacking] = nil
		}
		external = acme.Token("k1", claims)
		held := agent.exchange(external, "subject_token_type", agentJWT)
		return external, []string{held, child.exchange(held)}
	}

	linked := f.userID(f.newPerson("erin"))
	link := &state.Credential{
		Tenant: "default", User: linked, Id: "link", Kind: state.KindExternal, Public: []byte(`{"provider":"p","subject":"00u7"}`),
	}
	r, err := f.node.Propose(t.Context(), &command.PutCredential{Credential: link})
	require.NoError(t, err)
	require.NoError(t, r.Err())

	_, kept := derive("bystander-at-acme")
	f.expectActors(kept[1], child.id, agent.id)

	for _, tt := range []struct{ subject, path, body string }{
		{"without-jti", "stops", `{"token":"$token"}`},
		{"s1", "revocations", `{"key_manager":"acme","token":"$token"}`},
		{"s2", "revocations", `{"key_manager":"acme","subject":"s2"}`},
		{"s3", "revocations", `{"key_manager":"acme","client_id":"s3"}`},
		{"s4", "stops", `{"token":"$token"}`},
		{"s5", "stops", `{"user":"s5"}`},
		{"00u7", "stops", `{"user":"erin"}`},
	} {
		external, derived := derive(tt.subject)
		f.expectTokens("", derived...)
		f.stop(tt.path, strings.ReplaceAll(tt.body, "$token", external))
		f.expectTokens(core.Revoked, derived...)
		agent.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(external, "subject_token_type", agentJWT))
	}
	f.expectTokens("", kept...)

	now := time.Now().Unix()
	refreshed := acme.Token("k1", object{"aud": f.issuer, "sub": "s5", "azp": "s5", "iat": now + 5, "auth_time": now - 600})
	agent.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(refreshed, "subject_token_type", agentJWT))
	// a later login
	agent.exchange(acme.Token("k1", map[string]any{"aud": f.issuer, "sub": "s5", "azp": "s5", "iat": time.Now().Unix() + 5}),
		"subject_token_type", agentJWT)

	f.Expect(200, "PATCH", "/admin/v1/key-managers/acme", `{"enabled":false}`)
	f.awaitReason(core.Revoked, core.Request{Token: kept[1]})
	f.expectTokens(core.Revoked, kept...)
}

func testAgentsOfTrustedIssuers(t *testing.T, f agentFixture) {
	const bearer = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	idp := f.partners["globex"]
	at := f.Await(201, "POST", "/admin/v1/trusted-issuers", map[string]any{
		"issuer": "https://idp.example", "jwks_uri": idp.URL + "/jwks", "map_to_user": true, "token_exchange": true, "max_lifetime": "1h",
	}).Header.Get("Location")
	agent := f.newAgent("asserter", "alice", map[string]any{"grant_types": []string{bearer, agentExchange}, "skip_consent": true})

	sign := func(user string, act any) string {
		return idp.Token("k1", map[string]any{"iss": "https://idp.example", "aud": f.issuer, "sub": user, "azp": nil, "scp": nil, "act": act})
	}
	derive := func(user string) (external string, derived []string) {
		external = sign(user, nil)
		asserted := agent.Await(200, "POST", "/oauth2/token", newForm("grant_type", bearer, "assertion", external)).Field("access_token")
		f.expectActors(asserted, agent.id)
		return external, []string{asserted, agent.exchange(external, "subject_token_type", agentJWT)}
	}

	_, kept := derive("alice")
	for user, body := range map[string]string{f.newPerson("frank"): `{"user":"frank"}`, f.newPerson("grace"): `{"token":"$token"}`} {
		external, derived := derive(user)
		f.stop("stops", strings.ReplaceAll(body, "$token", external))
		f.expectTokens(core.Revoked, derived...)
		agent.expectRefusal("invalid_grant", "/oauth2/token", newForm("grant_type", bearer, "assertion", external))
	}

	forged := agent.exchange(sign("alice", map[string]any{"iss": "", "sub": "first"}), "subject_token_type", agentJWT)
	who, err := f.g.Validate(t.Context(), core.Request{Token: forged})
	require.NoError(t, err, "another issuer names a local agent")
	assert.Equal(t, "asserter https://idp.example|first", who.Actors, "another issuer names a local agent")

	f.expectTokens("", kept...)
	f.Expect(204, "DELETE", at, nil)
	f.awaitReason(core.Revoked, core.Request{Token: kept[0]})
	f.expectTokens(core.Revoked, kept...)
}

// TestAgentsOnThreeNodes is the small form of the benchmark propagation_tree_p99. It also lets agents exchange
// tokens and start children at all nodes while they are stopped.
func TestAgentsOnThreeNodes(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	nodes[0].Await(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	agent := nodes[0].newAgent("planner", "alice", nil)
	at := func(a testAgent, i int) testAgent { return testAgent{nodes[i%len(nodes)].As(a.Auth), a.id} }
	child := at(agent, 1).startChild()
	tree := []string{agent.ownToken()}
	for i := range 60 {
		tree = append(tree, at(child, i).exchange(tree[i/8]))
	}
	var gateways []*core.Gateway
	for i, node := range nodes {
		gateways = append(gateways, startGatewayAt(t, node, fmt.Sprint("edge", i), tree[0]))
	}
	expect := func(want core.Reason, all []string) {
		t.Helper()
		for n, g := range gateways {
			for i, token := range all {
				_, err := g.Validate(t.Context(), core.Request{Token: token})
				if want == "" {
					require.NoError(t, err, "gateway %d, token %d", n, i)
				} else {
					require.Error(t, err, "gateway %d, token %d", n, i)
					require.Equal(t, want, core.ReasonOf(err), "gateway %d, token %d", n, i)
				}
			}
		}
	}
	stop := func(path string, body any) {
		t.Helper()
		got := nodes[2].Await(200, "POST", "/admin/v1/"+path+"?wait=gateways&timeout=60s", body)
		require.Equal(t, true, got.JSON["complete"], "no receipt: %s", got.Body)
	}
	expect("", tree)
	var view Response
	eventually(t, func() bool {
		view = nodes[1].Await(200, "GET", "/admin/v1/agents/planner/tree", nil)
		return view.JSON["all_nodes_answered"] == true
	}, func() string { return view.Body })
	seen, _ := view.JSON["tokens"].([]any)
	assert.Len(t, seen, len(tree))
	stop("stops", map[string]any{"token": tree[0]})
	expect(core.Revoked, tree)

	var mu sync.Mutex
	var issued []string
	var begun, ended sync.WaitGroup
	root := agent.ownToken()
	for i := range nodes {
		begun.Add(1)
		ended.Go(func() {
			ready := sync.OnceFunc(begun.Done)
			defer ready()
			for range 200 {
				creation := at(agent, i).Send("POST", "/oauth2/agents", "name=racer")
				if creation.Status == 401 {
					return
				}
				racer := at(nodes[0].asAgent(creation.JSON), i+1)
				for _, form := range []any{"grant_type=client_credentials", agentExchangeForm(root)} {
					if token := racer.Send("POST", "/oauth2/token", form).Field("access_token"); token != "" {
						mu.Lock()
						issued = append(issued, token)
						mu.Unlock()
						ready()
					}
				}
			}
		})
	}
	begun.Wait()
	stop("agents/planner/stop", nil)
	ended.Wait()
	expect(core.Revoked, issued)
	var all struct{ Agents []struct{ ID, Status string } }
	err := json.Unmarshal([]byte(nodes[0].Await(200, "GET", "/admin/v1/agents/planner/tree", nil).Body), &all)
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(issued), len(nodes))
	for _, a := range all.Agents {
		assert.Equal(t, "stopped", a.Status, "%s has escaped the stop", a.ID)
	}
}

// startGatewayAt runs a gateway that polls one node, and waits until it accepts the token.
func startGatewayAt(t *testing.T, node *Client, name, token string) *core.Gateway {
	t.Helper()
	credential := node.Await(201, "POST", "/admin/v1/gateways", map[string]any{"name": name}).Field("credential")
	g, err := core.New(core.Config{
		Nodes: []string{node.BaseURL}, Credential: func(context.Context) (string, error) { return credential, nil }, MaxStaleness: time.Minute,
	})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- g.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	eventually(t, func() bool {
		_, err = g.Validate(t.Context(), core.Request{Token: token})
		return err == nil
	}, func() string { return fmt.Sprint(err) })
	return g
}
