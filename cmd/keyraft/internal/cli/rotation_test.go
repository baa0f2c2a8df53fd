package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// readRotationRecipe returns the commands of a guide's first block that rotates a secret, without their comments.
func readRotationRecipe(t *testing.T, guide string) []string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/guides/applications/" + guide)
	require.NoError(t, err)
	block := regexp.MustCompile("```sh\n([^`]*rotate-secret[^`]*)\n```").FindSubmatch(page)
	require.NotNil(t, block, "%s has no recipe", guide)
	return strings.Split(regexp.MustCompile(" +#.*").ReplaceAllString(string(block[1]), ""), "\n")
}

// requestToken returns the status of a client's token request.
func (e *applyEnv) requestToken(id, secret string) int {
	return e.AsClient(id, strings.TrimSpace(secret)).Send("POST", "/oauth2/token", "grant_type=client_credentials").Status
}

// keepCalling asks for tokens until the test ends, each time with the secret that is in the file. The result waits until a
// request that began after its call has been answered.
func (e *applyEnv) keepCalling(id, file string) (awaitNextCall func()) {
	var calls atomic.Int64
	var caller sync.WaitGroup
	caller.Go(func() {
		for ; e.t.Context().Err() == nil; calls.Add(1) {
			secret, err := os.ReadFile(file)
			assert.NoError(e.t, err)
			request := e.AsClient(id, strings.TrimSpace(string(secret))).NewRequest("POST", "/oauth2/token", "grant_type=client_credentials")
			if answer, err := e.Do(request); e.t.Context().Err() == nil {
				assert.Equal(e.t, 200, answer.Status, "%v %s", err, answer.Body)
			}
		}
	})
	e.t.Cleanup(caller.Wait)
	return func() {
		next := calls.Load() + 2
		testwait.Until(e.t, "the caller's next request", func() bool { return calls.Load() >= next })
	}
}

func TestNoRequestFailsDuringTheGuidesRotation(t *testing.T) {
	t.Parallel()
	node := startWatchedNode(t)
	node.newEnv(t).line(0, "application create Shop")

	for _, c := range []struct{ guide, create, idField, file string }{
		{"clients.md", "client create --id orders", "client_id", "orders.secret"},
		{"applications.md", "application key create Shop", "consumer_key", "shop.secret"},
	} {
		t.Run(c.guide, func(t *testing.T) {
			e, dir := node.newEnv(t), t.TempDir()
			file := filepath.Join(dir, c.file)
			id := e.object(c.create + " --grant client_credentials --secret-out " + file)[c.idField].(string)
			first, err := os.ReadFile(file)
			require.NoError(t, err)
			e.AsClient(id, strings.TrimSpace(string(first))).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")

			awaitNextCall := e.keepCalling(id, file)
			for _, line := range readRotationRecipe(t, c.guide) {
				line = regexp.MustCompile(`\w+\.(new|secret)\b`).ReplaceAllString(line, dir+"/$0")
				if words := strings.Fields(strings.NewReplacer("$APP", "Shop", "$KEY", "production").Replace(line)); words[0] == "mv" {
					require.NoError(t, os.Rename(words[1], words[2]))
				} else {
					e.run(0, words[1:]...)
				}
				awaitNextCall()
			}

			assert.Equal(t, 401, e.requestToken(id, string(first)), "the first secret")
		})
	}
}

func TestClientsAndKeysTakeTheSameFlagsForARotation(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "application create Shop")
	e.line(0, "client create --id orders")
	key := e.object("application key create Shop --grant client_credentials")["consumer_key"].(string)
	for id, command := range map[string]string{"orders": "client VERB orders ", key: "application key VERB Shop production "} {
		rotate := func(flags string) string {
			return e.line(0, strings.Replace(command, "VERB", "rotate-secret", 1)+"--secret-out - "+flags).out
		}
		timeOf := func(member string) float64 {
			at, _ := e.Expect(200, "GET", "/admin/v1/clients/"+id, nil).JSON[member].(float64)
			return at
		}
		first, second := rotate(""), rotate("--keep 2h --secret-expires 720h --yes")
		assert.Equal(t, 200, e.requestToken(id, first), command)
		end := timeOf("previous_secret_expires_at")
		assert.NotZero(t, end, command)
		assert.Greater(t, timeOf("client_secret_expires_at"), end, command)

		e.line(0, strings.Replace(command, "VERB", "update", 1)+"--keep 1h")
		assert.Less(t, timeOf("previous_secret_expires_at"), end, command)
		assert.Equal(t, 200, e.requestToken(id, first), command)

		third := rotate("--keep 0")
		assert.Equal(t, 401, e.requestToken(id, second), command)
		assert.Equal(t, 200, e.requestToken(id, third), command)
	}
}

func TestARotationSaysWhenSecretsCannotOverlap(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	okta := testokta.Start(t).URL
	issuer := okta + "/oauth2/default"
	e.Expect(201, "POST", "/admin/v1/key-managers", map[string]any{
		"name": "okta", "type": "okta", "issuer": issuer, "self_validate_jwt": false,
		"endpoints": map[string]any{
			"token": issuer + "/v1/token", "introspect": issuer + "/v1/introspect", "register": okta + "/oauth2/v1/clients",
		},
		"connection": map[string]any{"apiKey": testokta.APIKey, "client_id": testokta.ClientID, "client_secret": testokta.ClientSecret},
	})
	e.line(0, "application create Shop")
	key := e.object("application key create Shop --key-manager okta --grant client_credentials")["id"].(string)
	e.line(1, "application key rotate-secret Shop "+key+" --keep 1h").says("can't store several secrets")
	e.line(0, "application key rotate-secret Shop "+key).says("consumer_secret", "cannot overlap")
}
