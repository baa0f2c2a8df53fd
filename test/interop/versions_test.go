package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestANewVersionCostsTheCallersOfTheOldOneNothing(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	s := newScenario(t)
	s.tellVersionStory(s.builtIn())
}

// The daily quotas of the plans in the story of versions.
const (
	basicQuota = "1000000"
	goldQuota  = "5000000"
)

// tellVersionStory follows an API from its first version to that version's sunset. Two partners have keys of both types at each of
// the servers, and call all the time. Mover goes over to v2, while Stayer keeps to v1.
func (s *scenario) tellVersionStory(servers ...storyServer) {
	t := s.t
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) }))
	t.Cleanup(backend.Close)
	administrator := person{s, s.api.Token}
	developer := s.addPerson("developer", "keyraft:apis")
	administrator.run("keyraft plan create basic --quota %s/day; keyraft plan create gold --quota %s/day", basicQuota, goldQuota)

	developer.run(`keyraft api create v1 --context /v1 --audience https://parcels.example --plan basic,gold --default-plan basic \
		--backend %[1]s/v1/PRODUCTION --sandbox --sandbox-backend %[1]s/v1/SANDBOX --operation "GET /*=parcels:track" --create-missing`,
		backend.URL)
	administrator.run("keyraft api confirm v1")
	partner := s.addPerson("partner", "keyraft:applications")
	movers := s.startPartner(partner, developer, "Mover", "gold", goldQuota, servers)
	stayers := s.startPartner(partner, developer, "Stayer", "basic", basicQuota, servers)
	all := append(movers, stayers...)
	expectNoFailure := func(when string) {
		t.Helper()
		s.awaitReceipt()
		for _, c := range all {
			require.Empty(t, c.awaitRounds(), "%s %s", c.name, when)
		}
	}
	expectNoFailure("at first")

	developer.run("keyraft api new-version v1 v2 --context /v2 --backend %[1]s/v2/PRODUCTION --sandbox-backend %[1]s/v2/SANDBOX", backend.URL)
	expectNoFailure("while v2 waits")
	administrator.run("keyraft api confirm v2")
	expectNoFailure("after v2 is confirmed")

	for _, c := range movers {
		c.moveTo("v2")
	}
	expectNoFailure("after Mover has moved")
	partner.run("keyraft subscription delete v1 --application Mover --yes")
	expectNoFailure("after Mover has left v1")
	for _, c := range movers {
		assert.Contains(t, c.call("v1", c.firstToken).summary, "403 not_subscribed", c.name)
	}

	developer.run("keyraft api deprecate v1 --sunset %s --yes", time.Now().Add(time.Hour).Format(time.RFC3339))
	expectNoFailure("after v1 is deprecated")
	for _, c := range stayers {
		header := c.call("v1", c.firstToken).header
		assert.NotEmpty(t, header.Get("Deprecation"), c.name)
		assert.NotEmpty(t, header.Get("Sunset"), c.name)
		c.stop()
	}

	all = movers
	developer.run("keyraft api deprecate v1 --sunset %s --yes", time.Now().Add(3*time.Second).Format(time.RFC3339))
	for _, c := range stayers {
		testwait.Poll(func() bool { return strings.HasPrefix(c.call("v1", c.firstToken).summary, "410") })
		assert.Contains(t, c.call("v1", c.firstToken).summary, "410", c.name)
		assert.Equal(t, c.expected("v2"), c.call("v2", c.firstToken).summary, "%s, who has done nothing, at v2", c.name)
	}
	expectNoFailure("after the sunset of v1")
}

// person uses the command line with her own token.
type person struct {
	*scenario
	token string
}

// addPerson returns a client with one of Keyraft's own scopes.
func (s *scenario) addPerson(id, scope string) person {
	var client struct {
		Secret string `json:"client_secret"`
	}
	s.do(http.MethodPost, "/admin/v1/clients", map[string]any{"client_id": id, "scope": scope}, &client)
	token, err := s.token(s.builtIn().token, appKey{Client: id, Secret: client.Secret}, nil)
	require.NoError(s.t, err)
	return person{s, token}
}

// run returns the standard output of a script that must succeed.
func (p person) run(format string, args ...any) []byte {
	p.t.Helper()
	var errors strings.Builder
	cmd := p.shell(fmt.Sprintf(format, args...))
	cmd.Env = append(cmd.Env, "KEYRAFT_TOKEN="+p.token)
	cmd.Stderr = &errors
	out, err := cmd.Output()
	require.NoError(p.t, err, "%s: %s", cmd, errors.String())
	return out
}

// startPartner subscribes a new application to v1, and starts a caller for each of its keys.
func (s *scenario) startPartner(partner, developer person, application, plan, quota string, servers []storyServer) (all []*loopingCaller) {
	partner.run("keyraft application create %[1]s; keyraft subscription request v1 --application %[1]s", application)
	developer.run("keyraft subscription approve v1 --application %s --plan %s", application, plan)

	for _, at := range servers {
		for _, keyType := range []string{"PRODUCTION", "SANDBOX"} {
			c := &loopingCaller{
				scenario: s, name: fmt.Sprintf("%s's %s key at %s", application, keyType, at.name),
				endpoint: at.token, keyType: keyType, quota: quota, version: "v1",
			}
			created := partner.run("keyraft application key create %s --key-manager %s --key-type %s --grant client_credentials -o json",
				application, at.name, keyType)
			require.NoError(s.t, json.Unmarshal(created, &c.key))
			s.awaitReceipt()
			c.start()
			all = append(all, c)
		}
	}
	return all
}

// loopingCaller is a partner's program that calls a version again and again, with its very first token and with a new one.
type loopingCaller struct {
	*scenario
	name, endpoint, keyType, quota string
	key                            appKey
	firstToken                     string
	stop                           func()

	mu       sync.Mutex
	version  string
	rounds   int
	failures []string
}

func (c *loopingCaller) start() {
	var err error
	c.firstToken, err = c.getToken()
	require.NoError(c.t, err, c.name)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			c.doRound()
			time.Sleep(20 * time.Millisecond)
		}
	})
	c.stop = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(c.stop)
}

// getToken names only the scope, and no audience.
func (c *loopingCaller) getToken() (string, error) {
	form := url.Values{
		"grant_type": {"client_credentials"}, "scope": {"parcels:track"}, "client_id": {c.key.Client}, "client_secret": {c.key.Secret},
	}
	resp, err := http.PostForm(c.endpoint, form)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }() // only read

	var answer struct {
		userTokens
		Problem string `json:"error_description"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return "", err
	}
	if answer.Access == "" {
		return "", fmt.Errorf("no token: %s", answer.Problem)
	}
	return answer.Access, nil
}

func (c *loopingCaller) doRound() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rounds++

	fresh, err := c.getToken()
	if err != nil {
		c.failures = append(c.failures, err.Error())
		return
	}
	for _, token := range []string{c.firstToken, fresh} {
		if got := c.call(c.version, token).summary; got != c.expected(c.version) {
			c.failures = append(c.failures, fmt.Sprintf("got %q, want %q", got, c.expected(c.version)))
		}
	}
}

// expected returns the summary of a call that has reached the right backend, under the caller's plan.
func (c *loopingCaller) expected(version string) string {
	return fmt.Sprintf("200 /%s/%s/7, of %s", version, c.keyType, c.quota)
}

type proxyAnswer struct {
	summary string
	header  http.Header
}

func (c *loopingCaller) call(version, token string) proxyAnswer {
	req, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, c.proxy+"/"+version+"/7", nil)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := c.gateway.HTTP.Do(req)
	if err != nil {
		return proxyAnswer{summary: err.Error()}
	}
	defer func() { _ = resp.Body.Close() }() // only read

	if resp.StatusCode != http.StatusOK {
		return proxyAnswer{fmt.Sprint(resp.StatusCode, " ", resp.Header.Get("X-Keyraft-Reason")), resp.Header}
	}
	body, _ := io.ReadAll(resp.Body)
	return proxyAnswer{fmt.Sprintf("200 %s, of %s", body, resp.Header.Get("X-RateLimit-Limit")), resp.Header}
}

func (c *loopingCaller) moveTo(version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version = version
}

// awaitRounds lets the caller do some more rounds, and returns all its failures so far.
func (c *loopingCaller) awaitRounds() (failures []string) {
	goal := 0
	isDone := testwait.Poll(func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if goal == 0 {
			goal = c.rounds + 2
		}
		failures = c.failures
		return c.rounds >= goal
	})
	require.True(c.t, isDone, "%s has stopped calling", c.name)
	return failures
}
