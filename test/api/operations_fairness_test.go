package api

import (
	"fmt"
	"net/url"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestOthersDontWaitForAFlood checks that other clients get tokens while wrong passwords fill the
// hashing queue. The test compares completion order, not durations: the tokens must arrive before the flood
// ends. It uses real hashes, and runs alone, so that no other test delays the tokens.
func TestOthersDontWaitForAFlood(t *testing.T) {
	testsuite.Join(t, "timing")
	node := apitest.StartWith(t, map[string]string{"dev": "true"}, func(c *server.Config) { c.PasswordCost = seal.PasswordCost{} })
	s := &fixture{Client: *adminOf(t, node), node: node}
	s.Await(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","client_credentials","authorization_code"]}`)
	client := s.create("clients", map[string]any{"client_id": "guesses", "grant_types": []string{"password"}, "scope": "read"})
	secret, _ := client["client_secret"].(string)
	other := s.create("clients", map[string]any{"client_id": "works", "grant_types": []string{"client_credentials"}, "scope": "read"})
	works, _ := other["client_secret"].(string)
	s.AsClient("works", works).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials") // the keys are there

	const flood, tokens = 60, 60 // 60 hashes take seconds, 60 tokens milliseconds
	var answered atomic.Int64
	var all sync.WaitGroup
	first := make(chan struct{})
	var once sync.Once
	for i := range flood {
		all.Go(func() {
			body := url.Values{"grant_type": {"password"}, "username": {fmt.Sprint("nobody", i)}, "password": {"wrong"}}.Encode()
			if status, text := statusAndBody(s.AsClient("guesses", secret).Send("POST", "/oauth2/token", body)); status != 400 && status != 503 {
				t.Errorf("%d %s", status, text)
			}
			answered.Add(1)
			once.Do(func() { close(first) })
		})
	}
	<-first
	for range tokens {
		status, text := statusAndBody(s.AsClient("works", works).Send("POST", "/oauth2/token", "grant_type=client_credentials"))
		assert.Equal(t, 200, status, text)
	}
	assert.NotEqualValues(t, flood, answered.Load(), "%d", tokens)
	all.Wait()
}

// costliestHash has the most rounds that an imported password hash may have.
const costliestHash = "$pbkdf2-sha512$i=1500000$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$" +
	"EsOuw7ramTBkvwsjHDaEi8q+mAusRJmj55eK0NiesYXOFVgu4/m7popL05lDm4vSxnwpcVHu+GVz8MJ8mA/fDA"

func TestTheCostOfAnImportedHashIsBounded(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", map[string]any{"username": "dear", "password_hash": costliestHash})
	for _, dearer := range []string{"i=1500001", "i=99999999999"} {
		body := `{"username":"dearer","password_hash":"` + strings.Replace(costliestHash, "i=1500000", dearer, 1) + `"}`
		status, text := statusAndBody(s.Send("POST", "/admin/v1/users", body))
		assert.Equal(t, 400, status, "a hash of %s", dearer)
		assert.Contains(t, text, "password_hash", "a hash of %s", dearer)
		assert.Contains(t, text, "1500000", "a hash of %s", dearer)
	}
}

// TestAFloodDelaysItsOwnTenant floods one tenant with guesses against the most expensive allowed hash. Logins at
// another tenant must finish before the flood ends.
func TestAFloodDelaysItsOwnTenant(t *testing.T) {
	testsuite.Join(t, "timing")
	t.Parallel()
	s := newFixture(t)
	s.createAcme()
	client := func(tenant, at string) string {
		s.Await(200, "PATCH", "/admin/v1/tenants/"+tenant, `{"grant_types":["password"]}`)
		client := s.Await(201, "POST", at+"/admin/v1/clients", `{"client_id":"legacy","grant_types":["password"],"scope":"read","skip_consent":true}`).JSON
		secret, _ := client["client_secret"].(string)
		return apitest.BasicAuth("legacy", secret)
	}
	attacked, other := client("default", ""), client("acme", "/t/acme")
	login := "grant_type=password&username=alice&password=" + url.QueryEscape(phrase)
	s.As(other).Await(200, "POST", "/t/acme/oauth2/token", login) // its keys are there

	s.create("users", map[string]any{"username": "dear", "password_hash": costliestHash})

	const flood = 8
	var answered atomic.Int64
	var all sync.WaitGroup
	for range flood {
		all.Go(func() {
			defer answered.Add(1)
			resp := s.As(attacked).Send("POST", "/oauth2/token", "grant_type=password&username=dear&password=wrong")
			assert.Contains(t, []int{400, 503}, resp.Status, resp.Body)
		})
	}
	for queued := 0; queued < flood/2 && answered.Load() == 0; queued, _ = s.node.Passwords.Load() {
		runtime.Gosched()
	}
	status, text := statusAndBody(s.As(other).Send("POST", "/t/acme/oauth2/token", login))
	assert.Equal(t, 200, status, "a login of another tenant: %s", text)
	assert.NotEqualValues(t, flood, answered.Load(), "it was answered after all %d guesses", flood)
	all.Wait()
}
