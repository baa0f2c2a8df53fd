package api

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
)

func TestAJobAppliesFilesWithoutAStoredSecret(t *testing.T) {
	t.Parallel()
	s, key := newFixture(t), testproof.New(t)
	page, err := os.ReadFile("../../docs/operate/apply-in-ci.md")
	require.NoError(t, err)
	trust := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]
	s.expectCLI(0, "apply", "-f", s.writeFile(trust+"  jwks: "+string(key.JWKS(t, "k1"))+"\n"))

	ask := func(status int, event, scope string) *Client {
		jwt := signAsOthersDo(t, key, object{
			"iss": "https://token.actions.githubusercontent.com", "sub": "repo:acme/config", "aud": s.issuer,
			"repository": "acme/config", "ref": "refs/heads/main", "event_name": event,
		})
		form := newForm("grant_type", "client_credentials", "scope", scope, "client_assertion", jwt,
			"client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		token, _ := s.As("").Await(status, "POST", "/oauth2/token", form).JSON["access_token"].(string)
		return s.As("Bearer " + token)
	}
	files := s.writeFile(strings.Join([]string{
		"{kind: Owner, name: git}", "{kind: Role, name: auditor}", "{kind: API, name: stock}", "{kind: Client, name: till}",
		"{kind: Application, name: Shop}", "{kind: Subscription, spec: {api: stock, application: Shop}}",
	}, "\n---\n"))

	ask(400, "pull_request", "keyraft:admin")
	review := ask(200, "pull_request", "keyraft:read")
	assert.Contains(t, review.expectCLI(3, "apply", "-f", files, "--dry-run"), "5 to create")
	review.expectCLI(1, "apply", "-f", files, "--yes")

	ask(200, "push", "keyraft:admin").expectCLI(0, "apply", "-f", files, "--yes")
	assert.Equal(t, "No changes: the cluster matches the files.\n", review.expectCLI(0, "apply", "-f", files, "--dry-run"))
}
